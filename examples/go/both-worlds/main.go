// A Kafka producer writes orders and a RocketMQ consumer receives the paid ones, from the same topic and without a
// bridge.
//
//	go run ./examples/go/both-worlds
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
	"github.com/apache/rocketmq-client-go/v2/rlog"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	kafka, nameServer := cmp.Or(os.Getenv("KAFKA"), "127.0.0.1:9092"),
		cmp.Or(os.Getenv("NAMESRV_ADDR"), "127.0.0.1:9876")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	rlog.SetLogLevel("error")

	producer, err := kgo.NewClient(kgo.SeedBrokers(kafka), kgo.AllowAutoTopicCreation())
	check(err)
	defer producer.Close()
	for i, state := range []string{"open", "paid", "open", "paid"} {
		check(producer.ProduceSync(ctx, &kgo.Record{
			Topic: "example-both", Key: fmt.Appendf(nil, "order-%d", i), Value: []byte("42 EUR"),
			Headers: []kgo.RecordHeader{{Key: "TAGS", Value: []byte(state)}}, // the RocketMQ tag
		}).FirstErr())
	}

	paid := make(chan *primitive.MessageExt)
	billing, err := rocketmq.NewPushConsumer(consumer.WithGroupName("example-billing"),
		consumer.WithNameServer(primitive.NamesrvAddr{nameServer}),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	check(err)
	check(billing.Subscribe("example-both", consumer.MessageSelector{Type: consumer.TAG, Expression: "paid"},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				paid <- m
			}
			return consumer.ConsumeSuccess, nil
		}))
	check(billing.Start())
	for range 2 {
		m := <-paid
		fmt.Printf("%s is %s: %s\n", m.GetKeys(), m.GetTags(), m.Body)
	}
	check(billing.Shutdown())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
