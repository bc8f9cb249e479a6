package broker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// A follower is in sync while its missing entries are recent, however many are written, and returns to the in-sync set
// when it has caught up.
func TestInSyncFollowers(t *testing.T) {
	shard := &image.Shard{
		Replicas: []image.Replica{{Node: 1, ID: 1}, {Node: 2, ID: 2}, {Node: 3, ID: 7}}, Behind: []uint64{7},
	}
	now := time.Now()
	f := newFollowers(shard, now)
	type follower struct {
		match   raftlog.Index
		follows bool
	}
	for _, step := range []struct {
		after    time.Duration
		commit   raftlog.Index
		two, new follower
		behind   []uint64
	}{
		// as reported by the previous leader
		{0, 1000, follower{1000, true}, follower{0, false}, []uint64{7}},
		// replica 2 has reached the earlier commit index
		{500 * time.Millisecond, 5000, follower{4000, true}, follower{100, true}, []uint64{7}},
		// replica 7 is still far behind
		{500 * time.Millisecond, 9000, follower{8000, true}, follower{900, true}, []uint64{7}},
		// replica 7 has caught up
		{500 * time.Millisecond, 13000, follower{8000, true}, follower{13000, true}, nil},
		// lag within the limit
		{inSyncLag - time.Second, 14000, follower{8000, true}, follower{13500, true}, nil},
		// lag exceeds the limit
		{500 * time.Millisecond, 15000, follower{8000, true}, follower{15000, true}, []uint64{2}},
		// caught up again
		{500 * time.Millisecond, 15000, follower{15000, true}, follower{15000, true}, nil},
		// replica 2 is inactive
		{inSyncLag + time.Millisecond, 15000, follower{15000, false}, follower{15000, true}, []uint64{2}},
		// no check ran for a while
		{inSyncLag + time.Millisecond, 15000, follower{15000, true}, follower{15000, true}, nil},
		// both are inactive
		{inSyncLag + time.Millisecond, 15000, follower{15000, false}, follower{15000, false}, []uint64{2, 7}},
		// only replica 7 has the new entries
		{inSyncLag + time.Millisecond, 20000, follower{15000, true}, follower{20000, true}, []uint64{2}},
		// replica 2 has them too
		{inSyncLag + time.Millisecond, 20000, follower{20000, true}, follower{20000, true}, nil},
		// no writes
		{500 * time.Millisecond, 20000, follower{20000, true}, follower{20000, true}, nil},
	} {
		now = now.Add(step.after)
		got := f.evaluate(shard, step.commit, func(id uint64) (raftlog.Index, bool) {
			switch id {
			case 2:
				return step.two.match, step.two.follows
			case 7:
				return step.new.match, step.new.follows
			}
			return step.commit, true
		}, now)
		if !slices.Equal(got, step.behind) {
			t.Errorf("%v later, with %d committed: replicas %v are behind, want %v", step.after, step.commit, got,
				step.behind)
		}
	}
}

// A node with a replaced disk is not ready, and no node reports it as in sync, until its replicas have been copied.
func TestCopyingReplicaIsNotInSync(t *testing.T) {
	options := threeNodes(t)
	nodes := openTogether(t, options)
	topic := ensure(t, nodes[0], "orders", 3)
	for range 40 {
		for number := range topic.Queues {
			putBytes(t, nodes, topic, number, 32<<10)
		}
	}
	must.OK(t, nodes[2].Close())
	options[2].FS = vfs.NewMemory()
	options[2].Placement.MoveBytesPerSecond = 128 << 10 // throttle until the test has observed the copy
	nodes[2] = openTogether(t, options[2:])[0]
	inSync := func(b *Broker) bool {
		img := node{b}.Image()
		for shard := range img.Shards() {
			if !slices.Contains(img.InSync(shard), 3) {
				return false
			}
		}
		return true
	}
	code, text := readiness(nodes[2])
	if inSync(nodes[0]) || inSync(nodes[2]) || code == 200 ||
		!strings.Contains(text, "this node is still catching up on ") {
		t.Errorf("while replicas are copied: in sync as node 1 says: %v, as node 3 says: %v; /readyz says %d %s",
			inSync(nodes[0]), inSync(nodes[2]), code, text)
	}
	if code, text := readiness(nodes[0]); code != 200 {
		t.Errorf("a node that lacks nothing: %d %s", code, text)
	}
	operate(t, nodes[0]).must([]string{"follower.replication.throttled.rate=67108864"})
	await(t, "all replicas are in sync", func() bool { return inSync(nodes[0]) && inSync(nodes[2]) })
	for number := range topic.Queues {
		store, _ := node{nodes[2]}.Store(topic.Queues[number].Shard)
		if bounds, err := store.Bounds(queue(topic, number)); err != nil || bounds.End != 40 {
			t.Errorf("the replica of queue %d is in sync and has %+v: %v", number, bounds, err)
		}
	}
	await(t, "the node is ready", func() bool { code, _ := readiness(nodes[2]); return code == 200 })
}

// readiness returns the response of /readyz.
func readiness(b *Broker) (int, string) { return b.health.Readiness(false) }

// putBytes appends one record of the given size on the node that leads the queue.
func putBytes(t *testing.T, nodes []*Broker, topic *image.Topic, number, size int) {
	t.Helper()
	batch := message.Build([]message.Record{{Value: make([]byte, size), Timestamp: 1}}, message.BuildOptions{})
	await(t, "a node takes a record", func() bool {
		return slices.ContainsFunc(nodes, func(b *Broker) bool {
			store, ok := node{b}.Store(topic.Queues[number].Shard)
			if !ok {
				return false
			}
			_, err := store.Append(rocketcore.Append{Queue: queue(topic, number), Batch: batch}).Wait(testContext(t))
			return err == nil
		})
	})
}
