// rocketmq-client-go sends delayed messages, using one of the 18 delay levels or a property with an exact delivery
// time.
//
//	go run ./examples/go/rocketmq-delay
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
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

	shop, err := rocketmq.NewProducer(producer.WithGroupName("example-reminders"), producer.WithNameServer(nameServer))
	check(err)
	check(shop.Start())
	sent := time.Now()
	// one second
	_, err = shop.SendSync(ctx, primitive.NewMessage("example-rocketmq-delay", []byte("level 1")).WithDelayTimeLevel(1))
	check(err)
	exact := primitive.NewMessage("example-rocketmq-delay", []byte("to the millisecond"))
	exact.WithProperty("TIMER_DELIVER_MS", strconv.FormatInt(sent.Add(1700*time.Millisecond).UnixMilli(), 10))
	_, err = shop.SendSync(ctx, exact)
	check(err)

	due := make(chan string)
	c, err := rocketmq.NewPushConsumer(consumer.WithGroupName("example-reminded"), consumer.WithNameServer(nameServer),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	check(err)
	check(c.Subscribe("example-rocketmq-delay", consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				due <- fmt.Sprintf("%s, after %v", m.Body, time.Since(sent).Round(100*time.Millisecond))
			}
			return consumer.ConsumeSuccess, nil
		}))
	check(c.Start())
	for range 2 {
		fmt.Println(<-due)
	}
	check(c.Shutdown())
	check(shop.Shutdown())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
