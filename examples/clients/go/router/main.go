// Joins a group at a Router, and answers a request to that group: go run ./router 127.0.0.1:7720
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"example/app"
	"example/connect"
	pb "example/gen/forebay/router/v1"
)

// A group, unlike a thread's name, allows several replicas, and is never taken by a connection that has broken.
const group = "go-shouters"

func main() {
	program := app.Start()
	finish := program.Receive(answer)
	program.Run("sender", func(conn *grpc.ClientConn) error {
		router := pb.NewRouterServiceClient(conn)
		return program.Produce(func(ctx context.Context, message app.Message) error { return ask(ctx, router, message) })
	})
	finish()
}

// ask is repeated even if its outcome is unknown. That is correct only if a request may be handled twice.
func ask(ctx context.Context, router pb.RouterServiceClient, message app.Message) error {
	reply, err := router.Request(ctx, &pb.RequestRequest{
		Recipient:    group,
		Distribution: pb.Distribution_DISTRIBUTION_ONE_MEMBER,
		Message:      &pb.Message{Name: "shout", Body: message.Body},
	})
	switch status.Code(err) {
	case codes.OK:
		fmt.Println(string(reply.Message.Body))
	case codes.NotFound, codes.Unknown: // The group has no member, or the member has disconnected.
		return connect.Temporary(err)
	}
	return err
}

func answer(stop context.Context, conn *grpc.ClientConn, ready func()) error {
	stream, err := pb.NewRouterServiceClient(conn).Subscribe(context.Background())
	if err != nil {
		return err
	}
	var sending sync.Mutex
	send := func(request *pb.SubscribeRequest) {
		sending.Lock()
		defer sending.Unlock()
		_ = stream.Send(request) // Recv reports the error.
	}
	send(&pb.SubscribeRequest{Start: &pb.Subscription{Groups: []string{group}}})
	// After Drain, the Router ends the stream once all deliveries are acknowledged.
	cancelDrain := context.AfterFunc(stop, func() { send(&pb.SubscribeRequest{Drain: true}) })
	defer cancelDrain()
	for {
		response, err := stream.Recv()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		ready()
		for _, delivery := range response.Deliveries {
			reply := &pb.Message{Name: "shouted", Body: bytes.ToUpper(delivery.Message.Body)}
			send(&pb.SubscribeRequest{Acks: []*pb.Ack{{Id: delivery.Id, Reply: reply}}})
		}
	}
}
