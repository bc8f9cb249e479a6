package kafka

import (
	"fmt"
	"testing"

	"github.com/IBM/sarama"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

// TestSaramaTransactions commits and aborts with sarama, whose producers keep their epoch (transaction version 1), and
// commits group offsets with the records.
func TestSaramaTransactions(t *testing.T) {
	n := embedded.Open(t, config.Options{Topics: config.TopicOptions{Partitions: 2}})
	cfg := saramaConfig()
	cfg.Version = sarama.V3_0_0_0
	cfg.Producer.Idempotent, cfg.Net.MaxOpenRequests, cfg.Producer.RequiredAcks = true, 1, sarama.WaitForAll
	cfg.Producer.Transaction.ID = "sarama-1"
	cfg.Consumer.IsolationLevel, cfg.Consumer.Offsets.Initial = sarama.ReadCommitted, sarama.OffsetOldest
	producer, err := sarama.NewSyncProducer([]string{n.Kafka}, cfg)
	must.OK(t, err)
	defer producer.Close()
	want := map[string]bool{}
	for i := range 20 {
		must.OK(t, producer.BeginTxn())
		for k := range 5 {
			value := fmt.Sprintf("%d.%d", i, k)
			_, _, err := producer.SendMessage(&sarama.ProducerMessage{
				Topic: "sarama-txn", Key: sarama.StringEncoder(value), Value: sarama.StringEncoder(value),
			})
			must.OK(t, err)
			if i%3 != 2 {
				want[value] = true
			}
		}
		if i%3 == 2 {
			must.OK(t, producer.AbortTxn())
			continue
		}
		must.OK(t,
			producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{
				"sarama-txn": {{Partition: 1, Offset: int64(i)}},
			}, "sarama-group"))
		must.OK(t, producer.CommitTxn())
	}
	client, err := sarama.NewClient([]string{n.Kafka}, cfg)
	must.OK(t, err)
	defer client.Close()
	for _, value := range readSarama(t, client, "sarama-txn", len(want)) {
		if !want[value] {
			t.Errorf("%s was read, and was not committed or was read before", value)
		}
		delete(want, value)
	}
	offsets, err := sarama.NewClusterAdminFromClient(client)
	must.OK(t, err)
	got, err := offsets.ListConsumerGroupOffsets("sarama-group", map[string][]int32{"sarama-txn": {1}})
	must.OK(t, err)
	if block := got.GetBlock("sarama-txn", 1); block == nil || block.Offset != 19 {
		t.Errorf("the group's offset is %+v", block)
	}
}
