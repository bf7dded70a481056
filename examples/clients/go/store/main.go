// Publishes one message to a Store, then consumes and acknowledges it: go run ./store 127.0.0.1:7672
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

	consume := must(store.Consume(ctx))
	check(consume.Send(&pb.ConsumeRequest{Start: &pb.ConsumeStart{Queue: "orders"}}))
	for settled := false; !settled; { // A worker would loop forever.
		response := must(consume.Recv())
		for _, delivery := range response.Deliveries {
			fmt.Println(string(delivery.Message.Body))
			ack := &pb.Settlement{First: delivery.Number, Count: 1, Disposition: pb.Disposition_DISPOSITION_ACK}
			check(consume.Send(&pb.ConsumeRequest{Settlements: []*pb.Settlement{ack}}))
		}
		settled = len(response.Settled) > 0
	}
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
