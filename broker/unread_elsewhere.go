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
const unreadTimeout = 2 * time.Second

// maxRemoteQueues limits the remote group-queue pairs that one scrape requests.
const mostFar = 100_000

// remoteProgress is a group's position in a queue without a local replica.
type farProgress struct {
	Shard image.ShardID
	queueProgress
	sum   int // index in scrape.lags
	topic string
}

// countRemote adds the lag in queues that only other nodes host.
func (c *census) countFar(most int) {
	asked := map[image.NodeID][]farProgress{}
	for _, p := range c.far {
		if shard, ok := c.img.Shard(p.Shard); ok {
			if node, ok := c.liveReplica(shard); ok {
				asked[node] = append(asked[node], p)
			}
		}
	}
	ctx, cancel := context.WithTimeout(c.b.ctx, unreadTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var mu sync.Mutex // guards c
	for node, all := range asked {
		asking.Go(func() {
			answers := c.b.askUnread(ctx, node, all)
			mu.Lock()
			defer mu.Unlock()
			for i, u := range answers {
				if u != nil {
					c.addUnread(all[i].topic, all[i].Queue.Number, *u, &c.lags[all[i].sum], most)
				}
			}
		})
	}
	asking.Wait()
}

// liveReplica returns an unfenced node that has a replica of a shard.
func (c *census) liveReplica(shard *image.Shard) (image.NodeID, bool) {
	for _, r := range shard.Replicas {
		if n, ok := c.img.Node(r.Node); ok && !n.Fenced {
			return r.Node, true
		}
	}
	return image.NoNode, false
}

// fetchLag requests the lag in some queues from a node. The result has one element per queue, nil for unknown queues,
// or is empty on failure.
func (b *Broker) askUnread(ctx context.Context, node image.NodeID, all []farProgress) (answers []*unread) {
	if b.peers == nil {
		return nil
	}
	body, err := json.Marshal(all)
	if err != nil {
		return nil
	}
	answer, err := b.peers.mesh.Call(ctx, int32(node), serviceUnread, true, body)
	if err != nil || json.Unmarshal(answer, &answers) != nil || len(answers) != len(all) {
		return nil // the node is down or runs a build before 0.1.0
	}
	return answers
}

// handleLag serves fetchLag for other nodes.
func (p *peers) answerUnread(_ context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	var asked []farProgress
	if err := json.Unmarshal(body, &asked); err != nil {
		return nil, err
	}
	answers := make([]*unread, len(asked))
	for i, a := range asked {
		if u, ok := p.b.unreadHere(a.Shard, a.queueProgress); ok {
			answers[i] = &u
		}
	}
	return json.Marshal(answers)
}
