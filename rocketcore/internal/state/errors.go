package state

import (
	"errors"
	"fmt"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// Errors returned as command results. Package rocketcore re-exports them.
var (
	ErrUndecodable          = errors.New("the command cannot be decoded")
	ErrUnknownQueue         = errors.New("the shard holds no such queue")
	ErrOffsetOutOfRange     = errors.New("the offset is outside of the queue's range")
	ErrInvalidBatch         = errors.New("the batch is invalid")
	ErrOutOfOrderSequence   = errors.New("the batch's sequence does not follow the producer's last one")
	ErrInvalidProducerEpoch = errors.New("the producer's epoch is older than its current epoch")
	ErrNoTransaction        = errors.New("the producer has no open transaction for this batch")
	ErrOpenTransaction      = errors.New("the producer has an open transaction, and the batch does not belong to it")
	ErrFencedCoordinator    = errors.New("a newer coordinator has ended a transaction of the producer")
	ErrTooManyTransactions  = errors.New("too many producers have open transactions in this shard")
	ErrStaleEnd             = errors.New("the first offset of the producer's transaction has changed")
	ErrBusy                 = errors.New("the shard has too many pending writes")
	ErrNotLeader            = errors.New("this replica does not lead the shard")
	ErrSlotMoved            = errors.New("the coordinator is moving to another shard; try again")
	ErrStaleFire            = errors.New("the delayed batches in this range were already delivered")
	ErrTooManyPrepared      = errors.New("too many undecided transactional messages")
	ErrNotPrepared          = errors.New("no undecided transactional message at this position")
	ErrDecided              = errors.New("the transactional message is already decided")
	ErrNotLeased            = errors.New("the record is not in flight, or another consumer has acquired it")
	ErrReadOnly             = errors.New("the topic is a read-only mirror until it is promoted (duolog mirror promote)")
	ErrStaleMirror          = errors.New("the queue is not mirrored in this generation, or ends at another offset")
	ErrNotEmpty             = errors.New("the queue has records of its own and cannot become a mirror")
	ErrAcknowledged         = errors.New("the group has already acknowledged the record")
)

// Errors of partition moves.
var (
	ErrMoving    error = movingError{}
	ErrStaleMove       = errors.New("the queue is in another state of its move")
)

// movingError wraps ErrNotLeader, because clients must react in the same way: find the leader, and retry.
type movingError struct{}

func (movingError) Error() string { return "the partition is moving to another shard" }
func (movingError) Unwrap() error { return ErrNotLeader }

var errFrozen error = frozenError{}

// frozenError is ErrReadOnly for a frozen queue.
type frozenError struct{}

func (frozenError) Error() string {
	return "the topic is read-only: it has been handed to another cluster (duolog mirror reverse)"
}

func (frozenError) Unwrap() error { return ErrReadOnly }

// TooManyPreparedError is ErrTooManyPrepared with a message for users.
type TooManyPreparedError struct{ Limit int }

func (e *TooManyPreparedError) Error() string {
	return fmt.Sprintf("this shard has reached its limit of %d undecided transactional messages "+
		"(rocketmq.transaction.pending.max): their producers must commit them or roll them back", e.Limit)
}

// Is makes errors.Is(err, ErrTooManyPrepared) true.
func (e *TooManyPreparedError) Is(target error) bool { return target == ErrTooManyPrepared }

// DecidedError is ErrDecided with the earlier decision.
type DecidedError struct {
	Position message.Position
	Outcome  Outcome
}

func (e *DecidedError) Error() string {
	return fmt.Sprintf("the transactional message at %s is already decided: %s", e.Position, e.Outcome)
}

// Is makes errors.Is(err, ErrDecided) true.
func (e *DecidedError) Is(target error) bool { return target == ErrDecided }

// ErrClosed means that the state machine is closed.
var ErrClosed = errors.New("the store is closed")

// CorruptError is raftlog.ErrCorrupt with the location.
type CorruptError struct {
	File     string // path in the file system
	Position int64  // byte offset in the file
	Reason   string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("stored data is corrupt: %s at byte %d: %s", e.File, e.Position, e.Reason)
}

// Is makes errors.Is(err, raftlog.ErrCorrupt) true.
func (e *CorruptError) Is(target error) bool { return target == raftlog.ErrCorrupt }
