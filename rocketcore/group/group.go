package group

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

// State is a group's state, named as in Kafka's tools.
type State uint8

// Group states. A new group is Empty. Dead groups are not stored; the state appears only in descriptions of unknown
// groups.
const (
	Empty               State = iota // no members; may have offsets
	PreparingRebalance               // waiting for members to join
	CompletingRebalance              // a generation has started; waiting for the leader's assignment
	Stable                           // every member's assignment is available
	Dead
	Assigning   // consumer protocol: a new target assignment is pending
	Reconciling // consumer protocol: members are converging on their targets
)

var stateNames = [...]string{
	"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Assigning", "Reconciling",
}

// States yields all states.
func States() iter.Seq[State] {
	return func(yield func(State) bool) {
		for s := range stateNames {
			if !yield(State(s)) {
				return
			}
		}
	}
}

// String returns the name that tools show.
func (s State) String() string { return stateNames[s] }

// Protocol is an assignment protocol that a member supports, with its metadata for the leader. Both are opaque to the
// coordinator, except for the topics of a subscription (see subscribed).
type Protocol struct {
	Name     string
	Metadata []byte
}

// group is one group. It is owned by its machine.
//
// Invariants: awaiting counts the members that wait for a JoinGroup response, and unsynced those whose SyncGroup is
// outstanding. leader is a member's id, or "" if there are no members. bytes and offered are totals over members and
// pending members.
type group struct {
	m        *Machine
	name     string
	state    State
	previous State
	since    int64 // time of the last state change, in ms

	protocolType string // "" until the first member joins
	protocol     string // chosen for this generation
	generation   int32
	leader       string
	members      []*member // in join order
	byID         map[string]*member
	static       map[string]*member        // by instance id
	pending      map[string]*pendingMember // members that were given an id and have not rejoined with it (KIP-394)
	offered      map[string]int            // number of members that support each protocol
	awaiting     int
	unsynced     int
	bytes        int

	joinTimer timer // ends PreparingRebalance
	syncTimer timer // removes members that do not sync
	// An empty group's first rebalance waits for more members. It is extended in steps of the initial delay while new
	// members keep joining, up to the rebalance timeout.
	initial   bool
	newMember bool
	step      time.Duration
	remaining time.Duration

	// consumer is set while the group uses the consumer protocol. It then holds the members, and of the fields above
	// only name, state, since, protocolType and bytes are used.
	consumer *consumerGroup
	leftover []string // members whose records remain from the consumer protocol

	topics subscription
	stored bool   // a record exists or is being written
	number uint64 // number of its last Write
}

// member is a member of a classic group. It is owned by its group.
type member struct {
	id, instance         string // instance is "" for a dynamic member
	clientID, clientHost string
	session, rebalance   time.Duration
	protocols            []Protocol
	assignment           []byte
	held                 []message.Queue // partitions owned before a downgrade, until the member rejoins

	join     Call // the waiting JoinGroup; 0 if none
	sync     Call
	isNew    bool // does not know its id yet, so it cannot send heartbeats
	unsynced bool
	timer    timer // session timeout
}

// pendingMember is a member that was given its id and has not rejoined yet.
type pendingMember struct {
	timer timer
	bytes int
}

func newGroup(m *Machine, name string) *group {
	g := &group{
		m: m, name: strings.Clone(name), since: m.now.UnixMilli(), previous: Dead, byID: map[string]*member{},
		static: map[string]*member{}, pending: map[string]*pendingMember{}, offered: map[string]int{},
	}
	g.joinTimer.fire, g.syncTimer.fire = g.joinDue, g.syncDue
	return g
}

// enter changes the state.
func (g *group) enter(s State) {
	g.previous = g.state
	g.state = s
	g.since = g.m.now.UnixMilli()
}

func (g *group) note(text string) { g.m.out.Notes = append(g.m.out.Notes, Note{g.name, clip(text)}) }

// reply responds to a call once all earlier decisions about the group are durable.
func (g *group) reply(c Call, body any) {
	g.m.out.Replies = append(g.m.out.Replies, Reply{Call: c, After: g.number, Body: body})
}

// store queues a write of the group's current record.
func (g *group) store() {
	w := Write{Group: g.name, Record: g.encode()}
	for _, id := range g.leftover {
		w.Members = append(w.Members, MemberRecord{Member: id})
	}
	g.leftover = nil
	g.write(w)
}

// write queues records for writing, in call order.
func (g *group) write(w Write) {
	g.m.writes++
	g.stored, g.number = true, g.m.writes
	w.Number = g.number
	g.m.out.Writes = append(g.m.out.Writes, w)
}

// find returns a member, checking that a static member has not been fenced.
func (g *group) find(id, instance string) (*member, error) {
	if instance != "" {
		switch owner := g.static[instance]; {
		case owner == nil:
			return nil, ErrUnknownMember
		case owner.id != id:
			return nil, ErrFencedInstance
		}
	}
	if mem := g.byID[id]; mem != nil {
		return mem, nil
	}
	return nil, ErrUnknownMember
}

// memberCost is a member's fixed overhead, in memory and in the record.
const memberCost = 256

func (mem *member) size() int {
	n := memberCost + len(mem.id) + len(mem.instance) + len(mem.clientID) + len(mem.clientHost) + len(mem.assignment)
	return n + protocolBytes(mem.protocols)
}

func protocolBytes(protocols []Protocol) (n int) {
	for _, p := range protocols {
		n += 32 + len(p.Name) + len(p.Metadata)
	}
	return n
}

// add adds a member.
func (g *group) add(mem *member) {
	if len(g.members) == 0 {
		g.leader = mem.id
	}
	mem.timer.fire = func() { g.sessionDue(mem) }
	g.members = append(g.members, mem)
	g.byID[mem.id] = mem
	if mem.instance != "" {
		g.static[mem.instance] = mem
	}
	g.count(mem, 1)
	if mem.join != 0 {
		g.awaiting++
	}
	if mem.unsynced {
		g.unsynced++
	}
}

// remove removes a member. Its waiting requests fail with ErrUnknownMember, so a live client rejoins.
func (g *group) remove(mem *member) {
	g.replyJoin(mem, Joined{Err: ErrUnknownMember})
	g.replySync(mem, Synced{Err: ErrUnknownMember})
	g.setUnsynced(mem, false)
	g.m.timers.stop(&mem.timer)
	g.members = slices.DeleteFunc(g.members, func(o *member) bool { return o == mem })
	delete(g.byID, mem.id)
	if g.static[mem.instance] == mem {
		delete(g.static, mem.instance)
	}
	g.count(mem, -1)
	if g.leader == mem.id {
		g.leader = ""
		if len(g.members) > 0 {
			g.leader = g.members[0].id
		}
	}
}

// count adds a member to the group's totals and the machine's index, or subtracts it if sign is negative.
func (g *group) count(mem *member, sign int) {
	if sign > 0 {
		g.m.byClient.add(mem, g)
	} else {
		g.m.byClient.remove(mem)
	}
	g.grow(sign * mem.size())
	for _, p := range mem.protocols {
		g.offered[p.Name] += sign
		if g.offered[p.Name] == 0 {
			delete(g.offered, p.Name)
		}
	}
}

// change modifies a member and keeps the group's totals up to date.
func (g *group) change(mem *member, change func()) {
	g.count(mem, -1)
	change()
	g.count(mem, 1)
}

func (g *group) addPending(id string, session time.Duration) {
	p := &pendingMember{bytes: memberCost + len(id)}
	p.timer.fire = func() { g.pendingDue(id) }
	g.pending[id] = p
	g.grow(p.bytes)
	g.m.timers.set(&p.timer, g.m.now.Add(session))
}

func (g *group) removePending(id string) {
	p := g.pending[id]
	delete(g.pending, id)
	g.grow(-p.bytes)
	g.m.timers.stop(&p.timer)
}

// replyJoin responds to a member's waiting JoinGroup, if any.
func (g *group) replyJoin(mem *member, body Joined) {
	if mem.join == 0 {
		return
	}
	g.reply(mem.join, body)
	mem.join = 0
	g.awaiting--
}

// replySync responds to a member's waiting SyncGroup, if any.
func (g *group) replySync(mem *member, body Synced) bool {
	if mem.sync == 0 {
		return false
	}
	g.reply(mem.sync, body)
	mem.sync = 0
	return true
}

func (g *group) setUnsynced(mem *member, unsynced bool) {
	if mem.unsynced == unsynced {
		return
	}
	mem.unsynced = unsynced
	if unsynced {
		g.unsynced++
	} else {
		g.unsynced--
	}
}

// renew restarts a member's session timer.
func (g *group) renew(mem *member) { g.m.timers.set(&mem.timer, g.m.now.Add(mem.session)) }

// rebalanceTimeout returns the longest rebalance timeout of any member.
func (g *group) rebalanceTimeout() (longest time.Duration) {
	for _, mem := range g.members {
		longest = max(longest, mem.rebalance)
	}
	return longest
}

// allJoined reports whether all members have joined and none is pending.
func (g *group) allJoined() bool { return g.awaiting == len(g.members) && len(g.pending) == 0 }

// nextGeneration increments the generation, wrapping to 1.
func (g *group) nextGeneration() { g.generation = nextEpoch(g.generation) }
