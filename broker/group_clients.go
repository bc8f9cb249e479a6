package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/rocketcompat"
	"github.com/duolog/duolog/rocketcore/group"
)

// Coordinators collect the clients of every node's RocketMQ front, and each front follows the coordinators' merged
// lists. Both directions use serviceClientLists.

// listRequest requests the changes to a list of the clients in a shard's groups.
type listRequest struct {
	Shard image.ShardID `json:"shard"`
	// Gathered requests the coordinator's merged list instead of the receiving node's own clients.
	Gathered bool         `json:"gathered,omitempty"`
	After    group.Cursor `json:"after"`
}

// clientLists fetches client lists from any node.
type clientLists struct {
	b      *Broker
	rocket *rocketcompat.Front
	kafka  *kafkacompat.Front // hosts the coordinators
}

// handleLocal handles a request from this node's state.
func (l *clientLists) handleLocal(ctx context.Context, r *listRequest) (group.Changes, error) {
	if !r.Gathered {
		return l.rocket.ListedClients(ctx, r.Shard, r.After)
	}
	host, err := l.kafka.Coordinator(r.Shard)
	if err == nil && l.rocket.HasOldPeers() {
		err = errors.New("nodes running a build before 0.1.0 do not report their clients to the coordinator")
	}
	if err != nil {
		return group.Changes{}, err
	}
	return host.Clients(ctx, r.After)
}

// fetch sends a request to a node, which may be this one.
func (l *clientLists) fetch(ctx context.Context, to image.NodeID, r *listRequest) (changes group.Changes, err error) {
	ctx, cancel := context.WithTimeout(ctx, group.FollowTimeout)
	defer cancel()
	if to == l.b.id() {
		return l.handleLocal(ctx, r)
	}
	if l.b.peers == nil {
		return changes, fmt.Errorf("cannot reach node %d: this node has no peers", to)
	}
	request, err := json.Marshal(r)
	if err != nil {
		return changes, err
	}
	response, err := l.b.peers.mesh.Call(ctx, int32(to), serviceClientLists, false, request)
	if err != nil {
		return changes, err
	}
	return changes, json.Unmarshal(response, &changes)
}

// serve handles requests from other nodes.
func (l *clientLists) serve(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	var r listRequest
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, err
	}
	changes, err := l.handleLocal(ctx, &r)
	if err != nil {
		return nil, err
	}
	return json.Marshal(changes)
}

// rocketPeers gives the RocketMQ front access to the other nodes.
type rocketPeers struct {
	*peers
	lists *clientLists
}

// Clients queries a shard's coordinator, which runs on the shard's leader.
func (r rocketPeers) Clients(ctx context.Context, shard image.ShardID, after group.Cursor) (group.Changes, error) {
	s, ok := node{r.b}.Image().Shard(shard)
	if !ok || s.Leader == image.NoNode {
		return group.Changes{}, fmt.Errorf("%w: shard %d has no leader", group.ErrNotCoordinator, shard)
	}
	return r.lists.fetch(ctx, s.Leader, &listRequest{Shard: shard, Gathered: true, After: after})
}

// nodes returns the nodes whose clients a shard's coordinator collects.
func (l *clientLists) nodes(shard image.ShardID) group.Nodes { return coordinatorNodes{l, shard} }

type coordinatorNodes struct {
	*clientLists
	shard image.ShardID
}

func (c coordinatorNodes) Serving() []int32 {
	serving := c.rocket.Serving()
	nodes := make([]int32, len(serving))
	for i, node := range serving {
		nodes[i] = int32(node)
	}
	return nodes
}

func (c coordinatorNodes) Clients(ctx context.Context, node int32, after group.Cursor) (group.Changes, error) {
	return c.fetch(ctx, image.NodeID(node), &listRequest{Shard: c.shard, After: after})
}
