// Joins a swarm at an Announcer, prints its size, and leaves it: go run ./announcer 127.0.0.1:7969
package main

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"example/app"
	"example/connect"
	pb "example/gen/forebay/announcer/v1"
)

var infoHash = []byte("an example torrent..") // 20 bytes

type seeder struct {
	id    []byte
	event pb.Event // That of the next announce.
	due   time.Time
}

func main() {
	program := app.Start()
	peer := &seeder{id: []byte(program.ID[:20]), event: pb.Event_EVENT_STARTED}
	program.Run("sender", func(conn *grpc.ClientConn) error {
		tracker := pb.NewAnnouncerServiceClient(conn)
		err := program.Produce(func(ctx context.Context, _ app.Message) error { return peer.poll(ctx, tracker) })
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), app.CallTimeout)
		defer cancel()
		peer.event = pb.Event_EVENT_STOPPED
		return peer.announce(ctx, tracker)
	})
}

// poll announces if that is due, and prints the size of the swarm.
func (s *seeder) poll(ctx context.Context, tracker pb.AnnouncerServiceClient) error {
	if time.Now().After(s.due) {
		if err := s.announce(ctx, tracker); err != nil {
			return err
		}
	}
	response, err := tracker.Scrape(ctx, &pb.ScrapeRequest{InfoHashes: [][]byte{infoHash}})
	if err == nil {
		fmt.Println("seeders:", response.Swarms[0].Complete)
	}
	return err
}

func (s *seeder) announce(ctx context.Context, tracker pb.AnnouncerServiceClient) error {
	announce := &pb.ClientAnnounce{InfoHash: infoHash, PeerId: s.id, Port: 6881, Left: new(uint64), Event: s.event}
	response, err := tracker.Announce(ctx, &pb.AnnounceRequest{Announces: []*pb.ClientAnnounce{announce}})
	if err != nil {
		return err
	}
	answer := response.Answers[0]
	switch {
	case answer.Failure == "":
		s.event = pb.Event_EVENT_UNSPECIFIED
		s.due = time.Now().Add(time.Duration(answer.Interval) * time.Second)
		return nil
	case answer.RetryAfter > 0:
		s.due = time.Now().Add(time.Duration(answer.RetryAfter * float64(time.Second)))
		return connect.Temporary(answer.Failure)
	}
	return fmt.Errorf("announce refused: %s", answer.Failure)
}
