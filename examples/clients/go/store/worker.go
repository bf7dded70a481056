package main

import (
	"context"
	"crypto/rand"
	"hash/crc32"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "example/gen/forebay/store/v1"
)

// A worker runs a job that outlasts broken streams, because the Store reserves its message.
type worker struct {
	store    pb.StoreServiceClient
	queue    string
	identity *pb.WorkerStart // Its Jobs list the job in hand.
	started  time.Time
	done     chan struct{} // Closed when the handler has returned.
}

func newWorker(store pb.StoreServiceClient, queue string) *worker {
	id := make([]byte, 16)
	must(rand.Read(id))
	return &worker{store: store, queue: queue, identity: &pb.WorkerStart{Id: id}}
}

// runOneJob returns when the job's acknowledgement is durable, or the job is no longer this worker's.
func (w *worker) runOneJob(ctx context.Context, handle func(*pb.Message)) error {
	w.identity.Jobs = nil
	for {
		err := w.runStream(ctx, handle)
		// A proxy that resets a stream causes Internal.
		if code := status.Code(err); code != codes.Unavailable && code != codes.Internal {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func (w *worker) runStream(ctx context.Context, handle func(*pb.Message)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := w.store.Consume(ctx)
	if err != nil {
		return err
	}
	_ = stream.Send(&pb.ConsumeRequest{Start: w.nextStart()}) // Recv reports the error.
	for {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		report := response.GetJobReport()
		if report.GetIncarnation() != "" {
			w.identity.Incarnation = report.Incarnation
		}
		for _, delivery := range response.Deliveries {
			w.begin(delivery, handle)
			go acknowledge(stream, delivery.Number, w.done)
		}
		for _, number := range report.GetResumed() {
			go acknowledge(stream, number, w.done)
		}
		if len(response.Settled) > 0 || len(report.GetLost()) > 0 {
			<-w.done
			return nil
		}
	}
}

// nextStart asks for one job, or names the job in hand.
func (w *worker) nextStart() *pb.ConsumeStart {
	w.identity.Stream++
	start := &pb.ConsumeStart{Queue: w.queue, Prefetch: 1, Credit: 1, Worker: w.identity}
	for _, job := range w.identity.Jobs {
		start.Credit = 0
		select {
		case <-w.done:
			job.RunningMs = 0
		default:
			job.RunningMs = uint64(time.Since(w.started).Milliseconds())
		}
	}
	return start
}

func (w *worker) begin(delivery *pb.Delivery, handle func(*pb.Message)) {
	body := delivery.Message.Body
	w.identity.Jobs = []*pb.JobName{{
		Position:   delivery.Position,
		TakenMs:    delivery.Message.TakenMs,
		Checksum:   crc32.ChecksumIEEE(body[:min(len(body), 256)]),
		Deliveries: delivery.Deliveries,
	}}
	w.started = time.Now()
	w.done = make(chan struct{})
	go func(done chan struct{}) {
		handle(delivery.Message)
		close(done)
	}(w.done)
}

// acknowledge settles a job once it is done, and ends the stream, unless that breaks first.
func acknowledge(stream pb.StoreService_ConsumeClient, number uint64, done <-chan struct{}) {
	select {
	case <-done:
		ack := &pb.Settlement{First: number, Count: 1, Disposition: pb.Disposition_DISPOSITION_ACK}
		_ = stream.Send(&pb.ConsumeRequest{Settlements: []*pb.Settlement{ack}, LastSeen: &number})
	case <-stream.Context().Done():
	}
}
