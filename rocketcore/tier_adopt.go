package rocketcore

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// TieredRange is a range of a queue's offsets in one object.
type TieredRange = tiered.Range

// Ranges returns the remote part of a queue, in offset order. The first range may begin below the queue's start.
// Errors: ErrUnknownQueue.
func (x *Tiers) Ranges(q message.Queue) (ranges []TieredRange, err error) {
	s := x.store
	v, err := s.machine.view(q)
	if remote := s.machine.remote(&v); err == nil && remote != nil {
		for _, r := range remote.Ranges {
			ranges = append(ranges, *r)
		}
	}
	return ranges, err
}

// VerifiedRanges returns the leading ranges of a queue that another shard can adopt without losing a good copy: those
// that are evicted, and those that are intact in the store. It verifies about one object's worth of them.
func (x *Tiers) VerifiedRanges(ctx context.Context, q message.Queue, ranges []TieredRange) []TieredRange {
	s := x.store
	v, err := s.machine.view(q)
	if err != nil {
		return nil
	}
	downloaded := int64(0)
	for i, r := range ranges {
		if r.To <= v.evicted.Until {
			continue
		}
		if s.cfg.Tier.Tier == nil || s.cfg.Tier.Prefix() == "" || downloaded >= s.cfg.Tier.options.ObjectBytes {
			return ranges[:i]
		}
		damage, err := s.findDamage(ctx, []tiered.Placed{{Queue: q, Range: r}})
		if err != nil || len(damage) > 0 {
			return ranges[:i]
		}
		downloaded += r.StoredBytes()
	}
	return ranges
}

// AdoptRanges makes another shard's TieredRanges the content of a queue without local records, from offset start on.
// The queue then ends where the last range does. No data is copied: the objects are kept as long as any shard names
// them. The call can be repeated. Errors: ErrUnknownQueue, ErrOffsetOutOfRange if the ranges do not continue the queue,
// and the log's errors.
func (x *Tiers) AdoptRanges(ctx context.Context, q message.Queue, start message.Offset, ranges []TieredRange) error {
	s := x.store
	if len(ranges) == 0 {
		return nil
	}
	for rest := ranges; len(rest) > 0; {
		n, span := 1, rest[0].Span
		for ; n < min(len(rest), s.rangesPerCommand(len(rest[0].Object))) && span+rest[n].Span <= tiered.MaxSpan; n++ {
			span += rest[n].Span
		}
		if _, err := s.commitLog.run(ctx, &state.AdoptRanges{Queue: q, Ranges: rest[:n]}); err != nil {
			return fmt.Errorf("adopt offsets %d to %d of queue %s: %w", rest[0].From, rest[n-1].To, q, err)
		}
		rest = rest[n:]
	}
	_, err := s.Queues().Trim(ctx, q, min(start, ranges[len(ranges)-1].To))
	return err
}

// rangesPerCommand limits the ranges in one command, given the length of an object's name.
func (s *Store) rangesPerCommand(nameBytes int) int {
	return max(min(s.options.Log.CommandBytes/2/(tiered.RangeBytes+32+nameBytes), 4096), 1)
}
