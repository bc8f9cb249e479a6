package broker

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// joiningNode returns the options of a node that joins a cluster.
func joiningNode(t *testing.T, first config.Options, id int32) config.Options {
	t.Helper()
	addresses, err := loopback.FreeAddresses(1)
	must.OK(t, err)
	host, text, _ := net.SplitHostPort(addresses[0])
	port, err := strconv.Atoi(text)
	must.OK(t, err)
	o := testOptions(vfs.NewMemory())
	o.NodeID, o.Cluster.Voters, o.DrainTimeout = id, first.Cluster.Voters, time.Second
	o.Listeners = append(o.Listeners,
		config.Listener{Name: "CONTROLLER", Protocol: config.Controller, Host: host, Port: port})
	return o
}

// await polls until a condition is true.
func await(t *testing.T, description string, is func() bool) {
	t.Helper()
	ctx := testContext(t)
	for !is() {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("%s: that did not come about", description)
		}
	}
}

// While a shard moves to an unreachable node, the source node keeps its replica across a restart, and resumes it when
// the move is cancelled. The shard then moves there and back, which creates new replicas.
func TestReplicaMoves(t *testing.T) {
	options := threeNodes(t)
	nodes := openTogether(t, options)
	fourth := joiningNode(t, options[0], 4)
	guest, err := Open(testContext(t), fourth, nil)
	must.OK(t, err)
	topic := ensure(t, nodes[1], "orders", 4)
	number := slices.IndexFunc(topic.Queues, func(h image.Placement) bool { // a queue whose preferred leader is node 1
		s, ok := nodes[1].meta.Image().Shard(h.Shard)
		return ok && s.Replicas[0].Node == 1
	})
	home := topic.Queues[number].Shard
	shard := func(b *Broker) *image.Shard {
		s, ok := b.meta.Image().Shard(home)
		if !ok {
			t.Fatalf("there is no shard %d", home)
		}
		return s
	}
	from := shard(nodes[1])
	ids := make([]image.NodeID, len(from.Replicas))
	for i, r := range from.Replicas {
		ids[i] = r.Node
	}
	reassign := func(ids ...image.NodeID) {
		t.Helper()
		ctx, cancel := context.WithTimeout(testContext(t), 10*time.Second)
		defer cancel()
		if _, err := nodes[1].meta.Propose(ctx, &controller.PlaceReplicas{Shard: home, Nodes: ids}); err != nil {
			t.Fatal(err)
		}
	}
	settled := func() bool { s := shard(nodes[1]); return s.Settled == s.Version }
	elsewhere := slices.Clone(ids)
	elsewhere[slices.Index(ids, 1)] = 4

	// The target node is down, so the move stays in progress.
	must.OK(t, guest.Close())
	reassign(elsewhere...)
	must.OK(t, nodes[0].Close())
	if nodes[0], err = Open(testContext(t), options[0], nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nodes[0].Close() })
	old, _ := from.ReplicaOn(1)
	holds := func(b *Broker, id uint64) bool {
		store, open := b.shards.Store(home)
		return open && store.Log().Status().Replica == raftlog.ReplicaID(id)
	}
	if !holds(nodes[0], old.ID) {
		t.Fatal("after a restart the node does without the replica that its shard still counts on")
	}
	reassign() // cancel the move
	await(t, "the shard stays where it was", settled)
	if r, _ := shard(nodes[1]).ReplicaOn(1); r != old {
		t.Errorf("the replica is %+v, it was %+v", r, old)
	}
	putAnywhere(t, nodes, topic, number)

	if guest, err = Open(testContext(t), fourth, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = guest.Close() })
	shards := func() int { return len(slices.Collect(nodes[1].meta.Image().Shards())) }
	await(t, "each node has a shard to lead", func() bool { return shards() == len(nodes)+1 })
	reassign(elsewhere...)
	await(t, "the shard moves", settled)
	if n := shards(); n != len(nodes)+1 {
		t.Errorf("there are %d shards for %d nodes: the one that was emptied got another to lead", n, len(nodes)+1)
	}
	reassign(ids...)
	await(t, "the shard moves back", settled)
	again, _ := shard(nodes[1]).ReplicaOn(1)
	if again.ID <= old.ID {
		t.Errorf("the re-added replica has id %d, the removed replica had %d", again.ID, old.ID)
	}
	await(t, "the new replica is open", func() bool { return holds(nodes[0], again.ID) })
	putAnywhere(t, nodes, topic, number)
}

// While a node is down, another node joins and becomes the metadata leader. The first node knows it neither from its
// configuration nor from its log, but must still respond to it.
func TestRejoinUnderUnknownLeader(t *testing.T) {
	options := threeNodes(t)
	nodes := openTogether(t, options)
	must.OK(t, nodes[2].Close())
	fourth := openTogether(t, []config.Options{joiningNode(t, options[0], 4)})[0]
	if _, err := fourth.meta.Propose(testContext(t), &controller.SetVoter{Node: 4, Voter: true}); err != nil {
		t.Fatal(err)
	}
	await(t, "node 4 votes", func() bool { return len(nodes[0].meta.Status().Voters) == 4 })
	await(t, "node 4 leads the quorum", func() bool {
		for _, b := range nodes[:2] {
			_ = b.meta.Log().HandOver(testContext(t)) // hand over from the current leader; may take several rounds
		}
		return fourth.meta.QuorumLeader() == 4
	})
	openTogether(t, options[2:])
}

// A node leads the configured number of shards, and the number can be raised. New topics use all shards.
func TestShardsPerNode(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	for _, count := range []int{2, 3, 1} {
		o.Placement.ShardsPerNode = count
		b, err := Open(testContext(t), o, nil)
		must.OK(t, err)
		want := max(count, len(slices.Collect(b.meta.Image().Shards()))) // shards are never removed
		await(t, "the shards are there", func() bool { return len(b.shards.Stores()) == want })
		topic := ensure(t, b, fmt.Sprint("orders-", count), int32(want))
		homes := map[image.ShardID]bool{}
		for number, home := range topic.Queues {
			homes[home.Shard] = true
			putAnywhere(t, []*Broker{b}, topic, number)
		}
		if len(homes) != want || want < count {
			t.Errorf("%d shards for each node: the queues are on %d of %d", count, len(homes), want)
		}
		must.OK(t, b.Close())
	}
}
