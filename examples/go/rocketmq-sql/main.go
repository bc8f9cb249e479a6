// A rocketmq-client-go push consumer filters messages by an SQL92 expression on their properties.
//
//	go run ./examples/go/rocketmq-sql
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

	shop, err := rocketmq.NewProducer(producer.WithGroupName("example-sql-shop"), producer.WithNameServer(nameServer))
	check(err)
	check(shop.Start())
	for i, order := range []struct{ region, euros string }{{"eu", "42"}, {"us", "120"}, {"eu", "250"}} {
		m := primitive.NewMessage("example-sql", []byte(order.euros+" EUR"))
		m.WithProperties(map[string]string{"region": order.region, "euros": order.euros}) // headers, in a Kafka record
		m.WithKeys([]string{fmt.Sprintf("order-%d", i)})
		_, err := shop.SendSync(ctx, m)
		check(err)
	}

	wanted := make(chan *primitive.MessageExt)
	audit, err := rocketmq.NewPushConsumer(consumer.WithGroupName("example-sql-audit"),
		consumer.WithNameServer(nameServer),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	check(err)
	check(audit.Subscribe("example-sql",
		consumer.MessageSelector{Type: consumer.SQL92, Expression: "region = 'eu' AND euros >= 100"},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				wanted <- m
			}
			return consumer.ConsumeSuccess, nil
		}))
	check(audit.Start())
	m := <-wanted
	fmt.Printf("%s is large: %s\n", m.GetKeys(), m.Body)
	check(audit.Shutdown())
	check(shop.Shutdown())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
