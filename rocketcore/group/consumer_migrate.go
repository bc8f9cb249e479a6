package group

import (
	"fmt"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// Online migration between the group protocols (KIP-848, group.consumer.migration.policy). The first consumer protocol
// member converts a classic group to a consumer group, keeping its members. When the last such member leaves, the group
// becomes a classic group again. An empty group adopts the protocol of the next member that joins.

// Migration policies.
const (
	MigrateBoth = "bidirectional"
	MigrateUp   = "upgrade"
	MigrateDown = "downgrade"
	MigrateNone = "disabled"
)

var migrations = []string{MigrateBoth, MigrateUp, MigrateDown, MigrateNone}

// upgrade converts a classic group to a consumer group for a joining member.
func (g *group) upgrade(h *ConsumerHeartbeat) error {
	c := newConsumerGroup(g)
	c.share = h.Share
	c.epoch, c.assigned = g.generation, g.generation
	c.gone = g.leftover
	if g.state != Empty {
		if err := g.canUpgrade(h); err != nil {
			return err
		}
		owned := make([][]message.Queue, len(g.members))
		for i, mem := range g.members {
			var err error
			if owned[i], err = c.adopt(mem, h.Metadata); err != nil {
				return err
			}
		}
		for i, mem := range c.members {
			// it may not have received its assignment yet, and still consume its old partitions
			c.assumeOwned(mem, owned[i])
		}
		g.note("converted to the consumer protocol")
	}
	for id := range g.pending {
		g.removePending(id) // they may join with their assigned ids
	}
	g.m.timers.stop(&g.joinTimer)
	g.m.timers.stop(&g.syncTimer)
	for _, mem := range slices.Clone(g.members) {
		g.replyJoin(mem, Joined{Err: ErrRebalanceInProgress, Member: mem.id})
		g.replySync(mem, Synced{Err: ErrRebalanceInProgress})
		g.remove(mem)
	}
	g.leftover = nil
	g.initial = false
	g.protocolType = c.protocolType()
	g.protocol = ""
	g.leader = ""
	g.consumer = c
	for _, mem := range c.members {
		c.enlist(mem)
		c.renew(mem, 0)
		g.grow(mem.size())
	}
	if len(c.members) > 0 {
		g.enter(Stable)
	} else if g.state != Empty { // it had only pending members
		g.enter(Empty)
	}
	c.dirty = true
	return nil
}

func (g *group) canUpgrade(h *ConsumerHeartbeat) error {
	switch allowed := g.m.opts.Migration; {
	case allowed != MigrateBoth && allowed != MigrateUp:
		return fmt.Errorf("%w: the group uses the classic protocol, and group.consumer.migration.policy is %s",
			ErrUnknownGroup, allowed)
	case g.protocolType != ConsumerType:
		return fmt.Errorf("%w: the group has protocol type %s", ErrUnknownGroup, clip(g.protocolType))
	case len(g.members) >= g.m.opts.MaxConsumers, g.exceeds(g.bytes + h.size()):
		return ErrGroupFull
	}
	return nil
}

// adopt converts a member of a classic group, keeping its partitions.
//
// It returns the partitions that the member reported as owned in its last join.
func (c *consumerGroup) adopt(from *member, topics Topics) (owned []message.Queue, err error) {
	metadata, _ := from.metadata(c.g.protocol)
	if c.g.protocol == "" { // the group has had no assignment yet
		metadata = from.protocols[0].Metadata
	}
	s, ok := readEmbedded(metadata, topics)
	if !ok || max(len(from.id), len(from.instance)) > maxMemberIDBytes {
		return nil, fmt.Errorf("%w: cannot decode the subscription of member %s", ErrUnknownGroup, clip(from.id))
	}
	mem := &consumerMember{
		id: from.id, instance: from.instance, rack: s.rack, clientID: from.clientID, clientHost: from.clientHost,
		rebalance: from.rebalance,
		classic:   &classicMember{from.session, from.protocols}, epoch: c.epoch, previous: c.epoch, dirty: true,
	}
	mem.subscribe(s.topics)
	switch {
	case from.held != nil:
		c.assumeOwned(mem, from.held)
	case c.g.state != CompletingRebalance && from.join == 0: // otherwise the member has rejoined since that assignment
		c.assumeOwned(mem, readAssignment(from.assignment, topics))
	}
	c.members = append(c.members, mem)
	return s.owned.Queues, nil
}

// assumeOwned records a member as the owner of those queues that have no other owner.
func (c *consumerGroup) assumeOwned(mem *consumerMember, queues []message.Queue) {
	for _, q := range queues {
		if c.held[q] == nil {
			c.held[q] = mem
			mem.has = append(mem.has, ownedPartition{q, c.epoch})
		}
	}
	slices.SortFunc(mem.has, func(a, b ownedPartition) int { return a.Compare(b.Queue) })
	mem.target = queuesHeld(mem.has)
}

// downgrade converts a consumer group that has only classic members to a classic group, and starts a rebalance. It
// returns false if the group is not converted.
//
// Nothing is stored until the members have joined. After a crash the consumer group is loaded as it was, and the
// departed member is removed again.
func (c *consumerGroup) downgrade(reason string) bool {
	g := c.g
	allowed := g.m.opts.Migration == MigrateBoth || g.m.opts.Migration == MigrateDown
	if !allowed || len(c.members) == 0 || len(c.members) > g.m.opts.MaxMembers ||
		slices.ContainsFunc(c.members, func(mem *consumerMember) bool { return mem.classic == nil }) {
		return false
	}
	g.note("converted to the classic protocol")
	members := c.members
	c.close()
	for _, mem := range members {
		g.add(&member{
			id: mem.id, instance: mem.instance, clientID: mem.clientID, clientHost: mem.clientHost,
			session:   mem.classic.session,
			rebalance: mem.rebalance, protocols: mem.classic.protocols,
			held: queuesHeld(slices.Concat(mem.has, mem.revoking)),
		})
		g.renew(g.byID[mem.id])
	}
	g.protocol = g.choose()
	g.enter(Stable)
	g.prepare(reason)
	return true
}

// close turns the group into an empty classic group.
func (c *consumerGroup) close() {
	g := c.g
	for _, mem := range c.members {
		c.delist(mem)
		g.grow(-mem.size())
		c.gone = append(c.gone, mem.id)
	}
	g.leftover = c.gone
	g.generation = c.epoch
	g.consumer = nil
	g.topics = subscription{known: true}
	g.enter(Empty)
}

// hasSince reports whether a member has owned a partition since epoch or earlier.
func (mem *consumerMember) hasSince(q message.Queue, epoch int32) bool {
	for _, held := range [][]ownedPartition{mem.has, mem.revoking} {
		if i, has := slices.BinarySearchFunc(held, q, func(h ownedPartition, q message.Queue) int {
			return h.Compare(q)
		}); has {
			return held[i].since <= epoch
		}
	}
	return false
}
