package broker

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/leaks"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestMain(m *testing.M) { leaks.TestMain(m) }

// testOptions returns the options of a node on free ports with its files in fs.
func testOptions(fs vfs.FS) config.Options {
	o := config.Options{
		FS: fs, DataDir: "data", Logger: slog.New(slog.DiscardHandler),
		Listeners: config.DefaultListeners(), MemoryBytes: 64 << 20,
		Storage: config.StorageOptions{SegmentBytes: 12 << 20},
	}
	for i := range o.Listeners {
		o.Listeners[i].Port = 0
	}
	return o
}

func open(t *testing.T, o config.Options) *Broker {
	t.Helper()
	b, err := Open(testContext(t), o, nil)
	must.OK(t, err)
	t.Cleanup(func() { _ = b.Close() }) // tests that check the error call Close themselves
	return b
}

func testContext(t *testing.T) context.Context {
	// stops hung tests; generous for busy machines
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// put appends one record to a topic's queue.
func put(t *testing.T, b *Broker, topic *image.Topic, number int) error {
	t.Helper()
	store, ok := node{b}.Store(topic.Queues[number].Shard)
	if !ok {
		t.Fatal("the topic's shard is not open")
	}
	batch := message.Build([]message.Record{{Value: []byte("v"), Timestamp: 1}}, message.BuildOptions{})
	_, err := store.Append(rocketcore.Append{Queue: queue(topic, number), Batch: batch}).Wait(testContext(t))
	return err
}

func ensure(t *testing.T, b *Broker, name string, queues int32) *image.Topic {
	t.Helper()
	topic, err := controller.EnsureTopic(testContext(t), node{b},
		controller.NewTopic{Name: name, Queues: queues, Replicas: -1, ID: b.meta.NewID()}, image.ByRocketMQ)
	must.OK(t, err)
	return topic
}

// A topic's queues accept appends as soon as its creation or expansion returns, and after a restart. The queues of a
// deleted topic are removed.
func TestQueuesFollowTheMetadata(t *testing.T) {
	fs := vfs.NewMemory()
	b := open(t, testOptions(fs))
	n := node{b}
	topic := ensure(t, b, "orders", 2)
	if again := ensure(t, b, "orders", 5); again != topic {
		t.Errorf("ensured twice: %+v and %+v", topic, again)
	}
	if err := put(t, b, topic, 1); err != nil {
		t.Error(err)
	}
	grown, err := controller.GrowTopic(testContext(t), n, controller.Growth{Name: "orders", Queues: 3})
	if err != nil || len(grown.Queues) != 3 {
		t.Fatalf("grown to %+v, %v", grown, err)
	}
	if err := put(t, b, grown, 2); err != nil {
		t.Error(err)
	}
	other := ensure(t, b, "payments", -1)
	if len(other.Queues) != int(b.opts.Topics.Partitions) {
		t.Errorf("a topic without a number has %d queues", len(other.Queues))
	}
	must.OK(t, controller.DeleteTopic(testContext(t), n, "payments", ""))
	must.OK(t, n.awaitQueues(testContext(t)))
	if err := put(t, b, other, 0); !errors.Is(err, rocketcore.ErrUnknownQueue) {
		t.Errorf("an append to a deleted topic gives %v", err)
	}
	if err := controller.DeleteTopic(testContext(t), n, "payments", ""); !errors.Is(err, controller.ErrUnknownTopic) {
		t.Errorf("deleted twice: %v", err)
	}
	must.OK(t, b.Close())

	b = open(t, testOptions(fs))
	kept, ok := node{b}.Image().Topic("orders")
	if !ok || len(kept.Queues) != 3 {
		t.Fatalf("after a restart: %+v", kept)
	}
	if err := put(t, b, kept, 2); err != nil {
		t.Error(err)
	}
	if store, _ := (node{b}).Store(0); len(store.Queues().List()) != 3 {
		t.Errorf("the shard holds %v", store.Queues().List())
	}
}

// Startup completes the queue changes that a crash left unapplied to a shard.
func TestStartupReconcilesQueues(t *testing.T) {
	fs := vfs.NewMemory()
	b := open(t, testOptions(fs))
	gone, kept := ensure(t, b, "gone", 2), ensure(t, b, "kept", 2)
	store, _ := node{b}.Store(0)
	// Simulate a crash after the metadata changed and before the shard applied the change.
	must.OK(t, store.Queues().Delete(testContext(t), []message.Queue{queue(kept, 0)}))
	stray := message.Queue{Topic: message.TopicID{9}, Number: 7}
	must.OK(t, store.Queues().Open(testContext(t), []message.Queue{stray}))
	must.OK(t, controller.DeleteTopic(testContext(t), node{b}, gone.Name, ""))
	must.OK(t, b.Close())
	b = open(t, testOptions(fs))
	store, _ = node{b}.Store(0)
	held := store.Queues().List()
	if len(held) != 2 || held[0] != queue(kept, 0) || held[1] != queue(kept, 1) {
		t.Errorf("the shard holds %v, topic kept is %x", held, kept.ID)
	}
	if err := put(t, b, kept, 0); err != nil {
		t.Error(err)
	}
}

// A failed write is not retried: the node reports the error and can be closed, and a restart finds all acknowledged
// records.
func TestDiskFailureFailsNode(t *testing.T) {
	fs := vfs.NewFault(1)
	b := open(t, testOptions(fs))
	topic := ensure(t, b, "orders", 1)
	must.OK(t, put(t, b, topic, 0))
	broken := errors.New("the disk is broken")
	fs.Inject(vfs.Rule{Kind: vfs.OpSync, Err: broken})
	if err := put(t, b, topic, 0); err == nil {
		t.Error("an append on a broken disk was acknowledged")
	}
	select {
	case <-b.Failed():
	case <-testContext(t).Done():
		t.Fatal("the node does not say that it failed")
	}
	if err := b.Err(); !errors.Is(err, broken) || !strings.Contains(err.Error(), " stopped: ") {
		t.Errorf("it failed with %v", err)
	}
	_ = b.Close() // reports the disk failure again
	fs.ClearRules()
	b = open(t, testOptions(fs))
	store, _ := node{b}.Store(0)
	if bounds, err := store.Bounds(queue(topic, 0)); err != nil || bounds.End < 1 {
		t.Errorf("after a restart: %+v, %v", bounds, err)
	}
}

// The error for a full disk includes the usage and the name of the setting.
func TestFullDiskRejectsWrites(t *testing.T) {
	fs := &spaceFS{FS: vfs.NewMemory(), free: 50}
	b := open(t, testOptions(fs))
	topic := ensure(t, b, "orders", 1)
	fs.set(3, nil)
	b.dirs.Data().Disk.Measure()
	if err := put(t, b, topic, 0); !errors.Is(err, rocketcore.ErrDiskFull) ||
		!strings.Contains(err.Error(), "97 % full") {
		t.Errorf("an append on a full disk gives %v", err)
	}
	fs.set(50, nil)
	b.dirs.Data().Disk.Measure()
	if err := put(t, b, topic, 0); err != nil {
		t.Error(err)
	}
}

// A topic's retention configs override the node's.
func TestRetentionFollowsTheImage(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Topics.RetentionTime, o.Topics.RetentionBytes = time.Hour, 1000
	b := open(t, o)
	topic := ensure(t, b, "orders", 1)
	policy := func() rocketcore.RetentionPolicy { return b.shards.Retention(0, queue(topic, 0)) }
	const week = 7 * 24 * time.Hour
	if p := policy(); p.MaxAge != time.Hour || p.MaxBytes != 1000 || p.SegmentBytes != o.Storage.SegmentBytes ||
		p.SegmentAge != week {
		t.Errorf("the node's: %+v", p)
	}
	for _, step := range []struct {
		name, value string
		want        rocketcore.RetentionPolicy
	}{
		{
			image.SegmentBytes, "2000",
			rocketcore.RetentionPolicy{MaxAge: time.Hour, MaxBytes: 1000, SegmentBytes: 2000, SegmentAge: week},
		},
		{
			image.SegmentMs, "3000", rocketcore.RetentionPolicy{
				MaxAge: time.Hour, MaxBytes: 1000, SegmentBytes: 2000, SegmentAge: 3 * time.Second,
			},
		},
		{
			image.RetentionMs, "5000", rocketcore.RetentionPolicy{
				MaxAge: 5 * time.Second, MaxBytes: 1000, SegmentBytes: 2000, SegmentAge: 3 * time.Second,
			},
		},
		{
			image.RetentionMs, "-1",
			rocketcore.RetentionPolicy{MaxBytes: 1000, SegmentBytes: 2000, SegmentAge: 3 * time.Second},
		},
		{
			image.RetentionMs, "0", rocketcore.RetentionPolicy{
				MaxAge: time.Millisecond, MaxBytes: 1000, SegmentBytes: 2000, SegmentAge: 3 * time.Second,
			},
		},
		{
			image.RetentionBytes, "-1",
			rocketcore.RetentionPolicy{MaxAge: time.Millisecond, SegmentBytes: 2000, SegmentAge: 3 * time.Second},
		},
		{
			image.RetentionBytes, "0", rocketcore.RetentionPolicy{
				MaxAge: time.Millisecond, KeepNothing: true, SegmentBytes: 2000, SegmentAge: 3 * time.Second,
			},
		},
	} {
		change := controller.ConfigChange{
			Name: "orders", Ops: []controller.ConfigOp{{Name: step.name, Op: controller.OpSet, Value: &step.value}},
		}
		must.OK(t, controller.AlterTopic(testContext(t), node{b}, change))
		step.want.Tier.Mode = rocketcore.TierOff
		if p := policy(); p != step.want {
			t.Errorf("%s=%s: %+v, want %+v", step.name, step.value, p, step.want)
		}
	}
	if p := b.shards.Retention(0, message.Queue{Topic: message.TopicID{9}}); p != (rocketcore.RetentionPolicy{}) {
		t.Errorf("unknown queue: %+v", p)
	}
}

// The error names the process that holds the lock, and since when.
func TestLockedDirectoryNamesOwner(t *testing.T) {
	o := testOptions(vfs.Disk{})
	o.DataDir = t.TempDir()
	open(t, o)
	_, err := Open(testContext(t), o, nil)
	if want := regexp.MustCompile(`^data directory \S+ is in use: .*pid \d+ since \d{4}-`); err == nil ||
		!want.MatchString(err.Error()) {
		t.Errorf("%v, want %s", err, want)
	}
}

func queue(t *image.Topic, number int) message.Queue {
	return message.Queue{Topic: message.TopicID(t.ID), Number: int32(number)}
}
