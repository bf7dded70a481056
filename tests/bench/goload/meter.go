package main

import (
	"encoding/binary"
	"log"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Publishers pause at this backlog, so that the measured rate is one that the workers sustain.
const (
	maxBacklogMessages = 3000
	maxBacklogBytes    = 30_000_000
)

type figures map[string]float64

var programStart = time.Now()

// now returns a monotonic time that fits in a message.
func now() time.Duration {
	return time.Since(programStart)
}

// events counts confirms or deliveries, and keeps their latencies.
type events struct {
	count     atomic.Int64
	lock      sync.Mutex
	latencies []time.Duration
}

func (e *events) record(published time.Duration) {
	latency := now() - published
	e.count.Add(1)
	e.lock.Lock()
	defer e.lock.Unlock()
	e.latencies = append(e.latencies, latency)
}

// take returns the latencies since the last call.
func (e *events) take() []time.Duration {
	e.lock.Lock()
	defer e.lock.Unlock()
	taken := e.latencies
	e.latencies = nil
	return taken
}

// meter is the progress of a run, which all publishers and workers share.
type meter struct {
	settings   *settings
	copies     int64 // deliveries per message
	sent       atomic.Int64
	confirms   events
	deliveries events
	isOver     atomic.Bool
}

func newMeter(s *settings) *meter {
	if s.Fanout {
		return &meter{settings: s, copies: int64(len(s.Queues))}
	}
	return &meter{settings: s, copies: 1}
}

// receive checks and records a delivery.
func (m *meter) receive(body []byte) {
	if len(body) != m.settings.Size {
		log.Fatalf("received %d bytes instead of %d", len(body), m.settings.Size)
	}
	m.deliveries.record(time.Duration(binary.LittleEndian.Uint64(body)))
}

// handled returns the number of messages that were received, or confirmed if nothing consumes.
func (m *meter) handled() int64 {
	if m.settings.Workers == 0 {
		return m.confirms.count.Load()
	}
	return m.deliveries.count.Load() / m.copies
}

func (m *meter) isBacklogged() bool {
	backlog := (m.sent.Load() - m.handled()) * m.copies
	return backlog > maxBacklogMessages || backlog*int64(m.settings.Size) > maxBacklogBytes
}

func (m *meter) isComplete() bool {
	return m.settings.Messages > 0 && m.handled() >= m.settings.Messages
}

func (m *meter) isSettled() bool {
	isConfirmed := m.settings.Pattern == "unconfirmed" || m.confirms.count.Load() == m.sent.Load()
	return isConfirmed && m.handled() >= m.sent.Load()
}

// measure waits for the end of the measured interval, and returns its figures.
func (m *meter) measure() figures {
	m.confirms.take()
	m.deliveries.take()
	began := now()
	before := m.handled()
	waitUntil(m.isComplete, seconds(m.settings.Seconds))
	// A broker that stalls for the whole interval gets a low rate, and does not end the benchmark.
	waitUntil(func() bool { return m.handled() > before }, drainTimeout)
	m.isOver.Store(true)

	result := figures{"seconds": (now() - began).Seconds(), "messages": float64(m.handled() - before)}
	if m.settings.Publishers > 0 { // The times in a backlog are those of another process.
		result.addPercentiles("delivery", m.deliveries.take())
		result.addPercentiles("confirm", m.confirms.take())
	}
	return result
}

func (f figures) addPercentiles(name string, latencies []time.Duration) {
	if len(latencies) == 0 {
		return
	}
	slices.Sort(latencies)
	f[name+"_p50"] = latencies[len(latencies)/2].Seconds() * 1000
	f[name+"_p99"] = latencies[len(latencies)*99/100].Seconds() * 1000
}
