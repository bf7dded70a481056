// Publishes one message to a Store, then runs it as a job: go run ./store 127.0.0.1:7672
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"example/connect"
	pb "example/gen/forebay/store/v1"
)

func main() {
	conn := must(connect.Open(os.Args[1:]))
	defer conn.Close()
	store, ctx := pb.NewStoreServiceClient(conn), context.Background()

	message := &pb.Message{Address: "orders.eu.new", Body: []byte("hello from Go")}
	result := must(store.Send(ctx, &pb.SendRequest{Messages: []*pb.Message{message}})).Results[0]
	if result.Outcome != pb.Outcome_OUTCOME_CONFIRMED {
		log.Fatal("not stored: ", result)
	}

	worker := newWorker(store, "orders")
	check(worker.runOneJob(ctx, func(message *pb.Message) { // A real worker would loop forever.
		fmt.Println(string(message.Body))
	}))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
