package lease

import (
	"context"
	"time"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/route"
)

// A group that switches from POP back to pull resumes at its first unacknowledged message. Up to the last popped
// offset, it receives only unacknowledged messages. Offsets committed in that range acknowledge the messages, as with
// POP.

// pulledQueue is the pull state of a queue from which the group has popped messages.
type pulledQueue struct {
	offset  int64     // of the latest pull
	checked time.Time // when the committed offset was last checked
	again   bool      // a consumer rewound below the acknowledged offset and must get every message again
}

// LeasedEnd returns the offset up to which a pull from offset must skip the messages that its group has acknowledged.
// broadcasting reports whether the consumer ignores its group's progress.
func (m *Manager) LeasedEnd(
	ctx context.Context, at *route.Queue, group string, offset int64, broadcasting func() bool,
) (message.Offset, error) {
	leases, ok := at.Store.Leases().Progress(group, at.Queue)
	if !ok || leases.InFlight == 0 || message.Offset(offset) >= leases.Next || broadcasting() {
		return 0, nil
	}
	now := m.env.Now()
	g := m.group(progressKey{group, at.Topic.ID, at.Shard.ID}, now)
	if err := g.enter(ctx); err != nil {
		return 0, err
	}
	defer g.leave()
	last := g.pulled[at.Queue]
	last.again = last.again || message.Offset(offset) < leases.Acknowledged
	if offset < last.offset || now.Sub(last.checked) >= checkInterval {
		// a rewind may mean that the offset was reset
		committed, err := m.offsets.Committed(ctx, group)
		if err != nil {
			return 0, err
		}
		c := committed[at.Queue]
		if c == nil {
			return 0, nil // an operator deleted the offset
		}
		if err := m.reconcilePulled(ctx, g, at, group, c); err != nil {
			return 0, err
		}
		leases, _ = at.Store.Leases().Progress(group, at.Queue)
		last.checked = now
	}
	last.offset = offset
	g.pulled[at.Queue] = last
	if leases.InFlight > 0 && !last.again {
		return leases.Next, nil
	}
	return 0, nil
}

// reconcilePulled moves a group's leases in a queue to its committed offset. An offset that is not marked as leased
// drops the lease state: either an operator reset the group, or the group has pulled all popped messages. The caller
// must hold the group's turn.
func (m *Manager) reconcilePulled(
	ctx context.Context, g *progress, at *route.Queue, group string, c *offsets.Offset,
) error {
	if c.Leased {
		return m.reconcileQueue(ctx, at, group, c)
	}
	delete(g.checked, at.Queue)
	return at.Store.Leases().Seek(ctx, group, at.Queue, rocketcore.Forget, 0)
}

// CommitPulled commits a pull consumer's offset asynchronously. Without rewind it never lowers the offset, because a
// pull may come from a consumer that has lost the queue and does not know it yet.
func (m *Manager) CommitPulled(at *route.Queue, group string, offset int64, rewind bool) error {
	store, err := m.offsets.Of(group)
	if err != nil || m.offsets.Resets.Voids(group, at.Queue, offset) { // the commit predates a reset
		return err
	}
	item := rocketcore.CommittedOffset{
		Queue: at.Queue, Offset: message.Offset(offset), LeaderEpoch: -1, Rewind: rewind,
		FromLeases: !rewind && m.FollowsLeases(at, group, offset),
	}
	store.CommitLater(group, item)
	if item.FromLeases {
		m.group(progressKey{group, at.Topic.ID, at.Shard.ID}, m.env.Now()).pulledOn.Store(true)
	}
	return nil
}
