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
func (x *Timers) List(ctx context.Context, o DelayedOptions) ([]Delayed, error) {
	if o.Limit <= 0 || o.Limit > maxDelayedList {
		o.Limit = maxDelayedList
	}
	o.Until = cmp.Or(o.Until, math.MaxInt64)
	wanted := x.store.machine.ids(o.Queues)
	if len(o.Queues) == 0 {
		wanted, _ = x.store.machine.queuesByID()
		moving, _ := x.store.Moves().Active()
		maps.DeleteFunc(wanted, func(_ uint64, k message.Queue) bool { return moving[k].Arriving() })
	}
	after := o.After.key()
	for _, k := range []state.HiddenKey{x.store.timerFloor(), {Due: o.From - 1, At: math.MaxUint64}} {
		if k.Compare(after) > 0 {
			after = k
		}
	}
	g := wheel.NewGather(o.Limit, state.HiddenKey{Due: o.Until, At: math.MaxUint64})
	o.StoredUntil = cmp.Or(o.StoredUntil, math.MaxInt64)
	err := x.store.eachHidden(ctx, x.store.sequenceAt(o.StoredAfter.Index()), after, func(r *index.Hidden) bool {
		if at := message.Position(r.At); at <= o.StoredAfter || at > o.StoredUntil {
			return g.Wants(r)
		}
		if _, ok := wanted[r.Queue]; !ok || o.IDHash != nil && r.IDHash != *o.IDHash || !x.store.isPending(r.Key()) {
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

func (s *Store) isPending(k state.HiddenKey) bool {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	return s.machine.state.Scheduled.Waits(k)
}

// eachHidden visits the hidden batches with keys above after, segment by segment from the given one; see
// index.Leaf.EachHidden.
func (s *Store) eachHidden(
	ctx context.Context, segment uint64, after state.HiddenKey, visit func(*index.Hidden) bool,
) error {
	for _, l := range s.machine.index.Leaves() {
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
func (x *Timers) Pending() int64 {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	return x.store.machine.state.Scheduled.Waiting()
}

// Totals returns the number of delayed batches stored and delivered since the node started, including those
// replayed from the log at startup.
func (x *Timers) Totals() (stored, delivered int64) {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	return x.store.machine.delayedIn, x.store.machine.delayedOut
}

// DeliveredUntil returns the due time in ms up to which all batches were delivered, or 0 if none was.
func (x *Timers) DeliveredUntil() int64 { return x.store.timerFloor().Due }

// Read reads a batch that Delayed listed. Its BaseOffset is -1. Errors: ErrNotFound if the batch was delivered
// and then deleted, ErrCorrupt.
func (x *Timers) Read(ctx context.Context, d Delayed) (Found, error) {
	v, err := x.store.machine.view(d.Queue)
	if err != nil {
		return Found{}, err
	}
	leaf, ok := x.store.machine.index.LeafAt(d.Position.Index())
	if !ok || v.id != d.row.Queue {
		return Found{}, fmt.Errorf("delayed batch %s: %w", d.Position, ErrNotFound)
	}
	p := batchLocation{leaf: leaf, sequence: leaf.Sequence(), Entry: index.Entry{
		Base: -1, Count: d.Records, Offset: d.row.Offset, Size: d.Bytes, Index: d.Position.Index(),
		Ordinal: d.Position.Ordinal(),
		MaxTime: d.Due, Tag: d.row.Tag, HasTag: d.row.HasTag,
	}}
	return x.store.load(ctx, &v, p)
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

// Recall cancels the delivery of batches that Delayed listed, unless they were already delivered. It returns one
// outcome per batch.
func (x *Timers) Recall(ctx context.Context, list ...Delayed) ([]RecallOutcome, error) {
	return x.store.recall(ctx, list, false)
}

// DeliverNow delivers batches that Delayed listed before they are due. The outcome Recalled means that this call
// delivered the batch.
func (x *Timers) DeliverNow(ctx context.Context, list ...Delayed) ([]RecallOutcome, error) {
	return x.store.recall(ctx, list, true)
}

func (s *Store) recall(ctx context.Context, list []Delayed, deliver bool) ([]RecallOutcome, error) {
	out := make([]RecallOutcome, 0, len(list))
	for part := range slices.Chunk(list, recallsPerCommand) {
		rows := make([]wheel.Row, len(part))
		for i := range part {
			rows[i] = part[i].row
		}
		c := state.Recall{Deliver: deliver}
		c.Queues, c.Batches = s.hiddenBatches(rows, true)
		outcomes, err := runFor[[]RecallOutcome](ctx, s, &c)
		if err != nil {
			return out, fmt.Errorf("recall %d delayed batches: %w", len(list), err)
		}
		out = append(out, outcomes...)
	}
	return out, nil
}
