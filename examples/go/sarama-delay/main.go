// sarama produces a delayed record: a header sets the delivery time. Apache Kafka does not support this.
//
//	go run ./examples/go/sarama-delay
package main

import (
	"cmp"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	client, err := sarama.NewClient([]string{cmp.Or(os.Getenv("KAFKA"), "127.0.0.1:9092")}, config)
	check(err)
	producer, err := sarama.NewSyncProducerFromClient(client)
	check(err)
	sent := time.Now()
	_, _, err = producer.SendMessage(&sarama.ProducerMessage{
		Topic: "example-sarama-delay", Value: sarama.StringEncoder("remind me"),
		Headers: []sarama.RecordHeader{
			{Key: []byte("TIMER_DELIVER_MS"), Value: fmt.Append(nil, sent.Add(1500*time.Millisecond).UnixMilli())},
		},
	})
	check(err)
	consumer, err := sarama.NewConsumerFromClient(client)
	check(err)
	partition, err := consumer.ConsumePartition("example-sarama-delay", 0, sarama.OffsetOldest)
	check(err)
	select {
	case record := <-partition.Messages():
		fmt.Printf("%s, after %v\n", record.Value, time.Since(sent).Round(100*time.Millisecond))
	case <-time.After(time.Minute):
		log.Fatal("timed out waiting for the record")
	}
	check(partition.Close())
	check(consumer.Close())
	check(producer.Close())
	check(client.Close())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
