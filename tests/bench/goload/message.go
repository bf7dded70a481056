package main

import (
	"fmt"
	"math/rand/v2"

	amqp "github.com/rabbitmq/amqp091-go"
)

var resultQueue = uniqueID()

// uniqueID returns a random string of the length of a UUID.
func uniqueID() string {
	return fmt.Sprintf("msg-%016x%016x", rand.Uint64(), rand.Uint64())
}

// newMessage returns the properties of the next message.
func newMessage(s *settings) amqp.Publishing {
	message := amqp.Publishing{
		ContentType:  "application/json",
		DeliveryMode: amqp.Persistent,
		Priority:     uint8(rand.IntN(s.Priorities)),
	}
	if s.Transient {
		message.DeliveryMode = amqp.Transient
	}
	switch {
	case s.Pattern == "rpc":
		message.CorrelationId = uniqueID()
	case s.Properties == "id":
		message.MessageId = uniqueID()
		message.Headers = amqp.Table{"trace-id": message.MessageId, "event": "order.created"}
	case s.Properties == "task":
		message.CorrelationId = uniqueID()
		message.ContentEncoding = "utf-8"
		message.ReplyTo = resultQueue
		message.Headers = taskHeaders(message.CorrelationId)
	}
	return message
}

// taskHeaders returns headers of version 2 of Celery's task protocol.
func taskHeaders(id string) amqp.Table {
	return amqp.Table{
		"argsrepr":      fmt.Sprintf("(%d,)", rand.Uint32()),
		"eta":           nil,
		"expires":       nil,
		"group":         nil,
		"id":            id,
		"ignore_result": false,
		"kwargsrepr":    "{}",
		"lang":          "py",
		"origin":        "gen1@checkout",
		"parent_id":     nil,
		"retries":       int32(0),
		"root_id":       id,
		"shadow":        nil,
		"task":          "billing.create_invoice",
		"timelimit":     []any{nil, nil},
	}
}

// route returns the exchange and the routing key of the next message.
func route(s *settings) (string, string) {
	if s.Fanout {
		return "amq.topic", fmt.Sprintf("events.%d", rand.IntN(100))
	}
	return "", s.Queues[rand.IntN(len(s.Queues))]
}
