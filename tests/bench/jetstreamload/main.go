// The load generator for NATS JetStream: publishers and one consumer, each with its own connection.
//
// It is written in Go so that the server, not the client, is the limit. It prints one JSON sample per second.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const name = "bench" // of the stream, its subject and its consumer

var (
	server   = flag.String("server", "", "address of the server")
	size     = flag.Int("size", 1024, "bytes per message")
	window   = flag.Int("window", 1000, "maximum number of unacknowledged publishes")
	prefetch = flag.Int("prefetch", 1000, "maximum number of unacknowledged deliveries")
	ackEvery = flag.Int64("ack-every", 100, "deliveries per cumulative acknowledgement")
	count    = flag.Int("publishers", 1, "connections that publish, each with its own window")
	isQueue  = flag.Bool("work-queue", false, "remove acknowledged messages; needs an acknowledgement for each")
	seconds  = flag.Float64("seconds", 5, "duration of the run")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// publish keeps the window full. With `sync_interval: always`, the server syncs once per message, but only once per
// atomic batch, so batches are its fastest durable way to publish.
func publish(connection *nats.Conn) {
	batch := max(1, *window/2)
	inbox := nats.NewInbox()
	acks := must(connection.SubscribeSync(inbox))
	body := make([]byte, *size)
	for id := 1; ; id++ {
		for sequence := 1; sequence <= batch; sequence++ {
			message := &nats.Msg{Subject: name, Data: body}
			if batch > 1 {
				message.Header = nats.Header{
					"Nats-Batch-Id":       {strconv.Itoa(id)},
					"Nats-Batch-Sequence": {strconv.Itoa(sequence)},
				}
				if sequence == batch {
					message.Header.Set("Nats-Batch-Commit", "1")
				}
			}
			if sequence == batch {
				message.Reply = inbox
			}
			check(connection.PublishMsg(message))
		}
		if id >= *window/batch {
			awaitAck(acks)
		}
	}
}

func awaitAck(acks *nats.Subscription) {
	var ack struct{ Error *jetstream.APIError }
	check(json.Unmarshal(must(acks.NextMsg(time.Minute)).Data, &ack))
	if ack.Error != nil {
		log.Fatal(ack.Error)
	}
}

// consume creates the stream and counts its deliveries. A plain stream retains acknowledged messages, and a work queue
// syncs each removal.
func consume(connection *nats.Conn, received *atomic.Int64) {
	ctx := context.Background()
	retention, acks, every := jetstream.LimitsPolicy, jetstream.AckAllPolicy, *ackEvery
	if *isQueue {
		retention, acks, every = jetstream.WorkQueuePolicy, jetstream.AckExplicitPolicy, 1
	}
	stream := must(must(jetstream.New(connection)).CreateStream(ctx, jetstream.StreamConfig{
		Name: name, Storage: jetstream.FileStorage, AllowAtomicPublish: true, Retention: retention,
	}))
	consumer := must(stream.CreateConsumer(ctx, jetstream.ConsumerConfig{
		Durable: name, AckPolicy: acks, MaxAckPending: *prefetch,
	}))
	must(consumer.Consume(func(message jetstream.Msg) {
		if received.Add(1)%every == 0 {
			check(message.Ack())
		}
	}, jetstream.PullMaxMessages(*prefetch)))
}

func main() {
	flag.Parse()
	var received atomic.Int64
	consume(must(nats.Connect(*server)), &received)
	for range *count {
		go publish(must(nats.Connect(*server)))
	}

	output := json.NewEncoder(os.Stdout)
	began, since, counted := time.Now(), 0.0, int64(0)
	for since < *seconds {
		time.Sleep(time.Second)
		now, count := time.Since(began).Seconds(), received.Load()
		check(output.Encode(map[string]float64{"until": now, "rate": float64(count-counted) / (now - since)}))
		since, counted = now, count
	}
}
