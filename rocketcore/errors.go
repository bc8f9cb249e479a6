package rocketcore

import (
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
)

// Errors of the engine. They are wrapped with context, and each front maps them to its error codes in one place.
var (
	// ErrUnknownQueue means that the queue was never opened on this shard, or was deleted.
	ErrUnknownQueue = state.ErrUnknownQueue
	// ErrOffsetOutOfRange means that an offset is below the queue's start or above its end.
	ErrOffsetOutOfRange = state.ErrOffsetOutOfRange
	// ErrNotFound means that no retained record has the position.
	ErrNotFound = read.ErrNotFound
	// ErrOutOfOrderSequence means that an idempotent producer's batch does not follow its last one. The batch was not
	// stored.
	ErrOutOfOrderSequence = state.ErrOutOfOrderSequence
	// ErrInvalidProducerEpoch means that the producer has written to the queue with a newer epoch. Nothing was stored.
	ErrInvalidProducerEpoch = state.ErrInvalidProducerEpoch
	// ErrNoTransaction means that a batch belongs to a transaction that has ended or is unknown to its coordinator.
	// Nothing was stored.
	ErrNoTransaction = state.ErrNoTransaction
	// ErrOpenTransaction means that a producer with an open transaction in the queue sent a batch outside of it.
	// Nothing was stored.
	ErrOpenTransaction = state.ErrOpenTransaction
	// ErrFencedCoordinator means that a newer coordinator has ended a transaction of the producer in the queue.
	ErrFencedCoordinator = state.ErrFencedCoordinator
	// ErrTooManyTransactions means that the shard has reached its limit of producers with open transactions. Nothing
	// was stored.
	ErrTooManyTransactions = state.ErrTooManyTransactions
	// ErrUnknownProducerID exists for fronts that serve old protocol versions. The engine never returns it: like
	// Kafka's ProducerAppendInfo, it accepts an unknown producer's first batch with any sequence number.
	ErrUnknownProducerID = errors.New("unknown producer ID")
	// ErrInvalidBatch means that a batch failed validation.
	ErrInvalidBatch = state.ErrInvalidBatch
	// ErrTooLarge means that a batch, or one item of a command, exceeds its size limit. Nothing was stored.
	ErrTooLarge = errors.New("the batch exceeds the shard's size limit")
	// ErrBusy means that the shard had no capacity within the maximum wait time. Nothing was stored.
	ErrBusy = state.ErrBusy
	// ErrClosed means that the store is closed. Nothing was stored.
	ErrClosed = state.ErrClosed
	// ErrNotLeader means that another replica leads the shard. Nothing was stored.
	ErrNotLeader = state.ErrNotLeader
	// ErrSlotMoved means that the coordinator slot of a group or record is moving, or has left the shard. The state
	// of the slot was not changed.
	ErrSlotMoved = state.ErrSlotMoved
	// ErrNoMajority means that a majority of the shard's replicas is unreachable. It wraps ErrNotLeader. Nothing was
	// stored.
	ErrNoMajority error = &majorityError{
		ErrNotLeader, "in-sync replicas not enough: a majority of this partition's nodes are unreachable; start them " +
			"(duolog doctor lists them)",
	}
	// ErrMajorityLost means that the majority became unreachable after this replica wrote the command. It wraps
	// ErrUnknownOutcome.
	ErrMajorityLost error = &majorityError{
		ErrUnknownOutcome, "in-sync replicas not enough: a majority of this partition's nodes became unreachable " +
			"during the write, so it may or may not be stored; start them (duolog doctor lists them)",
	}
	// ErrUnknownOutcome means that this replica cannot determine whether the command was stored.
	ErrUnknownOutcome = errors.New("the command's outcome is unknown: it may or may not be stored")
	// ErrCorrupt means that data on disk differs from the data written. The error names the file and byte offset.
	ErrCorrupt = raftlog.ErrCorrupt
	// ErrDiskFull means that writes are rejected because the disk is nearly full. DiskFullError has the details.
	ErrDiskFull = errors.New("writes stopped: the data directory is full")
	// ErrDelayTooLong means that an append's due time exceeds the maximum delay. DelayError has the details. Nothing
	// was stored.
	ErrDelayTooLong = errors.New("the delay exceeds the shard's limit")
	// ErrNotLeased means that the acknowledging member does not hold the record's lease.
	ErrNotLeased = state.ErrNotLeased
	// ErrAcknowledged means that the group has already acknowledged the record.
	ErrAcknowledged = state.ErrAcknowledged
	// ErrReadOnly means that the queue is a mirror, and accepts only copied batches until it is promoted. Nothing was
	// stored.
	ErrReadOnly = state.ErrReadOnly
	// ErrStaleMirror means that a MirrorWriter is outdated: the queue has another generation or end, or was promoted.
	ErrStaleMirror = state.ErrStaleMirror
	// ErrNotEmpty means that a queue cannot become a mirror because it has been written to.
	ErrNotEmpty = state.ErrNotEmpty
	// ErrMoving means that the queue is being handed over to or from another shard. It wraps ErrNotLeader. Nothing was
	// stored.
	ErrMoving = state.ErrMoving
	// ErrStaleMove means that a step of a move found the queue in another state.
	ErrStaleMove = state.ErrStaleMove
	// ErrTooManyPrepared means that the limit of undecided transactional messages is reached. TooManyPreparedError has
	// the limit. Nothing was stored.
	ErrTooManyPrepared = state.ErrTooManyPrepared
	// ErrNotPrepared means that a position has neither an undecided transactional message nor a recorded decision.
	ErrNotPrepared = state.ErrNotPrepared
	// ErrDecided means that a transactional message already has a different decision. DecidedError has that decision.
	ErrDecided = state.ErrDecided
	// ErrUndecodable means that a command in the log cannot be decoded. Every replica returns the same result.
	ErrUndecodable = state.ErrUndecodable
	// ErrUndecodableBatch means that the records of a stored batch can never be decoded: they are malformed or
	// decompress beyond message.DefaultLimits. Readers that need records skip the batch.
	ErrUndecodableBatch = read.ErrUndecodableBatch
	// ErrRemote means that records in the object store cannot be read: it is unavailable or not configured, or an
	// object is missing or corrupt.
	ErrRemote = read.ErrRemote
	// ErrLoading means that remote data is being downloaded; see ReadOptions.Loaded.
	ErrLoading = tiered.ErrLoading
	// ErrFailed means that the shard's replica has stopped after a disk failure or a violated invariant.
	ErrFailed = errors.New("the shard's replica has stopped after a failure")
)

// TooManyPreparedError is ErrTooManyPrepared with a message for users.
type TooManyPreparedError = state.TooManyPreparedError

// DecidedError is ErrDecided with the earlier decision.
type DecidedError = state.DecidedError

// majorityError wraps one of the errors above with a more specific message.
type majorityError struct {
	error
	text string
}

func (e *majorityError) Error() string { return e.text }
func (e *majorityError) Unwrap() error { return e.error }

// CorruptError is ErrCorrupt with the location.
type CorruptError = state.CorruptError

// DiskFullError is ErrDiskFull with a message for users.
type DiskFullError struct {
	UsedPercent, LimitPercent int
	// Reserve is set if the reserve is the limit that was reached. Free is then the remaining space.
	Free, Reserve int64
	// Replicas indicates that the full disks belong to followers that a quorum needs.
	Replicas bool
	// Reclaimable is the number of bytes that retention may delete, oldest first, or negative if unknown.
	Reclaimable int64
}

func (e *DiskFullError) Error() string {
	if e.Replicas {
		return "writes stopped: too few replicas have free disk space"
	}
	text := fmt.Sprintf("writes stopped: data dir is %d %% full, limit %d %% (log.disk.high.watermark)", e.UsedPercent,
		e.LimitPercent)
	if e.Reserve > 0 {
		text = fmt.Sprintf("writes stopped: data dir has %s free, %s are reserved (log.disk.reserve.bytes)",
			formatBytes(e.Free), formatBytes(e.Reserve))
	}
	if e.Reclaimable >= 0 {
		text += "; oldest data that retention may drop: " + formatBytes(e.Reclaimable)
	}
	return text
}

// Is makes errors.Is(err, ErrDiskFull) true.
func (e *DiskFullError) Is(target error) bool { return target == ErrDiskFull }

// DelayError is ErrDelayTooLong with a message for users.
type DelayError struct {
	Delay, Limit time.Duration
}

func (e *DelayError) Error() string {
	return fmt.Sprintf("delay %s is over the limit %s (timer.max.delay.ms)", formatDelay(e.Delay), formatDelay(e.Limit))
}

// Is makes errors.Is(err, ErrDelayTooLong) true.
func (e *DelayError) Is(target error) bool { return target == ErrDelayTooLong }

// formatDelay formats whole days as days, and the remainder as a time.Duration.
func formatDelay(d time.Duration) string {
	const day = 24 * time.Hour
	if d >= day {
		d = d.Round(time.Second)
		if d%day == 0 {
			return fmt.Sprintf("%dd", d/day)
		}
		return fmt.Sprintf("%dd%s", d/day, d%day)
	}
	return d.String()
}

func formatBytes(n int64) string {
	const kib = 1024
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	i := 0
	for ; n >= 10*kib && i < len(units)-1; i++ {
		n /= kib
	}
	return fmt.Sprintf("%d %s", n, units[i])
}

// fromLog wraps an error of the log in the corresponding engine error.
func fromLog(err error) error {
	switch {
	case errors.Is(err, raftlog.ErrNoMajority):
		return ErrNoMajority
	case errors.Is(err, raftlog.ErrMajorityLost):
		return ErrMajorityLost
	}
	for _, e := range []struct{ log, core error }{
		{raftlog.ErrUnknownOutcome, ErrUnknownOutcome}, {raftlog.ErrNotLeader, ErrNotLeader},
		{raftlog.ErrFull, ErrBusy},
		{raftlog.ErrTooLarge, ErrTooLarge}, {raftlog.ErrClosed, ErrClosed}, {raftlog.ErrFailed, ErrFailed},
		{raftlog.ErrUndecodable, ErrUndecodable},
	} {
		if errors.Is(err, e.log) && !errors.Is(err, e.core) {
			return fmt.Errorf("%w: %w", e.core, err)
		}
	}
	return err
}
