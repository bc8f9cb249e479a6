package tiering

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// Ranges returns the remote part of a queue, in offset order. The first range may begin below the queue's start.
// Errors: ErrUnknownQueue.
func (m *Manager) Ranges(q message.Queue) (ranges []tiered.Range, err error) {
	v, err := m.cfg.Shard.View(q)
	if remote := m.cfg.Shard.Remote(v.ID); err == nil && remote != nil {
		for _, r := range remote.Ranges {
			ranges = append(ranges, *r)
		}
	}
	return ranges, err
}

// VerifiedRanges returns the leading ranges of a queue that another shard can adopt without losing a good copy: those
// that are evicted, and those that are intact in the store. It verifies about one object's worth of them.
func (m *Manager) VerifiedRanges(ctx context.Context, q message.Queue, ranges []tiered.Range) []tiered.Range {
	v, err := m.cfg.Shard.View(q)
	if err != nil {
		return nil
	}
	downloaded := int64(0)
	for i, r := range ranges {
		if r.To <= v.Evicted.Until {
			continue
		}
		canVerify := m.cfg.Pool != nil && m.cfg.Prefix() != ""
		if !canVerify || downloaded >= m.cfg.Pool.options.ObjectBytes {
			return ranges[:i]
		}
		damage, err := m.findDamage(ctx, []tiered.Placed{{Queue: q, Range: r}})
		if err != nil || len(damage) > 0 {
			return ranges[:i]
		}
		downloaded += r.StoredBytes()
	}
	return ranges
}

// AdoptRanges makes another shard's Ranges the content of a queue without local records, from offset start on.
// The queue then ends where the last range does. No data is copied: the objects are kept as long as any shard names
// them. The call can be repeated. Errors: ErrUnknownQueue, ErrOffsetOutOfRange if the ranges do not continue the queue,
// and the log's errors.
func (m *Manager) AdoptRanges(ctx context.Context, q message.Queue, start message.Offset, ranges []tiered.Range) error {
	if len(ranges) == 0 {
		return nil
	}
	for rest := ranges; len(rest) > 0; {
		n, span := 1, rest[0].Span
		for ; n < min(len(rest), m.rangesPerCommand(len(rest[0].Object))) && span+rest[n].Span <= tiered.MaxSpan; n++ {
			span += rest[n].Span
		}
		if err := m.cfg.Log.Run(ctx, &state.AdoptRanges{Queue: q, Ranges: rest[:n]}); err != nil {
			return fmt.Errorf("adopt offsets %d to %d of queue %s: %w", rest[0].From, rest[n-1].To, q, err)
		}
		rest = rest[n:]
	}
	return m.cfg.Log.Trim(ctx, q, min(start, ranges[len(ranges)-1].To))
}
