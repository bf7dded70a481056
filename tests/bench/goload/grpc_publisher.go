package main

import (
	"context"
	"encoding/binary"
	"log"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "goload/gen/forebay/store/v1"
	sharing "goload/gen/sharing"
)

// connectGrpc opens a connection with fixed windows. Otherwise gRPC answers most responses with a ping.
func connectGrpc(s *settings) (*grpc.ClientConn, pb.StoreServiceClient) {
	connection, err := grpc.NewClient(
		"passthrough:///"+s.URL,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStaticStreamWindowSize(4<<20),
		grpc.WithStaticConnWindowSize(16<<20),
	)
	exitOn(err)
	return connection, pb.NewStoreServiceClient(connection)
}

// grpcPublisher sends each message in a request of its own.
type grpcPublisher struct {
	*publisher
	store  pb.StoreServiceClient
	stream pb.StoreService_PublishClient
	number uint64
}

// newGrpcPublisher returns once the Store has answered on the publisher's connection or stream.
func newGrpcPublisher(s *settings, m *meter) *publisher {
	p := &grpcPublisher{publisher: &publisher{settings: s, meter: m}}
	_, p.store = connectGrpc(s)
	switch {
	case s.Pattern == "call":
		_, err := p.store.GetStore(context.Background(), &pb.GetStoreRequest{})
		exitOn(err)
		p.publishOne = p.sendInCall
	case s.Window == 1:
		p.openStream()
		p.publishOne = p.sendAndWait
	default:
		p.openStream()
		p.unconfirmed = make(chan time.Duration, s.Window)
		p.publishOne = p.sendInWindow
		go p.readOutcomes()
	}
	return p.publisher
}

// newSharingCallers returns a caller for each message of the window. They share one connection and its requests.
func newSharingCallers(s *settings, m *meter) (callers []*publisher) {
	dial := func() (*grpc.ClientConn, error) {
		connection, _ := connectGrpc(s)
		return connection, nil
	}
	shared := sharing.New(dial, func(error) bool { return false })
	for range s.Window {
		p := &grpcPublisher{publisher: &publisher{settings: s, meter: m}}
		p.publishOne = func() {
			published := now()
			result, err := shared.Publish(context.Background(), &sharing.Item{Message: p.nextMessage()[0]})
			exitOn(err)
			p.record(result, published)
		}
		callers = append(callers, p.publisher)
	}
	return callers
}

func (p *grpcPublisher) openStream() {
	var err error
	p.stream, err = p.store.Publish(context.Background())
	exitOn(err)
	exitOn(p.stream.Send(&pb.PublishRequest{First: 1}))
	p.receive()
}

// nextMessage returns a message with the properties "id", and counts it as sent.
func (p *grpcPublisher) nextMessage() []*pb.Message {
	id := uniqueID()
	exchange, key := route(p.settings)
	body := make([]byte, p.settings.Size)
	binary.LittleEndian.PutUint64(body, uint64(now()))
	p.meter.sent.Add(1)
	return []*pb.Message{{
		Exchange:    &exchange,
		Address:     key,
		Body:        body,
		ContentType: "application/json",
		MessageId:   id,
		Headers:     map[string]string{"trace-id": id, "event": "order.created"},
	}}
}

func (p *grpcPublisher) sendInCall() {
	published := now()
	response, err := p.store.Send(context.Background(), &pb.SendRequest{Messages: p.nextMessage()})
	exitOn(err)
	p.record(response.Results[0], published)
}

func (p *grpcPublisher) record(result *pb.SendResult, published time.Duration) {
	if result.Outcome != pb.Outcome_OUTCOME_CONFIRMED {
		log.Fatal("the Store refused a message: ", result)
	}
	p.meter.confirms.record(published)
}

func (p *grpcPublisher) sendOnStream() {
	p.number++
	exitOn(p.stream.Send(&pb.PublishRequest{First: p.number, Messages: p.nextMessage()}))
}

// receive returns the number of messages that the next response confirms.
func (p *grpcPublisher) receive() (count uint64) {
	response, err := p.stream.Recv()
	exitOn(err)
	for _, confirm := range response.Confirms {
		if confirm.Outcome != pb.Outcome_OUTCOME_CONFIRMED {
			log.Fatal("the Store refused a message: ", confirm)
		}
		count += confirm.Count
	}
	return count
}

func (p *grpcPublisher) sendAndWait() {
	published := now()
	p.sendOnStream()
	for p.receive() == 0 {
	}
	p.meter.confirms.record(published)
}

func (p *grpcPublisher) sendInWindow() {
	p.unconfirmed <- now()
	p.sendOnStream()
}

func (p *grpcPublisher) readOutcomes() {
	for {
		for range p.receive() {
			p.meter.confirms.record(<-p.unconfirmed)
		}
	}
}
