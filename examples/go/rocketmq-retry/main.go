// A failed message is redelivered with increasing delays. This consumer sets the delay itself and gives up after the
// third attempt. The message then moves to the group's dead-letter queue, which `duolog dlq show example-kitchen`
// lists.
//
// The first retry of a new group can take up to 30 seconds, the interval at which the client discovers new topics.
//
//	go run ./examples/go/rocketmq-retry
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

const (
	afterOneSecond = 1  // the first delay level
	never          = -1 // send to the dead-letter queue
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	rlog.SetLogLevel("error")
	nameServer := primitive.NamesrvAddr{cmp.Or(os.Getenv("NAMESRV_ADDR"), "127.0.0.1:9876")}

	waiter, err := rocketmq.NewProducer(producer.WithGroupName("example-waiter"), producer.WithNameServer(nameServer))
	check(err)
	check(waiter.Start())
	_, err = waiter.SendSync(ctx, primitive.NewMessage("example-meals", []byte("roast unicorn")))
	check(err)

	done := make(chan struct{}, 1)
	kitchen, err := rocketmq.NewPushConsumer(consumer.WithGroupName("example-kitchen"),
		consumer.WithNameServer(nameServer),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	check(err)
	check(kitchen.Subscribe("example-meals", consumer.MessageSelector{},
		func(ctx context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			retry, _ := primitive.GetConcurrentlyCtx(ctx)
			retry.DelayLevelWhenNextConsume = afterOneSecond
			tries := messages[0].ReconsumeTimes + 1
			if tries == 3 {
				retry.DelayLevelWhenNextConsume = never
				select {
				case done <- struct{}{}:
				default: // already signaled for another message
				}
			}
			fmt.Printf("%s: failed %d times\n", messages[0].Body, tries)
			return consumer.ConsumeRetryLater, nil
		}))
	check(kitchen.Start())
	<-done
	time.Sleep(2 * time.Second) // the client reports the result after the callback returns
	check(kitchen.Shutdown())
	check(waiter.Shutdown())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
