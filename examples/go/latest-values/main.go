// A Kafka client maintains a price table and a RocketMQ client reads it. A compacted topic retains the latest record of
// each key indefinitely.
//
//	go run ./examples/go/latest-values
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/rlog"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const topic = "example-prices"

func main() {
	kafka, nameServer := cmp.Or(os.Getenv("KAFKA"), "127.0.0.1:9092"),
		cmp.Or(os.Getenv("NAMESRV_ADDR"), "127.0.0.1:9876")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	rlog.SetLogLevel("error")

	producer, err := kgo.NewClient(kgo.SeedBrokers(kafka))
	check(err)
	defer producer.Close()
	compact := "compact"
	_, err = kadm.NewClient(producer).CreateTopic(ctx, 1, -1, map[string]*string{"cleanup.policy": &compact}, topic)
	if !errors.Is(err, kerr.TopicAlreadyExists) {
		check(err)
	}
	last := int64(0)
	for _, r := range []*kgo.Record{
		{Key: []byte("apple"), Value: []byte("1 EUR")}, {Key: []byte("pear"), Value: []byte("2 EUR")},
		{Key: []byte("pear")}, // a tombstone deletes the key
		{Key: []byte("apple"), Value: []byte("3 EUR")}, {Key: []byte("plum"), Value: []byte("4 EUR")},
	} {
		r.Topic = topic
		check(producer.ProduceSync(ctx, r).FirstErr())
		last = r.Offset
	}

	// Each run uses a new group, so that it reads from the beginning.
	board, err := rocketmq.NewPushConsumer(consumer.WithGroupName(fmt.Sprint("example-prices-", os.Getpid())),
		consumer.WithNameServer(primitive.NamesrvAddr{nameServer}),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset), consumer.WithConsumerOrder(true))
	check(err)
	prices := map[string]string{}
	read, done := context.WithCancel(ctx)
	check(board.Subscribe(topic, consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				prices[m.GetKeys()] = string(m.Body)
				if len(m.Body) == 0 {
					delete(prices, m.GetKeys())
				}
				if m.QueueOffset == last {
					done()
				}
			}
			return consumer.ConsumeSuccess, nil
		}))
	check(board.Start())
	<-read.Done()
	check(board.Shutdown())
	for _, fruit := range slices.Sorted(maps.Keys(prices)) {
		fmt.Println(fruit, "costs", prices[fruit])
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
