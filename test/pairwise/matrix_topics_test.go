package pairwise

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// topicKind is a kind of topic. The seed selects one for each cell.
type topicKind struct {
	name    string
	configs string // members of a JSON object
	// pending writes messages that are pending during the action, and returns the function that completes them.
	pending func(*cell) (end func())

	expires    bool // retention deletes messages during the consumer's absence
	compacts   bool // compaction does
	mirrorable bool // can be promoted
}

// Retention and compaction leave a consumer rejoinTime to read a message.
var topicKinds = []topicKind{
	{name: "plain", mirrorable: true},
	{
		name: "compacted", compacts: true, mirrorable: true,
		configs: `"cleanup.policy":"compact","segment.ms":"10000","min.cleanable.dirty.ratio":"0",` +
			`"min.compaction.lag.ms":"120000"`,
	},
	{name: "tiered", configs: `"remote.storage.enable":"true","local.retention.ms":"1000"`},
	{name: "short-retention", expires: true, configs: `"retention.ms":"120000","segment.ms":"10000"`},
	{name: "open-transaction", pending: openTransaction},
	{name: "delayed", pending: delayMessages},
}

var plainTopic = &topicKinds[0]

func (k *topicKind) begin(c *cell) (end func()) {
	if k.pending == nil {
		return func() {}
	}
	return k.pending(c)
}

// writePending writes a message to each partition with a Kafka producer. Each is a sequence of its own.
func writePending(c *cell, producer *kgo.Client, headers ...kgo.RecordHeader) {
	for partition := range int32(initialPartitions) {
		key := "pending" + itoa(int(partition))
		record := &kgo.Record{
			Topic: c.topic(), Partition: partition, Key: []byte(c.topic() + "/" + key), Headers: headers,
			Value: []byte(c.ledger.add("pending", key)),
		}
		c.ok(producer.ProduceSync(c.bed.ctx, record).FirstErr())
	}
}

func openTransaction(c *cell) func() {
	producer := c.newKafkaClient(c.node, kgo.TransactionalID(c.topic()), kgo.TransactionTimeout(10*time.Minute))
	c.cleanups = append(c.cleanups, producer.Close)
	c.ok(producer.BeginTransaction())
	writePending(c, producer)
	return func() { c.ok(producer.EndTransaction(c.bed.ctx, kgo.TryCommit)) }
}

func delayMessages(c *cell) func() {
	producer := c.newKafkaClient(c.node)
	defer producer.Close()
	writePending(c, producer, kgo.RecordHeader{Key: "TIMER_DELAY_SEC", Value: []byte("20")})
	return func() {}
}
