package main

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"

	pb "goload/gen/forebay/store/v1"
)

// As in a client library, acknowledgements are gathered up to half of the prefetch, or for this time.
const maxAckDelay = 100 * time.Millisecond

// grpcWorker consumes its share of the queues on one connection, with a stream for each.
type grpcWorker struct {
	settings   *settings
	meter      *meter
	number     int
	connection *grpc.ClientConn
	store      pb.StoreServiceClient
}

func newGrpcWorker(s *settings, m *meter, number int) subscriber {
	connection, store := connectGrpc(s)
	return &grpcWorker{s, m, number, connection, store}
}

func (w *grpcWorker) subscribe() {
	for _, queue := range queuesOf(w.settings, w.number) {
		stream, err := w.store.Consume(context.Background())
		exitOn(err)
		start := &pb.ConsumeStart{Queue: queue, Prefetch: uint32(w.settings.Prefetch), AutoCredit: true, Quiet: true}
		exitOn(stream.Send(&pb.ConsumeRequest{Start: start}))
		first, err := stream.Recv()
		exitOn(err)
		go w.consume(stream, first)
	}
}

func (w *grpcWorker) consume(stream pb.StoreService_ConsumeClient, response *pb.ConsumeResponse) {
	acks := &acknowledgements{stream: stream, first: 1, enough: uint64(max(1, w.settings.Prefetch/2))}
	var err error
	for ; err == nil; response, err = stream.Recv() {
		for _, delivery := range response.Deliveries {
			w.meter.receive(delivery.Message.Body)
		}
		acks.add(len(response.Deliveries))
	}
	if !w.meter.isOver.Load() { // Afterwards, the connection may be closing.
		exitOn(err)
	}
}

// close first lets the gathered acknowledgements out, so that no message returns to its queue.
func (w *grpcWorker) close() {
	time.Sleep(3 * maxAckDelay)
	exitOn(w.connection.Close())
}

// acknowledgements are those of one stream that have not been sent.
type acknowledgements struct {
	lock   sync.Mutex
	stream pb.StoreService_ConsumeClient
	first  uint64
	count  uint64
	enough uint64
	timer  *time.Timer
}

func (a *acknowledgements) add(count int) {
	a.lock.Lock()
	defer a.lock.Unlock()
	a.count += uint64(count)
	if a.count >= a.enough {
		a.send()
	} else if a.count > 0 && a.timer == nil {
		a.timer = time.AfterFunc(maxAckDelay, a.flush)
	}
}

func (a *acknowledgements) flush() {
	a.lock.Lock()
	defer a.lock.Unlock()
	if a.count > 0 {
		a.send()
	}
}

func (a *acknowledgements) send() {
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
	ack := &pb.Settlement{First: a.first, Count: a.count, Disposition: pb.Disposition_DISPOSITION_ACK}
	_ = a.stream.Send(&pb.ConsumeRequest{Settlements: []*pb.Settlement{ack}}) // Recv reports a broken stream.
	a.first += a.count
	a.count = 0
}
