package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// metric returns the value of an unlabelled metric from /metrics.
func metric(b *Broker, name string) string {
	w := httptest.NewRecorder()
	b.metrics.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.Lines(w.Body.String()) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// liveness returns the response of /healthz.
func liveness(b *Broker) (int, string) { return b.health.Liveness() }

const offline = "kafka_controller_kafkacontroller_offlinepartitionscount"

// The remaining node reports on every interface that writes are unavailable and which nodes are down, and reports
// recovery when one returns.
func TestTwoOfThreeNodesAreDown(t *testing.T) {
	options := threeNodes(t)
	nodes := openTogether(t, options)
	topic := ensure(t, nodes[0], "orders", 6)
	for number := range topic.Queues {
		putAnywhere(t, nodes, topic, number)
	}
	must.OK(t, nodes[1].Close())
	for number := range topic.Queues {
		putAnywhere(t, []*Broker{nodes[0], nodes[2]}, topic, number)
	}
	left := nodes[2]
	if code, text := readiness(left); code != 200 || metric(left, offline) != "0" {
		t.Errorf("with one node down: /readyz says %d %s, %s partitions are offline", code, text, metric(left, offline))
	}
	must.OK(t, nodes[0].Close())
	await(t, "the node that is left notices", func() bool { return metric(left, offline) == "6" })
	const why = "no partition accepts writes: nodes 1 and 2 do not respond; start them, or check the network"
	if code, text := readiness(left); code == 200 || !strings.Contains(text, why) {
		t.Errorf("/readyz says %d %s", code, text)
	}
	if code, text := liveness(left); code != 200 || !strings.Contains(text, why) ||
		!strings.Contains(text, "the metadata quorum has no reachable leader") {
		t.Errorf("/healthz says %d %s", code, text)
	}
	batch := message.Build([]message.Record{{Value: []byte("v"), Timestamp: 1}}, message.BuildOptions{})
	for number, home := range topic.Queues {
		// Clients are routed to this node and get an error that explains the outage.
		await(t, "the node responds for all partitions", func() bool {
			shard, _ := node{left}.Image().Shard(home.Shard)
			return shard.Leader == 3 && len(node{left}.Image().InSync(shard)) == 1
		})
		store, _ := node{left}.Store(home.Shard)
		if _, err := store.Append(rocketcore.Append{Queue: queue(topic, number), Batch: batch}).
			Wait(testContext(t)); !errors.Is(err, rocketcore.ErrNoMajority) {
			t.Errorf("a write to queue %d: %v", number, err)
		}
		if got, err := store.Read(context.Background(), queue(topic, number), 0,
			rocketcore.ReadOptions{}); err != nil || got.End != 2 {
			t.Errorf("queue %d ends at %d: %v", number, got.End, err)
		}
		if _, err := store.ReadVerified(testContext(t), queue(topic, number),
			3, rocketcore.ReadOptions{}); !errors.Is(err, rocketcore.ErrNotLeader) {
			t.Errorf("an offset that others may have: %v", err)
		}
	}
	nodes[1] = openTogether(t, options[1:2])[0]
	for number := range topic.Queues {
		putAnywhere(t, nodes[1:], topic, number)
	}
	await(t, "all is well", func() bool {
		code, _ := readiness(left)
		return code == 200 && metric(left, offline) == "0"
	})
}

// Two of five nodes are down, and one shard loses its majority. The other nodes name its partitions, and route clients
// to its last replica.
func TestShardMajorityDown(t *testing.T) {
	options := someNodes(t, 5)
	nodes := openTogether(t, options)
	topic := ensure(t, nodes[0], "orders", 5)
	var lost []int // queues of which only node 3 has a replica left
	for number, home := range topic.Queues {
		shard, _ := nodes[0].meta.Image().Shard(home.Shard)
		if _, one := shard.ReplicaOn(1); one {
			if _, two := shard.ReplicaOn(2); two {
				lost = append(lost, number)
			}
		}
	}
	for _, b := range nodes[:2] {
		must.OK(t, b.Close())
	}
	for _, b := range nodes[2:] {
		await(t, "a node notices", func() bool {
			all, _ := b.shards.UnavailablePartitions()
			return all == len(lost)
		})
		_, text := liveness(b)
		for _, want := range []string{"2 of 5 partitions are unavailable for writes (orders-",
			"nodes 1 and 2 do not respond; start them"} {
			if !strings.Contains(text, want) {
				t.Errorf("node %d says %s", b.NodeID(), text)
			}
		}
		for _, number := range lost {
			home := topic.Queues[number].Shard
			await(t, "clients are led to the last replica", func() bool {
				shard, _ := node{b}.Image().Shard(home)
				_, there := shard.ReplicaOn(shard.Leader)
				return there && shard.Leader > 2
			})
		}
	}
	for number := range topic.Queues {
		if !slices.Contains(lost, number) {
			putAnywhere(t, nodes[2:], topic, number)
		}
	}
	// Removing a node now would prevent the shard from regaining its majority.
	_, err := node{nodes[2]}.Propose(testContext(t), &controller.RemoveNode{Node: 1})
	if !errors.Is(err, controller.ErrNodeInUse) || !strings.Contains(err.Error(), "restart node 1") {
		t.Errorf("node 1 is removed while a shard needs it: %v", err)
	}
}

// A node that starts without a majority reports which nodes it is waiting for.
func TestStartWithoutMajority(t *testing.T) {
	options := threeNodes(t)
	for _, b := range openTogether(t, options) {
		must.OK(t, b.Close())
	}
	awaitLogMessage(t, options[0], "nodes 2 and 3 do not respond; start them")
}

// A removed node that restarts waits, and reports the cause and the remedy.
func TestRemovedNodeRestarts(t *testing.T) {
	options := someNodes(t, 4)
	for i := range options {
		options[i].Cluster.Voters = options[i].Cluster.Voters[:3]
	}
	nodes := openTogether(t, options[:3])
	must.OK(t, openTogether(t, options[3:])[0].Close())
	await(t, "node 4 can be removed", func() bool {
		_, err := node{nodes[0]}.Propose(testContext(t), &controller.RemoveNode{Node: 4})
		return err == nil
	})
	awaitLogMessage(t, options[3],
		"node 4 was removed from the cluster; to rejoin, stop it and start it with an empty data directory (mv ")
	options[3].FS = vfs.NewMemory()
	openTogether(t, options[3:])
}

// A node restarted from a stale copy of its data gets an error with the remedy.
func TestStaleMetadataLogAdvice(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	err := b.dirs.ExplainStaleDirectory(fmt.Errorf("metadata log: %w", raftlog.ErrUnclean))
	if !errors.Is(err, raftlog.ErrUnclean) || !strings.Contains(err.Error(),
		"while the other nodes are running, start it with an empty data directory (mv ") {
		t.Error(err)
	}
	if err := b.dirs.ExplainStaleDirectory(io.EOF); err != io.EOF {
		t.Error(err)
	}
}

// A node that recovers its replicas onto a new disk logs its progress without warnings.
func TestNewDiskLogsNoWarnings(t *testing.T) {
	options := threeNodes(t)
	nodes := openTogether(t, options)
	topic := ensure(t, nodes[0], "orders", 3)
	must.OK(t, nodes[2].Close())
	said := &logtext.Text{}
	options[2].FS, options[2].Logger = vfs.NewMemory(),
		slog.New(slog.NewTextHandler(said, &slog.HandlerOptions{Level: slog.LevelWarn}))
	back := openTogether(t, options[2:])[0]
	await(t, "node 3 has its replicas again", func() bool { code, _ := readiness(back); return code == 200 })
	for number := range topic.Queues {
		putAnywhere(t, []*Broker{nodes[0], nodes[1], back}, topic, number)
	}
	if lines := strings.Count(said.String(), "\n"); lines > 5 {
		t.Errorf("%d warnings:\n%s", lines, said)
	}
}
