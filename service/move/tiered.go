package move

import (
	"context"
	"slices"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// The part of a partition that is in the object store is not copied: the target adopts the source's references to it.

// maxRanges limits the references in one response.
const maxRanges = 2048

// tiered returns the source's ranges that continue at an offset, and the leader epochs of their records.
func (src *source) tiered(
	ctx context.Context, q message.Queue, from message.Offset,
) ([]rocketcore.TieredRange, []rocketcore.EpochStart) {
	ranges, _ := src.store.Tiers().Ranges(q) // without them, the records are copied
	ranges = slices.DeleteFunc(ranges, func(r rocketcore.TieredRange) bool { return r.To <= from })
	ranges = ranges[:min(len(ranges), maxRanges)]
	if len(ranges) == 0 || ranges[0].From < from {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout/2)
	defer cancel()
	ranges = src.store.Tiers().VerifiedRanges(ctx, q, ranges)
	if len(ranges) == 0 {
		return nil, nil
	}
	epochs, mirrored := src.store.Mirrors().Epochs(q)
	for i := range ranges {
		r := &ranges[i]
		if r.To > mirrored {
			epochs = append(epochs,
				rocketcore.EpochStart{Epoch: src.EpochAt(int64(r.Term)), Start: max(r.From, mirrored)})
		}
		r.Term = 0 // the source's terms mean nothing on the target
	}
	end := ranges[len(ranges)-1].To
	epochs = slices.DeleteFunc(epochs, func(e rocketcore.EpochStart) bool { return e.Start >= end })
	return ranges, slices.CompactFunc(epochs, func(a, b rocketcore.EpochStart) bool { return a.Epoch == b.Epoch })
}

// adopt appends the ranges of a response to a queue that has no local records.
func (c *copier) adopt(ctx context.Context, got *recordsResponse) (err error) {
	if first := got.Ranges[0].From; first > c.writer.End() {
		c.writer.Restart(first)
		c.timers = timers{}
	}
	if err := c.writer.Wait(ctx); err != nil {
		return err
	}
	if err := c.store.Moves().AdoptEpochs(ctx, c.queue, c.incoming(), got.Epochs); err != nil {
		return err
	}
	if err := c.store.Tiers().AdoptRanges(ctx, c.queue, got.Start, got.Ranges); err != nil {
		return err
	}
	c.writer, err = c.store.Mirrors().Writer(c.queue, c.move)
	return err
}
