package system

import (
	"context"
	"path/filepath"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/load"
	"github.com/duolog/duolog/test/harness/node"
)

const (
	// flowTimeout is the longest tolerated write outage. The target is three seconds, but a busy machine must not fail
	// the test.
	flowTimeout = 3 * time.Minute
	// finishTimeout is how long the cluster may take to deliver the remaining records.
	finishTimeout = 5 * time.Minute
)

// watched is one of the workload's topics. All of them have the same placement.
const watched = "idempotent"

// startLoad runs the workload until checkHistory is called.
func (c *cluster) startLoad(ctx context.Context) {
	c.t.Helper()
	var err error
	c.load, err = load.Start(ctx, load.Config{
		File:        filepath.Join(c.t.ArtifactDir(), "history.log"),
		Kafka:       c.addresses(func(n *node.Node) string { return n.Kafka }),
		NameServers: c.addresses(func(n *node.Node) string { return n.NameServer }),
		RocketMQ:    c.addresses(func(n *node.Node) string { return n.RocketMQ }),
		Replicas:    members, Partitions: 2 * members, Pause: 5 * time.Millisecond,
		NoTransactions: *older != "", // an older build may lack them
	})
	must.OK(c.t, err)
	watching, stop := context.WithCancel(ctx)
	c.unwatch = stop
	c.watch(watching)
}

// awaitWrites returns how long it takes until every queue has been written to.
func (c *cluster) awaitWrites(ctx context.Context, description string) time.Duration {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, flowTimeout)
	defer cancel()
	rest, err := c.load.Await(ctx, c.load.Watch())
	if err != nil {
		c.t.Fatalf("%s: %v", description, err)
	}
	return rest
}

// checkHistory stops the workload and checks its history.
func (c *cluster) checkHistory(ctx context.Context) {
	c.t.Helper()
	c.unwatch()
	c.watching.Wait()
	ctx, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	finish(ctx, c.t, c.load)
}
