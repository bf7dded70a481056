// Command goload runs one workload of tests/bench/everyday on queues that exist.
// Its argument and its reports are described in comparison.py.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"log"
	"os"
	"runtime/debug"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const drainTimeout = 2 * time.Minute

// settings has the fields of a Workload, and those of one run.
type settings struct {
	Protocol   string
	URL        string
	TLS        bool
	Authority  string
	Queues     []string
	Fanout     bool
	Size       int
	Properties string
	Priorities int
	Transient  bool
	Publishers int
	Pattern    string
	Window     int
	Rate       float64
	Workers    int
	Prefetch   int
	AckEvery   uint64  `json:"ack_every"`
	WarmUp     float64 `json:"warm_up"`
	Seconds    float64
	Messages   int64
}

// subscriber is a worker of either protocol.
type subscriber interface {
	subscribe()
	close()
}

func main() {
	var s settings
	exitOn(json.Unmarshal([]byte(os.Args[1]), &s))
	debug.SetGCPercent(800) // The broker needs the cores more than this program needs memory.
	m := newMeter(&s)

	openWorker, openPublisher := newWorker, newPublisher
	if s.Protocol == "grpc" {
		openWorker, openPublisher = newGrpcWorker, newGrpcPublisher
	}
	var workers []subscriber
	for number := range s.Workers {
		workers = append(workers, openWorker(&s, m, number))
	}
	var publishers []*publisher
	for range s.Publishers {
		if s.Protocol == "grpc" && s.Pattern == "shared" {
			publishers = append(publishers, newSharingCallers(&s, m)...)
		} else {
			publishers = append(publishers, openPublisher(&s, m))
		}
	}
	var subscribing, publishing sync.WaitGroup
	for _, each := range workers {
		subscribing.Go(each.subscribe)
	}
	subscribing.Wait()
	for _, each := range publishers {
		publishing.Go(each.run)
	}

	time.Sleep(seconds(s.WarmUp))
	report(figures{})
	report(m.measure())

	publishing.Wait()
	if !waitUntil(m.isSettled, drainTimeout) {
		log.Fatalf("sent %d messages, but %d were confirmed and %d received", m.sent.Load(), m.confirms.count.Load(), m.handled())
	}
	var closing sync.WaitGroup
	for _, each := range workers {
		closing.Go(each.close)
	}
	closing.Wait()
}

func connect(s *settings) (*amqp.Connection, *amqp.Channel) {
	config := amqp.Config{Heartbeat: time.Minute, Locale: "en_US"}
	if s.TLS {
		authority, err := os.ReadFile(s.Authority)
		exitOn(err)
		config.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLSClientConfig.RootCAs.AppendCertsFromPEM(authority)
	}
	connection, err := amqp.DialConfig(s.URL, config)
	exitOn(err)
	channel, err := connection.Channel()
	exitOn(err)
	return connection, channel
}

// disconnect ignores errors, since the library can report one if the broker closes the socket right after its reply.
func disconnect(connection *amqp.Connection) {
	_ = connection.CloseDeadline(time.Now().Add(10 * time.Second))
}

func report(values figures) {
	exitOn(json.NewEncoder(os.Stdout).Encode(values))
}

// waitUntil polls a condition, and returns whether it became true in time.
func waitUntil(condition func() bool, timeout time.Duration) bool {
	deadline := time.Now().Add(timeout)
	for !condition() && time.Now().Before(deadline) {
		time.Sleep(10 * time.Millisecond)
	}
	return condition()
}

func seconds(count float64) time.Duration {
	return time.Duration(count * float64(time.Second))
}

func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
