// Publishes a message to a Store, and runs it as a job: go run ./store 127.0.0.1:7672
package main

import (
	"context"
	"flag"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"

	"example/app"
	"example/connect"
	pb "example/gen/forebay/store/v1"
	"example/publisher"
)

func main() {
	program := app.Start()
	var working sync.WaitGroup
	startWorker := sync.OnceFunc(func() { working.Go(func() { work(program) }) })
	if program.Continues() {
		startWorker()
	}
	program.Finish("sender", produce(program))
	startWorker() // Without --loop, the job follows the message.
	working.Wait()
}

func produce(program *app.App) error {
	dial := func() (*grpc.ClientConn, error) { return connect.Open(flag.Args()) }
	retry := func(err error) bool { return connect.WillRetry("sender", err, program.Continues) }
	orders := publisher.New(dial, retry) // All goroutines of a program should share one.
	defer orders.Close()
	return program.Produce(func(_ context.Context, message app.Message) error {
		item := &publisher.Item{Message: &pb.Message{Address: "orders.eu.new", Body: message.Body}}
		for {
			result, err := orders.Publish(context.Background(), item) // Without a deadline, it outlasts an outage.
			if err != nil {
				return err
			}
			if err := errorOf(result); !retry(err) {
				return err
			}
			time.Sleep(time.Second)
		}
	})
}

func errorOf(result *pb.SendResult) error {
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
