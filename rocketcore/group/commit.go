package group

import (
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

// Commit identifies the sender of an OffsetCommit request.
type Commit struct {
	Group, Member, Instance string
	Generation              int32           // -1: the sender is not a member
	Queues                  []message.Queue // the queues being committed
	// HasOffsets means that the group has committed offsets, so it exists even without other state.
	HasOffsets bool
	// KnowsUnknownGroup means that the client supports ErrUnknownGroup (version 9, KIP-848).
	KnowsUnknownGroup bool
	// Transaction defers the offsets until the transaction commits. If nil, they take effect immediately.
	Transaction *Transaction
}

// Commit checks that the sender may commit offsets, and renews its session. Non-members, such as admin tools and
// consumers with manual assignment, may commit while the group is empty. Within a transaction they may commit in any
// group state, because old producers do not identify the member.
func (m *Machine) Commit(now time.Time, c *Commit) error {
	m.now = now
	if len(c.Group) > maxNameBytes {
		return ErrInvalidGroup
	}
	g := m.groups[c.Group]
	outsider := c.Generation < 0
	switch {
	case g == nil && outsider, g != nil && g.state == Empty && outsider:
		return nil
	case g == nil && c.HasOffsets:
		return ErrUnknownMember
	case g == nil && c.KnowsUnknownGroup:
		return ErrUnknownGroup
	case g == nil:
		return ErrIllegalGeneration
	case outsider && c.Member == "" && c.Instance == "":
		if c.Transaction != nil {
			return nil
		}
		return ErrUnknownMember
	}
	if g.consumer != nil {
		return g.consumer.commit(c)
	}
	mem, err := g.find(c.Member, c.Instance)
	switch {
	case err != nil:
		return err
	case c.Generation != g.generation:
		return ErrIllegalGeneration
	case g.state == CompletingRebalance && c.Transaction == nil:
		return ErrRebalanceInProgress
	}
	if !mem.isNew {
		g.renew(mem)
	}
	return nil
}

// commit checks that a consumer group member may commit. A member with an older epoch may commit partitions that it has
// owned since that epoch.
func (c *consumerGroup) commit(from *Commit) error {
	mem := c.byID[from.Member]
	if mem == nil {
		return ErrUnknownMember
	}
	stale := from.Generation > mem.epoch || from.Generation < mem.epoch && (len(from.Queues) == 0 ||
		slices.ContainsFunc(from.Queues, func(q message.Queue) bool { return !mem.hasSince(q, from.Generation) }))
	if mem.classic != nil {
		if stale {
			return ErrIllegalGeneration
		}
		c.renew(mem, 0)
	}
	if stale {
		return fmt.Errorf("%w: expected %d, got %d", ErrStaleEpoch, mem.epoch, from.Generation)
	}
	return nil
}

// CheckFetch checks that a consumer group member may fetch offsets: it must send its current epoch. A request without a
// member is always allowed.
func (m *Machine) CheckFetch(name, member string, epoch int32) error {
	g := m.groups[name]
	if g == nil || g.consumer == nil || member == "" && epoch < 0 {
		return nil
	}
	switch mem := g.consumer.byID[member]; {
	case mem == nil:
		return ErrUnknownMember
	case mem.epoch != epoch && mem.classic != nil:
		return ErrIllegalGeneration
	case mem.epoch != epoch:
		return fmt.Errorf("%w: expected %d, got %d", ErrStaleEpoch, mem.epoch, epoch)
	}
	return nil
}
