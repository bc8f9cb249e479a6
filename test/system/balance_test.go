package system

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/test/harness/load"
	"github.com/duolog/duolog/test/harness/node"
)

// rackedCluster grows from a single node. Node n is in rack n mod 3.
type rackedCluster struct {
	*cluster
	args   []string
	env    []string
	voters string
}

func newRackedCluster(t *testing.T, args ...string) *rackedCluster {
	c := &rackedCluster{cluster: &cluster{t: t}, args: args}
	t.TempDir() // registers its cleanup first, so that it runs after the nodes stop
	t.Cleanup(c.end)
	return c
}

func rackOf(id int32) string { return fmt.Sprint("rack-", id%3) }

func (c *rackedCluster) add(ctx context.Context, ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		listeners, err := node.FreeListeners()
		must.OK(c.t, err)
		controller, err := node.FreeAddresses(1)
		must.OK(c.t, err)
		if c.voters == "" {
			c.voters = fmt.Sprintf("%d@%s", id, controller[0])
		}
		log, err := os.Create(filepath.Join(c.t.ArtifactDir(), fmt.Sprintf("node-%d.log", id)))
		must.OK(c.t, err)
		m := &member{id: id, log: log, options: node.Options{
			DataDir: c.t.TempDir(), Log: log, Env: c.env, Listeners: listeners + ",CONTROLLER://" + controller[0],
			Args: append([]string{
				"--node-id", fmt.Sprint(id), "--controller-quorum-voters", c.voters, "--broker-rack", rackOf(id),
				"--log-segment-bytes=16777216", "--group-initial-rebalance-delay-ms=0",
				"--rocketmq-transaction-timeout-ms=500",
				"--rocketmq-transaction-check-interval-ms=1000", "--rocketmq-transaction-check-max=1000",
			}, c.args...),
		}}
		must.OK(c.t, m.start(ctx))
		c.members = append(c.members, m)
	}
}

// imbalance describes any shard imbalance visible in Kafka metadata, or returns "".
func (c *rackedCluster) imbalance(ctx context.Context, admin *kadm.Client, factor int, ids []int32) string {
	topics, err := admin.ListTopicsWithInternal(ctx, "__consumer_offsets") // one partition on each shard
	shards := topics["__consumer_offsets"].Partitions
	if err != nil || len(shards) < len(ids) {
		return fmt.Sprintf("%d shards: %v", len(shards), err)
	}
	replicas, leaders := map[int32]int{}, map[int32]int{}
	for _, id := range ids {
		replicas[id], leaders[id] = 0, 0
	}
	for _, s := range shards {
		racks := map[string]bool{}
		for _, id := range s.Replicas {
			replicas[id]++
			racks[rackOf(id)] = true
		}
		leaders[s.Leader]++
		if len(s.Replicas) != factor || len(s.ISR) != factor || len(racks) != min(factor, 3) {
			return fmt.Sprintf("replicas %v, in sync %v", s.Replicas, s.ISR)
		}
	}
	for _, counts := range []map[int32]int{replicas, leaders} {
		all := slices.Collect(maps.Values(counts))
		if len(all) != len(ids) || slices.Max(all)-slices.Min(all) > 1 {
			return fmt.Sprintf("replicas %v, leaders %v", replicas, leaders)
		}
	}
	return ""
}

func (c *rackedCluster) awaitBalance(ctx context.Context, factor int, ids ...int32) {
	c.t.Helper()
	admin := kadm.NewClient(connect(c.t, []string{c.members[0].kafka}))
	ctx, cancel := context.WithTimeout(ctx, flowTimeout)
	defer cancel()
	for again := time.Tick(200 * time.Millisecond); ; {
		wrong := c.imbalance(ctx, admin, factor, ids)
		if wrong == "" {
			return
		}
		select {
		case <-again:
		case <-ctx.Done():
			c.t.Fatalf("the nodes %v are not balanced: %s", ids, wrong)
		}
	}
}

// TestClusterGrowsAndShrinks goes from 1 to 3 to 6 to 3 nodes under checked load, without a manual reassignment. Two of
// the three nodes that leave are voters, and all are killed at once.
func TestClusterGrowsAndShrinks(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	c := newRackedCluster(t, "--balancer-interval-ms=500")
	c.add(ctx, 1)
	first := c.members[0]
	var err error
	c.load, err = load.Start(ctx, load.Config{
		File: filepath.Join(t.ArtifactDir(), "history.log"), Kafka: []string{first.kafka},
		NameServers: []string{first.node.NameServer}, RocketMQ: []string{first.node.RocketMQ},
		Pause: 20 * time.Millisecond,
	})
	must.OK(t, err)
	c.unwatch = func() {}
	c.awaitWrites(ctx, "on one node")

	c.add(ctx, 2, 3)
	c.duolog(first, "quorum", "add", "2")
	c.duolog(first, "quorum", "add", "3")
	c.awaitBalance(ctx, 3, 1, 2, 3)
	c.awaitWrites(ctx, "on three nodes")

	c.add(ctx, 4, 5, 6)
	c.awaitBalance(ctx, 3, 1, 2, 3, 4, 5, 6)
	c.awaitWrites(ctx, "on six nodes")

	leaving := c.members[1:4]
	for _, m := range leaving {
		c.duolog(first, "node", "drain", fmt.Sprint(m.id), "--wait", "0")
	}
	for _, m := range leaving {
		if out := c.duolog(first, "node", "drain", fmt.Sprint(m.id)); !strings.Contains(out, "can be stopped") {
			t.Fatal(out)
		}
	}
	for _, m := range leaving {
		m.node.Kill()
	}
	c.duolog(first, "topic", "create", "needs-the-quorum")
	eventually(ctx, t, "the remaining nodes vote", func() bool { return c.votes(ctx, first, 1, 5, 6) })
	for _, m := range leaving {
		eventually(ctx, t, "the node is removed", func() bool {
			return runProgram(node.Binary, "node", "remove", fmt.Sprint(m.id), "--bootstrap", first.kafka) == nil
		})
	}
	c.awaitBalance(ctx, 3, 1, 5, 6)
	c.awaitWrites(ctx, "on the three remaining nodes")
	c.checkHistory(ctx)
}

func (c *rackedCluster) rebalance(args ...string) (r placement.Report) {
	c.t.Helper()
	out := c.duolog(c.members[0], append([]string{"node", "rebalance", "-o", "json"}, args...)...)
	must.OK(c.t, json.Unmarshal([]byte(out), &r))
	return r
}

// TestRebalanceCommand checks that with the balancer disabled only the command moves shards, and that it keeps an
// explicit assignment until unpinned. A replication factor of five is reached once there are five nodes.
func TestRebalanceCommand(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	c := newRackedCluster(t, "--balancer-interval-ms=1")
	c.env = []string{"KAFKA_DEFAULT_REPLICATION_FACTOR=5"}
	c.add(ctx, 1, 2)
	first := c.members[0]
	c.duolog(c.members[1], "config", "set", "balancer.enable=false") // not on the quorum's leader
	c.add(ctx, 3, 4)
	doctor := func(want string) {
		t.Helper()
		eventually(ctx, t, "doctor says "+want, func() bool {
			// only the output is checked
			out, _ := exec.CommandContext(ctx, node.Binary, "doctor", "--bootstrap", first.kafka).Output()
			return strings.Contains(string(out), want)
		})
	}
	c.duolog(first, "topic", "create", "orders")
	if r := c.rebalance(); len(r.Moves) > 0 || r.Balancer {
		t.Fatalf("after a rebalance: %+v", r)
	}

	// Nodes 1 and 4 share a rack.
	reassign := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	reassign.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic:      "orders",
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1, 4, 2}}},
	}}
	resp, err := reassign.RequestWith(ctx, connect(t, []string{first.kafka}))
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
	violates := func(s placement.ShardReport) bool { return s.RackViolation && s.Pinned }
	if r := c.rebalance(); !slices.ContainsFunc(r.Shards, violates) {
		t.Fatalf("the explicit assignment was undone: %+v", r)
	}
	doctor("rack violation: it is pinned to nodes 1,4,2")
	if r := c.rebalance("--dry-run", "--unpin"); len(r.Moves) == 0 || r.Moves[0].Reason != placement.SpreadRacks ||
		!slices.ContainsFunc(c.rebalance("--dry-run").Shards, violates) {
		t.Fatalf("a dry run plans %+v, or has changed something", r.Moves)
	}
	if r := c.rebalance("--unpin"); slices.ContainsFunc(r.Shards, func(s placement.ShardReport) bool {
		return s.RackViolation || s.Pinned
	}) {
		t.Fatalf("after --unpin: %+v", r)
	}

	c.add(ctx, 5)
	c.rebalance()
	c.awaitBalance(ctx, 5, 1, 2, 3, 4, 5)
	doctor("5 shards, balanced and without rack violations")
}
