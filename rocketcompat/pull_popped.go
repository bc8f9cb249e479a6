package rocketcompat

import (
	"context"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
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

// afterPop determines the offset up to which a pull must skip messages that its group has acknowledged.
func (f *Front) afterPop(ctx context.Context, p *puller) error {
	leases, ok := p.store.LeaseProgress(p.Group, p.queue)
	if !ok || leases.InFlight == 0 || message.Offset(p.Offset) >= leases.Next ||
		f.clients.model(p.Session, p.Group) == remoting.Broadcasting {
		return nil
	}
	now := f.now()
	g := f.pops.group(popKey{p.Group, p.topic.ID, p.shard.ID}, now)
	if err := g.enter(ctx); err != nil {
		return err
	}
	defer g.leave()
	last := g.pulled[p.queue]
	last.again = last.again || message.Offset(p.Offset) < leases.Acknowledged
	if p.Offset < last.offset || now.Sub(last.checked) >= popCheckInterval {
		// a rewind may mean that the offset was reset
		offsets, err := f.committedOffsets(ctx, p.Group)
		if err != nil {
			return err
		}
		c := offsets[p.queue]
		if c == nil {
			return nil // an operator deleted the offset
		}
		if err := f.reconcilePulled(ctx, g, &p.resolvedQueue, p.Group, c); err != nil {
			return err
		}
		leases, _ = p.store.LeaseProgress(p.Group, p.queue)
		last.checked = now
	}
	last.offset = p.Offset
	if g.pulled[p.queue] = last; leases.InFlight > 0 && !last.again {
		p.popped = leases.Next
	}
	return nil
}

// reconcilePulled moves a group's leases in a queue to its committed offset. An offset that is not marked as leased
// drops the lease state: either an operator reset the group, or the group has pulled all popped messages. The caller
// must hold the group's turn.
func (f *Front) reconcilePulled(
	ctx context.Context, g *popGroup, at *resolvedQueue, group string, c *queueOffset,
) error {
	if c.Leased {
		return f.reconcileQueue(ctx, at, group, c)
	}
	delete(g.checked, at.queue)
	return at.store.SeekLeases(ctx, group, at.queue, rocketcore.Forget, 0)
}

// isAcknowledged reports whether the group has acknowledged a popped message and, if not, its delivery count.
func (p *puller) isAcknowledged(offset message.Offset) (times int32, settled bool) {
	if offset >= p.popped {
		return 0, false
	}
	n, open := p.store.DeliveryCount(p.Group, p.queue, offset)
	return int32(n), !open
}
