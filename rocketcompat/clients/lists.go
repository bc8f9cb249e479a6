package clients

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service/rpc"
)

// clientLists publishes the clients connected to this node to the coordinators of their groups.
type clientLists struct {
	node image.NodeID
	// shardsOf returns the group's coordinator shard, and the previous one during a handover.
	shardsOf func(group string) (current, previous image.ShardID)

	mu sync.Mutex
	// guarded by mu; clients by coordinator shard; allShards lists the clients of all groups
	shards map[image.ShardID]*group.Clients
}

// allShards has a list only while the cluster has older nodes that do not query coordinators; see legacy_nodes.go.
const allShards image.ShardID = -2

// clientState is the description of a client that its node sends to other nodes. A nil Beat means that the client has
// disconnected.
type clientState struct {
	Session   int64               `json:"session"`
	Remote    netip.AddrPort      `json:"remote,omitzero"`
	Entrance  string              `json:"entrance,omitempty"`
	Principal string              `json:"principal,omitempty"`
	Language  string              `json:"language,omitempty"`
	Version   int32               `json:"version,omitempty"`
	Beat      *remoting.Heartbeat `json:"beat,omitempty"`
}

func newClientLists(node image.NodeID, shardsOf func(group string) (current, previous image.ShardID)) *clientLists {
	return &clientLists{node: node, shardsOf: shardsOf, shards: map[image.ShardID]*group.Clients{}}
}

// begin returns a shard's list, creating it if necessary, and reports whether it was created.
func (l *clientLists) begin(shard image.ShardID) (list *group.Clients, begun bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list = l.shards[shard]
	if list != nil {
		return list, false
	}
	list = group.NewClients(rand.Uint64())
	l.shards[shard] = list
	return list, true
}

func (l *clientLists) of(shard image.ShardID) *group.Clients {
	list, _ := l.begin(shard)
	return list
}

func (l *clientLists) end(shard image.ShardID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.shards, shard)
}

// update publishes a client's current state. It is called with clients.mu held, so that changes are listed in order.
func (l *clientLists) update(c *table, cl *client) {
	s, ok := cl.sessionOf.(*LocalSession)
	if !ok {
		return
	}
	shards := map[image.ShardID]bool{}
	for _, groups := range []map[string]struct{}{cl.consumes, cl.produces} {
		for name := range groups {
			current, previous := l.shardsOf(name)
			shards[current], shards[previous] = true, true
		}
	}
	l.mu.Lock()
	if l.shards[allShards] != nil && len(shards) > 0 {
		shards[allShards] = true
	}
	for shard := range l.shards {
		if !shards[shard] {
			shards[shard] = false // the client may have left this shard's groups
		}
	}
	l.mu.Unlock()
	for shard, takesPart := range shards {
		listed := group.Client{ClientKey: group.ClientKey{Node: int32(l.node), Session: s.number}}
		if takesPart {
			c.describe(cl, &listed, s.number, func(name string) bool {
				current, previous := l.shardsOf(name)
				return shard == allShards || shard == current || shard == previous
			})
		}
		l.of(shard).Set(listed)
	}
}

// describe fills in the client's membership in the selected groups, for other nodes. The caller must hold mu.
func (c *table) describe(cl *client, listed *group.Client, number int64, in func(group string) bool) {
	beat := &remoting.Heartbeat{ClientID: cl.id}
	for _, name := range slices.Sorted(maps.Keys(cl.produces)) {
		if in(name) {
			beat.Producers = append(beat.Producers, remoting.ProducerData{Group: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(cl.consumes)) {
		if in(name) {
			m := c.consumers[name][cl.sessionOf]
			beat.Consumers = append(beat.Consumers, m.data(name))
			part := group.Consumes{Group: name, FromEnd: m.from == remoting.ConsumeFromLast}
			if m.model != remoting.Broadcasting {
				part.Topics = slices.Sorted(maps.Keys(m.subscriptions))
			}
			listed.Consumes = append(listed.Consumes, part)
		}
	}
	remote := cl.sessionOf.Remote()
	listed.ID = cl.id
	listed.Host = remote.Addr().String()
	listed.Listener = cl.sessionOf.ListenerName()
	state := clientState{
		Session: number, Remote: remote, Entrance: listed.Listener, Principal: cl.principal, Language: cl.language,
		Version: cl.version, Beat: beat,
	}
	listed.Details, _ = json.Marshal(&state) // cannot fail
}

// data returns the member's state in a group as heartbeat data.
func (m *member) data(name string) remoting.ConsumerData {
	data := remoting.ConsumerData{Group: name, Type: m.kind, Model: m.model, From: m.from}
	for _, topic := range slices.Sorted(maps.Keys(m.subscriptions)) {
		w := m.subscriptions[topic]
		wanted := w.data
		wanted.Version = remoting.Number(w.version)
		data.Subscriptions = append(data.Subscriptions, wanted)
	}
	return data
}

// listRequest requests the changes to a list of the clients in a shard's groups. Coordinators collect the clients of
// every node, and every node follows the coordinators' merged lists.
type listRequest struct {
	Shard image.ShardID `json:"shard"`
	// Gathered requests the coordinator's merged list instead of the receiving node's own clients.
	Gathered bool         `json:"gathered,omitempty"`
	After    group.Cursor `json:"after"`
}

// serveList returns the changes after a cursor, or an empty result if nothing changes before a timeout.
func (f *Registry) serveList(ctx context.Context, _ rpc.Origin, r *listRequest) (group.Changes, error) {
	if !r.Gathered {
		return f.lists.of(r.Shard).After(ctx, r.After)
	}
	host, err := f.service.Coordinators.Host(r.Shard)
	if err == nil && f.HasOldPeers() {
		err = errors.New("nodes running a build before 0.1.0 do not report their clients to the coordinator")
	}
	if err != nil {
		return group.Changes{}, err
	}
	return host.Clients(ctx, r.After)
}

func (f *Registry) fetchList(ctx context.Context, from image.NodeID, r *listRequest) (group.Changes, error) {
	ctx, cancel := context.WithTimeout(ctx, group.FollowTimeout)
	defer cancel()
	return f.listCalls.CallNode(ctx, from, r)
}

// fetchGathered queries a shard's coordinator, which runs on the shard's leader.
func (f *Registry) fetchGathered(ctx context.Context, shard image.ShardID, after group.Cursor) (group.Changes, error) {
	s, ok := f.service.Image().Shard(shard)
	if !ok || s.Leader == image.NoNode {
		return group.Changes{}, fmt.Errorf("%w: shard %d has no leader", group.ErrNotCoordinator, shard)
	}
	return f.fetchList(ctx, s.Leader, &listRequest{Shard: shard, Gathered: true, After: after})
}

// coordinatorNodes implements group.Nodes for the coordinator of a shard.
type coordinatorNodes struct {
	registry *Registry
	shard    image.ShardID
}

func (c coordinatorNodes) Serving() (nodes []int32) {
	if c.registry.service.Image().SlotsOn(c.shard) == 0 {
		return nil // the shard coordinates no group
	}
	for _, node := range c.registry.service.Router.Serving() {
		nodes = append(nodes, int32(node))
	}
	return nodes
}

func (c coordinatorNodes) Clients(ctx context.Context, node int32, after group.Cursor) (group.Changes, error) {
	return c.registry.fetchList(ctx, image.NodeID(node), &listRequest{Shard: c.shard, After: after})
}
