package main

import (
	"encoding/binary"
	"log"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// worker consumes its share of the queues on one channel.
type worker struct {
	settings   *settings
	meter      *meter
	number     int
	connection *amqp.Connection
	channel    *amqp.Channel
}

func newWorker(s *settings, m *meter, number int) *worker {
	connection, channel := connect(s)
	exitOn(channel.Qos(s.Prefetch, 0, false))
	return &worker{s, m, number, connection, channel}
}

// subscribe starts consumers so that every queue has a worker, and every worker a queue.
func (w *worker) subscribe() {
	shares := min(w.settings.Workers, len(w.settings.Queues))
	for index, queue := range w.settings.Queues {
		if index%shares == w.number%shares {
			deliveries, err := w.channel.Consume(queue, "", false, false, false, false, nil)
			exitOn(err)
			go w.consume(deliveries)
		}
	}
}

func (w *worker) consume(deliveries <-chan amqp.Delivery) {
	for delivery := range deliveries {
		if len(delivery.Body) != w.settings.Size {
			log.Fatalf("received %d bytes instead of %d", len(delivery.Body), w.settings.Size)
		}
		w.meter.deliveries.record(time.Duration(binary.LittleEndian.Uint64(delivery.Body)))
		if err := w.settle(&delivery); !w.meter.isOver.Load() { // Afterwards, the connection may be closing.
			exitOn(err)
		}
	}
}

func (w *worker) settle(delivery *amqp.Delivery) error {
	if w.settings.Pattern == "rpc" {
		reply := amqp.Publishing{CorrelationId: delivery.CorrelationId, Body: delivery.Body}
		exitOn(w.channel.Publish("", delivery.ReplyTo, false, false, reply))
	}
	if delivery.DeliveryTag%w.settings.AckEvery != 0 && !w.meter.isOver.Load() {
		return nil
	}
	return delivery.Ack(w.settings.AckEvery > 1)
}
