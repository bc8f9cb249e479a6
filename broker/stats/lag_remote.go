package stats

import (
	"context"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/lag"
)

// In a cluster of more than three nodes, a group's coordinator may have no replica of some queues that the group
// consumes. It requests their lag from other nodes, with one request per node.

// remoteLagTimeout limits these requests. A scrape omits the series of nodes that do not respond.
const remoteLagTimeout = 2 * time.Second

// maxRemoteQueues limits the remote group-queue pairs that one scrape requests.
const maxRemoteQueues = 100_000

// remoteProgress is a group's position in a queue without a local replica.
type remoteProgress struct {
	lag.Position
	sum int // index in scrape.lags
}

// countRemote adds the lag in queues that only other nodes host.
func (c *scrape) countRemote(limit int) {
	requested := map[image.NodeID][]remoteProgress{}
	for _, p := range c.remote {
		if shard, ok := c.img.Shard(p.Shard); ok {
			if node, ok := c.liveReplica(shard); ok {
				requested[node] = append(requested[node], p)
			}
		}
	}
	ctx, cancel := context.WithTimeout(c.ctx, remoteLagTimeout)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex // guards c
	for node, all := range requested {
		wg.Go(func() {
			positions := make([]lag.Position, len(all))
			for i := range all {
				positions[i] = all[i].Position
			}
			lags, err := c.service.Lag.OnNode(ctx, node, positions)
			if err != nil {
				return // the node is down or runs a build before 0.1.0
			}
			mu.Lock()
			defer mu.Unlock()
			for i, u := range lags {
				c.addLag(all[i].Queue.Number, u, &c.lags[all[i].sum], limit)
			}
		})
	}
	wg.Wait()
}

// liveReplica returns an unfenced node that has a replica of a shard.
func (c *scrape) liveReplica(shard *image.Shard) (image.NodeID, bool) {
	for _, r := range shard.Replicas {
		if n, ok := c.img.Node(r.Node); ok && !n.Fenced {
			return r.Node, true
		}
	}
	return image.NoNode, false
}
