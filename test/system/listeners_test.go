package system

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/node"
)

// TestNodesWithHalfOfTheListeners runs three nodes, one without a Kafka listener and one without a RocketMQ listener.
// Clients of both protocols must reach every partition under the same number.
func TestNodesWithHalfOfTheListeners(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	controllers, err := node.FreeAddresses(3)
	must.OK(t, err)
	all, err := node.Members(node.Options{DataDir: filepath.Join(t.TempDir(), "node")}, controllers)
	must.OK(t, err)
	for i, lacks := range map[int]string{1: "PLAINTEXT", 2: "ROCKETMQ NAMESRV"} {
		var kept []string
		for l := range strings.SplitSeq(all[i].Listeners, ",") {
			if name, _, _ := strings.Cut(l, "://"); !strings.Contains(lacks, name) {
				kept = append(kept, l)
			}
		}
		all[i].Listeners = strings.Join(kept, ",")
	}
	nodes := startAll(ctx, t, all)
	rocketmq, err := client.Dial(ctx, nodes[0].NameServer)
	must.OK(t, err)
	defer func() { _ = rocketmq.Close() }()
	awaitBrokers(ctx, t, rocketmq, len(nodes))
	must.OK(t, rocketmq.CreateTopic(ctx, topic, 2))
	queues, err := rocketmq.Queues(ctx, topic)
	if err != nil || len(queues) != 6 {
		t.Fatalf("RocketMQ's clients know of %v, %v", queues, err)
	}
	kafka := connect(t, kafkaOf(nodes), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond))
	for _, q := range queues {
		sendOnce(ctx, t, rocketmq, q, fmt.Sprintf("from RocketMQ to %d", q.Partition))
		record := &kgo.Record{
			Topic: topic, Partition: q.Partition, Value: fmt.Appendf(nil, "from Kafka to %d", q.Partition),
		}
		if err := kafka.ProduceSync(ctx, record).FirstErr(); err != nil {
			t.Fatalf("partition %d: %v", q.Partition, err)
		}
	}
	for _, q := range queues {
		page, err := rocketmq.Pull(ctx, q, client.PullOptions{Max: 32})
		if err != nil || len(page.Messages) != 2 {
			t.Errorf("%+v: %+v, %v", q, page, err)
			continue
		}
		for _, m := range page.Messages {
			if want := fmt.Sprint(" to ", q.Partition); !strings.HasSuffix(string(m.Body), want) ||
				m.Partition != q.Partition {
				t.Errorf("partition %d has %q, said to be of %d", q.Partition, m.Body, m.Partition)
			}
		}
	}
}

// awaitBrokers waits until new topics would have queues on n brokers. A node omits the queues of nodes that it has not
// heard from since they started.
func awaitBrokers(ctx context.Context, t *testing.T, c *client.Client, n int) {
	t.Helper()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for {
		brokers := map[string]bool{}
		queues, err := c.Queues(ctx, "TBW102")
		for _, q := range queues {
			brokers[q.Broker] = true
		}
		if err == nil && len(brokers) == n {
			return
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			t.Fatalf("new topics would be on %v, %v", brokers, err)
		}
	}
}

// sendOnce sends a message and, like a producer, retries rejections caused by a leader change.
func sendOnce(ctx context.Context, t *testing.T, c *client.Client, q client.Queue, body string) {
	t.Helper()
	for {
		_, err := c.Send(ctx, q, &client.Outgoing{Body: []byte(body)})
		if err == nil {
			return
		}
		if rejected := new(client.ResponseError); !errors.As(err, &rejected) ||
			!strings.Contains(rejected.Remark, "does not lead") &&
				!strings.Contains(rejected.Remark, "is not the leader") {
			t.Fatalf("%+v: %v", q, err)
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("%+v has no leader: %v", q, err)
		}
	}
}
