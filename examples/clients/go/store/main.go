// Publishes a message to a Store, and runs it as a job: go run ./store 127.0.0.1:7672
package main

import (
	"context"
	"fmt"
	"sync"

	"google.golang.org/grpc"

	"example/app"
	"example/connect"
	pb "example/gen/forebay/store/v1"
)

func main() {
	program := app.Start()
	var working sync.WaitGroup
	startWorker := sync.OnceFunc(func() { working.Go(func() { work(program) }) })
	if program.Continues() {
		startWorker()
	}
	program.Run("sender", func(conn *grpc.ClientConn) error {
		store := pb.NewStoreServiceClient(conn)
		return program.Produce(func(ctx context.Context, message app.Message) error { return send(ctx, store, message) })
	})
	startWorker() // Without --loop, the job follows the message.
	working.Wait()
}

func send(ctx context.Context, store pb.StoreServiceClient, message app.Message) error {
	response, err := store.Send(ctx, &pb.SendRequest{
		Publisher: message.AppID, // With a name and a number, the call is safe to repeat.
		First:     message.Number,
		Messages:  []*pb.Message{{Address: "orders.eu.new", Body: message.Body}},
	})
	if err != nil {
		return err
	}
	result := response.Results[0]
	switch {
	case result.Outcome == pb.Outcome_OUTCOME_CONFIRMED, result.Outcome == pb.Outcome_OUTCOME_DUPLICATE:
		return nil
	case result.Outcome == pb.Outcome_OUTCOME_REFUSED && result.Code == 0 && !result.TooLarge:
		return connect.Temporary(result.Reason) // For example, the queue is full.
	}
	return fmt.Errorf("not stored: %v", result)
}

func work(program *app.App) {
	worker := newWorker("orders", func(message *pb.Message) { fmt.Println(string(message.Body)) })
	hasWork := func() bool { return program.Continues() || worker.hasJob() }
	program.RunWhile("receiver", func(conn *grpc.ClientConn) error {
		store := pb.NewStoreServiceClient(conn)
		for {
			if err := worker.runOneJob(program.Stop, store); err != nil || !hasWork() {
				return err
			}
		}
	}, hasWork)
}
