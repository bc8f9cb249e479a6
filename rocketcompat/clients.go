package rocketcompat

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/filter"
	"github.com/duolog/duolog/rocketcore/group"
)

// Session is one client's connection, as the front sees it. Sessions are told apart by identity.
type Session interface {
	// Remote is the client's address.
	Remote() netip.AddrPort
	// ListenerName names the listener by which the client came in. A client has one connection to each.
	ListenerName() string
	// ConsumersChanged tells the client that a group it takes part in has changed. It does not wait.
	ConsumersChanged(group string)
	// Push sends the client a one-way request; it does not wait.
	Push(request *remoting.Command) error
	// Call sends the client a request and waits for its answer.
	Call(ctx context.Context, request *remoting.Command) (*remoting.Command, error)
	// AskTransaction asks a producer what became of a transaction. It does not wait; the answer comes as EndTransaction.
	AskTransaction(q *Question) error
}

// clients knows who is connected and takes part in which groups. It is memory and nothing else: clients say it again
// every thirty seconds, and at once after a reconnect.
//
// mu guards everything in it. Sessions are called without it.
type clients struct {
	log      *slog.Logger
	now      func() time.Time
	counters *counters

	mu        sync.Mutex
	sessions  map[Session]*client
	consumers map[string]map[Session]*member // by group
	producers map[string]map[Session]*client // by group
	ids       map[string]map[Session]*client // by client id
	elsewhere map[group.ClientKey]*client    // connected to other nodes

	// update is told of each change of a client that is connected here, under mu; nil: nobody wants to know.
	update func(*clients, *client)
}

// client is one session that has sent a heartbeat.
type client struct {
	id        string
	principal string
	language  string
	version   int32
	heard     time.Time
	print     int64               // fingerprint of its last heartbeat with subscriptions, 0: none
	consumes  map[string]struct{} // groups
	produces  map[string]struct{} // groups
	sessionOf Session
	remote    bool            // it is connected to another node
	key       group.ClientKey // of a remote one
}

// member is a client's part in one consumer group.
type member struct {
	*client
	kind  remoting.ConsumeType
	model remoting.MessageModel
	from  remoting.ConsumeFrom
	wants map[string]*wish // by topic
}

// wish is what a member wants of a topic. A wish that can't be parsed is kept with its error, which every pull that goes
// by it gets.
type wish struct {
	data    remoting.SubscriptionData
	filter  *filter.Filter
	err     error
	version int64 // the greatest that the member ever named for this topic
}

func newClients(log *slog.Logger, now func() time.Time, counted *counters) *clients {
	return &clients{
		log: log, now: now, counters: counted,
		sessions:  map[Session]*client{},
		consumers: map[string]map[Session]*member{},
		producers: map[string]map[Session]*client{},
		ids:       map[string]map[Session]*client{},
		elsewhere: map[group.ClientKey]*client{},
	}
}

// updateAll has everything told anew that update was told of clients that are here.
func (c *clients) updateAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cl := range c.sessions {
		c.updated(cl)
	}
}

func (c *clients) updated(cl *client) {
	if c.update != nil && !cl.remote {
		c.update(c, cl)
	}
}

// ClientInfo is what a client says of itself, beside its groups.
type ClientInfo struct {
	ID       string
	Language string
	Version  int32
	// Principal is who the node has found the client to be; "" from nodes that don't say.
	Principal string
}

// changed is a group whose members must be told, and who they are.
type changed struct {
	group   string
	members []Session
}

// heartbeat takes in what a client says. It returns the groups that changed by it, and whether the client should send its
// subscriptions again: it left them out, and they are not those that it said last. Clients of the first kind of heartbeat,
// without a fingerprint, always send them.
func (c *clients) heartbeat(s Session, info ClientInfo, beat *remoting.Heartbeat) (told []changed, again bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := c.hear(s, info)
	for _, p := range beat.Producers {
		c.addProducer(cl, p.Group)
	}
	for i := range beat.Consumers {
		if c.addConsumer(cl, &beat.Consumers[i], bool(beat.WithoutSub)) {
			told = append(told, c.changed(beat.Consumers[i].Group))
		}
	}
	if !beat.WithoutSub {
		cl.print = int64(beat.Fingerprint)
	}
	c.updated(cl)
	return told, cl.print == 0 || cl.print != int64(beat.Fingerprint)
}

// hear finds or makes the client of a session, and notes who it is. Called under mu.
func (c *clients) hear(s Session, info ClientInfo) *client {
	cl := c.sessions[s]
	if cl == nil {
		cl = &client{consumes: map[string]struct{}{}, produces: map[string]struct{}{}, sessionOf: s}
		c.sessions[s] = cl
	}
	if cl.id != info.ID {
		c.rename(cl, info.ID)
	}
	cl.id, cl.principal, cl.language, cl.version, cl.heard = info.ID, info.Principal, info.Language, info.Version, c.now()
	return cl
}

func (c *clients) addProducer(cl *client, group string) {
	members := c.producers[group]
	if members == nil {
		members = map[Session]*client{}
		c.producers[group] = members
	}
	members[cl.sessionOf] = cl
	cl.produces[group] = struct{}{}
}

// addConsumer reports whether others have to share anew: the member is new, or the topics it wants have changed. As
// upstream, another expression for the same topic is no reason (ConsumerGroupInfo.updateSubscription). Without
// subscriptions the member wants what it wanted.
func (c *clients) addConsumer(cl *client, data *remoting.ConsumerData, withoutSubscriptions bool) bool {
	members := c.consumers[data.Group]
	if members == nil {
		members = map[Session]*member{}
		c.consumers[data.Group] = members
	}
	m, known := members[cl.sessionOf]
	if !known {
		c.warnOfTwin(cl, data.Group, members)
		m = &member{client: cl, wants: map[string]*wish{}}
		members[cl.sessionOf] = m
		cl.consumes[data.Group] = struct{}{}
	}
	m.kind, m.model, m.from = data.Type, data.Model, data.From
	topics := false
	if !withoutSubscriptions {
		var expressions bool
		topics, expressions = m.subscribe(data.Subscriptions)
		if (!known || topics || expressions) && !cl.remote {
			c.warnOfWrong(data.Group, m)
			c.warnOfClash(data.Group, m, members)
		}
	}
	return (!known || topics) && m.model != remoting.Broadcasting && !m.repeats(members)
}

// warnOfTwin names clients that call themselves the same: they will both take the same share of the queues, and another
// share is read by nobody. One that comes in by several listeners is one client.
func (c *clients) warnOfTwin(cl *client, group string, members map[Session]*member) {
	for s, other := range members {
		if other.id == cl.id && !cl.remote && !cl.isAlso(other.client) {
			c.counters.twins.Inc()
			c.log.Warn("two members of a group have the same client id: both will read the same share of the queues, and nobody another",
				"group", group, "client_id", cl.id, "first", s.Remote(), "second", cl.sessionOf.Remote())
			return
		}
	}
}

// subscribe takes over the topics that a member wants now and reports whether it is another set of topics, and whether it
// wants otherwise of one of them.
func (m *member) subscribe(subscriptions []remoting.SubscriptionData) (topics, expressions bool) {
	wants := make(map[string]*wish, len(subscriptions))
	for _, data := range subscriptions {
		had, known := m.wants[data.Topic]
		topics = topics || !known
		w := &wish{data: data, version: int64(data.Version)}
		if known {
			w.version = max(w.version, had.version)
		}
		if known && had.data.Expression == data.Expression && had.data.ExpressionType == data.ExpressionType {
			w.filter, w.err = had.filter, had.err
		} else {
			expressions = true
			w.filter, w.err = filter.Parse(data.ExpressionType, data.Expression)
		}
		wants[data.Topic] = w
	}
	topics = topics || len(wants) != len(m.wants)
	m.wants = wants
	return topics, expressions
}

// resubscribe takes over what a member wants, as its heartbeat would have said it, and returns the group if others have to share anew. What
// is older than the heartbeats is not taken over: one of them has overtaken the member's answer.
func (c *clients) resubscribe(s Session, group string, subscriptions []remoting.SubscriptionData) []changed {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.consumers[group][s]
	if m == nil {
		return nil
	}
	for _, data := range subscriptions {
		if had := m.wants[data.Topic]; had != nil && int64(data.Version) < had.version {
			return nil
		}
	}
	differs := c.addConsumer(m.client, &remoting.ConsumerData{Group: group, Type: m.kind, Model: m.model, From: m.from, Subscriptions: subscriptions}, false)
	c.updated(m.client)
	if !differs {
		return nil
	}
	return []changed{c.changed(group)}
}

// changed lists the members of a group that share its queues. Called under mu.
func (c *clients) changed(group string) changed {
	told := changed{group: group}
	for s, m := range c.consumers[group] {
		if m.model != remoting.Broadcasting {
			told.members = append(told.members, s)
		}
	}
	return told
}

// all are the members of a group, as if it had changed.
func (c *clients) all(group string) changed {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed(group)
}

// leave takes a client out of one consumer group, one producer group, or both; empty names mean none.
func (c *clients) leave(s Session, producers, consumers string) []changed {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := c.sessions[s]
	if cl == nil {
		return nil
	}
	c.dropProducer(cl, producers)
	told := c.dropConsumer(cl, consumers)
	if len(cl.consumes) == 0 && len(cl.produces) == 0 {
		delete(c.sessions, s)
		c.rename(cl, "")
	}
	c.updated(cl)
	return told
}

// gone forgets a session.
func (c *clients) gone(s Session) []changed {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := c.sessions[s]
	if cl == nil {
		return nil
	}
	return c.forget(cl)
}

// forget takes a client out of everything. Called under mu.
func (c *clients) forget(cl *client) []changed {
	delete(c.sessions, cl.sessionOf)
	delete(c.elsewhere, cl.key)
	c.rename(cl, "")
	for group := range cl.produces {
		c.dropProducer(cl, group)
	}
	var told []changed
	for group := range cl.consumes {
		told = append(told, c.dropConsumer(cl, group)...)
	}
	c.updated(cl)
	return told
}

// producersOf lists the connections of the wanted members of a producer group, in the order of their addresses.
func (c *clients) producersOf(group string, wanted func(*client) bool) []Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	var sessions []Session
	members := maps.Clone(c.producers[group])
	maps.DeleteFunc(members, func(_ Session, cl *client) bool { return !wanted(cl) })
	for _, cl := range reached(members) {
		sessions = append(sessions, cl.sessionOf)
	}
	return sessions
}

func (c *clients) dropProducer(cl *client, group string) {
	delete(cl.produces, group)
	members := c.producers[group]
	delete(members, cl.sessionOf)
	if len(members) == 0 {
		delete(c.producers, group)
	}
}

func (c *clients) dropConsumer(cl *client, group string) []changed {
	members := c.consumers[group]
	m, ok := members[cl.sessionOf]
	if !ok {
		return nil
	}
	delete(cl.consumes, group)
	delete(members, cl.sessionOf)
	if len(members) == 0 {
		delete(c.consumers, group)
		return nil
	}
	if m.model == remoting.Broadcasting || m.repeats(members) {
		return nil
	}
	return []changed{c.changed(group)}
}

// expire forgets clients that were silent for too long and returns the groups that changed by it. Those of other nodes expire there; remote says that
// some of these don't tell.
func (c *clients) expire(after time.Duration, remote bool) []changed {
	c.mu.Lock()
	defer c.mu.Unlock()
	var told []changed
	for s, cl := range c.sessions {
		if c.now().Sub(cl.heard) > after && (remote || !cl.remote) {
			if !cl.remote {
				c.log.Warn("a client sent no heartbeat for too long", "client", s.Remote(), "limit", after)
			}
			told = append(told, c.forget(cl)...)
		}
	}
	return told
}

// lives reports whether a client that has sent a heartbeat is still connected.
func (c *clients) lives(s Session) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, known := c.sessions[s]
	return known
}

// tell notifies the members of groups that changed.
func tell(told []changed) {
	for _, t := range told {
		for _, s := range t.members {
			s.ConsumersChanged(t.group)
		}
	}
}

// memberIDs lists the client ids of a group's members, sorted and without doubles. If the group has none, and the asking
// client is known by another group, its own id is returned: rocketmq-client-go takes any failure for an empty list and
// lets go of all queues.
func (c *clients) memberIDs(s Session, group string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	seen := map[string]struct{}{}
	for _, m := range c.consumers[group] {
		seen[m.id] = struct{}{}
	}
	if cl := c.sessions[s]; len(seen) == 0 && cl != nil {
		seen[cl.id] = struct{}{}
	}
	return slices.Sorted(maps.Keys(seen))
}

// subscription is what the member that pulls wants of a topic; if the session is no member, what the member does that
// spoke last. version is the one that the client goes by, 0 if it does not say.
//
// Versions are ms in Java and ns in rocketmq-client-go, so they are only held against those of the same member: an older
// one is fine, since a heartbeat may overtake a pull; a newer one means that its heartbeat has not come yet.
func (c *clients) subscription(s Session, group, topic string, version int64) (*filter.Filter, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	members := c.consumers[group]
	if len(members) == 0 {
		return nil, refuse(remoting.SubscriptionNotExist, "group %q has no members: no heartbeat has named its subscription yet", group)
	}
	m, ok := members[s]
	if !ok || len(m.wants) == 0 { // its connection is new, and its subscriptions have not come by it yet
		m = latest(members)
	}
	w, ok := m.wants[topic]
	switch {
	case !ok:
		return nil, refuse(remoting.SubscriptionNotExist, "client %q of group %q is not subscribed to topic %q", m.id, group, clip(topic))
	case version > w.version:
		return nil, refuse(remoting.SubscriptionNotLatest, "client %q of group %q goes by version %d of its subscription to %q, "+
			"the latest that a heartbeat brought is %d", m.id, group, version, clip(topic), w.version)
	}
	return w.filter, w.err
}

// wanted is what a member has said that it wants of a topic, if that is no older than the version by which it goes.
func (c *clients) wanted(s Session, group, topic string, version int64) (remoting.SubscriptionData, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.consumers[group][s]
	if m == nil || m.wants[topic] == nil || m.wants[topic].version < version {
		return remoting.SubscriptionData{}, false
	}
	return m.wants[topic].data, true
}

// latest is the member that spoke last, of those whose subscriptions are known if there are any.
func latest(members map[Session]*member) *member {
	var last *member
	for _, m := range members {
		says, said := len(m.wants) > 0, last != nil && len(last.wants) > 0
		if last == nil || says && !said || says == said && m.heard.After(last.heard) {
			last = m
		}
	}
	return last
}
