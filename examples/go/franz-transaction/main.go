// franz-go consumes orders and produces bills in transactions, so each order is billed exactly once despite failures.
//
//	go run ./examples/go/franz-transaction
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	kafka := kgo.SeedBrokers(cmp.Or(os.Getenv("KAFKA"), "127.0.0.1:9092"))
	client, err := kgo.NewClient(kafka, kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("example-bills"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted())) // read committed records only
	check(err)
	defer client.Close()
	for i := range 3 {
		check(client.ProduceSync(ctx, &kgo.Record{Topic: "example-orders", Value: fmt.Appendf(nil, "order %d", i)}).
			FirstErr())
	}

	session, err := kgo.NewGroupTransactSession(kafka, kgo.AllowAutoTopicCreation(),
		kgo.TransactionalID("example-billing-1"),
		kgo.ConsumerGroup("example-billing"), kgo.ConsumeTopics("example-orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	check(err)
	defer session.Close()
	for billed := 0; billed < 3; {
		orders := session.PollFetches(ctx)
		check(orders.Err())
		check(session.Begin())
		orders.EachRecord(func(r *kgo.Record) {
			session.Produce(ctx, &kgo.Record{Topic: "example-bills", Value: append([]byte("bill for "), r.Value...)},
				nil)
		})
		committed, err := session.End(ctx, kgo.TryCommit) // commits bills and offsets atomically
		check(err)
		if committed {
			billed += orders.NumRecords()
		}
	}
	for read := 0; read < 3; {
		bills := client.PollFetches(ctx)
		check(bills.Err())
		bills.EachRecord(func(r *kgo.Record) {
			fmt.Printf("%s\n", r.Value)
			read++
		})
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
