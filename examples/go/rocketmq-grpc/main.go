// The RocketMQ 5 gRPC client sends messages with tags and keys, and a simple consumer filters them by tag.
//
//	go run ./examples/go/rocketmq-grpc
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"time"

	rocketmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	node := &rocketmq.Config{
		Endpoint: cmp.Or(os.Getenv("GRPC"), "127.0.0.1:8081"), ConsumerGroup: "example-grpc-accounts",
		Credentials: &credentials.SessionCredentials{},
	}

	shop, err := rocketmq.NewProducer(node, rocketmq.WithTopics("example-grpc"))
	check(err)
	shop.SetRequestTimeout(30 * time.Second) // the default of 3 s is short for a busy machine
	check(shop.Start())
	for i, state := range []string{"open", "paid", "sent"} {
		m := &rocketmq.Message{Topic: "example-grpc", Body: []byte("42 EUR")}
		m.SetTag(state)
		m.SetKeys(fmt.Sprintf("order-%d", i))
		sent, err := shop.Send(ctx, m)
		check(err)
		fmt.Printf("stored as %s\n", sent[0].MessageID)
	}

	billing, err := rocketmq.NewSimpleConsumer(node, rocketmq.WithSimpleAwaitDuration(5*time.Second),
		rocketmq.WithSimpleSubscriptionExpressions(map[string]*rocketmq.FilterExpression{
			"example-grpc": rocketmq.NewFilterExpression("paid || sent"),
		}))
	check(err)
	billing.SetRequestTimeout(30 * time.Second)
	check(billing.Start())
	for got := 0; got < 2; {
		messages, err := billing.Receive(ctx, 16, time.Minute) // invisible to other consumers for a minute
		if status, ok := rocketmq.AsErrRpcStatus(err); ok && status.GetCode() == int32(v2.Code_MESSAGE_NOT_FOUND) {
			continue // no message within the await duration
		}
		check(err)
		for _, m := range messages {
			fmt.Printf("%s is %s\n", m.GetKeys()[0], *m.GetTag())
			check(billing.Ack(ctx, m))
			got++
		}
	}
	check(billing.GracefulStop())
	check(shop.GracefulStop())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
