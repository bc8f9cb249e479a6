package broker

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
)

// In a cluster of more than three nodes, a group's coordinator may have no replica of some queues that the group
// consumes. It requests their lag from other nodes, with one request per node.

// remoteLagTimeout limits these requests. A scrape omits the series of nodes that do not respond.
const remoteLagTimeout = 2 * time.Second

// maxRemoteQueues limits the remote group-queue pairs that one scrape requests.
const maxRemoteQueues = 100_000

// remoteProgress is a group's position in a queue without a local replica.
type remoteProgress struct {
	Shard image.ShardID
	queueProgress
	sum   int // index in scrape.lags
	topic string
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
	ctx, cancel := context.WithTimeout(c.b.ctx, remoteLagTimeout)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex // guards c
	for node, all := range requested {
		wg.Go(func() {
			lags := c.b.fetchLag(ctx, node, all)
			mu.Lock()
			defer mu.Unlock()
			for i, u := range lags {
				if u != nil {
					c.addLag(all[i].topic, all[i].Queue.Number, *u, &c.lags[all[i].sum], limit)
				}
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

// fetchLag requests the lag in some queues from a node. The result has one element per queue, nil for unknown queues,
// or is empty on failure.
func (b *Broker) fetchLag(ctx context.Context, node image.NodeID, all []remoteProgress) (lags []*queueLag) {
	if b.peers == nil {
		return nil
	}
	body, err := json.Marshal(all)
	if err != nil {
		return nil
	}
	response, err := b.peers.mesh.Call(ctx, int32(node), serviceLag, true, body)
	if err != nil || json.Unmarshal(response, &lags) != nil || len(lags) != len(all) {
		return nil // the node is down or runs a build before 0.1.0
	}
	return lags
}

// handleLag serves fetchLag for other nodes.
func (p *peers) handleLag(_ context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	var requested []remoteProgress
	if err := json.Unmarshal(body, &requested); err != nil {
		return nil, err
	}
	lags := make([]*queueLag, len(requested))
	for i, a := range requested {
		if u, ok := p.b.localLag(a.Shard, a.queueProgress); ok {
			lags[i] = &u
		}
	}
	return json.Marshal(lags)
}
