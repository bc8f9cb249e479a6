package rocketcore

import (
	"context"
	"fmt"
	"slices"
	"sort"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
)

// A queue moves to another shard in the steps of docs/decisions/partition-moves.md. The engine stores each shard's part
// in a move and enforces it; the caller decides the steps. The target copies records with a MirrorWriter whose
// generation is the move's number.

// QueueMove is the state of a queue that is moving into or out of the shard. The zero value means that it is not.
type QueueMove = state.QueueMove

// Phases of a QueueMove.
const (
	NotMoving  = state.NotMoving
	Incoming   = state.Incoming   // a mirror of the source
	Installing = state.Installing // receives the last records and the state of a sealed source
	Sealed     = state.Sealed     // rejects all changes with ErrMoving
	Departed   = state.Departed   // deleted, and not opened again by OpenQueues
)

// Of returns a queue's state in a move, as applied on this replica.
func (x *Moves) Of(q message.Queue) QueueMove {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	return x.store.machine.state.Moves.Get(q)
}

// Active returns the queues that are moving. completed changes whenever a queue has arrived or departed.
func (x *Moves) Active() (moving map[message.Queue]QueueMove, completed uint64) {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	return x.store.machine.state.Moves.Active(), x.store.machine.state.Moves.Completed
}

// Tombstones returns the queues that have departed.
func (x *Moves) Tombstones() map[message.Queue]QueueMove {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	departed := map[message.Queue]QueueMove{}
	for q, m := range x.store.machine.state.Moves.All() {
		if m.Phase == Departed {
			departed[q] = *m
		}
	}
	return departed
}

// Changed returns a channel that is closed when the state of any queue in a move changes.
func (x *Moves) Changed() <-chan struct{} { return x.store.machine.moves.Next() }

// AwaitHandover waits until a queue is neither sealed nor installing, or until ctx is done.
func (x *Moves) AwaitHandover(ctx context.Context, q message.Queue) {
	for changed := x.Changed(); x.Of(q).InHandover(); changed = x.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		case <-x.store.ctx.Done():
			return
		}
	}
}

// Change takes a queue from one state to another:
//
//	NotMoving, Departed → Incoming   creates the queue, which must not exist
//	Incoming → Installing            stops dropping due batches
//	Installing → Incoming            drops the installed state
//	Installing → NotMoving           makes the queue writable
//	NotMoving, Sealed → Sealed, Sealed → NotMoving
//	Incoming, Installing, Sealed → Departed   deletes the queue
//	Departed → NotMoving             removes the tombstone
//
// Errors: ErrStaleMove if the queue is not in state from, ErrUnknownQueue, ErrReadOnly, and the log's errors.
func (x *Moves) Change(ctx context.Context, q message.Queue, from, to QueueMove) error {
	if _, err := x.store.run(ctx, &state.ChangeMove{Queue: q, From: from, To: to}); err != nil {
		return fmt.Errorf("change queue %s from %s to %s: %w", q, from.Phase, to.Phase, err)
	}
	return nil
}

// Depart deletes a sealed queue that now belongs to another shard, and the coordinator records that left with it.
func (x *Moves) Depart(ctx context.Context, q message.Queue, sealed QueueMove, records []string) error {
	for {
		n, bytes := 0, 0
		for ; n < len(records) && bytes < departBytes; n++ {
			bytes += 2 + len(records[n])
		}
		c := &state.ChangeMove{Queue: q, From: sealed, To: sealed, Records: records[:n]}
		records = records[n:]
		if len(records) == 0 {
			c.To.Phase = Departed
		}
		if _, err := x.store.run(ctx, c); err != nil {
			return fmt.Errorf("delete queue %s after its move: %w", q, err)
		}
		if len(records) == 0 {
			return nil
		}
	}
}

// departBytes limits the keys in one command.
const departBytes = 256 << 10

// EpochStart is the first offset of a leader epoch.
type EpochStart = state.EpochStart

// Epochs returns the leader epochs of the records that a queue has copied from another log, and the offset at
// which these records end.
func (x *Mirrors) Epochs(q message.Queue) ([]EpochStart, message.Offset) {
	v, _ := x.store.machine.view(q) // an unknown queue has none
	return slices.Clone(v.epochs), v.mirrored
}

// epochAt returns the leader epoch of a copied record, or -1.
func (v *view) epochAt(offset message.Offset) int32 {
	if next := sort.Search(len(v.epochs), func(i int) bool { return v.epochs[i].Start > offset }); next > 0 {
		return v.epochs[next-1].Epoch
	}
	return -1
}

// AdoptEpochs records the source's leader epochs for the ranges that an incoming queue adopts next.
func (x *Moves) AdoptEpochs(ctx context.Context, q message.Queue, incoming QueueMove, epochs []EpochStart) error {
	if _, err := x.store.run(ctx, &state.ChangeMove{Queue: q, From: incoming, To: incoming, Epochs: epochs}); err != nil {
		return fmt.Errorf("adopt the leader epochs of queue %s: %w", q, err)
	}
	return nil
}

// Settle returns when all earlier proposals of this replica are applied or lost, including those whose outcome was
// unknown.
func (x *Moves) Settle(ctx context.Context) error {
	_, err := x.store.run(ctx, &state.OpenQueues{})
	return err
}

// ExportState returns a sealed queue's producers and leases, and the given records, as the parts for InstallState.
// Errors: ErrStaleMove unless the queue is sealed for the attempt.
func (x *Moves) ExportState(q message.Queue, attempt uint64, attached []records.Record) ([][]byte, error) {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	if m := x.store.machine.state.Moves.Of(q); m.Phase != Sealed || m.Attempt != attempt {
		return nil, fmt.Errorf("export queue %s: %w", q, ErrStaleMove)
	}
	return x.store.machine.state.Export(q, attached), nil
}

// InstallState stores a part of ExportState in the installing queue. Parts must be installed in order.
func (x *Moves) InstallState(ctx context.Context, part []byte) error {
	c, err := state.DecodeInstallState(part)
	if err == nil {
		_, err = x.store.run(ctx, c)
	}
	if err != nil {
		return fmt.Errorf("install the state of a moving queue: %w", err)
	}
	return nil
}

// HiddenCopy is a delayed batch or an undecided transactional message of a moving queue.
type HiddenCopy struct {
	Part
	// Prepared marks a transactional message of a producer group. Due is then the time of its first status check.
	Prepared bool
	Group    string
}

// CopyHidden stores hidden batches in an arriving queue, in order. After an error, any of them may have been stored.
func (x *Moves) CopyHidden(ctx context.Context, q message.Queue, batches []HiddenCopy) (err error) {
	tickets := make([]*raftlog.Ticket, 0, len(batches))
	for i := range batches {
		h := &batches[i]
		stored := (&Append{Queue: q}).command(&h.Part)
		if err = x.store.admit(q, []Part{h.Part}, stored.Bytes()); err != nil {
			break
		}
		var c state.Command = &state.CopyScheduled{Schedule: state.Schedule{
			Parts: []state.ScheduledPart{{Due: h.Due, IDHash: h.IDHash, Append: stored}},
		}}
		if h.Prepared { // the source has applied the limit
			c = &state.CopyPrepared{Prepare: state.Prepare{
				Group: h.Group, Immunity: max(h.Due-x.store.Now(), 0), Limit: 1<<31 - 1, Append: stored,
			}}
		}
		tickets = append(tickets, x.store.propose(state.Propose(c)))
	}
	for _, t := range tickets {
		if _, failed := t.Wait(ctx); failed != nil && err == nil {
			err = fromLog(failed)
		}
	}
	if err != nil {
		return fmt.Errorf("copy hidden batches to queue %s: %w", q, err)
	}
	return nil
}

// QueueSummary describes a queue for its move.
type QueueSummary struct {
	Bounds
	Delayed int64 // batches that are not due yet
	Local   int64 // the part of Bytes that is not only in the object store
	// Compacted is the offset below which this replica has compacted the queue.
	Compacted message.Offset
	// Applied is a position after all stored batches, and before all future ones.
	Applied message.Position
}

// Summary describes a queue as applied on this replica.
func (x *Queues) Summary(q message.Queue) (QueueSummary, error) {
	m := x.store.machine
	m.mu.RLock()
	defer m.mu.RUnlock()
	known := m.state.Queues.Get(q)
	if known == nil {
		return QueueSummary{}, fmt.Errorf("queue %s: %w", q, ErrUnknownQueue)
	}
	return QueueSummary{
		Bounds: Bounds{
			Start: known.Start, End: known.End, Stable: m.stable(known), MaxTime: known.MaxTime, Bytes: known.Kept(),
			Written: known.Bytes,
		},
		Delayed: known.Scheduled, Local: known.LocalBytes(), Compacted: known.Compacted.Until,
		Applied: message.NewPosition(m.state.Applied, message.MaxOrdinal),
	}, nil
}

// RecalledSince returns the distinct due times of a queue's batches that were recalled after a QueueSummary.Applied.
// complete is false if this replica does not remember all of them.
func (x *Timers) RecalledSince(q message.Queue, applied message.Position) (dues []int64, complete bool) {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	known, recent := x.store.machine.state.Queues.Get(q), &x.store.machine.state.RecentRecalls
	if known == nil || applied.Index() < max(recent.Since, x.store.machine.covered) {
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

// InQueue lists a queue's undecided transactional messages in the order in which they were stored.
func (x *HalfMessages) InQueue(q message.Queue) (list []PreparedMessage) {
	x.store.machine.mu.RLock()
	defer x.store.machine.mu.RUnlock()
	for at, h := range x.store.machine.state.Prepared.All() {
		if h.Key == q {
			list = append(list, PreparedMessage{at, h})
		}
	}
	return list
}
