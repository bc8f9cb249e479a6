package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/node"
)

const transactionsCommand = "TransactionsCommand"

// leaveTransactions opens one transaction per id on both partitions of a topic and abandons it.
func leaveTransactions(s *stage, address, topic string, timeout time.Duration, ids ...string) {
	for _, id := range ids {
		c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.TransactionalID(id), kgo.TransactionTimeout(timeout),
			kgo.RecordPartitioner(kgo.ManualPartitioner()))
		s.check(err, "franz-go")
		s.check(c.BeginTransaction(), "begin a transaction of %s", id)
		s.check(c.ProduceSync(s.ctx, &kgo.Record{Topic: topic, Partition: 0, Value: []byte(id)},
			&kgo.Record{Topic: topic, Partition: 1, Value: []byte(id)}).FirstErr(),
			"write in a transaction of %s", id)
		c.Close()
	}
}

// transactionsTool inspects an abandoned transaction with kafka-transactions.
func transactionsTool(s *stage) {
	topic := s.newTopic("orders", 2)
	id := s.own("payments")
	leaveTransactions(s, s.runner.kafka, topic, 10*time.Minute, id)
	s.matches("the list", s.mustTool(transactionsCommand, "list"), `^`+id+`\s+\d+\s+\d+\s+Ongoing`)
	s.matches("the description", s.mustTool(transactionsCommand, "describe", "--transactional-id", id),
		`\sOngoing\s.*`+topic+`-[01],`+topic+`-[01]`)
	s.matches("the producers", s.mustTool(transactionsCommand, "describe-producers", "--topic", topic, "--partition",
		"1"), `^\d+\s+\d+\s+-?\d+\s+0\s+\d+\s+0\s*$`)
	s.equal("hanging transactions while the coordinator has their state", hanging(s, s.runner.kafka, topic),
		[]string(nil))
}

// hanging returns the partition and first offset of each transaction that the tool reports as hanging.
func hanging(s *stage, address, topic string) (found []string) {
	out := s.toolAt(address, transactionsCommand, "find-hanging", "--topic", topic, "--max-transaction-timeout", "0")
	for line := range strings.Lines(out) {
		if fields := strings.Fields(line); len(fields) == 8 && fields[0] == topic {
			found = append(found, fields[1]+" "+fields[5])
		}
	}
	return found
}

// toolAt is like mustTool, for another broker.
func (s *stage) toolAt(address, class string, args ...string) string {
	return s.must("", "java", append(append(s.jvm(toolPackage+class), "--bootstrap-server", address), args...)...).
		stdout
}

// hangingTransactions replaces one shard's directory with an older copy. Transactions that it coordinated remain open
// on the other shard, unknown to any coordinator. kafka-transactions must find and abort them.
func hangingTransactions(s *stage) {
	options := node.Options{
		Binary: s.runner.binary, DataDir: filepath.Join(s.dir, "node"), Args: []string{"--shards-per-node=2"},
	}
	start := func(o node.Options) *node.Node {
		n, err := node.Start(s.ctx, o)
		s.check(err, "start a node with two shards")
		s.atEnd(n.Kill)
		return n
	}
	const topic = "orders"
	n := start(options)
	admin := kadm.NewClient(s.franz(kgo.SeedBrokers(n.Kafka)))
	_, err := admin.CreateTopic(s.ctx, 2, 1, nil, topic)
	s.check(err, "create %s", topic)
	s.check(n.Stop(), "stop the node")
	shard, old := filepath.Join(options.DataDir, "shards", "1"), filepath.Join(s.dir, "old")
	s.check(os.CopyFS(old, os.DirFS(shard)), "copy a shard")

	n = start(n.Again())
	var ids []string
	for i := range 16 { // each shard coordinates half of them
		ids = append(ids, fmt.Sprint("payments-", i))
	}
	leaveTransactions(s, n.Kafka, topic, 5*time.Second, ids...)
	n.Kill()
	s.check(os.RemoveAll(shard), "delete a shard")
	s.check(os.Rename(old, shard), "restore the old shard")

	n = start(n.Again())
	s.until("the known transactions have completed", func() bool {
		listed, err := admin.ListTransactions(s.ctx, nil, []string{"Ongoing", "PrepareAbort"})
		return err == nil && len(listed) == 0
	})
	found := hanging(s, n.Kafka, topic)
	if len(found) == 0 || len(found) == len(ids) {
		s.fatal("%d of %d transactions hang: %q", len(found), len(ids), found)
	}
	for _, at := range found {
		partition, offset, _ := strings.Cut(at, " ")
		s.toolAt(n.Kafka, transactionsCommand, "abort", "--topic", topic, "--partition", partition, "--start-offset",
			offset)
	}
	s.equal("hanging transactions after aborting all", hanging(s, n.Kafka, topic), []string(nil))
	ends, err := admin.ListEndOffsets(s.ctx, topic)
	s.check(err, "list end offsets of %s", topic)
	committed, err := admin.ListCommittedOffsets(s.ctx, topic)
	s.check(err, "the last stable offsets of %s", topic)
	ends.Each(func(o kadm.ListedOffset) {
		stable, _ := committed.Lookup(topic, o.Partition)
		s.equal(fmt.Sprint("the last stable offset of partition ", o.Partition), stable.Offset, o.Offset)
	})
}
