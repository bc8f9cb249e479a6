package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

func connectKafka(t *testing.T, b *Broker, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	for _, a := range b.Addresses() {
		if a.Protocol == config.Kafka {
			c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(a.Bound),
				kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("orders")}, options...)...)
			must.OK(t, err)
			t.Cleanup(c.Close)
			return c
		}
	}
	t.Fatal("the node has no listener for Kafka")
	return nil
}

// writeOrphan writes a transactional record to a queue that no coordinator has registered in the transaction.
func writeOrphan(t *testing.T, b *Broker, topic *image.Topic, number int, producer int64, epoch int16, value string) {
	t.Helper()
	store, _ := node{b}.Store(topic.Queues[number].Shard)
	q := queue(topic, number)
	_, ticket, err := store.Transactions().IsOpen(testContext(t), q, producer, epoch)
	must.OK(t, err)
	batch := message.Build([]message.Record{{Value: []byte(value), Timestamp: 1}}, message.BuildOptions{
		Producer: &message.Producer{ID: producer, Epoch: epoch}, Transactional: true,
	})
	if _, err := store.Append(rocketcore.Append{Queue: q, Batch: batch, Keyless: true,
		Verified: rocketcore.Verification{CheckedAt: ticket}}).Wait(testContext(t)); err != nil {
		t.Fatal(err)
	}
}

// Shards are copied at different times, so queues and groups can hold transactions that their coordinators have not
// begun or have already completed. The first start after a restore completes them all according to the coordinators'
// state.
func TestRestoreCompletesTransactions(t *testing.T) {
	ctx := testContext(t)
	fs := vfs.NewMemory()
	b := open(t, testOptions(fs))
	topic := ensure(t, b, "orders", 4)

	ended := connectKafka(t, b, kgo.TransactionalID("ended"))
	must.OK(t, ended.BeginTransaction())
	must.OK(t, ended.ProduceSync(ctx, &kgo.Record{Partition: 0, Value: []byte("committed")}).FirstErr())
	id, epoch, err := ended.ProducerID(ctx)
	must.OK(t, err)
	must.OK(t, ended.EndTransaction(ctx, kgo.TryCommit))
	writeOrphan(t, b, topic, 1, id, epoch, "committed, too") // as if this queue had been copied before the commit
	writeOrphan(t, b, topic, 2, id+1000, 0, "unknown")

	ongoing := connectKafka(t, b, kgo.TransactionalID("ongoing"), kgo.TransactionTimeout(10*time.Minute))
	must.OK(t, ongoing.BeginTransaction())
	must.OK(t, ongoing.ProduceSync(ctx, &kgo.Record{Partition: 3, Value: []byte("under way")}).FirstErr())
	ended.Close()
	ongoing.Close()

	for _, restored := range []bool{false, true} {
		must.OK(t, b.Close())
		if restored {
			must.OK(t, vfs.WriteFile(fs, "data/"+kraft.RestoredFile, nil))
		}
		b = open(t, testOptions(fs))
		store, _ := node{b}.Store(0)
		open := 0
		queues := []message.Queue{queue(topic, 0), queue(topic, 1), queue(topic, 2), queue(topic, 3)}
		for _, producers := range store.Queues().Producers(queues) {
			for _, p := range producers {
				if p.Transaction >= 0 {
					open++
				}
			}
		}
		if want := map[bool]int{false: 3, true: 0}[restored]; open != want {
			t.Errorf("%d transactions are open, want %d (restored: %v)", open, want, restored)
		}
	}

	reader := connectKafka(t, b, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	ends, err := kadm.NewClient(reader).ListEndOffsets(ctx, "orders")
	must.OK(t, err)
	seen, left := map[string]int32{}, map[int32]int64{}
	ends.Each(func(o kadm.ListedOffset) { left[o.Partition] = o.Offset })
	for len(left) > 0 {
		fetches := reader.PollFetches(ctx)
		must.OK(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				seen[string(r.Value)] = r.Partition
			}
			if r.Offset+1 == left[r.Partition] {
				delete(left, r.Partition)
			}
		})
	}
	if len(seen) != 2 || seen["committed"] != 0 || seen["committed, too"] != 1 {
		t.Errorf("committed are %v", seen)
	}
	if _, err := fs.Size("data/" + kraft.RestoredFile); err == nil {
		t.Error("the next start takes the node for one that was just restored")
	}
}
