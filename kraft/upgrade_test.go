package kraft

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/upgrade"
)

const (
	previousLevel = controller.FinalizationLevel - 1
	testDelay     = 100 * time.Second
)

func previousRelease(cfg *Config) { cfg.maxLevel = previousLevel }

func thisRelease(cfg *Config) { cfg.FinalizeDelay = func() time.Duration { return testDelay } }

// restart restarts nodes one at a time with a release.
func (c *cluster) restart(t *testing.T, release func(*Config), ids ...image.NodeID) {
	t.Helper()
	c.adapt = release
	for _, id := range ids {
		c.kill(t, id)
		c.start(t, id)
	}
}

// upgradedCluster returns a cluster that was created by the previous release and has just been upgraded.
func upgradedCluster(t *testing.T, release func(*Config)) *cluster {
	c := newCluster()
	c.adapt = previousRelease
	c.start(t, 1, 2, 3)
	c.restart(t, release, 1, 2, 3)
	return c
}

func expectLevel(t *testing.T, n *Node, want int32) {
	t.Helper()
	if level := n.Image().FeatureLevel(); level != want {
		t.Fatalf("node %d has feature level %d, want %d", n.ID(), level, want)
	}
}

func expectBlocked(t *testing.T, n *Node, reason string) {
	t.Helper()
	err := n.FinalizeUpgrade(t.Context())
	if !errors.Is(err, controller.ErrUpgradeBlocked) || !strings.Contains(err.Error(), reason) {
		t.Fatalf("finalizing: %v, want %q", err, reason)
	}
}

// identityText returns the identity file of a node.
func identityText(t *testing.T, n *Node) string {
	t.Helper()
	text, err := vfs.ReadFile(n.cfg.FS, n.cfg.Dir+"/"+IdentityFile, 64<<10)
	must.OK(t, err)
	return string(text)
}

// New commands are rejected with an explanation until the upgrade is finalized, and an old node cannot rejoin after
// that.
func TestRollingUpgrade(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		old := func(cfg *Config) { cfg.maxLevel = 1 }
		c.adapt = old
		c.start(t, 1, 2, 3)
		c.restart(t, nil, 1, 2)
		expectBlocked(t, c.nodes[1], "node 3 supports only feature level 1; upgrade it")
		c.restart(t, nil, 3)
		time.Sleep(10 * time.Second)

		_, follower := c.leader(t)
		expectLevel(t, follower, 1)
		follower.cfg.Rack = "west"
		const want = "a node with a rack or a single role (broker.rack, process.roles) requires feature level 2, " +
			"but the cluster has 1: upgrade all nodes and run duolog upgrade finalize"
		if err := follower.Register(t.Context(), address); !errors.Is(err, controller.ErrFeatureLevel) ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("a rack before finalization: %v", err)
		}

		must.OK(t, follower.FinalizeUpgrade(t.Context()))
		expectLevel(t, follower, controller.FeatureLevel)
		for _, n := range c.nodes {
			if text := identityText(t, n); !strings.HasPrefix(text, "version=2 ") {
				t.Errorf("release 0.2.0 would accept this identity file:\n%s", text)
			}
		}
		must.OK(t, follower.Register(t.Context(), address))
		must.OK(t, follower.FinalizeUpgrade(t.Context()))

		c.kill(t, 2)
		cfg := c.config(2)
		old(&cfg)
		if n, err := Open(t.Context(), cfg); !errors.Is(err, ErrTooOld) {
			t.Errorf("an old node comes back: %v", err)
			c.nodes[2] = n
		}
	})
}

func TestAutomaticFinalizationSurvivesRestarts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := upgradedCluster(t, thisRelease)
		defer c.stop(t)
		due := time.Now().Add(testDelay)
		for time.Until(due) > 30*time.Second {
			time.Sleep(5 * time.Second)
			c.restart(t, thisRelease, 1, 2, 3) // includes the quorum leader
		}
		status, err := c.nodes[1].UpgradeStatus(t.Context())
		must.OK(t, err)
		if status.State != upgrade.Ready || time.UnixMilli(status.FinalizeAt).Sub(due).Abs() > time.Second {
			t.Errorf("status %+v, want finalization at %d", status, due.UnixMilli())
		}
		time.Sleep(time.Until(due) - 2*time.Second)
		expectLevel(t, c.nodes[1], previousLevel)
		time.Sleep(4 * time.Second)
		expectLevel(t, c.nodes[1], controller.FeatureLevel)
	})
}

func TestRollbackRestartsDelay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := upgradedCluster(t, thisRelease)
		defer c.stop(t)
		time.Sleep(testDelay / 2)
		c.restart(t, previousRelease, 2)
		time.Sleep(testDelay)
		c.restart(t, thisRelease, 2)
		time.Sleep(testDelay - 5*time.Second)
		expectLevel(t, c.nodes[1], previousLevel)
		time.Sleep(10 * time.Second)
		expectLevel(t, c.nodes[1], controller.FeatureLevel)
	})
}

func TestStoppedNodeBlocksFinalization(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := upgradedCluster(t, thisRelease)
		defer c.stop(t)
		c.kill(t, 3)
		time.Sleep(testDelay + 10*time.Second)
		expectLevel(t, c.nodes[1], previousLevel)
		expectBlocked(t, c.nodes[1], "node 3 is down; start it, or remove it with duolog node remove 3")
		c.start(t, 3)
		time.Sleep(testDelay / 20)
		expectLevel(t, c.nodes[1], previousLevel)
		time.Sleep(testDelay / 10)
		expectLevel(t, c.nodes[1], controller.FeatureLevel)
	})
}

// A planned stop can last half a minute, and may be the first step of a rollback.
func TestStoppingNodeBlocksFinalization(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var victim, stopping atomic.Int32
		c := upgradedCluster(t, func(cfg *Config) {
			thisRelease(cfg)
			cfg.Stopping = func() bool { return stopping.Load() == int32(cfg.NodeID) }
			cfg.Network = interceptedNetwork{cfg.Network, func(to image.NodeID, request byte) {
				if request == requestPrepare && int32(to) == victim.Load() {
					stopping.Store(int32(to))
				}
			}}
		})
		defer c.stop(t)
		leader, follower := c.leader(t)
		victim.Store(int32(follower.ID()))
		expectBlocked(t, leader, "did not record feature level") // the stop begins after the node's report
		expectBlocked(t, leader, "is stopping; wait until it has restarted")
		time.Sleep(2 * testDelay)
		c.restart(t, previousRelease, 3, 2, 1)
		expectLevel(t, c.nodes[1], previousLevel)
	})
}

// interceptedNetwork calls a function before each request.
type interceptedNetwork struct {
	Network
	before func(to image.NodeID, request byte)
}

func (n interceptedNetwork) Call(ctx context.Context, to image.NodeID, body []byte) ([]byte, error) {
	n.before(to, body[0])
	return n.Network.Call(ctx, to, body)
}

// A node is stopped for a rollback after it has reported its level. Finalization fails, and the nodes that have already
// recorded the new level can be rolled back too.
func TestRollbackDuringFinalization(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var victim atomic.Pointer[endpoint]
		c := upgradedCluster(t, func(cfg *Config) {
			cfg.Network = interceptedNetwork{cfg.Network, func(to image.NodeID, request byte) {
				if e := victim.Load(); request == requestPrepare && e.node == to {
					e.disconnect()
				}
			}}
		})
		defer c.stop(t)
		leader, follower := c.leader(t)
		victim.Store(c.ends[follower.ID()])
		expectBlocked(t, leader, "did not record feature level")
		if level := leader.Identity().FeatureLevel; level != controller.FeatureLevel {
			t.Errorf("the leader has recorded level %d", level)
		}
		c.restart(t, previousRelease, follower.ID())
		time.Sleep(5 * time.Second)
		c.restart(t, previousRelease, 1, 2, 3)
		expectLevel(t, c.nodes[1], previousLevel)
	})
}

// While the leader waits for a slow node, the others must keep the level that they have recorded.
func TestRecordedLevelIsKeptDuringFinalization(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var slow atomic.Int32
		c := upgradedCluster(t, func(cfg *Config) {
			cfg.Network = interceptedNetwork{cfg.Network, func(to image.NodeID, request byte) {
				if request == requestPrepare && int32(to) == slow.Load() {
					time.Sleep(3500 * time.Millisecond)
				}
			}}
		})
		defer c.stop(t)
		leader, follower := c.leader(t)
		slow.Store(int32(follower.ID()))
		must.OK(t, leader.FinalizeUpgrade(t.Context()))
		for id, n := range c.nodes {
			if level := n.Identity().FeatureLevel; level != controller.FeatureLevel {
				t.Errorf("node %d has recorded level %d", id, level)
			}
		}
	})
}

func TestSingleNodeFinalization(t *testing.T) {
	const year = 365 * 24 * time.Hour
	tests := []struct {
		name  string
		delay time.Duration
		// The node runs for 20 s, during which its clock steps, is stopped for a while, and starts again.
		step, stopped, stepWhileStopped time.Duration
		want                            time.Duration // from the second start to finalization; 0: never
	}{
		{name: "restart", delay: testDelay, want: 80 * time.Second},
		{name: "stopped time counts", delay: testDelay, stopped: 30 * time.Second, want: 50 * time.Second},
		{name: "overdue at start", delay: testDelay, stopped: time.Hour, want: testDelay / 10},
		{name: "clock steps forward", delay: testDelay, step: year, want: 80 * time.Second},
		{name: "clock steps back", delay: testDelay, step: -year, want: 80 * time.Second},
		{name: "clock is set back while stopped", delay: testDelay, stepWhileStopped: -year, want: testDelay},
		{name: "disabled", delay: -1, stopped: year},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var offset atomic.Int64
				cfg := config(vfs.NewFault(1))
				cfg.Options.Log.Now = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
				cfg.FinalizeDelay = func() time.Duration { return tc.delay }
				cfg.maxLevel = 2
				stop(t, start(t, cfg))
				cfg.maxLevel = 0
				n := start(t, cfg)
				offset.Add(int64(tc.step))
				time.Sleep(20 * time.Second)
				stop(t, n)
				time.Sleep(tc.stopped)
				offset.Add(int64(tc.stepWhileStopped))
				n = start(t, cfg)
				defer stop(t, n)
				if tc.want == 0 {
					time.Sleep(2 * testDelay)
					expectLevel(t, n, 2)
					must.OK(t, n.FinalizeUpgrade(t.Context()))
				} else {
					time.Sleep(tc.want - 2*time.Second)
					expectLevel(t, n, 2)
					time.Sleep(4 * time.Second)
				}
				expectLevel(t, n, controller.FeatureLevel)
			})
		})
	}
}

// The topic's partitions are unbalanced when partition moves become available, but its RocketMQ clients cannot have
// been recorded yet.
func TestBalancerWaitsForClientsAfterFinalization(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		c.adapt = func(cfg *Config) { cfg.maxLevel = 8 }
		c.start(t, 1, 2, 3)
		_, err := c.nodes[1].Propose(t.Context(), &controller.CreateTopics{Origin: image.ByKafka,
			Topics: []controller.NewTopic{{Name: "orders", Queues: 12, Replicas: -1, Broker: "broker-0"}}})
		must.OK(t, err)
		withBalancer := func(cfg *Config) {
			cfg.Policy = func() Policy { return Policy{ReplicationFactor: 3, Balance: true, Interval: time.Second} }
		}
		c.restart(t, withBalancer, 1, 2, 3)
		time.Sleep(5 * time.Second)
		leader, follower := c.leader(t)
		term := int64(0)
		electShardLeaders := func() {
			term++
			for s := range leader.Image().Shards() {
				must.OK(t, leader.ReportLeader(t.Context(), s.ID, s.Replicas[0].Node, term))
			}
		}
		electShardLeaders()

		must.OK(t, leader.FinalizeUpgrade(t.Context()))
		time.Sleep(observationPeriod / 2)
		must.OK(t, leader.Rebalance(t.Context()))
		report, err := leader.Placement(t.Context(), false)
		must.OK(t, err)
		if balancerMoving(leader.Image()) || report.Paused != observingReason || len(report.PartitionMoves) == 0 {
			t.Fatalf("the balancer does not wait after finalization: %+v", report)
		}

		c.restart(t, withBalancer, follower.ID())
		electShardLeaders()
		time.Sleep(observationPeriod - 10*time.Second)
		if balancerMoving(leader.Image()) {
			t.Fatal("the balancer does not wait for the clients of a restarted node")
		}
		time.Sleep(20 * time.Second)
		if !balancerMoving(leader.Image()) {
			t.Error("the balancer does not resume")
		}
		if text := identityText(t, leader); strings.Contains(text, "upgrade.") {
			t.Errorf("the identity file still describes an upgrade:\n%s", text)
		}
	})
}
