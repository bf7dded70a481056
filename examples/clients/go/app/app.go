// Package app starts and stops an example, and supplies the messages that it sends.
package app

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"example/connect"
)

const (
	CallTimeout = 10 * time.Second
	stopTimeout = 25 * time.Second // By default, Kubernetes kills a pod after 30 seconds.
)

// An App is one run of an example.
type App struct {
	ID   string          // 26 random characters.
	Stop context.Context // Done after SIGTERM or Ctrl-C.
	loop bool
	sent uint64
}

// A Message keeps its AppID and Number when it is sent again, so that a service can recognize the copy.
type Message struct {
	AppID  string
	Number uint64
	Body   []byte
}

// Start reads the command line, and handles the signals.
func Start() *App {
	loop := flag.Bool("loop", false, "send every second, and reconnect, until SIGTERM")
	flag.Parse()
	stop, restoreSignals := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	context.AfterFunc(stop, func() {
		restoreSignals()
		time.Sleep(stopTimeout)
		log.Fatal("stopped with unfinished work")
	})
	return &App{ID: rand.Text(), Stop: stop, loop: *loop}
}

// Continues reports whether the program should take on more work.
func (a *App) Continues() bool {
	return a.loop && a.Stop.Err() == nil
}

// Run runs a session, with retries for as long as the program continues.
func (a *App) Run(name string, session connect.Session) {
	a.RunWhile(name, session, a.Continues)
}

// RunWhile runs a session, with retries for as long as keepTrying returns true.
func (a *App) RunWhile(name string, session connect.Session, keepTrying func() bool) {
	a.Finish(name, connect.Retry(flag.Args(), name, session, keepTrying))
}

// Finish exits after an error. An outage during a stop is only logged, so that the other sessions can finish.
func (a *App) Finish(name string, err error) {
	if a.Stop.Err() != nil && connect.IsTemporary(err) {
		log.Printf("%s stopped after a failure: %v", name, err)
	} else if err != nil {
		log.Fatalf("%s failed: %v", name, err)
	}
}

// Receive runs a receiver in the background, and returns once that has called ready.
// The result tells the receiver to stop, and waits until it has.
func (a *App) Receive(receive func(stop context.Context, conn *grpc.ClientConn, ready func()) error) (finish func()) {
	stop, cancel := context.WithCancel(context.Background())
	started := make(chan struct{})
	ready := sync.OnceFunc(func() { close(started) })
	var running sync.WaitGroup
	running.Go(func() {
		defer ready()
		a.Run("receiver", func(conn *grpc.ClientConn) error { return receive(stop, conn, ready) })
	})
	<-started
	return func() {
		cancel()
		running.Wait()
	}
}

// Produce calls send once, or every second with --loop. After an error, the next call begins with the failed message.
func (a *App) Produce(send func(context.Context, Message) error) error {
	for {
		message := Message{AppID: a.ID, Number: a.sent + 1, Body: []byte("hello from Go")}
		if a.loop {
			message.Body = fmt.Appendf(message.Body, " %d", message.Number)
		}
		// A signal does not cancel the call, whose outcome would then be unknown.
		ctx, cancel := context.WithTimeout(context.Background(), CallTimeout)
		err := send(ctx, message)
		cancel()
		if err != nil {
			return err
		}
		a.sent++
		if !a.loop {
			return nil
		}
		select {
		case <-a.Stop.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
}
