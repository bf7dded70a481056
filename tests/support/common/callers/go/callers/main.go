// Calls the example's publisher for each input line, "publish NAME ADDRESS" or "cancel NAME", and prints the outcomes.
// A name that is repeated publishes the same item again. The message named "invalid" cannot be encoded.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	"google.golang.org/grpc"

	"example/connect"
	pb "example/gen/forebay/store/v1"
	"example/publisher"
)

func main() {
	shared := publisher.New(func() (*grpc.ClientConn, error) { return connect.Open(os.Args[1:]) }, connect.IsTemporary)
	items := map[string]*publisher.Item{}
	cancels := map[string]context.CancelFunc{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		name := words[1]
		if words[0] == "cancel" {
			cancels[name]()
			continue
		}
		if items[name] == nil {
			items[name] = &publisher.Item{Message: &pb.Message{Address: words[2], Body: []byte(name)}}
		}
		item := items[name]
		if name == "invalid" {
			item.Message.Address = "\xff"
		}
		ctx, cancel := context.WithCancel(context.Background())
		cancels[name] = cancel
		go func() {
			if result, err := shared.Publish(ctx, item); err == nil {
				fmt.Println(name, result.Outcome)
			} else {
				fmt.Println(name, "error")
			}
		}()
	}
}
