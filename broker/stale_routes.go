package broker

import (
	"context"
	"time"

	"github.com/duolog/duolog/internal/ticks"
)

// RocketMQ's remoting clients refresh their routes on a timer, and neither an error nor a closed connection makes them
// refresh earlier. Until then they know no other address for this node's shards. A stopping node therefore transfers
// its leaderships and then forwards requests for the lifetime of a route. It is not fenced yet, so it serves the other
// protocols as usual.

const (
	// staleRouteInterval is the interval between checks of whether forwarding is still useful.
	staleRouteInterval = 250 * time.Millisecond
	// leaderlessChecks is the number of consecutive checks without a leader that end forwarding. One can be a timeout.
	leaderlessChecks = 4
)

// forwardStaleRoutes returns when no RocketMQ client depends on this node any more.
func (b *Broker) forwardStaleRoutes() {
	limit := b.now().RocketMQ.ShutdownForwarding
	if limit <= 0 || b.fronts == nil || b.peers == nil || b.Err() != nil || !b.listeners.HasRemotingClients() {
		return
	}
	b.shards.HandOver(b.ctx)
	b.log.Info("forwarding requests until RocketMQ clients have refreshed their routes", "limit", limit)
	ctx, cancel := context.WithTimeout(b.ctx, limit)
	defer cancel()
	leaderless := 0
	for range ticks.Every(ctx, staleRouteInterval) {
		leaderless++
		if b.shards.HasLeaderElsewhere(ctx) {
			leaderless = 0
		}
		if b.Err() != nil || !b.listeners.HasRemotingClients() || leaderless == leaderlessChecks {
			return
		}
	}
}
