package shards

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/fitness"
	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// testNode is a single node without listeners and fronts.
type testNode struct {
	*Set
	t    *testing.T
	stop func()
}

type noTiering struct{}

func (noTiering) ShardConfig(image.ShardID) rocketcore.TierConfig { return rocketcore.TierConfig{} }

func (noTiering) LeaderTasks(image.ShardID, *rocketcore.Store) []func(context.Context) { return nil }

// startNode starts a node with its files in fs. It stops at the end of the test.
func startNode(t *testing.T, fs vfs.FS) *testNode {
	t.Helper()
	o := config.Options{
		FS: fs, DataDir: "data", Logger: slog.New(slog.DiscardHandler), MemoryBytes: 64 << 20,
		Storage: config.StorageOptions{SegmentBytes: 12 << 20},
	}.WithDefaults()
	current := func() *config.Options { return &o }
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	run := func(task func(context.Context)) { running.Go(func() { task(ctx) }) }

	var meta *kraft.Node
	dirs := logdirs.New(logdirs.Config{
		Options: &o, Current: current, Identity: func() kraft.Identity { return meta.Identity() },
	})
	must.OK(t, dirs.Lock())
	dirs.WatchDisks(ctx, run)
	meta, err := kraft.Open(t.Context(), kraft.Config{FS: fs, Dir: o.DataDir, NodeID: 1, Logger: o.Logger})
	must.OK(t, err)
	must.OK(t, meta.Register(t.Context(), nil))
	state := health.New()
	s := New(ctx, Config{
		Options: &o, Current: current, Metadata: meta, Dirs: dirs, Health: state, Integrity: &integrity.Tracker{},
		Fitness: fitness.New(fitness.Config{Options: &o, Dirs: dirs, Health: state}), Metrics: metrics.New(),
		Tiering: noTiering{}, OpenPorts: func(context.Context) error { return nil }, Counted: func(int) {},
		Run: run, Fail: func(err error) { t.Error(err) },
	})
	n := &testNode{Set: s, t: t}
	n.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		must.OK(t, errors.Join(s.Close(), meta.Close(), dirs.Unlock()))
	})
	t.Cleanup(n.stop)
	must.OK(t, s.Start(t.Context()))
	s.Maintain()
	must.OK(t, meta.Show(t.Context()))
	return n
}

// createTopic creates a topic with one queue, and waits until that is open.
func (n *testNode) createTopic(name string, configs ...controller.Config) *image.Topic {
	n.t.Helper()
	spec := controller.NewTopic{Name: name, Queues: 1, Replicas: -1, ID: n.meta.NewID(), Configs: configs}
	topic, err := controller.EnsureTopic(n.t.Context(), n.meta, spec, image.ByRocketMQ)
	must.OK(n.t, err)
	must.OK(n.t, n.AwaitQueues(n.t.Context(), n.meta.Image().Version()))
	return topic
}

// put appends a record of the given size to a topic's queue, for delivery after a delay.
func (n *testNode) put(topic *image.Topic, size int, delay time.Duration) {
	n.t.Helper()
	store, _ := n.Store(topic.Queues[0].Shard)
	record := message.Record{Key: []byte("k"), Value: make([]byte, size)}
	a := rocketcore.Append{Queue: queue(topic, 0),
		Batch: message.Build([]message.Record{record}, message.BuildOptions{})}
	if delay > 0 {
		a.Due = store.Now() + delay.Milliseconds()
	}
	_, err := store.Append(a).Wait(n.t.Context())
	must.OK(n.t, err)
}

// A new shard leader with stale metadata does not delete the queues of topics that it does not know yet.
func TestStaleLeaderKeepsQueues(t *testing.T) {
	n := startNode(t, vfs.NewMemory())
	before := n.meta.Image()
	topic := n.createTopic("orders")
	n.put(topic, 1, 0)
	if _, err := newAssigner(n.Set).reconcile(t.Context(), before); err != nil {
		t.Fatal(err)
	}
	store, _ := n.Store(0)
	if bounds, err := store.Bounds(queue(topic, 0)); err != nil || bounds.End != 1 {
		t.Errorf("the queue's bounds are %+v, %v; a record was acknowledged", bounds, err)
	}
}

func TestDiskUsageByTopic(t *testing.T) {
	n := startNode(t, vfs.NewMemory())
	for i, topic := range []struct {
		name    string
		configs []controller.Config
		delay   time.Duration
	}{
		{"orders", nil, 0},
		{"archive", []controller.Config{{Name: "retention.ms", Value: new("-1")}}, 0},
		{"reminders", nil, time.Hour},
		{"prices", []controller.Config{{Name: "cleanup.policy", Value: new("compact")}}, 0},
	} {
		n.put(n.createTopic(topic.name, topic.configs...), (i+1)<<10, topic.delay)
	}
	var got []string
	for _, u := range n.usage(t.Context()) {
		got = append(got, fmt.Sprint(u.topic, " ", u.kind, " ", u.bytes>>10))
	}
	if want := []string{"prices compacted 4", "reminders delayed 3", "archive unlimited 2",
		"orders retention 1"}; !slices.Equal(got, want) {
		t.Errorf("usage is %q, want %q", got, want)
	}
}

// A log that must be verified and replayed reports its progress and its completion.
func TestRecoveryProgressIsReported(t *testing.T) {
	fs := vfs.NewFault(1)
	n := startNode(t, fs)
	topic := n.createTopic("orders")
	for range 20 {
		n.put(topic, 1, 0)
	}
	killed := fs.Copy(vfs.Loss{}) // a clean stop would leave nothing to apply
	n.stop()
	n = startNode(t, killed)
	recovery := n.opening.Progress()
	if recovery.Checked == 0 || recovery.Checked != recovery.Bytes || recovery.Entries < 20 ||
		recovery.Applied != recovery.Entries {
		t.Errorf("recovery progress of an opened log is %+v", recovery)
	}
}
