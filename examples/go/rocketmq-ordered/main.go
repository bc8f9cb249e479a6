// Messages with the same sharding key go to the same queue, and an orderly consumer processes each queue sequentially.
// The events of one order stay in sequence while different orders are processed in parallel.
//
//	go run ./examples/go/rocketmq-ordered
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

	shop, err := rocketmq.NewProducer(producer.WithGroupName("example-steps"), producer.WithNameServer(nameServer),
		producer.WithQueueSelector(producer.NewHashQueueSelector()))
	check(err)
	check(shop.Start())
	for _, step := range []string{"opened", "paid", "sent"} {
		for _, order := range []string{"order-1", "order-2"} {
			_, err := shop.SendSync(ctx, primitive.NewMessage("example-steps", []byte(step)).WithShardingKey(order))
			check(err)
		}
	}

	steps := make(chan string)
	history, err := rocketmq.NewPushConsumer(consumer.WithGroupName("example-history"),
		consumer.WithNameServer(nameServer),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset), consumer.WithConsumerOrder(true))
	check(err)
	check(history.Subscribe("example-steps", consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				steps <- m.GetShardingKey() + " " + string(m.Body)
			}
			return consumer.ConsumeSuccess, nil
		}))
	check(history.Start())
	seen := map[string]string{}
	for range 6 {
		var order, step string
		_, err := fmt.Sscan(<-steps, &order, &step)
		check(err)
		seen[order] += " " + step
	}
	for _, order := range []string{"order-1", "order-2"} {
		fmt.Printf("%s was%s\n", order, seen[order])
	}
	check(history.Shutdown())
	check(shop.Shutdown())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
