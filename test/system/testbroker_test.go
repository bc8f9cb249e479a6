//go:build !race

// The RocketMQ client has data races of its own, which the race detector would report as ours.

package system

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

// queues is the queue count of a testBroker's topic.
const queues = 4

// testBroker is an embedded broker with one topic.
type testBroker struct {
	t          *testing.T
	kafka      string
	nameServer string
	client     *kgo.Client
	admin      *kadm.Client
	random     *rand.Rand
}

func openTestBroker(t *testing.T, o config.Options) *testBroker {
	t.Helper()
	o.DataDir, o.Storage.SegmentBytes = t.TempDir(), 64<<20
	at := embedded.Open(t, o)
	w := &testBroker{t: t, kafka: at.Kafka, nameServer: at.NameServer, random: rand.New(rand.NewPCG(*seed, 5))}
	w.client = connect(t, []string{w.kafka}, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.admin = kadm.NewClient(w.client)
	if _, err := w.admin.CreateTopic(t.Context(), queues, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
	return w
}

// produce writes numbered records to all queues round-robin.
func (w *testBroker) produce(from, n int) {
	w.t.Helper()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = kgo.StringRecord(fmt.Sprint(from + i))
		records[i].Partition = int32((from + i) % queues)
	}
	must.OK(w.t, w.client.ProduceSync(w.t.Context(), records...).FirstErr())
}

// lag returns the group's lag as Kafka's tools compute it, or -1 while a queue has no committed offset.
func (w *testBroker) lag() int64 {
	w.t.Helper()
	committed, err := w.admin.FetchOffsets(w.t.Context(), group)
	must.OK(w.t, err)
	ends, err := w.admin.ListEndOffsets(w.t.Context(), topic)
	must.OK(w.t, err)
	var lag int64
	missing := false
	ends.Each(func(end kadm.ListedOffset) {
		at, ok := committed.Lookup(topic, end.Partition)
		missing = missing || !ok
		lag += end.Offset - at.At
	})
	if missing {
		return -1
	}
	return lag
}
