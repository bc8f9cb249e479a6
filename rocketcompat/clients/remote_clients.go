package clients

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/group"
)

// Clients send heartbeats only to the nodes that they know, which may be a subset of the cluster. Group coordinators
// collect these registrations, and every node follows the coordinators' lists. Every node therefore has each group's
// full membership, notifies its own clients of changes, and can reach clients of other nodes through remote sessions.
// While a group has no coordinator, its last known membership applies.

// refresh follows the coordinators of the shards that have slots or, if there are legacy nodes, announces clients.
func (n *peers) refresh() {
	img := n.registry.service.Image()
	changed, settled := n.registry.slots.advance(img, time.Now())
	if changed {
		n.registry.updateAll()
	}
	if n.findOld() {
		n.stopFollowing()
		n.announce()
		return
	}
	n.endAnnouncements()
	n.mu.Lock()
	defer n.mu.Unlock()
	for shard, stop := range n.followed {
		// After a handover, a full listing removes the members that have left meanwhile.
		if img.SlotsOn(shard) == 0 || slices.Contains(settled, shard) {
			stop()
			delete(n.followed, shard)
		}
	}
	for slot := range img.Slots() {
		if n.followed[slot.Shard] == nil && n.ctx.Err() == nil {
			ctx, stop := context.WithCancel(n.ctx)
			n.followed[slot.Shard] = stop
			n.running.Go(func() { n.follow(ctx, slot.Shard) })
		}
	}
}

func (n *peers) stopFollowing() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, stop := range n.followed {
		stop()
	}
	clear(n.followed)
}

// follow replicates the client list of a shard's coordinator.
func (n *peers) follow(ctx context.Context, shard image.ShardID) {
	c := n.registry.table
	in := func(group string) bool {
		current, previous := n.registry.slots.shardsOf(group)
		return current == shard && previous == shard
	}
	f := group.NewFollower(c.remote(in)...)
	f.Follow(ctx, func(ctx context.Context, after group.Cursor) (group.Changes, error) {
		return n.registry.fetchGathered(ctx, shard, after)
	}, func(changed []group.Client) {
		for i := range changed {
			n.learn(&changed[i], in)
		}
		if f.Whole() {
			n.markSynced(shard)
		}
	})
}

// markSynced records that the full client list of a shard's coordinator has been received.
func (n *peers) markSynced(shard image.ShardID) {
	synced := n.syncedChan(shard)
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-synced:
	default:
		close(synced)
	}
}

func (n *peers) syncedChan(shard image.ShardID) chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.synced[shard] == nil {
		n.synced[shard] = make(chan struct{})
	}
	return n.synced[shard]
}

// MembersSynced returns a channel to wait on before this node can list a group's members, or nil if it already can. A
// node that has just started knows only the members that have reconnected to it, and members that see no others would
// take over their queues.
func (f *Registry) MembersSynced(group string) <-chan struct{} {
	if f.peers == nil || f.HasOldPeers() {
		return nil
	}
	shard, _ := f.slots.shardsOf(group)
	synced := f.peers.syncedChan(shard)
	select {
	case <-synced:
		return nil
	default:
		return synced
	}
}

// membersWait limits the wait for a coordinator, after which the known members are used. Clients time out after three
// seconds.
const membersWait = 2 * time.Second

// WaitForMembers waits, for a limited time, on a channel from MembersSynced.
func WaitForMembers(ctx context.Context, synced <-chan struct{}) {
	defer worktime.Pause(ctx).Resume()
	timeout := time.NewTimer(membersWait)
	defer timeout.Stop()
	select {
	case <-synced:
	case <-timeout.C:
	case <-ctx.Done():
	}
}

// learn applies a remote client's membership in the selected groups.
func (n *peers) learn(of *group.Client, in func(group string) bool) {
	f := n.registry
	if image.NodeID(of.Node) == f.service.ID() {
		return // this node is authoritative for its own clients
	}
	if len(of.Details) == 0 {
		f.notifyChanges(f.lose(of.ClientKey, in))
		return
	}
	var state clientState
	if err := json.Unmarshal(of.Details, &state); err != nil || state.Beat == nil {
		f.service.Log.Warn("failed to decode client state from another node", "node", of.Node, "err", err)
		return
	}
	f.notifyChanges(f.learn(of.ClientKey, func() Session {
		return &remoteSession{n, image.NodeID(of.Node), of.Session, state.Remote, state.Entrance}
	}, &state, in))
}

// learn sets a remote client's membership in the selected groups. session creates its session if there is none yet.
func (c *table) learn(
	key group.ClientKey, session func() Session, state *clientState, in func(group string) bool,
) []groupChange {
	c.mu.Lock()
	defer c.mu.Unlock()
	info := Info{
		ID: state.Beat.ClientID, Language: state.Language, Version: state.Version, Principal: state.Principal,
	}
	cl, before := c.remoteClients[key], (*client)(nil)
	if cl != nil && cl.sessionOf.Remote() != state.Remote {
		cl, before = nil, cl // its node has restarted and reused the session number
	}
	if cl == nil {
		cl = c.register(session(), info)
		cl.remote, cl.key = true, key
	}
	c.register(cl.sessionOf, info)
	changes := c.setMembership(cl, state.Beat, in)
	if before != nil {
		changes = append(changes, c.forget(before)...)
	}
	c.remoteClients[key] = cl
	return changes
}

// lose removes a remote client from the selected groups.
func (c *table) lose(key group.ClientKey, in func(group string) bool) []groupChange {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := c.remoteClients[key]
	if cl == nil {
		return nil
	}
	changes := c.setMembership(cl, &remoting.Heartbeat{}, in)
	if len(cl.consumes) == 0 && len(cl.produces) == 0 {
		c.forget(cl)
	}
	return changes
}

// setMembership sets a client's membership in the selected groups from a heartbeat. The caller must hold mu.
func (c *table) setMembership(
	cl *client, beat *remoting.Heartbeat, in func(group string) bool,
) (changes []groupChange) {
	for _, p := range beat.Producers {
		c.addProducer(cl, p.Group)
	}
	for i := range beat.Consumers {
		if c.addConsumer(cl, &beat.Consumers[i], false) {
			changes = append(changes, c.changed(beat.Consumers[i].Group))
		}
	}
	for _, name := range slices.Collect(maps.Keys(cl.produces)) {
		if in(name) && !slices.Contains(beat.Producers, remoting.ProducerData{Group: name}) {
			c.dropProducer(cl, name)
		}
	}
	for _, name := range slices.Collect(maps.Keys(cl.consumes)) {
		if in(name) &&
			!slices.ContainsFunc(beat.Consumers, func(d remoting.ConsumerData) bool { return d.Group == name }) {
			changes = append(changes, c.dropConsumer(cl, name)...)
		}
	}
	return changes
}

// remoteSessionOf returns the session of a client of another node, if that node has reported it.
func (c *table) remoteSessionOf(key group.ClientKey) (Session, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := c.remoteClients[key]
	if cl == nil {
		return nil, false
	}
	return cl.sessionOf, true
}

// remote lists the remote clients that are members of the selected groups.
func (c *table) remote(in func(group string) bool) (keys []group.ClientKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, cl := range c.remoteClients {
		for name := range cl.consumes {
			if in(name) {
				keys = append(keys, key)
				break
			}
		}
		for name := range cl.produces {
			if in(name) {
				keys = append(keys, key)
				break
			}
		}
	}
	return keys
}

// isRedundant reports whether a remote member duplicates another connection of the same client, local or remote, with
// the same topics.
func (m *member) isRedundant(members map[Session]*member) bool {
	if !m.remote {
		return false
	}
	for _, other := range members {
		if other != m && other.id == m.id && len(other.subscriptions) == len(m.subscriptions) &&
			!slices.ContainsFunc(slices.Collect(maps.Keys(m.subscriptions)), func(topic string) bool {
				return other.subscriptions[topic] == nil
			}) {
			return true
		}
	}
	return false
}

func (cl *client) self() *client { return cl }

// distinctMembers lists a group's members with one connection per client, preferring a local one. Two connections with
// the same id on the same listener count as two clients. The result is sorted by id and address.
func distinctMembers[M interface{ self() *client }](members map[Session]M) []M {
	order := func(a, b M) int {
		x := a.self()
		y := b.self()
		return cmp.Or(cmp.Compare(x.id, y.id), cmp.Compare(x.distance(), y.distance()),
			cmp.Compare(x.key.Node, y.key.Node),
			cmp.Compare(x.sessionOf.ListenerName(), y.sessionOf.ListenerName()), x.sessionOf.Remote().
				Compare(y.sessionOf.Remote()))
	}
	var list []M
	var first *client // first client with the current id
	for _, m := range slices.SortedFunc(maps.Values(members), order) {
		cl := m.self()
		if first == nil || first.id != cl.id {
			first = cl
		}
		if cl.remote == first.remote && cl.key.Node == first.key.Node &&
			cl.sessionOf.ListenerName() == first.sessionOf.ListenerName() {
			list = append(list, m)
		}
	}
	return list
}

func (cl *client) distance() int {
	if cl.remote {
		return 1
	}
	return 0
}
