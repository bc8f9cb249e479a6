package rocketcore

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
)

// Moves holds the state of the queues that move into or out of a shard.
//
// A queue moves to another shard in the steps of docs/decisions/partition-moves.md. The engine stores each shard's part
// in a move and enforces it; the caller decides the steps. The target copies records with a MirrorWriter whose
// generation is the move's number.
type Moves struct {
	machine   *machine
	log       *commitLog
	admission *admission
}

// Moves returns the moves of the shard's queues.
func (s *Store) Moves() *Moves { return s.moves }

// QueueMove is the state of a queue that is moving into or out of the shard. The zero value means that it is not.
type QueueMove = state.QueueMove

// Phases of a QueueMove.
const (
	NotMoving  = state.NotMoving
	Incoming   = state.Incoming   // a mirror of the source
	Installing = state.Installing // receives the last records and the state of a sealed source
	Sealed     = state.Sealed     // rejects all changes with ErrMoving
	Departed   = state.Departed   // deleted, and not opened again by Queues.Open
)

// Of returns a queue's state in a move, as applied on this replica.
func (ms *Moves) Of(q message.Queue) QueueMove {
	ms.machine.mu.RLock()
	defer ms.machine.mu.RUnlock()
	return ms.machine.state.Moves.Get(q)
}

// Active returns the queues that are moving. completed changes whenever a queue has arrived or departed.
func (ms *Moves) Active() (moving map[message.Queue]QueueMove, completed uint64) {
	return ms.machine.activeMoves()
}

func (m *machine) activeMoves() (moving map[message.Queue]QueueMove, completed uint64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Moves.Active(), m.state.Moves.Completed
}

// Tombstones returns the queues that have departed.
func (ms *Moves) Tombstones() map[message.Queue]QueueMove {
	ms.machine.mu.RLock()
	defer ms.machine.mu.RUnlock()
	departed := map[message.Queue]QueueMove{}
	for q, m := range ms.machine.state.Moves.All() {
		if m.Phase == Departed {
			departed[q] = *m
		}
	}
	return departed
}

// Changed returns a channel that is closed when the state of any queue in a move changes.
func (ms *Moves) Changed() <-chan struct{} { return ms.machine.moves.Next() }

// AwaitHandover waits until a queue is neither sealed nor installing, or until ctx is done.
func (ms *Moves) AwaitHandover(ctx context.Context, q message.Queue) {
	for changed := ms.Changed(); ms.Of(q).InHandover(); changed = ms.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		case <-ms.log.ctx.Done():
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
func (ms *Moves) Change(ctx context.Context, q message.Queue, from, to QueueMove) error {
	if _, err := ms.log.run(ctx, &state.ChangeMove{Queue: q, From: from, To: to}); err != nil {
		return fmt.Errorf("change queue %s from %s to %s: %w", q, from.Phase, to.Phase, err)
	}
	return nil
}

// Depart deletes a sealed queue that now belongs to another shard, and the coordinator records that left with it.
func (ms *Moves) Depart(ctx context.Context, q message.Queue, sealed QueueMove, records []string) error {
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
		if _, err := ms.log.run(ctx, c); err != nil {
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

// AdoptEpochs records the source's leader epochs for the ranges that an incoming queue adopts next.
func (ms *Moves) AdoptEpochs(ctx context.Context, q message.Queue, incoming QueueMove, epochs []EpochStart) error {
	cmd := &state.ChangeMove{Queue: q, From: incoming, To: incoming, Epochs: epochs}
	if _, err := ms.log.run(ctx, cmd); err != nil {
		return fmt.Errorf("adopt the leader epochs of queue %s: %w", q, err)
	}
	return nil
}

// Settle returns when all earlier proposals of this replica are applied or lost, including those whose outcome was
// unknown.
func (ms *Moves) Settle(ctx context.Context) error {
	_, err := ms.log.run(ctx, &state.OpenQueues{})
	return err
}

// ExportState returns a sealed queue's producers and leases, and the given records, as the parts for InstallState.
// Errors: ErrStaleMove unless the queue is sealed for the attempt.
func (ms *Moves) ExportState(q message.Queue, attempt uint64, attached []records.Record) ([][]byte, error) {
	ms.machine.mu.RLock()
	defer ms.machine.mu.RUnlock()
	if m := ms.machine.state.Moves.Of(q); m.Phase != Sealed || m.Attempt != attempt {
		return nil, fmt.Errorf("export queue %s: %w", q, ErrStaleMove)
	}
	return ms.machine.state.Export(q, attached), nil
}

// InstallState stores a part of ExportState in the installing queue. Parts must be installed in order.
func (ms *Moves) InstallState(ctx context.Context, part []byte) error {
	c, err := state.DecodeInstallState(part)
	if err == nil {
		_, err = ms.log.run(ctx, c)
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
func (ms *Moves) CopyHidden(ctx context.Context, q message.Queue, batches []HiddenCopy) (err error) {
	tickets := make([]*raftlog.Ticket, 0, len(batches))
	for i := range batches {
		h := &batches[i]
		stored := (&Append{Queue: q}).command(&h.Part)
		if err = ms.admission.admit(q, []Part{h.Part}, stored.Bytes()); err != nil {
			break
		}
		var c state.Command = &state.CopyScheduled{Schedule: state.Schedule{
			Parts: []state.ScheduledPart{{Due: h.Due, IDHash: h.IDHash, Append: stored}},
		}}
		if h.Prepared { // the source has applied the limit
			c = &state.CopyPrepared{Prepare: state.Prepare{
				Group: h.Group, Immunity: max(h.Due-ms.log.now(), 0), Limit: 1<<31 - 1, Append: stored,
			}}
		}
		tickets = append(tickets, ms.log.propose(state.Propose(c)))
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
