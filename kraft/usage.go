package kraft

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// Usage is what a node reports for placement decisions. It changes too often to be in the metadata log, so it is
// requested when it is needed, and travels as JSON.
type Usage struct {
	// Free is the disk space, in bytes, that new replicas may take; placement.Unlimited if it is unknown.
	Free int64 `json:"free"`
	// Shards are the bytes of this node's replicas.
	Shards map[image.ShardID]int64 `json:"shards"`
	// NoBalancer is set if this node's settings disable the balancer. One such node stops it for the whole cluster, so
	// that the setting does not depend on which node leads the quorum.
	NoBalancer bool `json:"noBalancer"`
	// NoPartitionBalancer is the same for the moves of single partitions.
	NoPartitionBalancer bool `json:"noPartitionBalancer,omitempty"`
	// ObservingClients is set until this node has seen its clients at a new feature level.
	ObservingClients bool `json:"observingClients,omitempty"`
	// Loads are those of the shards that this node leads, and Moves the partition moves into them.
	Loads map[image.ShardID]ShardLoad `json:"loads,omitempty"`
	Moves []MoveProgress              `json:"moves,omitempty"`
	// Routes is how much longer clients may use the routes to each node that this node has given them.
	Routes map[image.NodeID]time.Duration `json:"routes"`
}

// usageTimeout limits the wait for a hung node.
const usageTimeout = time.Second

// usages holds the usage of the nodes that responded.
type usages map[image.NodeID]Usage

func (n *Node) ownUsage() Usage {
	u := n.cfg.Usage()
	u.NoBalancer = !n.cfg.Policy().Balance
	u.ObservingClients = n.observingClients()
	return u
}

func (n *Node) usage(ctx context.Context, img *image.Image) usages {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	all := usages{n.cfg.NodeID: n.ownUsage()}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for node := range img.Nodes() {
		if node.Fenced || node.ID == n.cfg.NodeID || n.cfg.Network == nil {
			continue
		}
		requests.Go(func() {
			var u Usage
			body, err := n.cfg.Network.Call(ctx, node.ID, []byte{requestUsage})
			if err == nil {
				err = json.Unmarshal(body, &u)
			}
			if err != nil {
				n.cfg.Logger.Debug("usage request failed", "node", node.ID, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all[node.ID] = u
		})
	}
	requests.Wait()
	return all
}

// sized fills in the free space of the nodes and the sizes of the shards.
func (all usages) sized(c placement.Cluster) placement.Cluster {
	for i := range c.Nodes {
		if u, ok := all[c.Nodes[i].ID]; ok {
			c.Nodes[i].Free = u.Free
		}
	}
	for i := range c.Shards {
		for _, u := range all {
			c.Shards[i].Bytes = max(c.Shards[i].Bytes, u.Shards[c.Shards[i].ID])
		}
	}
	return c
}

// balancer reports whether the balancer is enabled on all nodes that responded.
func (all usages) balancer() bool {
	for _, u := range all {
		if u.NoBalancer {
			return false
		}
	}
	return true
}

// observingClients reports whether any node has yet to see its clients at a new feature level.
func (all usages) observingClients() bool {
	for _, u := range all {
		if u.ObservingClients {
			return true
		}
	}
	return false
}

// routesTo returns how much longer any client may use a cached route to a node.
func (all usages) routesTo(node image.NodeID) (longest time.Duration) {
	for _, u := range all {
		longest = max(longest, u.Routes[node])
	}
	return longest
}
