package connect

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A Session uses one connection until it is done, or fails. It must be safe to run again.
type Session func(*grpc.ClientConn) error

var errTemporary = errors.New("temporary failure")

// Temporary returns an error after which Retry runs the session again.
func Temporary(cause any) error {
	return fmt.Errorf("%w: %v", errTemporary, cause)
}

// Retry runs a session again after each temporary failure, for as long as keepTrying returns true.
// Each attempt has a new connection, because an open one keeps its old certificate and CAs.
func Retry(args []string, name string, session Session, keepTrying func() bool) error {
	for {
		err := attempt(args, session)
		if !WillRetry(name, err, keepTrying) {
			return err
		}
		time.Sleep(500*time.Millisecond + rand.N(time.Second))
	}
}

// WillRetry decides whether an error is followed by another attempt, and logs it if so.
func WillRetry(name string, err error, keepTrying func() bool) bool {
	if !IsTemporary(err) || !keepTrying() {
		return false
	}
	log.Printf("%s failed, and will try again: %v", name, err)
	return true
}

func attempt(args []string, session Session) error {
	conn, err := Open(args)
	if err != nil {
		return err
	}
	defer conn.Close()
	return session(conn)
}

// IsTemporary reports whether another attempt can succeed. Denied access, for example, is final.
func IsTemporary(err error) bool {
	switch failure := status.Convert(err); failure.Code() {
	case codes.Unavailable, codes.DeadlineExceeded:
		return true
	case codes.Internal, codes.Canceled: // A proxy or a stopping server has reset the stream.
		return true
	case codes.ResourceExhausted: // Without details, gRPC itself has refused a message that is too large.
		return len(failure.Details()) > 0
	}
	return errors.Is(err, errTemporary)
}
