// A transactional message is stored first, and becomes visible to consumers only if the shop's local database
// transaction succeeds. If the producer crashes in between, the broker checks the transaction with another producer of
// the group.
//
//	go run ./examples/go/rocketmq-transaction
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

// database represents the shop's local database.
type database struct{}

// ExecuteLocalTransaction updates the database after the half message is stored.
func (database) ExecuteLocalTransaction(m *primitive.Message) primitive.LocalTransactionState {
	if string(m.Body) == "order 1 is paid" {
		return primitive.CommitMessageState
	}
	return primitive.RollbackMessageState
}

// CheckLocalTransaction is called when the broker has received no decision. It should look up the outcome in the
// database.
func (database) CheckLocalTransaction(*primitive.MessageExt) primitive.LocalTransactionState {
	return primitive.CommitMessageState
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	rlog.SetLogLevel("error")
	nameServer := primitive.NamesrvAddr{cmp.Or(os.Getenv("NAMESRV_ADDR"), "127.0.0.1:9876")}

	shop, err := rocketmq.NewTransactionProducer(database{}, producer.WithGroupName("example-transactions"),
		producer.WithNameServer(nameServer))
	check(err)
	check(shop.Start())
	for _, body := range []string{"order 0 is void", "order 1 is paid"} {
		_, err := shop.SendMessageInTransaction(ctx, primitive.NewMessage("example-transaction", []byte(body)))
		check(err)
	}

	seen := make(chan string)
	c, err := rocketmq.NewPushConsumer(consumer.WithGroupName("example-delivery"), consumer.WithNameServer(nameServer),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	check(err)
	check(c.Subscribe("example-transaction", consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				seen <- string(m.Body)
			}
			return consumer.ConsumeSuccess, nil
		}))
	check(c.Start())
	fmt.Println(<-seen)
	check(c.Shutdown())
	check(shop.Shutdown())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
