package main

import (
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

func newWorker(s *settings, m *meter, number int) subscriber {
	connection, channel := connect(s)
	exitOn(channel.Qos(s.Prefetch, 0, false))
	return &worker{s, m, number, connection, channel}
}

// queuesOf returns a worker's share, such that every queue has a worker, and every worker a queue.
func queuesOf(s *settings, worker int) (queues []string) {
	shares := min(s.Workers, len(s.Queues))
	for index, queue := range s.Queues {
		if index%shares == worker%shares {
			queues = append(queues, queue)
		}
	}
	return queues
}

func (w *worker) subscribe() {
	for _, queue := range queuesOf(w.settings, w.number) {
		deliveries, err := w.channel.Consume(queue, "", false, false, false, false, nil)
		exitOn(err)
		go w.consume(deliveries)
	}
}

func (w *worker) close() {
	disconnect(w.connection)
}

func (w *worker) consume(deliveries <-chan amqp.Delivery) {
	for delivery := range deliveries {
		w.meter.receive(delivery.Body)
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
