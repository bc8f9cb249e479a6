// franz-go produces a delayed record: a header sets the delay. Apache Kafka does not support this.
//
//	go run ./examples/go/franz-delay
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
		kgo.ConsumeTopics("example-franz-delay"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	check(err)
	defer client.Close()
	sent := time.Now()
	check(client.ProduceSync(ctx, &kgo.Record{
		Topic: "example-franz-delay", Value: []byte("remind me"),
		Headers: []kgo.RecordHeader{{Key: "TIMER_DELAY_MS", Value: []byte("1500")}},
	}).FirstErr())
	fetches := client.PollFetches(ctx)
	check(fetches.Err())
	for _, r := range fetches.Records() {
		fmt.Printf("%s, after %v\n", r.Value, time.Since(sent).Round(100*time.Millisecond))
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
