package group

import (
	"slices"
	"time"

	"github.com/duolog/duolog/rocketcore/group/assignor"
	"github.com/duolog/duolog/rocketcore/message"
)

// consumerGroup is the state of a group that uses the consumer protocol (KIP-848). The coordinator computes target
// assignments, and each member reconciles independently: it first revokes partitions, then acquires those that other
// members have revoked. Members keep consuming their unchanged partitions during a rebalance.
//
// The group may also have classic protocol members; see consumer_classic.go.
//
// A share group (KIP-932) uses the same type. Its members acquire individual records, so a partition may have several
// members and needs no revocation.
//
// Invariant: except in a share group, held contains exactly the partitions in the members' has and revoking lists, so
// no partition is ever assigned to two members.
type consumerGroup struct {
	g        *group
	share    bool  // true for a share group
	epoch    int32 // group epoch; increases when members, subscriptions or topics change
	assigned int32 // epoch of the target assignment; never decreases
	assignor string
	digest   uint64 // hash of the subscribed topics at the start of the epoch
	seen     uint64 // topics version last compared with digest; 0: none since loading
	viewer   Viewer // the first viewer since loading; used for members that have not sent a heartbeat yet

	assignedAt         time.Time     // when the targets were computed; zero after the group was empty or loaded
	assignmentInterval time.Duration // minimum time between two assignments

	members []*consumerMember // in join order
	byID    map[string]*consumerMember
	static  map[string]*consumerMember // by instance id
	held    map[message.Queue]*consumerMember

	dirty bool     // the group record must be written
	gone  []string // members whose records must be deleted
}

// consumerMember is a member of a consumer group or share group. It is owned by its group.
type consumerMember struct {
	id, instance, rack   string // instance is "" for a dynamic member
	clientID, clientHost string
	rebalance            time.Duration // time limit for revoking partitions
	topics               []string      // sorted
	regex                string
	viewer               Viewer         // from its last heartbeat; not stored
	assignor             string         // preferred assignor; "" for none
	classic              *classicMember // nil for a consumer protocol member

	epoch    int32 // member epoch; leftForNow for a static member that left temporarily
	previous int32
	phase    phase
	has      []ownedPartition // sorted, as are the next two
	revoking []ownedPartition // pending revocation, not yet confirmed by the member
	target   []message.Queue

	session timer
	late    timer // deadline for its next reconciliation step
	dirty   bool
}

// classicMember holds the additional state of a classic protocol member.
type classicMember struct {
	session   time.Duration
	protocols []Protocol
}

// ownedPartition is a partition that a member owns.
type ownedPartition struct {
	message.Queue
	since int32 // member epoch at which it was assigned
}

// phase is a member's reconciliation state.
type phase uint8

const (
	reconciled phase = iota // owns its full assignment as of its epoch
	revoking                // must revoke partitions before it gets new ones
	acquiring               // at the target epoch, but other members still own some of its partitions
)

// leftForNow is the epoch of a static member that has left temporarily.
const leftForNow = -2

func newConsumerGroup(g *group) *consumerGroup {
	return &consumerGroup{
		g: g, byID: map[string]*consumerMember{}, static: map[string]*consumerMember{},
		held: map[message.Queue]*consumerMember{},
	}
}

// state returns the group's state.
func (c *consumerGroup) state() State {
	switch {
	case len(c.members) == 0:
		return Empty
	case c.share:
		return Stable
	case c.epoch > c.assigned:
		return Assigning
	case slices.ContainsFunc(c.members, func(mem *consumerMember) bool {
		return mem.phase != reconciled || mem.epoch != c.assigned
	}):
		return Reconciling
	}
	return Stable
}

// add adds a member.
func (c *consumerGroup) add(mem *consumerMember) {
	if c.g.state == Empty {
		c.g.enter(Stable)
	}
	c.members = append(c.members, mem)
	c.enlist(mem)
	c.g.grow(mem.size())
	mem.dirty = true
}

// enlist indexes a member by its ids and partitions, and sets up its timers.
func (c *consumerGroup) enlist(mem *consumerMember) {
	mem.session.fire = func() { c.fence(mem, "member "+mem.id+" session expired") }
	mem.late.fire = func() { c.fence(mem, "member "+mem.id+" exceeded the rebalance timeout") }
	c.byID[mem.id] = mem
	c.g.m.byClient.add(mem, c.g)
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

// remove removes a member and frees its partitions. The caller bumps the epoch.
func (c *consumerGroup) remove(mem *consumerMember) {
	c.delist(mem)
	c.g.grow(-mem.size())
	c.members = slices.DeleteFunc(c.members, func(o *consumerMember) bool { return o == mem })
	c.gone = append(c.gone, mem.id)
	if len(c.members) == 0 {
		c.g.enter(Empty)
		c.g.topics = subscription{known: true}
		c.assignedAt = time.Time{} // the next member gets its assignment without delay
	}
}

func (c *consumerGroup) delist(mem *consumerMember) {
	c.g.m.timers.stop(&mem.session)
	c.g.m.timers.stop(&mem.late)
	delete(c.byID, mem.id)
	c.g.m.byClient.remove(mem)
	if c.static[mem.instance] == mem {
		delete(c.static, mem.instance)
	}
	c.release(mem, mem.has)
	c.release(mem, mem.revoking)
}

// release frees partitions that mem owns.
func (c *consumerGroup) release(mem *consumerMember, partitions []ownedPartition) {
	for _, h := range partitions {
		if c.held[h.Queue] == mem {
			delete(c.held, h.Queue)
		}
	}
}

// fence removes a member that has left, timed out, or failed to reconcile in time.
func (c *consumerGroup) fence(mem *consumerMember, reason string) {
	c.g.note(reason)
	c.remove(mem)
	if !c.downgrade(reason) {
		c.bump() // the other members learn of it in their next heartbeats
		c.store()
	}
}

func (c *consumerGroup) bump() {
	c.epoch = nextEpoch(c.epoch)
	c.dirty = true
}

// refresh bumps the epoch if subscriptions or topics have changed, and computes a new target assignment. Within the
// assignment interval, members keep their targets and get the new ones in a later heartbeat (KIP-1263).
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

// due reports whether the current epoch needs a target assignment and the assignment interval has passed.
func (c *consumerGroup) due() bool { return c.epoch != c.assigned && c.pause() <= 0 }

// pause returns the remaining time of the assignment interval.
func (c *consumerGroup) pause() time.Duration {
	return c.assignedAt.Add(c.assignmentInterval).Sub(c.g.m.now)
}

// assign computes the target assignment for the current epoch.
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
	c.assigned = c.epoch
	c.assignedAt = c.g.m.now
	c.dirty = true
	c.g.m.out.Assignments++
}

// simpleAssignor is the name of the only assignor for share groups.
const simpleAssignor = "simple"

// preferred returns the assignor that most members prefer. Ties go to the first one in the configured list.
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

// size is a member's contribution to the group's size limit. Partitions are not counted: the cluster limits their
// number, and each has one owner.
func (mem *consumerMember) size() int {
	n := memberCost + len(mem.id) + len(mem.instance) + len(mem.rack) + len(mem.clientID) + len(mem.clientHost) +
		len(mem.regex) + len(mem.assignor)
	for _, t := range mem.topics {
		n += 16 + len(t)
	}
	if mem.classic != nil {
		n += protocolBytes(mem.classic.protocols)
	}
	return n
}
