// sarama produces records, then consumes them in a consumer group and commits offsets.
//
//	go run ./examples/go/sarama-group
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	address := []string{cmp.Or(os.Getenv("KAFKA"), "127.0.0.1:9092")}
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest

	producer, err := sarama.NewSyncProducer(address, config)
	check(err)
	for i := range 3 {
		partition, offset, err := producer.SendMessage(&sarama.ProducerMessage{
			Topic: "example-sarama", Key: sarama.StringEncoder("order-42"),
			Value: sarama.StringEncoder(fmt.Sprintf("step %d", i)),
		})
		check(err)
		fmt.Printf("stored in partition %d at offset %d\n", partition, offset)
	}
	check(producer.Close())

	group, err := sarama.NewConsumerGroup(address, "example-sarama", config)
	check(err)
	reading, stop := context.WithCancel(ctx)
	defer stop()
	m := &member{left: 3, stop: stop}
	for reading.Err() == nil { // Consume returns on a rebalance; the next call rejoins
		if err := group.Consume(reading, []string{"example-sarama"}, m); reading.Err() == nil {
			check(err)
		}
	}
	check(group.Close())
	check(ctx.Err())
}

// member consumes a fixed number of records. All records have the same key, so they are in one partition.
type member struct {
	left int
	stop func()
}

func (*member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		fmt.Printf("%s = %s\n", record.Key, record.Value)
		session.MarkMessage(record, "")
		m.left--
		if m.left == 0 {
			m.stop()
			return nil
		}
	}
	return nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
