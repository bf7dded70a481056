// Package publisher publishes to a Store. Concurrent calls share requests, which is much faster than a request for each.
package publisher

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "example/gen/forebay/store/v1"
)

const (
	maxMessages = 1000
	maxBytes    = 1 << 20
	callTimeout = 10 * time.Second
	retryDelay  = time.Second
	// Callers that have just got their results usually return within this time, and then share the next request too.
	gatherTime          = 300 * time.Microsecond
	gatherTimePerCaller = 10 * time.Microsecond
)

// ErrClosed is the error of the calls that Close interrupts, and of all later ones.
var ErrClosed = errors.New("the publisher is closed")

// An Item is a message with the number by which a queue recognizes it. Do not change it after Publish.
type Item struct {
	Message *pb.Message
	number  uint64
}

type call struct {
	ctx    context.Context
	item   *Item
	size   int
	result *pb.SendResult
	done   chan error
}

// A Publisher sends one request at a time, with the messages of all callers that are waiting.
type Publisher struct {
	dial  func() (*grpc.ClientConn, error)
	retry func(error) bool
	calls chan *call
	ctx   context.Context
	Close context.CancelFunc

	// Only run uses these.
	name       string
	lastNumber uint64
	postponed  *call
	conn       *grpc.ClientConn
}

// New starts a publisher. After a request has failed, it asks retry whether to repeat it on a new connection.
func New(dial func() (*grpc.ClientConn, error), retry func(error) bool) *Publisher {
	p := &Publisher{dial: dial, retry: retry, calls: make(chan *call, maxMessages), name: rand.Text()}
	p.ctx, p.Close = context.WithCancel(context.Background())
	go p.run()
	return p
}

// Publish returns the Store's result for one message. After an error or a refusal, a queue may have the message.
// To try again without a duplicate, give the same Item to the same Publisher.
func (p *Publisher) Publish(ctx context.Context, item *Item) (*pb.SendResult, error) {
	encoded, err := proto.Marshal(item.Message) // An invalid message must not fail the request of other callers.
	if err != nil {
		return nil, err
	}
	c := &call{ctx: ctx, item: item, size: len(encoded), done: make(chan error, 1)}
	for calls := p.calls; ; calls = nil {
		select {
		case calls <- c:
		case err := <-c.done:
			return c.result, err
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-p.ctx.Done():
			return nil, ErrClosed
		}
	}
}

func (p *Publisher) run() {
	defer p.disconnect()
	for expected := 0; p.ctx.Err() == nil; {
		batch := p.gather(expected)
		if len(batch) == 0 {
			continue
		}
		response, err := p.send(batch)
		expected = len(p.calls)
		for i, c := range batch {
			if c.isAwaited() {
				expected++
			}
			if err == nil {
				c.result = response.Results[i]
			}
			c.done <- err
		}
	}
}

func (c *call) isAwaited() bool {
	return c.ctx.Err() == nil
}

// gather waits for one call, and briefly for as many as expected. The items of a request have consecutive numbers.
func (p *Publisher) gather(expected int) (batch []*call) {
	var timeout <-chan time.Time
	for size := 0; len(batch) < maxMessages; {
		c := p.postponed
		p.postponed = nil
		if c == nil {
			if len(batch) >= max(expected, 1) && len(p.calls) == 0 {
				break
			}
			select {
			case c = <-p.calls:
			case <-timeout:
				return batch
			case <-p.ctx.Done():
				return nil
			}
		}
		if !c.isAwaited() {
			continue
		}
		number := cmp.Or(c.item.number, p.lastNumber+1)
		if len(batch) == 0 {
			timeout = time.After(gatherTime + time.Duration(min(expected, maxMessages))*gatherTimePerCaller)
		} else if number != batch[len(batch)-1].item.number+1 || size+c.size > maxBytes {
			p.postponed = c
			break
		}
		c.item.number, p.lastNumber = number, max(number, p.lastNumber)
		batch, size = append(batch, c), size+c.size
	}
	return batch
}

// send repeats a request for as long as a caller waits for it. The numbers make that safe.
func (p *Publisher) send(batch []*call) (*pb.SendResponse, error) {
	request := &pb.SendRequest{Publisher: p.name, First: batch[0].item.number}
	for _, c := range batch {
		request.Messages = append(request.Messages, c.item.Message)
	}
	for {
		response, err := p.attempt(request)
		if err == nil {
			return response, nil
		}
		p.disconnect() // An open connection would keep its old certificate and CAs.
		if p.ctx.Err() != nil {
			return nil, ErrClosed
		}
		if !slices.ContainsFunc(batch, (*call).isAwaited) || !p.retry(err) {
			return nil, err
		}
		time.Sleep(retryDelay)
	}
}

func (p *Publisher) attempt(request *pb.SendRequest) (response *pb.SendResponse, err error) {
	if p.conn == nil {
		if p.conn, err = p.dial(); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(p.ctx, callTimeout)
	defer cancel()
	return pb.NewStoreServiceClient(p.conn).Send(ctx, request)
}

func (p *Publisher) disconnect() {
	if p.conn != nil {
		_ = p.conn.Close()
		p.conn = nil
	}
}
