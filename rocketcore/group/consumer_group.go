package group

import (
	"slices"
	"time"

	"github.com/duolog/duolog/rocketcore/group/assignor"
	"github.com/duolog/duolog/rocketcore/message"
)

// consumerGroup is what is known of a group whose members follow the consumer protocol (KIP-848). The coordinator assigns, and each member goes over to
// its new assignment by itself: what it shall give up first, then what others have given up. So a rebalance stops nobody who keeps
// what he has.
//
// Members that speak the classic protocol may be among them; see consumer_classic.go.
//
// A share group (KIP-932) is one, too, whose members get records one by one: a partition may have several of them, and nothing has to be given up
// before others get it.
//
// Invariant: held has exactly the partitions in has and revoking of the members, unless they share. So no partition is ever given to two.
type consumerGroup struct {
	g        *group
	share    bool  // it is a share group
	epoch    int32 // rises when members, their subscriptions or the topics change
	assigned int32 // the epoch for which the targets were made; it never falls
	assignor string
	digest   uint64 // of the topics for which the epoch began
	seen     uint64 // the version of the topics that was compared with that; 0: none since the group was loaded
	viewer   Viewer // the first since the group was loaded; it stands in for members that were not heard yet

	assignedAt         time.Time     // when the targets were made; zero if the group was empty since, or loaded
	assignmentInterval time.Duration // for how long they stay

	members []*consumerMember // in the order in which they came
	byID    map[string]*consumerMember
	static  map[string]*consumerMember // by instance id
	held    map[message.Queue]*consumerMember

	dirty bool     // the group's own record must be written
	gone  []string // members whose records must be deleted
}

// consumerMember is a member. Owned by its group.
type consumerMember struct {
	id, instance, rack   string // instance "" for a dynamic member
	clientID, clientHost string
	rebalance            time.Duration // how long it may take to give partitions up
	topics               []string      // in order
	regex                string
	viewer               Viewer         // of its last heartbeat; not stored
	assignor             string         // that it prefers; "" for none
	classic              *classicMember // nil: it speaks the consumer protocol

	epoch    int32 // the assignment that it has come to; leftForNow: a static member that will be back
	previous int32
	phase    phase
	has      []holding // in order, like the next two
	revoking []holding // it was told to give them up, and has not said that it did
	target   []message.Queue

	session timer
	late    timer // ends the time for its next step
	dirty   bool
}

// classicMember is what a member that speaks the classic protocol brings besides.
type classicMember struct {
	session   time.Duration
	protocols []Protocol
}

// holding is a partition that a member has.
type holding struct {
	message.Queue
	since int32 // the member epoch with which it came
}

// phase is how a member stands to its target.
type phase uint8

const (
	reconciled phase = iota // it has what it should have as of its epoch
	revoking                // it must give partitions up before it gets others
	acquiring               // it is at the targets' epoch, and others still have some of its partitions
)

// leftForNow is the epoch of a static member that has left and will be back.
const leftForNow = -2

func newConsumerGroup(g *group) *consumerGroup {
	return &consumerGroup{g: g, byID: map[string]*consumerMember{}, static: map[string]*consumerMember{}, held: map[message.Queue]*consumerMember{}}
}

// state is the group's.
func (c *consumerGroup) state() State {
	switch {
	case len(c.members) == 0:
		return Empty
	case c.share:
		return Stable
	case c.epoch > c.assigned:
		return Assigning
	case slices.ContainsFunc(c.members, func(mem *consumerMember) bool { return mem.phase != reconciled || mem.epoch != c.assigned }):
		return Reconciling
	}
	return Stable
}

// add takes a member in.
func (c *consumerGroup) add(mem *consumerMember) {
	if c.g.state == Empty {
		c.g.enter(Stable)
	}
	c.members = append(c.members, mem)
	c.enlist(mem)
	c.g.bytes += mem.size()
	mem.dirty = true
}

// enlist makes a member known by its ids and by what it has.
func (c *consumerGroup) enlist(mem *consumerMember) {
	mem.session.fire = func() { c.fence(mem, "session of member "+mem.id+" has ended") }
	mem.late.fire = func() { c.fence(mem, "member "+mem.id+" did not take part in the rebalance in time") }
	c.byID[mem.id] = mem
	if mem.instance != "" {
		c.static[mem.instance] = mem
	}
	if c.share {
		return
	}
	for _, h := range slices.Concat(mem.has, mem.revoking) {
		c.held[h.Queue] = mem
	}
}

// remove takes a member out; its partitions are free. The caller begins a new epoch.
func (c *consumerGroup) remove(mem *consumerMember) {
	c.delist(mem)
	c.g.bytes -= mem.size()
	c.members = slices.DeleteFunc(c.members, func(o *consumerMember) bool { return o == mem })
	c.gone = append(c.gone, mem.id)
	if len(c.members) == 0 {
		c.g.enter(Empty)
		c.g.topics = subscription{known: true}
		c.assignedAt = time.Time{} // whoever comes next gets everything at once
	}
}

func (c *consumerGroup) delist(mem *consumerMember) {
	c.g.m.timers.stop(&mem.session)
	c.g.m.timers.stop(&mem.late)
	delete(c.byID, mem.id)
	if c.static[mem.instance] == mem {
		delete(c.static, mem.instance)
	}
	c.release(mem, mem.has)
	c.release(mem, mem.revoking)
}

// release frees partitions.
func (c *consumerGroup) release(mem *consumerMember, what []holding) {
	for _, h := range what {
		if c.held[h.Queue] == mem {
			delete(c.held, h.Queue)
		}
	}
}

// fence removes a member that was not heard of, or not with what was awaited.
func (c *consumerGroup) fence(mem *consumerMember, why string) {
	c.g.note(why)
	c.remove(mem)
	if !c.downgrade(why) {
		c.bump() // the others hear of it with their next heartbeats
		c.store()
	}
}

func (c *consumerGroup) bump() {
	c.epoch = nextEpoch(c.epoch)
	c.dirty = true
}

// refresh begins a new epoch if subscriptions have changed, or topics, and shares out for it, unless that was done a moment ago: then the members keep
// their targets, and one of their next heartbeats brings new ones (KIP-1263).
func (c *consumerGroup) refresh(topics Topics, changed bool) {
	if !changed && c.seen == topics.Version() && !c.due() {
		return
	}
	s := c.subscriptions(topics)
	c.seen, c.g.topics = topics.Version(), subscription{known: true, topics: s.names}
	if changed || s.digest != c.digest {
		c.bump()
		c.digest = s.digest
	}
	if c.due() {
		c.assign(s)
	}
}

// due says that targets for the present epoch are missing and may be made.
func (c *consumerGroup) due() bool { return c.epoch != c.assigned && c.pause() <= 0 }

// pause is how long the targets must still stay as they are.
func (c *consumerGroup) pause() time.Duration {
	return c.assignedAt.Add(c.assignmentInterval).Sub(c.g.m.now)
}

// assign makes the members' targets for the present epoch.
func (c *consumerGroup) assign(s *subscriptions) {
	c.assignor = c.preferred()
	share := assignor.Simple
	if !c.share {
		share = assignor.ByName[c.assignor]
	}
	members := make([]assignor.Member, len(c.members))
	for i, mem := range c.members {
		members[i] = assignor.Member{ID: mem.id, Instance: mem.instance, Topics: s.members[i], Has: mem.target}
	}
	for i, target := range share(s.topics, members) {
		if mem := c.members[i]; !slices.Equal(mem.target, target) {
			mem.target, mem.dirty = target, true
		}
	}
	c.assigned, c.assignedAt, c.dirty = c.epoch, c.g.m.now, true
	c.g.m.out.Assignments++
}

// simpleAssignor is the name of that of share groups, which have no other.
const simpleAssignor = "simple"

// preferred is the assignor that most members prefer who prefer one; of those with as many votes the first that is allowed.
func (c *consumerGroup) preferred() string {
	if c.share {
		return simpleAssignor
	}
	allowed := c.g.m.opts.assignors()
	votes := make([]int, len(allowed))
	for _, mem := range c.members {
		if i := slices.Index(allowed, mem.assignor); i >= 0 {
			votes[i]++
		}
	}
	return allowed[slices.Index(votes, slices.Max(votes))]
}

// size is what a member counts for the bound of a group. Partitions don't count: they are as many as the cluster has, and each has one member.
func (mem *consumerMember) size() int {
	n := memberCost + len(mem.id) + len(mem.instance) + len(mem.rack) + len(mem.clientID) + len(mem.clientHost) + len(mem.regex) + len(mem.assignor)
	for _, t := range mem.topics {
		n += 16 + len(t)
	}
	if mem.classic != nil {
		n += protocolBytes(mem.classic.protocols)
	}
	return n
}
