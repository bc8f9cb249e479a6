package stalls

import (
	"context"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
)

// RollingRestart restarts three nodes in turn under clients of all protocols. Each node comes back at once, except the
// last, which stays away until every client has had to find the other two.
func RollingRestart(ctx context.Context, args []string) error {
	var r run
	f := r.flags("rolling-restart")
	rounds := f.Int("rounds", 1, "number of times that each node is restarted")
	away := f.Duration("away", remoting.RouteLifetime, "how long the last node of a round stays away")
	_ = f.Parse(args) // exits on error
	choose := func(home *clients.Installation) []*jvm {
		return append([]*jvm{kafkaJVM(home), mqttJVM(home)}, rocketMQJVMs(home)...)
	}
	return r.measure(ctx, choose, func(ctx context.Context) error {
		for step := range *rounds * nodeCount {
			index, downtime := step%nodeCount, time.Duration(0)
			if index == nodeCount-1 {
				downtime = *away
			}
			if err := r.restart(ctx, index, downtime); err != nil {
				return err
			}
		}
		return r.sleep(ctx, steadyTime)
	})
}

// restart stops a node, starts it again, and waits until it has regained its leaderships.
func (r *run) restart(ctx context.Context, index int, downtime time.Duration) error {
	logf("stopping node %d", index+1)
	if err := r.nodes[index].Stop(); err != nil {
		return err
	}
	logf("node %d has exited", index+1)
	if err := r.sleep(ctx, downtime); err != nil {
		return err
	}
	restarted, err := node.Start(ctx, r.nodes[index].Again())
	if err != nil {
		return err
	}
	r.nodes[index] = restarted
	logf("node %d has started", index+1)
	return r.awaitBalance(ctx)
}
