package clients

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/filter"
	"github.com/duolog/duolog/service/produce"
)

// Session is one client connection. Sessions are compared by identity.
type Session interface {
	// Remote is the client's address.
	Remote() netip.AddrPort
	// ListenerName returns the name of the listener that accepted the connection. A client has one connection per
	// listener.
	ListenerName() string
	// ConsumersChanged notifies the client that one of its groups has changed. It does not block.
	ConsumersChanged(group string)
	// Push sends the client a one-way request. It does not block.
	Push(request *remoting.Command) error
	// Call sends the client a request and waits for the response.
	Call(ctx context.Context, request *remoting.Command) (*remoting.Command, error)
	produce.Producer
}

// table is the registry of connected clients and their group memberships. It is held only in memory: clients
// re-register every thirty seconds, and immediately after reconnecting.
//
// mu guards all fields. Session methods are called without holding it.
type table struct {
	log                     *slog.Logger
	now                     func() time.Time
	duplicateIDs, conflicts metrics.Counter

	mu            sync.Mutex
	sessions      map[Session]*client
	consumers     map[string]map[Session]*member // by group
	producers     map[string]map[Session]*client // by group
	ids           map[string]map[Session]*client // by client id
	remoteClients map[group.ClientKey]*client    // clients connected to other nodes

	// update, if not nil, is called with mu held on every change of a local client.
	update func(*table, *client)
	// isGRPC, if not nil, reports whether a listener serves gRPC clients.
	isGRPC func(listener string) bool
}

// client is one session that has sent a heartbeat.
type client struct {
	id            string
	principal     string
	language      string
	version       int32
	lastHeartbeat time.Time
	fingerprint   int64               // fingerprint of its last heartbeat with subscriptions, 0: none
	consumes      map[string]struct{} // groups
	produces      map[string]struct{} // groups
	sessionOf     Session
	remote        bool            // connected to another node
	key           group.ClientKey // set for remote clients
}

// member is a client's membership in one consumer group.
type member struct {
	*client
	kind          remoting.ConsumeType
	model         remoting.MessageModel
	from          remoting.ConsumeFrom
	subscriptions map[string]*subscription // by topic
}

// subscription is a member's subscription to a topic. One that cannot be parsed is stored with its error, which is
// returned to every pull that uses it.
type subscription struct {
	data    remoting.SubscriptionData
	filter  *filter.Filter
	err     error
	version int64 // highest version that the member has reported for this topic
}

func newTable(log *slog.Logger, now func() time.Time, m *metrics.Registry) *table {
	return &table{
		log: log, now: now,
		duplicateIDs: m.Counter("duolog_rocketmq_client_id_clashes_total",
			"Times that a group member registered with the client id of another member."),
		conflicts: m.Counter("duolog_rocketmq_subscription_clashes_total",
			"Times that a group member registered subscriptions that differ from another member's."),
		sessions:      map[Session]*client{},
		consumers:     map[string]map[Session]*member{},
		producers:     map[string]map[Session]*client{},
		ids:           map[string]map[Session]*client{},
		remoteClients: map[group.ClientKey]*client{},
	}
}

// updateAll calls update for every local client.
func (c *table) updateAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cl := range c.sessions {
		c.updated(cl)
	}
}

func (c *table) updated(cl *client) {
	if c.update != nil && !cl.remote {
		c.update(c, cl)
	}
}

// Info is a client's identity, without its groups.
type Info struct {
	ID       string
	Language string
	Version  int32
	// Principal is the client's authenticated principal. It is "" from nodes that do not report it.
	Principal string
}

// groupChange is a changed group and the members to notify.
type groupChange struct {
	group   string
	members []Session
}

// heartbeat registers a client's heartbeat. It returns the groups that changed, and whether the client must resend its
// subscriptions because it omitted them and its fingerprint has changed. Clients that use version 1 heartbeats have no
// fingerprint and always send their subscriptions.
func (c *table) heartbeat(s Session, info Info, beat *remoting.Heartbeat) (changes []groupChange, again bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := c.register(s, info)
	for _, p := range beat.Producers {
		c.addProducer(cl, p.Group)
	}
	for i := range beat.Consumers {
		if c.addConsumer(cl, &beat.Consumers[i], bool(beat.WithoutSub)) {
			changes = append(changes, c.changed(beat.Consumers[i].Group))
		}
	}
	if !beat.WithoutSub {
		cl.fingerprint = int64(beat.Fingerprint)
	}
	c.updated(cl)
	return changes, cl.fingerprint == 0 || cl.fingerprint != int64(beat.Fingerprint)
}

// register finds or creates the client of a session and records its identity. The caller must hold mu.
func (c *table) register(s Session, info Info) *client {
	cl := c.sessions[s]
	if cl == nil {
		cl = &client{consumes: map[string]struct{}{}, produces: map[string]struct{}{}, sessionOf: s}
		c.sessions[s] = cl
	}
	if cl.id != info.ID {
		c.rename(cl, info.ID)
	}
	cl.id = info.ID
	cl.principal = info.Principal
	cl.language = info.Language
	cl.version = info.Version
	cl.lastHeartbeat = c.now()
	return cl
}

func (c *table) addProducer(cl *client, group string) {
	members := c.producers[group]
	if members == nil {
		members = map[Session]*client{}
		c.producers[group] = members
	}
	members[cl.sessionOf] = cl
	cl.produces[group] = struct{}{}
}

// addConsumer reports whether the group must rebalance, because the member is new or its set of topics has changed. As
// in Apache RocketMQ, a new expression for the same topic does not trigger a rebalance
// (ConsumerGroupInfo.updateSubscription). If subscriptions are omitted, the member keeps its previous ones.
func (c *table) addConsumer(cl *client, data *remoting.ConsumerData, withoutSubscriptions bool) bool {
	members := c.consumers[data.Group]
	if members == nil {
		members = map[Session]*member{}
		c.consumers[data.Group] = members
	}
	m, known := members[cl.sessionOf]
	if !known {
		c.warnOnDuplicateID(cl, data.Group, members)
		m = &member{client: cl, subscriptions: map[string]*subscription{}}
		members[cl.sessionOf] = m
		cl.consumes[data.Group] = struct{}{}
	}
	m.kind = data.Type
	m.model = data.Model
	m.from = data.From
	topics := false
	if !withoutSubscriptions {
		var expressions bool
		topics, expressions = m.subscribe(data.Subscriptions)
		if (!known || topics || expressions) && !cl.remote {
			c.warnOnInvalidSubscription(data.Group, m)
			c.warnOnConflict(data.Group, m, members)
		}
	}
	return (!known || topics) && m.model != remoting.Broadcasting && !m.isRedundant(members)
}

// warnOnDuplicateID logs members with the same client id: both are assigned the same queues, and other queues are left
// unconsumed. A client that connects through several listeners counts as one.
func (c *table) warnOnDuplicateID(cl *client, group string, members map[Session]*member) {
	for s, other := range members {
		if other.id == cl.id && !cl.remote && !cl.isSameClient(other.client) {
			c.duplicateIDs.Inc()
			c.log.Warn("duplicate client id in group; both members will consume the same queues and others will not "+
				"be consumed",
				"group", group, "client_id", cl.id, "first", s.Remote(), "second", cl.sessionOf.Remote())
			return
		}
	}
}

// subscribe replaces the member's subscriptions. It reports whether the set of topics changed and whether any
// expression changed.
func (m *member) subscribe(subscriptions []remoting.SubscriptionData) (topics, expressions bool) {
	wants := make(map[string]*subscription, len(subscriptions))
	for _, data := range subscriptions {
		had, known := m.subscriptions[data.Topic]
		topics = topics || !known
		w := &subscription{data: data, version: int64(data.Version)}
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
	topics = topics || len(wants) != len(m.subscriptions)
	m.subscriptions = wants
	return topics, expressions
}

// resubscribe applies a member's subscriptions as a heartbeat would, and returns the group if it must rebalance.
// Subscriptions older than the last heartbeat's are ignored: that heartbeat overtook the member's response.
func (c *table) resubscribe(s Session, group string, subscriptions []remoting.SubscriptionData) []groupChange {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.consumers[group][s]
	if m == nil {
		return nil
	}
	for _, data := range subscriptions {
		if had := m.subscriptions[data.Topic]; had != nil && int64(data.Version) < had.version {
			return nil
		}
	}
	differs := c.addConsumer(m.client, &remoting.ConsumerData{Group: group, Type: m.kind, Model: m.model, From: m.from,
		Subscriptions: subscriptions}, false)
	c.updated(m.client)
	if !differs {
		return nil
	}
	return []groupChange{c.changed(group)}
}

// changed lists the members of a group that take part in rebalancing. The caller must hold mu.
func (c *table) changed(group string) groupChange {
	changes := groupChange{group: group}
	for s, m := range c.consumers[group] {
		if m.model != remoting.Broadcasting {
			changes.members = append(changes.members, s)
		}
	}
	return changes
}

// all returns the members that would be notified if the group changed.
func (c *table) all(group string) groupChange {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed(group)
}

// leave removes a client from a consumer group, a producer group, or both. Empty names are ignored.
func (c *table) leave(s Session, producers, consumers string) []groupChange {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := c.sessions[s]
	if cl == nil {
		return nil
	}
	c.dropProducer(cl, producers)
	changes := c.dropConsumer(cl, consumers)
	if len(cl.consumes) == 0 && len(cl.produces) == 0 {
		delete(c.sessions, s)
		c.rename(cl, "")
	}
	c.updated(cl)
	return changes
}

// removeSession removes the client of a closed session.
func (c *table) removeSession(s Session) []groupChange {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := c.sessions[s]
	if cl == nil {
		return nil
	}
	return c.forget(cl)
}

// forget removes a client from all groups and indexes. The caller must hold mu.
func (c *table) forget(cl *client) []groupChange {
	delete(c.sessions, cl.sessionOf)
	delete(c.remoteClients, cl.key)
	c.rename(cl, "")
	for group := range cl.produces {
		c.dropProducer(cl, group)
	}
	var changes []groupChange
	for group := range cl.consumes {
		changes = append(changes, c.dropConsumer(cl, group)...)
	}
	c.updated(cl)
	return changes
}

// producersOf lists the sessions of the selected members of a producer group, sorted by address.
func (c *table) producersOf(group string, wanted func(*client) bool) []Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	var sessions []Session
	members := maps.Clone(c.producers[group])
	maps.DeleteFunc(members, func(_ Session, cl *client) bool { return !wanted(cl) })
	for _, cl := range distinctMembers(members) {
		sessions = append(sessions, cl.sessionOf)
	}
	return sessions
}

func (c *table) dropProducer(cl *client, group string) {
	delete(cl.produces, group)
	members := c.producers[group]
	delete(members, cl.sessionOf)
	if len(members) == 0 {
		delete(c.producers, group)
	}
}

func (c *table) dropConsumer(cl *client, group string) []groupChange {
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
	if m.model == remoting.Broadcasting || m.isRedundant(members) {
		return nil
	}
	return []groupChange{c.changed(group)}
}

// expire removes clients whose heartbeats have timed out and returns the groups that changed. Remote clients are
// expired by their own node; if remote is set, they are expired here too, because some nodes do not report expiry.
func (c *table) expire(after time.Duration, remote bool) []groupChange {
	c.mu.Lock()
	defer c.mu.Unlock()
	var changes []groupChange
	for s, cl := range c.sessions {
		if c.now().Sub(cl.lastHeartbeat) > after && (remote || !cl.remote) {
			if !cl.remote {
				c.log.Warn("client heartbeat timed out", "client", s.Remote(), "limit", after)
			}
			changes = append(changes, c.forget(cl)...)
		}
	}
	return changes
}

// IsConnected reports whether a client that has sent a heartbeat is still connected.
func (c *table) IsConnected(s Session) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, known := c.sessions[s]
	return known
}

// notifyMembers notifies the members of groups that changed.
func notifyMembers(changes []groupChange) {
	for _, t := range changes {
		for _, s := range t.members {
			s.ConsumersChanged(t.group)
		}
	}
}

// MemberIDs returns the sorted, unique client ids of a group's members. If the group is empty and the caller is
// registered in another group, it returns the caller's id: rocketmq-client-go treats any error as an empty list and
// releases all its queues.
//
// Consumers divide the queues by this list, so it omits the members that would leave their share unread.
func (c *table) MemberIDs(s Session, group string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	seen := map[string]struct{}{}
	caller := c.consumers[group][s]
	// A consumer may ask on a connection without a heartbeat.
	divides := (caller == nil || c.takesQueues(caller)) &&
		slices.ContainsFunc(slices.Collect(maps.Values(c.consumers[group])), c.takesQueues)
	for _, m := range c.consumers[group] {
		if !divides || c.takesQueues(m) {
			seen[m.id] = struct{}{}
		}
	}
	if cl := c.sessions[s]; len(seen) == 0 && cl != nil {
		seen[cl.id] = struct{}{}
	}
	return slices.Sorted(maps.Keys(seen))
}

// takesQueues reports whether a member takes part in the division of queues. Broadcasting, POP and gRPC consumers
// do not. A push consumer that follows the group's mode does not register as a POP consumer.
func (c *table) takesQueues(m *member) bool {
	return m.model != remoting.Broadcasting && m.kind != remoting.ConsumePop &&
		(c.isGRPC == nil || !c.isGRPC(m.sessionOf.ListenerName()))
}

// Filter returns the filter of the pulling member for a topic or, if the session is not a member, that of the
// member with the latest heartbeat. version is the client's subscription version, or 0 if unspecified.
//
// Versions are ms in Java and ns in rocketmq-client-go, so they are compared only within one member. An older version
// is accepted, because a heartbeat can overtake a pull. A newer version means that the heartbeat has not arrived yet.
func (c *table) Filter(s Session, group, topic string, version int64) (*filter.Filter, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	members := c.consumers[group]
	if len(members) == 0 {
		return nil, translate.Reject(remoting.SubscriptionNotExist,
			"group %q has no members: no heartbeat has registered its subscription yet", group)
	}
	m, ok := members[s]
	if !ok || len(m.subscriptions) == 0 { // a new connection that has not sent its subscriptions yet
		m = latest(members)
	}
	w, ok := m.subscriptions[topic]
	switch {
	case !ok:
		return nil,
			translate.Reject(remoting.SubscriptionNotExist, "client %q of group %q is not subscribed to topic %q", m.id,
				group, fault.Clip(topic))
	case version > w.version:
		return nil, translate.Reject(remoting.SubscriptionNotLatest,
			"client %q of group %q uses version %d of its subscription to %q, but the latest registered version is %d",
			m.id, group, version, fault.Clip(topic), w.version)
	}
	return w.filter, w.err
}

// SubscriptionData returns a member's registered subscription to a topic, unless it is older than version.
func (c *table) SubscriptionData(s Session, group, topic string, version int64) (remoting.SubscriptionData, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.consumers[group][s]
	if m == nil || m.subscriptions[topic] == nil || m.subscriptions[topic].version < version {
		return remoting.SubscriptionData{}, false
	}
	return m.subscriptions[topic].data, true
}

// latest returns the member with the most recent heartbeat, preferring members whose subscriptions are known.
func latest(members map[Session]*member) *member {
	var last *member
	for _, m := range members {
		known, lastKnown := len(m.subscriptions) > 0, last != nil && len(last.subscriptions) > 0
		if last == nil || known && !lastKnown || known == lastKnown && m.lastHeartbeat.After(last.lastHeartbeat) {
			last = m
		}
	}
	return last
}

// RegisterRequester registers a producer that has not sent a heartbeat yet.
func (c *table) RegisterRequester(s Session, info Info, group string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sessions[s] != nil {
		return
	}
	cl := c.register(s, info)
	c.addProducer(cl, group)
	c.updated(cl)
}
