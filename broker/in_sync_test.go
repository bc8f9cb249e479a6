package broker

import (
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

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
