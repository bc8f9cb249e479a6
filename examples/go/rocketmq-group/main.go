// rocketmq-client-go sends messages with tags and keys, and a push consumer filters them by tag.
//
//	go run ./examples/go/rocketmq-group
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	rlog.SetLogLevel("error")
	nameServer := primitive.NamesrvAddr{cmp.Or(os.Getenv("NAMESRV_ADDR"), "127.0.0.1:9876")}

	shop, err := rocketmq.NewProducer(producer.WithGroupName("example-shop"), producer.WithNameServer(nameServer))
	check(err)
	check(shop.Start())
	for i, state := range []string{"open", "paid", "sent"} {
		m := primitive.NewMessage("example-rocketmq", []byte("42 EUR")).WithTag(state).
			WithKeys([]string{fmt.Sprintf("order-%d", i)})
		sent, err := shop.SendSync(ctx, m)
		check(err)
		fmt.Printf("stored as %s\n", sent.OffsetMsgID)
	}

	wanted := make(chan *primitive.MessageExt)
	billing, err := rocketmq.NewPushConsumer(consumer.WithGroupName("example-accounts"),
		consumer.WithNameServer(nameServer),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	check(err)
	check(billing.Subscribe("example-rocketmq",
		consumer.MessageSelector{Type: consumer.TAG, Expression: "paid || sent"},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				wanted <- m
			}
			return consumer.ConsumeSuccess, nil // ConsumeRetryLater retries, then moves them to %DLQ%example-accounts
		}))
	check(billing.Start())
	for range 2 {
		m := <-wanted
		fmt.Printf("%s is %s\n", m.GetKeys(), m.GetTags())
	}
	check(billing.Shutdown())
	check(shop.Shutdown())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
