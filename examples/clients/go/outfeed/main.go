// Offers a news article to an Outfeed, and prints its verdict: go run ./outfeed 127.0.0.1:7119
package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/grpc"

	"example/app"
	pb "example/gen/forebay/outfeed/v1"
)

func main() {
	program := app.Start()
	program.Run("sender", func(conn *grpc.ClientConn) error {
		outfeed := pb.NewOutfeedServiceClient(conn)
		return program.Produce(func(ctx context.Context, message app.Message) error { return offer(ctx, outfeed, message) })
	})
}

// offer uses a stream for one article. A busy feed keeps its stream, and sends batches without waiting for verdicts.
func offer(ctx context.Context, outfeed pb.OutfeedServiceClient, message app.Message) error {
	stream, err := outfeed.Offer(ctx)
	if err != nil {
		return err
	}
	// Recv reports the errors.
	_ = stream.Send(&pb.OfferRequest{First: message.Number, Articles: []*pb.Article{article(message)}})
	_ = stream.CloseSend()
	for {
		response, err := stream.Recv()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		for _, verdict := range response.Verdicts {
			if verdict.Outcome == pb.Outcome_OUTCOME_REJECTED {
				return fmt.Errorf("article rejected: %s", verdict.Reason)
			}
			fmt.Println(verdict.Outcome, string(message.Body))
		}
	}
}

// article gives each attempt the same Message-ID, so that a copy gets OUTCOME_DUPLICATE.
func article(message app.Message) *pb.Article {
	lines := []string{
		"Path: example.org!not-for-mail",
		"From: alice@example.org",
		"Newsgroups: misc.test",
		"Subject: Hello",
		"Date: " + time.Now().Format(time.RFC1123Z),
		fmt.Sprintf("Message-ID: <%d.%s@example.org>", message.Number, message.AppID),
		"",
		string(message.Body),
	}
	return &pb.Article{Content: []byte(strings.Join(lines, "\r\n") + "\r\n")}
}
