package system

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/embedded"
)

const (
	heavyBytes = 100 << 10
	heavyCount = 150 // per protocol; far exceeds the log's memory budget
)

// TestOverloadSlowsProducers stalls the disk while clients of both protocols send more than the node may buffer. The
// node must stop reading from them, and store every message without a client error once the disk resumes.
func TestOverloadSlowsProducers(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	disk := vfs.NewFault(1)
	var stuck atomic.Pointer[chan struct{}]
	disk.BeforeOp(func(op vfs.Op) {
		if gate := stuck.Load(); gate != nil && op.Kind == vfs.OpSync && strings.Contains(op.Name, "shards") {
			<-*gate
		}
	})
	b := embedded.Open(t, config.Options{
		FS: disk, MemoryBytes: 64 << 20,
		Storage: config.StorageOptions{SegmentBytes: 16 << 20},
	})
	kafka := connect(t, []string{b.Kafka}, kgo.AllowAutoTopicCreation(), kgo.RecordRetries(0),
		kgo.ProduceRequestTimeout(time.Minute))
	must.OK(t, kafka.ProduceSync(ctx, kgo.StringRecord("the first")).FirstErr())
	rocketmq, err := client.Dial(ctx, b.NameServer)
	must.OK(t, err)
	defer func() { _ = rocketmq.Close() }() // all sends have completed
	queues, err := rocketmq.Queues(ctx, "orders")
	must.OK(t, err)

	gate := make(chan struct{})
	stuck.Store(&gate)
	body := make([]byte, heavyBytes)
	var sending errgroup.Group
	for i := range heavyCount {
		sending.Go(func() error { return kafka.ProduceSync(ctx, &kgo.Record{Value: body}).FirstErr() })
		sending.Go(func() error {
			_, err := rocketmq.Send(ctx, queues[i%len(queues)], &client.Outgoing{Body: body})
			return err
		})
	}
	eventually(ctx, t, "the node holds up an append", func() bool {
		return metric(t, b.HTTP, "duolog_core_slowed_total") > 0
	})
	stuck.Store(nil)
	close(gate)
	if err := sending.Wait(); err != nil {
		t.Fatalf("a producer was failed, not slowed: %v", err)
	}
	stored := int64(0)
	for _, q := range queues {
		first, end, err := rocketmq.Bounds(ctx, q)
		must.OK(t, err)
		stored += end - first
	}
	if stored != 2*heavyCount+1 {
		t.Errorf("%d messages are stored, %d were acknowledged", stored, 2*heavyCount+1)
	}
}
