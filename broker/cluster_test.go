package broker

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// threeNodes returns the options of a three-node cluster in one process.
func threeNodes(t *testing.T) []config.Options { return someNodes(t, 3) }

func someNodes(t *testing.T, count int) []config.Options {
	t.Helper()
	var voters []config.Voter
	addresses, err := loopback.FreeAddresses(count)
	must.OK(t, err)
	for i, address := range addresses {
		voters = append(voters, config.Voter{NodeID: int32(i + 1), Address: address})
	}
	var all []config.Options
	for _, v := range voters {
		o := testOptions(vfs.NewMemory())
		o.NodeID, o.Cluster.Voters, o.DrainTimeout = v.NodeID, voters, time.Second
		o.RocketMQ.ShutdownForwarding = -1
		host, port, _ := net.SplitHostPort(v.Address)
		var number int
		if _, err := fmt.Sscan(port, &number); err != nil {
			t.Fatal(err)
		}
		o.Listeners = append(o.Listeners,
			config.Listener{Name: "CONTROLLER", Protocol: config.Controller, Host: host, Port: number})
		all = append(all, o)
	}
	return all
}

func openTogether(t *testing.T, all []config.Options) []*Broker {
	t.Helper()
	nodes, errs := make([]*Broker, len(all)), make([]error, len(all))
	var opening sync.WaitGroup
	for i, o := range all {
		opening.Go(func() { nodes[i], errs[i] = Open(testContext(t), o, nil) })
	}
	opening.Wait()
	for _, b := range nodes {
		if b != nil {
			t.Cleanup(func() { _ = b.Close() }) // tests that check the error call Close themselves
		}
	}
	must.OK(t, errors.Join(errs...))
	return nodes
}

// putAnywhere appends one record on the node that leads the queue.
func putAnywhere(t *testing.T, nodes []*Broker, topic *image.Topic, number int) {
	t.Helper()
	ctx := testContext(t)
	for {
		for _, b := range nodes {
			store, ok := node{b}.Store(topic.Queues[number].Shard)
			if !ok {
				continue
			}
			if _, leads := store.Leadership(); !leads {
				continue
			}
			batch := message.Build([]message.Record{{Value: []byte("v"), Timestamp: 1}}, message.BuildOptions{})
			_, err := store.Append(rocketcore.Append{Queue: queue(topic, number), Batch: batch}).Wait(ctx)
			if err == nil {
				return
			}
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("no node accepts a record for queue %d", number)
		}
	}
}

// A topic created on one node is writable through the others, a stopping node transfers its shards, and the last
// remaining node reports the outage.
func TestThreeNodes(t *testing.T) {
	options := threeNodes(t)
	nodes := openTogether(t, options)
	topic := ensure(t, nodes[1], "orders", 6)
	for number := range topic.Queues {
		putAnywhere(t, nodes, topic, number)
	}
	q := node{nodes[2]}.Quorum()
	if len(q.Voters) != 3 || q.Leader == image.NoNode {
		t.Errorf("the quorum is %+v", q)
	}
	// Offsets can be committed on any node.
	for i, b := range nodes {
		img := b.meta.Image()
		store, _ := node{b}.Store(img.Slot("billing"))
		progress := rocketcore.CommittedOffset{Queue: queue(topic, i), Offset: 1, LeaderEpoch: -1}
		if err := store.Offsets().Commit(testContext(t), "billing",
			[]rocketcore.CommittedOffset{progress}); err != nil {
			t.Errorf("node %d: %v", i+1, err)
		}
		if err := store.Barrier(testContext(t)); err != nil {
			t.Error(err)
		}
		if got := store.Offsets().OfGroup("billing"); len(got) != i+1 {
			t.Errorf("node %d knows the progress %+v", i+1, got)
		}
	}
	must.OK(t, nodes[0].Close())
	for number := range topic.Queues {
		putAnywhere(t, nodes[1:], topic, number)
	}
	must.OK(t, nodes[1].Close())
	ctx := testContext(t)
	for nodes[2].quorumProblem() == "" {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			t.Fatal("a node that is alone does not notice")
		}
	}
	for _, a := range nodes[2].Addresses() {
		if a.Protocol != config.HTTP {
			continue
		}
		resp, err := http.Get("http://" + a.Bound + "/healthz")
		must.OK(t, err)
		text, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK ||
			!strings.Contains(string(text), "the metadata quorum has no reachable leader") {
			t.Errorf("%d: %s", resp.StatusCode, text)
		}
	}
}

// A power failure loses a node's unsynced entries. The replica must not rejoin as if it still had them: it is recreated
// from the other replicas.
func TestReplicaWithLostTailIsRecreated(t *testing.T) {
	options := threeNodes(t)
	disk := vfs.NewFault(3)
	for i := range options {
		options[i].Storage.AsyncFlush = true
	}
	options[2].FS = disk
	nodes := openTogether(t, options)
	topic := ensure(t, nodes[0], "orders", 3)
	for number := range topic.Queues {
		putAnywhere(t, nodes, topic, number)
	}
	disk.Crash()
	options[2].FS = disk.Reboot(vfs.DropUnsynced)
	_ = nodes[2].Close() // the machine is off; this only stops its goroutines
	for number := range topic.Queues {
		putAnywhere(t, nodes[:2], topic, number)
	}
	back := openTogether(t, options[2:])[0]
	for number := range topic.Queues {
		ctx := testContext(t)
		for {
			if store, ok := (node{back}).Store(topic.Queues[number].Shard); ok { // otherwise it is being reopened
				if bounds, err := store.Bounds(queue(topic, number)); err == nil && bounds.End >= 2 {
					break
				}
			}
			select {
			case <-time.After(10 * time.Millisecond):
			case <-ctx.Done():
				t.Fatalf("queue %d does not come back", number)
			}
		}
		shard, _ := back.meta.Image().Shard(topic.Queues[number].Shard)
		if r, _ := shard.ReplicaOn(3); r.ID > shard.Founders { // the other shards were synced in time
			t.Logf("shard %d was recreated as replica %d", shard.ID, r.ID)
		}
	}
}

// A power failure loses all unsynced data. On the first run, that includes the new directory entries on the path to a
// shard's log.
func TestPowerFailureAfterFirstStart(t *testing.T) {
	disk := vfs.NewFault(1)
	b := open(t, testOptions(disk))
	topic := ensure(t, b, "orders", 1)
	putAnywhere(t, []*Broker{b}, topic, 0)
	disk.Crash()
	_ = b.Close() // the machine is off; this only stops its goroutines
	b = open(t, testOptions(disk.Reboot(vfs.DropUnsynced)))
	store, _ := node{b}.Store(topic.Queues[0].Shard)
	if bounds, err := store.Bounds(queue(topic, 0)); err != nil || bounds.End != 1 {
		t.Errorf("after a power failure the queue is %+v: %v", bounds, err)
	}
}

// A starting node waits for its peers, but must stop waiting when its own log fails.
func TestDiskFailureDuringStart(t *testing.T) {
	options := threeNodes(t)
	disk := vfs.NewFault(4)
	options[2].FS = disk
	nodes := openTogether(t, options)
	must.OK(t, nodes[2].Close())
	for nth := 1; nth <= 4; nth++ { // the metadata log is written first
		disk = disk.Reboot(vfs.ProcessCrash)
		disk.Inject(vfs.Rule{Kind: vfs.OpSync, Name: "*.log", Nth: nth})
		options[2].FS = disk
		ctx := testContext(t)
		b, err := Open(ctx, options[2], nil)
		if b != nil {
			_ = b.Close() // it may have failed in the meantime
		}
		if err != nil && !errors.Is(err, vfs.ErrInjected) || ctx.Err() != nil {
			t.Errorf("a node whose sync %d fails: %v; its start was given up: %v", nth, err, ctx.Err())
		}
	}
}
