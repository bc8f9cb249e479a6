package system

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/history"
	"github.com/duolog/duolog/test/harness/node"
)

const backupPartitions = 6

// writer writes numbered records until its context is done, and commits each partition's end offset for a group.
type writer struct {
	client *kgo.Client
	mu     sync.Mutex
	acked  int // all lower numbers are acknowledged
	grown  chan struct{}
}

func (w *writer) run(ctx context.Context) {
	admin := kadm.NewClient(w.client)
	for next := 0; ctx.Err() == nil; {
		records := make([]*kgo.Record, 50)
		for i := range records {
			records[i] = kgo.KeyStringRecord(fmt.Sprint(next+i), strings.Repeat("x", 500))
		}
		results := w.client.ProduceSync(ctx, records...)
		if results.FirstErr() != nil {
			return
		}
		offsets := kadm.Offsets{}
		for _, r := range records {
			if at, ok := offsets.Lookup(topic, r.Partition); !ok || at.At <= r.Offset {
				offsets.AddOffset(topic, r.Partition, r.Offset+1, -1)
			}
		}
		_, _ = admin.CommitOffsets(ctx, group, offsets) // the next round commits again
		w.mu.Lock()
		next += len(records)
		w.acked = next
		close(w.grown)
		w.grown = make(chan struct{})
		w.mu.Unlock()
	}
}

// await waits for more additional acknowledgements and returns the total.
func (w *writer) await(t *testing.T, more int) int {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	limit := time.After(testTimeout)
	for wanted := w.acked + more; w.acked < wanted; {
		grown := w.grown
		w.mu.Unlock()
		select {
		case <-grown:
		case <-limit:
			t.Fatal("nothing is written")
		}
		w.mu.Lock()
	}
	return w.acked
}

type backupResult struct {
	Directory     string
	Bytes, Copied int64
}

func backUp(t *testing.T, dir string, from *node.Node) (m backupResult) {
	t.Helper()
	must.OK(t, json.Unmarshal(duolog(t, "backup", dir, "--bootstrap", from.Kafka, "-o", "json"), &m))
	return m
}

// TestBackup checks that every record acknowledged before a backup is restored exactly once, for both protocols, on one
// node and on three.
func TestBackup(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			nodes, err := node.StartCluster(ctx,
				node.Options{DataDir: t.TempDir(), Args: []string{"--log-segment-bytes=16777216"}}, size)
			must.OK(t, err)
			defer killAll(nodes)
			client := connect(t, kafkaOf(nodes[:1]))
			if _, err := kadm.NewClient(client).CreateTopic(ctx, backupPartitions, -1, nil, topic); err != nil {
				t.Fatal(err)
			}
			w := &writer{client: client, grown: make(chan struct{})}
			writing, stop := context.WithCancel(ctx)
			var done sync.WaitGroup
			done.Go(func() { w.run(writing) })
			defer done.Wait()
			defer stop()

			dir := filepath.Join(t.TempDir(), "backups")
			w.await(t, 1000)
			first := backUp(t, dir, nodes[0])
			before := w.await(t, 1000)
			second := backUp(t, dir, nodes[0])
			w.await(t, 500)
			stop()
			done.Wait()
			killAll(nodes)
			if first.Copied != first.Bytes || second.Copied >= second.Bytes {
				t.Errorf("%+v and then %+v were copied", first, second)
			}
			duolog(t, "log", "verify", "--data-dir", second.Directory)

			back := restoreCluster(ctx, t, dir, size)
			readAll(ctx, t, back, before)
			if size > 1 { // the cluster survives the loss of any node
				back[0].Kill()
				readAll(ctx, t, back[1:], before)
			}
		})
	}
}

// restoreCluster restores the latest backup to node 1 and adds nodes until every partition has size replicas.
func restoreCluster(ctx context.Context, t *testing.T, dir string, size int) []*node.Node {
	t.Helper()
	addresses, err := node.FreeAddresses(size)
	must.OK(t, err)
	options, err := node.Members(node.Options{DataDir: t.TempDir()}, addresses)
	must.OK(t, err)
	duolog(t, "restore", dir, "--data-dir", options[0].DataDir)
	again := exec.Command(node.Binary, "restore", dir, "--data-dir", options[0].DataDir)
	if out, err := again.CombinedOutput(); err == nil || !strings.Contains(string(out), "is not empty") {
		t.Errorf("restored over a data directory: %s", out)
	}
	nodes := startAll(ctx, t, options[:1])
	if size == 1 {
		return nodes
	}
	nodes = append(nodes, startAll(ctx, t, options[1:])...)
	admin := kadm.NewClient(connect(t, kafkaOf(nodes[:1])))
	whole := func() bool {
		topics, err := admin.ListTopics(ctx, topic)
		if err != nil || len(topics[topic].Partitions) != backupPartitions {
			return false
		}
		for _, p := range topics[topic].Partitions {
			if len(p.ISR) < size {
				return false
			}
		}
		return true
	}
	eventually(ctx, t, fmt.Sprintf("every partition has %d replicas", size), whole)
	return nodes
}

// readAll reads the topic over both protocols and checks that the first wanted records appear exactly once.
func readAll(ctx context.Context, t *testing.T, nodes []*node.Node, wanted int) {
	t.Helper()
	admin := kadm.NewClient(connect(t, kafkaOf(nodes[:1])))
	var ends kadm.ListedOffsets
	var committed kadm.OffsetResponses
	eventually(ctx, t, "offsets are returned, though a node may have just stopped", func() bool {
		var err error
		if ends, err = admin.ListEndOffsets(ctx, topic); err == nil {
			err = ends.Error()
		}
		if err == nil {
			committed, err = admin.FetchOffsets(ctx, group)
		}
		return err == nil
	})
	total := int64(0)
	ends.Each(func(o kadm.ListedOffset) { total += o.Offset })
	committed.Each(func(o kadm.OffsetResponse) {
		if end, ok := ends.Lookup(topic, o.Partition); !ok || o.At > end.Offset {
			t.Errorf("the group has committed %d in partition %d, which ends at %d", o.At, o.Partition, end.Offset)
		}
	})

	reader := connect(t, kafkaOf(nodes[:1]), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	byKafka := history.NewTally()
	for byKafka.Records()+byKafka.Again() < int(total) && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { byKafka.Got(string(r.Key)) })
	}
	compare(t, "Kafka", byKafka, wanted)

	byRocketMQ := history.NewTally()
	c := consumeRocketMQ(t, nodes[0].NameServer, fmt.Sprint("check-", len(nodes)), func(m *primitive.MessageExt) {
		byRocketMQ.Got(m.GetKeys())
	},
		consumer.WithInstance(t.Name()+fmt.Sprint(len(nodes))))
	if err := byRocketMQ.Await(ctx, int(total)); err != nil {
		t.Error(err)
	}
	if err := c.Shutdown(); err != nil {
		t.Error(err)
	}
	compare(t, "RocketMQ", byRocketMQ, wanted)
}

// compare checks that the first wanted records appear exactly once. Records written after the backup began are
// optional.
func compare(t *testing.T, protocol string, found *history.Tally, wanted int) {
	t.Helper()
	if n := found.Again(); n > 0 {
		t.Errorf("%s: %d records are there twice", protocol, n)
	}
	if err := found.Check(1, history.Numbers(0, wanted)); err != nil {
		t.Fatalf("%s: of %d records that were acknowledged: %v", protocol, wanted, err)
	}
}
