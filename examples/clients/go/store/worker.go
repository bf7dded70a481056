package main

import (
	"context"
	"crypto/rand"
	"hash/crc32"
	"io"
	"time"

	pb "example/gen/forebay/store/v1"
)

// A worker runs a job that outlasts broken streams, because the Store reserves its message.
type worker struct {
	queue    string
	handle   func(*pb.Message)
	identity *pb.WorkerStart // Its Jobs list the job in hand.
	started  time.Time
	done     chan struct{} // Closed when the handler has returned.
}

func newWorker(queue string, handle func(*pb.Message)) *worker {
	id := make([]byte, 16)
	rand.Read(id)
	return &worker{queue: queue, handle: handle, identity: &pb.WorkerStart{Id: id}}
}

func (w *worker) hasJob() bool {
	return len(w.identity.Jobs) > 0
}

// runOneJob returns when the job's acknowledgement is durable, the job is no longer this worker's, or stop ends the
// wait for a job. After an error, the next call continues the same job.
func (w *worker) runOneJob(stop context.Context, store pb.StoreServiceClient) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stream, err := store.Consume(ctx)
	if err != nil {
		return err
	}
	_ = stream.Send(&pb.ConsumeRequest{Start: w.nextStart()}) // Recv reports the error.
	if w.hasJob() {
		stop = context.WithoutCancel(stop)
	}
	// With LastSeen, a delivery that is on its way returns to the queue at once.
	cancelLeaving := context.AfterFunc(stop, func() { _ = stream.Send(&pb.ConsumeRequest{LastSeen: new(uint64)}) })
	defer cancelLeaving()
	for {
		response, err := stream.Recv()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		report := response.GetJobReport()
		if report.GetIncarnation() != "" {
			w.identity.Incarnation = report.Incarnation
		}
		for _, delivery := range response.Deliveries {
			if cancelLeaving() {
				w.begin(delivery)
				go acknowledge(stream, delivery.Number, w.done)
			}
		}
		for _, number := range report.GetResumed() {
			go acknowledge(stream, number, w.done)
		}
		if len(response.Settled) > 0 || len(report.GetLost()) > 0 {
			<-w.done
			w.identity.Jobs = nil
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

func (w *worker) begin(delivery *pb.Delivery) {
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
		w.handle(delivery.Message)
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
