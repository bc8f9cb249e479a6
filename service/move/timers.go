package move

import (
	"context"
	"math"
	"time"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// A queue may have millions of delayed batches, too many to copy while its writes pause. Each round therefore copies
// only the changes since the previous one. The batches that are due soon are left to the handover, because the source
// may still deliver them. A range of due times is brought up to date by recalling its copies and copying it again, so
// no mapping between the positions of the two shards is needed.

// timers is the progress of copying delayed batches. The zero value starts from scratch.
type timers struct {
	// Above horizon, the copy has exactly the batches that were pending at the source's position applied, except for
	// some that were recalled since. At or below it, the copy may have any.
	horizon int64
	applied message.Position
	// fromScratch is set if the last round has copied everything again.
	fromScratch bool
}

// horizonLead is the distance of the horizon from the clocks. It exceeds the duration of a handover, so that no batch
// above it is due before the batches below it are copied, and their order is kept.
const horizonLead = 5 * time.Second

// copyTimers brings the delayed batches up to the state of a response, and in a handover also those that are due soon.
func (c *copier) copyTimers(ctx context.Context, got *recordsResponse) error {
	own, err := c.store.Queues().Summary(c.queue)
	if err != nil {
		return err
	}
	before := c.timers
	c.timers = timers{} // after an error, the outcome of some copies is unknown
	next := timers{
		horizon: max(before.horizon, max(got.Now, c.store.Now())+horizonLead.Milliseconds()), applied: got.Applied,
		fromScratch: before.applied == 0 || !got.RecallsKnown || got.Applied < before.applied,
	}
	if own.Delayed == 0 && got.Delayed == 0 {
		c.timers = next
		return nil
	}
	var stale []timerRange
	if c.attempt != 0 {
		stale = append(stale, timerRange{DueFrom: 1, DueUntil: next.horizon, StoredUntil: got.Applied})
	}
	later := timerRange{DueFrom: next.horizon + 1, DueUntil: math.MaxInt64, StoredUntil: got.Applied}
	if next.fromScratch {
		stale = append(stale, later)
	} else {
		for _, due := range got.Recalled {
			if due > next.horizon {
				stale = append(stale, timerRange{DueFrom: due, DueUntil: due, StoredUntil: before.applied})
			}
		}
	}
	for _, r := range stale {
		if err := c.recallCopies(ctx, r); err != nil {
			return err
		}
	}
	later.StoredAfter = before.applied
	if !next.fromScratch && got.Applied > before.applied {
		stale = append(stale, later)
	}
	for _, r := range stale {
		if err := c.copyHidden(ctx, hiddenRequest{timerRange: r}); err != nil {
			return err
		}
	}
	c.timers = next
	return nil
}

// recallCopies drops the copied batches that are due in a range.
func (c *copier) recallCopies(ctx context.Context, r timerRange) error {
	o := rocketcore.DelayedOptions{
		Queues: []message.Queue{c.queue}, From: r.DueFrom, Until: r.DueUntil, Limit: pageTimers,
	}
	for {
		list, err := c.store.Timers().List(ctx, o)
		if err == nil && len(list) > 0 {
			_, err = c.store.Timers().Recall(ctx, list...)
		}
		if err != nil || len(list) < pageTimers {
			return err
		}
		o.After = list[len(list)-1]
	}
}

// copyHidden copies all pages of a request.
func (c *copier) copyHidden(ctx context.Context, r hiddenRequest) error {
	for {
		if err := c.awaitThrottle(ctx); err != nil {
			return err
		}
		r.call = c.call()
		page, err := callSource(ctx, c, c.hidden, &r)
		if err == nil {
			err = c.store.Moves().CopyHidden(ctx, c.queue, page.batches)
		}
		c.account(page.bytes())
		if err != nil || !page.More {
			return err
		}
		r.After = page.Last
	}
}
