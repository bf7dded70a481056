package main

import (
	"encoding/binary"
	"log"
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// publisher sends messages over its own connection. Each body begins with the time of its publication.
type publisher struct {
	settings   *settings
	meter      *meter
	body       []byte
	publishOne func()

	connection  *amqp.Connection
	channel     *amqp.Channel
	confirms    chan amqp.Confirmation
	unconfirmed chan time.Duration // the times of publication; its capacity is the window
	replyQueue  string
	replies     <-chan amqp.Delivery
}

func newPublisher(s *settings, m *meter) *publisher {
	p := &publisher{settings: s, meter: m, body: make([]byte, s.Size)}
	switch {
	case s.Pattern == "reconnect":
		p.publishOne = p.publishOnNewConnection
	case s.Pattern == "unconfirmed":
		p.connection, p.channel = connect(s)
		p.publishOne = p.send
	case s.Pattern == "rpc":
		p.connectWithReplyQueue()
		p.publishOne = p.call
	case s.Window == 1:
		p.connectWithConfirms()
		p.publishOne = p.publishAndWait
	default:
		p.connectWithConfirms()
		p.unconfirmed = make(chan time.Duration, s.Window)
		p.publishOne = p.publishInWindow
		go p.readConfirms()
	}
	return p
}

// run publishes until the measured interval is over.
func (p *publisher) run() {
	// The more publishers wait for the workers, the less often each one looks.
	pause := time.Millisecond + time.Duration(p.settings.Publishers)*100*time.Microsecond
	next := now()
	for !p.meter.isOver.Load() {
		switch {
		case p.settings.Rate > 0:
			meanInterval := float64(p.settings.Publishers) / p.settings.Rate
			next += seconds(meanInterval * rand.ExpFloat64())
			time.Sleep(next - now())
			p.publishOne()
		case p.meter.isBacklogged():
			time.Sleep(pause)
		default:
			p.publishOne()
		}
	}
}

func (p *publisher) connectWithConfirms() {
	p.connection, p.channel = connect(p.settings)
	exitOn(p.channel.Confirm(false))
	p.confirms = p.channel.NotifyPublish(make(chan amqp.Confirmation, p.settings.Window))
}

func (p *publisher) connectWithReplyQueue() {
	const durable, autoDelete, exclusive, autoAck = false, true, true, true
	p.connection, p.channel = connect(p.settings)
	queue, err := p.channel.QueueDeclare("", durable, autoDelete, exclusive, false, nil)
	exitOn(err)
	p.replyQueue = queue.Name
	p.replies, err = p.channel.Consume(queue.Name, "", autoAck, false, false, false, nil)
	exitOn(err)
}

func (p *publisher) send() {
	message := newMessage(p.settings)
	if p.replyQueue != "" {
		message.ReplyTo = p.replyQueue
	}
	binary.LittleEndian.PutUint64(p.body, uint64(now()))
	message.Body = p.body
	exchange, key := route(p.settings)
	p.meter.sent.Add(1)
	exitOn(p.channel.Publish(exchange, key, false, false, message))
}

func (p *publisher) waitForConfirm() {
	if confirm := <-p.confirms; !confirm.Ack {
		log.Fatal("the broker refused a message or closed the channel")
	}
}

func (p *publisher) publishAndWait() {
	published := now()
	p.send()
	p.waitForConfirm()
	p.meter.confirms.record(published)
}

func (p *publisher) publishOnNewConnection() {
	p.connectWithConfirms()
	p.publishAndWait()
	disconnect(p.connection)
}

func (p *publisher) publishInWindow() {
	p.unconfirmed <- now()
	p.send()
}

func (p *publisher) readConfirms() {
	for {
		p.waitForConfirm()
		p.meter.confirms.record(<-p.unconfirmed)
	}
}

func (p *publisher) call() {
	published := now()
	p.send()
	if _, isOpen := <-p.replies; !isOpen {
		log.Fatal("the broker closed the channel before a reply")
	}
	p.meter.confirms.record(published)
}
