package rocketcompat

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/group"
)

// Clients say who they are to the nodes that they know, which may be some of the cluster's. The coordinators of their groups gather that, and each
// node follows the coordinators' lists. So every node has the whole list of a group's members and tells its own clients when it changes, and
// reaches all clients: those that are connected elsewhere have sessions, too. While a group has no coordinator, what was known last holds.

// Serving lists the nodes that serve RocketMQ's clients, and live.
func (f *Front) Serving() []image.NodeID {
	var nodes []image.NodeID
	for node := range f.cluster.Image().Nodes() {
		if _, serves := nameServerOf(node); serves && !node.Fenced {
			nodes = append(nodes, node.ID)
		}
	}
	return nodes
}

// look follows the coordinators of all shards.
func (n *peers) look() {
	if n.findOld() {
		n.stopFollowing()
		n.announce()
		return
	}
	n.endAnnouncements()
	n.mu.Lock()
	defer n.mu.Unlock()
	for shard := range n.front.cluster.Image().Shards() {
		if n.followed[shard.ID] == nil && n.ctx.Err() == nil {
			ctx, stop := context.WithCancel(n.ctx)
			n.followed[shard.ID] = stop
			n.running.Go(func() { n.follow(ctx, shard.ID) })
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

// follow takes over what a shard's coordinator knows of clients.
func (n *peers) follow(ctx context.Context, shard image.ShardID) {
	c := n.front.clients
	in := func(group string) bool { return n.front.lists.shardOf(group) == shard }
	f := group.NewFollower(c.remote(in)...)
	f.Follow(ctx, func(ctx context.Context, after group.Place) (group.Changes, error) {
		return n.way.Clients(ctx, shard, after)
	}, func(changed []group.Client) {
		for i := range changed {
			n.learn(&changed[i], in)
		}
		if f.Whole() {
			n.hear(shard)
		}
	})
}

// hear notes that all is known that a shard's coordinator knows.
func (n *peers) hear(shard image.ShardID) {
	heard := n.hearing(shard)
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-heard:
	default:
		close(heard)
	}
}

func (n *peers) hearing(shard image.ShardID) chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.heard[shard] == nil {
		n.heard[shard] = make(chan struct{})
	}
	return n.heard[shard]
}

// heardOf returns what to wait for before this node can tell who belongs to a group; nil if it can. A node that has just started knows only those
// that have come back to it, and members that hear of no others take their queues.
func (f *Front) heardOf(group string) <-chan struct{} {
	if f.peers == nil || f.HasOldPeers() {
		return nil
	}
	heard := f.peers.hearing(f.lists.shardOf(group))
	select {
	case <-heard:
		return nil
	default:
		return heard
	}
}

// membersWait bounds the wait for a coordinator; clients give up after three seconds. Then those count that are known.
const membersWait = 2 * time.Second

func waitForMembers(ctx context.Context, heard <-chan struct{}) {
	patience := time.NewTimer(membersWait)
	defer patience.Stop()
	select {
	case <-heard:
	case <-patience.C:
	case <-ctx.Done():
	}
}

// learn takes over what is known of a client's part in some groups.
func (n *peers) learn(of *group.Client, in func(group string) bool) {
	f := n.front
	if image.NodeID(of.Node) == f.cluster.NodeID() {
		return // nobody knows it better
	}
	if len(of.Details) == 0 {
		f.tell(f.clients.lose(of.ClientKey, in))
		return
	}
	var state clientState
	if err := json.Unmarshal(of.Details, &state); err != nil || state.Beat == nil {
		f.log.Warn("what another node says of a client is not understood", "node", of.Node, "err", err)
		return
	}
	f.tell(f.clients.learn(of.ClientKey, func() Session {
		return &remoteSession{n, image.NodeID(of.Node), of.Session, state.Remote, state.Entrance}
	}, &state, in))
}

// learn makes a client of another node what it is there, in some groups. Session makes its session if there is none yet.
func (c *clients) learn(key group.ClientKey, session func() Session, state *clientState, in func(group string) bool) []changed {
	c.mu.Lock()
	defer c.mu.Unlock()
	info := ClientInfo{ID: state.Beat.ClientID, Language: state.Language, Version: state.Version, Principal: state.Principal}
	cl, before := c.elsewhere[key], (*client)(nil)
	if cl != nil && cl.sessionOf.Remote() != state.Remote {
		cl, before = nil, cl // its node has started anew, and given the number to another one
	}
	if cl == nil {
		cl = c.hear(session(), info)
		cl.remote, cl.key = true, key
	}
	c.hear(cl.sessionOf, info)
	told := c.become(cl, state.Beat, in)
	if before != nil {
		told = append(told, c.forget(before)...)
	}
	c.elsewhere[key] = cl
	return told
}

// lose takes a client of another node out of some groups.
func (c *clients) lose(key group.ClientKey, in func(group string) bool) []changed {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := c.elsewhere[key]
	if cl == nil {
		return nil
	}
	told := c.become(cl, &remoting.Heartbeat{}, in)
	if len(cl.consumes) == 0 && len(cl.produces) == 0 {
		c.forget(cl)
	}
	return told
}

// become makes a client's part in some groups what a heartbeat says. Called under mu.
func (c *clients) become(cl *client, beat *remoting.Heartbeat, in func(group string) bool) (told []changed) {
	for _, p := range beat.Producers {
		c.addProducer(cl, p.Group)
	}
	for i := range beat.Consumers {
		if c.addConsumer(cl, &beat.Consumers[i], false) {
			told = append(told, c.changed(beat.Consumers[i].Group))
		}
	}
	for _, name := range slices.Collect(maps.Keys(cl.produces)) {
		if in(name) && !slices.Contains(beat.Producers, remoting.ProducerData{Group: name}) {
			c.dropProducer(cl, name)
		}
	}
	for _, name := range slices.Collect(maps.Keys(cl.consumes)) {
		if in(name) && !slices.ContainsFunc(beat.Consumers, func(d remoting.ConsumerData) bool { return d.Group == name }) {
			told = append(told, c.dropConsumer(cl, name)...)
		}
	}
	return told
}

// sessionElsewhere is the connection of a client to another node, if that has told of it.
func (c *clients) sessionElsewhere(key group.ClientKey) (Session, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := c.elsewhere[key]
	if cl == nil {
		return nil, false
	}
	return cl.sessionOf, true
}

// remote lists the clients of other nodes that take part in some groups.
func (c *clients) remote(in func(group string) bool) (keys []group.ClientKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, cl := range c.elsewhere {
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

// repeats says that a member which is connected elsewhere brings no news: the same client is here, or elsewhere, by another
// connection, and wants the same topics.
func (m *member) repeats(members map[Session]*member) bool {
	if !m.remote {
		return false
	}
	for _, other := range members {
		if other != m && other.id == m.id && len(other.wants) == len(m.wants) &&
			!slices.ContainsFunc(slices.Collect(maps.Keys(m.wants)), func(topic string) bool { return other.wants[topic] == nil }) {
			return true
		}
	}
	return false
}

func (cl *client) self() *client { return cl }

// reached lists the members of a group, each client by the connection by which it is asked: one to this node if it has one. Two
// that call themselves the same and came in by the same listener are two clients. The order is that of ids and addresses.
func reached[M interface{ self() *client }](members map[Session]M) []M {
	order := func(a, b M) int {
		x, y := a.self(), b.self()
		return cmp.Or(cmp.Compare(x.id, y.id), cmp.Compare(x.distance(), y.distance()),
			cmp.Compare(x.sessionOf.ListenerName(), y.sessionOf.ListenerName()), x.sessionOf.Remote().Compare(y.sessionOf.Remote()))
	}
	var list []M
	var first *client // of those with the same id
	for _, m := range slices.SortedFunc(maps.Values(members), order) {
		cl := m.self()
		if first == nil || first.id != cl.id {
			first = cl
		}
		if cl.remote == first.remote && cl.sessionOf.ListenerName() == first.sessionOf.ListenerName() {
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
