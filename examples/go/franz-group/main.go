// franz-go produces records, then consumes them in a consumer group and commits offsets.
//
//	go run ./examples/go/franz-group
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
	client, err := kgo.NewClient(kgo.SeedBrokers(cmp.Or(os.Getenv("KAFKA"), "127.0.0.1:9092")),
		kgo.AllowAutoTopicCreation(),
		kgo.ConsumeTopics("example-franz"), kgo.ConsumerGroup("example-franz"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit())
	check(err)
	defer client.Close()
	for i := range 3 {
		check(client.ProduceSync(ctx, &kgo.Record{Topic: "example-franz", Key: []byte("order-42"),
			Value: fmt.Appendf(nil, "step %d", i)}).FirstErr())
	}
	for read := 0; read < 3; {
		fetches := client.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			fmt.Printf("partition %d, offset %d: %s = %s\n", r.Partition, r.Offset, r.Key, r.Value)
			read++
		})
		check(client.CommitUncommittedOffsets(ctx)) // the group resumes from these offsets
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
