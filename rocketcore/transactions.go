package rocketcore

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Transactions ends the transactions of Kafka producers in the queues of a shard. Package txn coordinates them.
type Transactions struct {
	machine *machine
	log     *commitLog
	slots   *Slots
}

// Transactions returns the Kafka transactions in the shard's queues.
func (s *Store) Transactions() *Transactions { return s.transactions }

// TransactionEnd is a request to commit or abort a Kafka producer's transaction.
type TransactionEnd struct {
	ProducerID       int64
	ProducerEpoch    int16
	CoordinatorEpoch int32
	Commit           bool
	// Bumped indicates that ProducerEpoch is the producer's next epoch rather than the transaction's (transaction
	// version 2). This prevents a delayed request from ending the next transaction.
	Bumped bool
}

// endsPerCommand limits the number of queues in one command.
const endsPerCommand = 1024

// End commits or aborts a producer's transaction in queues of this shard. It returns one error per queue
// once the result is durable. Ending a transaction again has no effect, and a queue without records of the transaction
// still fences the producer's older epochs. The call has no effect if the replica loses leadership after it was made,
// even if it regains leadership.
//
// Per-queue errors: ErrUnknownQueue, ErrInvalidProducerEpoch, ErrFencedCoordinator, ErrTooManyTransactions. Other
// errors come from the log.
func (t *Transactions) End(ctx context.Context, end TransactionEnd, queues []message.Queue) ([]error, error) {
	if end.ProducerID < 0 || end.ProducerEpoch < 0 {
		return nil, fmt.Errorf("producer %d with epoch %d cannot have transactions: %w", end.ProducerID,
			end.ProducerEpoch, ErrInvalidProducerEpoch)
	}
	term, leads := t.slots.CoordinatorEpoch()
	if !leads {
		return nil, ErrNotLeader
	}
	out := make([]error, len(queues))
	remaining := make([]int, len(queues)) // indexes in out of the remaining queues
	for i := range remaining {
		remaining[i] = i
	}
	for len(remaining) > 0 {
		n := min(len(remaining), endsPerCommand)
		part := make([]message.Queue, n)
		for i, at := range remaining[:n] {
			part[i] = queues[at]
		}
		ended, err := await[state.Ended](ctx, t.log.propose(t.endCommand(term, end, part)))
		if err != nil {
			return nil, fmt.Errorf("end the transaction of producer %d: %w", end.ProducerID, err)
		}
		again := remaining[n:]
		for i, at := range remaining[:n] {
			out[at] = ended[i]
			if errors.Is(ended[i], state.ErrStaleEnd) {
				// a batch was still in flight; its first offset is known now
				again = append(again, at)
			}
		}
		remaining = again
	}
	return out, nil
}

// PendingEnd is a transaction commit or abort in progress.
type PendingEnd struct {
	Queues []message.Queue
	ticket *raftlog.Ticket
}

// EndLater is an asynchronous End bound to a coordinator epoch. It covers the given queues that
// belong to this shard, up to the limit of one command, and returns nil if there are none. Like the Records.WriteLater
// change that precedes it in the log, it is flushed when a caller waits for it.
func (t *Transactions) EndLater(term uint64, end TransactionEnd, queues []message.Queue) *PendingEnd {
	var here []message.Queue
	t.machine.mu.RLock()
	for _, q := range queues {
		if len(here) < endsPerCommand && t.machine.state.Queues.Get(q) != nil {
			here = append(here, q)
		}
	}
	t.machine.mu.RUnlock()
	if len(here) == 0 {
		return nil
	}
	c := t.endCommand(term, end, here)
	c.Lazy = true
	return &PendingEnd{here, t.log.raft.Propose(c)}
}

// Ended waits until the result is durable and returns the queues in which the transaction has ended.
func (e *PendingEnd) Ended(ctx context.Context) []message.Queue {
	errs, err := await[state.Ended](ctx, e.ticket)
	if err != nil {
		return nil
	}
	var ended []message.Queue
	for i, q := range e.Queues {
		if errs[i] == nil {
			ended = append(ended, q)
		}
	}
	return ended
}

func (t *Transactions) endCommand(term uint64, end TransactionEnd, queues []message.Queue) raftlog.Command {
	c := state.EndTransaction{
		Term: term, ProducerID: end.ProducerID, ProducerEpoch: end.ProducerEpoch,
		CoordinatorEpoch: end.CoordinatorEpoch, Commit: end.Commit, Bumped: end.Bumped,
		Queues: make([]state.EndedQueue, len(queues)),
	}
	marker := markerBatch(&end, t.log.now())
	t.machine.mu.RLock()
	for i, q := range queues {
		c.Queues[i] = state.EndedQueue{
			Begun: -1, Marker: state.Append{Queue: q, HasTag: true, Keyless: true, Batch: marker},
		}
		if known := t.machine.state.Queues.Get(q); known != nil {
			c.Queues[i].Begun, _ = t.machine.state.Producers.Transaction(state.ProducerKey{
				Queue: known.ID, ID: end.ProducerID,
			})
		}
	}
	t.machine.mu.RUnlock()
	return state.Propose(&c)
}

// markerBatch builds the control batch that ends the transaction in a queue.
func markerBatch(end *TransactionEnd, now int64) message.Batch {
	return message.Marker{
		ProducerID: end.ProducerID, ProducerEpoch: end.ProducerEpoch, CoordinatorEpoch: end.CoordinatorEpoch,
		Commit: end.Commit,
	}.Batch(now)
}

// Verification records that the transaction coordinator has verified a batch that may begin the transaction in its
// queue.
type Verification = state.Verification

// IsOpen reports whether a producer has an open transaction in a queue, to which its next transactional batch
// belongs. If not, the caller must then query the coordinator and pass the result in Append.Verified, with checkedAt as
// Verification.CheckedAt. A new leader first applies its log, because an earlier transaction end that was applied
// afterwards would invalidate the verification. Errors are those of Store.Barrier.
func (t *Transactions) IsOpen(
	ctx context.Context, q message.Queue, producer int64, epoch int16,
) (open bool, checkedAt uint64, err error) {
	if !t.log.raft.Serving() {
		if err := t.log.barrier(ctx); err != nil {
			return false, 0, err
		}
	}
	t.machine.mu.RLock()
	defer t.machine.mu.RUnlock()
	if known := t.machine.state.Queues.Get(q); known != nil {
		begun, current := t.machine.state.Producers.Transaction(state.ProducerKey{Queue: known.ID, ID: producer})
		open = begun >= 0 && current == epoch
	}
	return open, t.machine.state.Applied, nil
}
