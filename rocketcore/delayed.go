package rocketcore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/wheel"
	"github.com/duolog/duolog/rocketcore/message"
)

// Delayed is a batch that waits for its due time.
type Delayed struct {
	Queue    message.Queue
	Due      int64            // ms
	Position message.Position // of the first record; with Due it names the batch
	Records  int
	Bytes    int
	IDHash   uint32
	row      wheel.Row
}

// DelayedOptions selects the delayed batches to list.
type DelayedOptions struct {
	// After is the last batch of the previous page. The zero value starts at the earliest due time.
	After Delayed
	// From and Until bound the due time, both included, in ms; Until 0 means no bound.
	From, Until int64
	// Queues, if not empty, restricts the list to these queues.
	Queues []message.Queue
	// StoredAfter and StoredUntil bound the position, the latter included; StoredUntil 0 means no bound.
	StoredAfter, StoredUntil message.Position
	// IDHash, if not nil, selects batches by Append.IDHash.
	IDHash *uint32
	// Limit is the maximum number of batches. The default and upper limit is 1000.
	Limit int
}

const maxDelayedList = 1000

// List lists delayed batches in order of due time. It scans every delayed batch in the time range.
func (t *Timers) List(ctx context.Context, o DelayedOptions) ([]Delayed, error) {
	if o.Limit <= 0 || o.Limit > maxDelayedList {
		o.Limit = maxDelayedList
	}
	o.Until = cmp.Or(o.Until, math.MaxInt64)
	wanted := t.machine.ids(o.Queues)
	if len(o.Queues) == 0 {
		wanted, _ = t.machine.QueuesByID()
		moving, _ := t.machine.activeMoves()
		maps.DeleteFunc(wanted, func(_ uint64, k message.Queue) bool { return moving[k].Arriving() })
	}
	after := o.After.key()
	for _, k := range []state.HiddenKey{t.machine.timerFloor(), {Due: o.From - 1, At: math.MaxUint64}} {
		if k.Compare(after) > 0 {
			after = k
		}
	}
	g := wheel.NewGather(o.Limit, state.HiddenKey{Due: o.Until, At: math.MaxUint64})
	o.StoredUntil = cmp.Or(o.StoredUntil, math.MaxInt64)
	err := t.machine.eachHidden(ctx, t.reads.SegmentAt(o.StoredAfter.Index()), after, func(r *index.Hidden) bool {
		if at := message.Position(r.At); at <= o.StoredAfter || at > o.StoredUntil {
			return g.Wants(r)
		}
		_, inQueue := wanted[r.Queue]
		otherID := o.IDHash != nil && r.IDHash != *o.IDHash
		if !inQueue || otherID || !t.machine.Delayed(r.Key()) {
			return g.Wants(r)
		}
		return g.Add(r)
	})
	if err != nil {
		return nil, fmt.Errorf("list delayed batches: %w", err)
	}
	rows, _ := g.Done()
	slices.SortFunc(rows, func(a, b wheel.Row) int { return a.Key().Compare(b.Key()) })
	out := make([]Delayed, len(rows))
	for i, r := range rows {
		out[i] = Delayed{wanted[r.Queue], r.Due, message.Position(r.At), int(r.Count), int(r.Size), r.IDHash, r}
	}
	return slices.CompactFunc(out, func(a, b Delayed) bool { return a.key() == b.key() }), nil
}

func (d *Delayed) key() state.HiddenKey { return state.HiddenKey{Due: d.Due, At: uint64(d.Position)} }

func (m *machine) Delayed(k state.HiddenKey) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Scheduled.Waits(k)
}

// eachHidden visits the hidden batches with keys above after, segment by segment from the given one; see
// index.Leaf.EachHidden.
func (m *machine) eachHidden(
	ctx context.Context, segment uint64, after state.HiddenKey, visit func(*index.Hidden) bool,
) error {
	for _, l := range m.index.Leaves() {
		if l.Sequence() < segment {
			continue
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		last, ok, err := l.LastHidden()
		if err == nil && ok && last.Compare(after) > 0 {
			err = l.EachHidden(after, visit)
		}
		if err != nil && !index.IsGone(err) {
			return err
		}
	}
	return nil
}

// Pending is the number of batches that wait for their due time, in all queues.
func (t *Timers) Pending() int64 { return t.machine.pendingDelayed() }

func (m *machine) pendingDelayed() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Scheduled.Waiting()
}

// Totals returns the number of delayed batches stored and delivered since the node started, including those
// replayed from the log at startup.
func (t *Timers) Totals() (stored, delivered int64) {
	t.machine.mu.RLock()
	defer t.machine.mu.RUnlock()
	return t.machine.delayedIn, t.machine.delayedOut
}

// DeliveredUntil returns the due time in ms up to which all batches were delivered, or 0 if none was.
func (t *Timers) DeliveredUntil() int64 { return t.machine.timerFloor().Due }

// Read reads a batch that List returned. Its BaseOffset is -1. Errors: ErrNotFound if the batch was delivered
// and then deleted, ErrCorrupt.
func (t *Timers) Read(ctx context.Context, d Delayed) (Found, error) {
	return t.reads.ReadDelayed(ctx, d.Queue, d.row)
}

// RecallOutcome is the result of recalling a delayed batch.
type RecallOutcome = state.RecallOutcome

// Outcomes of recalls.
const (
	Recalled      = state.Recalled
	RecallTooLate = state.RecallTooLate // already delivered
	RecalledAgain = state.RecalledAgain // already recalled
)

// recallsPerCommand keeps commands small.
const recallsPerCommand = 1024

// Recall cancels the delivery of batches that List returned, unless they were already delivered. It returns one
// outcome per batch.
func (t *Timers) Recall(ctx context.Context, list ...Delayed) ([]RecallOutcome, error) {
	return t.recall(ctx, list, false)
}

// DeliverNow delivers batches that List returned before they are due. The outcome Recalled means that this
// call delivered the batch.
func (t *Timers) DeliverNow(ctx context.Context, list ...Delayed) ([]RecallOutcome, error) {
	return t.recall(ctx, list, true)
}

func (t *Timers) recall(ctx context.Context, list []Delayed, deliver bool) ([]RecallOutcome, error) {
	out := make([]RecallOutcome, 0, len(list))
	for part := range slices.Chunk(list, recallsPerCommand) {
		rows := make([]wheel.Row, len(part))
		for i := range part {
			rows[i] = part[i].row
		}
		c := state.Recall{Deliver: deliver}
		c.Queues, c.Batches = t.hiddenBatches(rows, true)
		outcomes, err := runFor[[]RecallOutcome](ctx, t.log, &c)
		if err != nil {
			return out, fmt.Errorf("recall %d delayed batches: %w", len(list), err)
		}
		out = append(out, outcomes...)
	}
	return out, nil
}

// RecalledSince returns the distinct due times of a queue's batches that were recalled after a QueueSummary.Applied.
// complete is false if this replica does not remember all of them.
func (t *Timers) RecalledSince(q message.Queue, applied message.Position) (dues []int64, complete bool) {
	t.machine.mu.RLock()
	defer t.machine.mu.RUnlock()
	known, recent := t.machine.state.Queues.Get(q), &t.machine.state.RecentRecalls
	if known == nil || applied.Index() < max(recent.Since, t.machine.covered) {
		return nil, false
	}
	for _, r := range slices.Backward(recent.List) {
		if r.Entry <= applied.Index() {
			break
		}
		if r.Queue == known.ID {
			dues = append(dues, r.Due)
		}
	}
	slices.Sort(dues)
	return slices.Compact(dues), true
}
