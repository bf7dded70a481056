// Subscribes to a pattern on a ConduitNode, and publishes a sample that matches it: go run ./conduit 127.0.0.1:7449
package main

import (
	"context"
	"fmt"
	"log"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"example/app"
	"example/connect"
	pb "example/gen/forebay/conduit/v1"
)

// An attachment and its declarations last until the connection closes.
type attachment struct {
	node   pb.ConduitServiceClient
	client []byte
}

func main() {
	program := app.Start()
	finish := program.Receive(func(stop context.Context, conn *grpc.ClientConn, ready func()) error {
		return attached(conn, func(a attachment) error { return a.subscribe(stop, ready) })
	})
	program.Run("sender", func(conn *grpc.ClientConn) error {
		return attached(conn, func(a attachment) error { return a.publish(program) })
	})
	finish()
}

func attached(conn *grpc.ClientConn, use func(attachment) error) error {
	node := pb.NewConduitServiceClient(conn)
	stream, err := node.Attach(context.Background(), &pb.AttachRequest{Program: "go-example"})
	if err != nil {
		return err
	}
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	go func() {
		for response, err := stream.Recv(); err == nil; response, err = stream.Recv() {
			for _, event := range response.Events {
				log.Print(event.Reason)
			}
		}
	}()
	err = use(attachment{node, first.Client})
	if status.Code(err) == codes.NotFound { // The attachment has ended.
		return connect.Temporary(err)
	}
	return err
}

// publish sends a sample again unless a subscriber has taken it, so it can arrive twice.
func (a attachment) publish(program *app.App) error {
	uri := &pb.DeclarePublisherRequest_Uri{Uri: "/plant/oven-1/temp"}
	declared, err := a.node.DeclarePublisher(context.Background(), &pb.DeclarePublisherRequest{Client: a.client, Resource: uri})
	if err != nil {
		return err
	}
	publisher := declared.Declaration
	stream, err := a.node.Publish(context.Background())
	if err != nil {
		return err
	}
	return program.Produce(func(ctx context.Context, message app.Message) error {
		_ = stream.Send(&pb.PublishRequest{Client: a.client, Publisher: publisher, Samples: [][]byte{message.Body}})
		response, err := stream.Recv() // It also reports the error of Send.
		if err != nil {
			return err
		}
		if response.Lost > 0 {
			return connect.Temporary("a peer has lost a sample")
		}
		result := response.Results[0]
		if result.Reason == "SAMPLE_TOO_LARGE" {
			return fmt.Errorf("sample refused: %s", result.Problem)
		}
		if result.Accepted == 0 || result.Unmatched > 0 {
			return connect.Temporary(result)
		}
		drained, err := a.node.DrainPublisher(ctx, &pb.DrainPublisherRequest{Client: a.client, Publisher: publisher})
		if drained.GetLost() > 0 || drained.GetDiscarded() > 0 {
			return connect.Temporary(drained)
		}
		return err
	})
}

func (a attachment) subscribe(stop context.Context, ready func()) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	uri := &pb.DeclareSubscriberRequest_Uri{Uri: "/plant/*/temp"}
	declared, err := a.node.DeclareSubscriber(ctx, &pb.DeclareSubscriberRequest{Client: a.client, Resource: uri})
	if err != nil {
		return err
	}
	stream, err := a.node.Subscribe(ctx, &pb.SubscribeRequest{Client: a.client, Subscriber: declared.Declaration})
	if err != nil {
		return err
	}
	// After Undeclare, the node sends the queued samples, and ends the stream with NotFound.
	cancelUndeclare := context.AfterFunc(stop, func() {
		if _, err := a.node.Undeclare(ctx, &pb.UndeclareRequest{Client: a.client, Declaration: declared.Declaration}); err != nil {
			cancel()
		}
	})
	defer cancelUndeclare()
	for {
		response, err := stream.Recv()
		if stop.Err() != nil && status.Code(err) == codes.NotFound {
			return nil
		}
		if err != nil {
			return err
		}
		if response.Last { // Cancelling the call tells the node that all samples have arrived.
			return connect.Temporary("the node is stopping")
		}
		ready()
		for _, delivery := range response.Deliveries {
			for _, sample := range delivery.Samples {
				fmt.Println(delivery.Uri, string(sample))
			}
		}
	}
}
