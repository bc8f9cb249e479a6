package rocketcore

import (
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
)

// Errors of the engine; each is one sentence, wrapped with what it is about. A front maps them to its codes in one place.
var (
	// ErrUnknownQueue says that this shard holds no such queue: never opened, or deleted.
	ErrUnknownQueue = state.ErrUnknownQueue
	// ErrOffsetOutOfRange says that an offset lies below the queue's start or above its end.
	ErrOffsetOutOfRange = state.ErrOffsetOutOfRange
	// ErrNotFound says that a position names no record that is still kept.
	ErrNotFound = errors.New("no record is kept at this position")
	// ErrOutOfOrderSequence says that an idempotent producer's batch does not follow its last one. It was not stored.
	ErrOutOfOrderSequence = state.ErrOutOfOrderSequence
	// ErrInvalidProducerEpoch says that a newer incarnation of the producer has written to the queue. Nothing was stored.
	ErrInvalidProducerEpoch = state.ErrInvalidProducerEpoch
	// ErrNoTransaction says that a batch belongs to a transaction that has ended, or that its coordinator does not know. Nothing was stored.
	ErrNoTransaction = state.ErrNoTransaction
	// ErrOpenTransaction says that a producer with an open transaction in the queue sent a batch that is not part of it. Nothing was stored.
	ErrOpenTransaction = state.ErrOpenTransaction
	// ErrFencedCoordinator says that a newer coordinator has ended a transaction of the producer in the queue.
	ErrFencedCoordinator = state.ErrFencedCoordinator
	// ErrTooManyTransactions says that as many producers have open transactions as the shard can know. Nothing was stored.
	ErrTooManyTransactions = state.ErrTooManyTransactions
	// ErrUnknownProducerID exists for fronts of old protocol versions; the engine accepts an unknown producer's first batch
	// whatever its sequence (Kafka's ProducerAppendInfo does the same), so it never returns it.
	ErrUnknownProducerID = errors.New("the queue does not know the producer")
	// ErrInvalidBatch says that a batch is not one that may be stored here.
	ErrInvalidBatch = state.ErrInvalidBatch
	// ErrTooLarge says that a batch, or one item of a command, exceeds its bound. Nothing was stored.
	ErrTooLarge = errors.New("the batch is larger than the shard accepts")
	// ErrBusy says that the shard could not take more within the time that a caller may be held up. Nothing was stored.
	ErrBusy = state.ErrBusy
	// ErrClosed says that the store is closed. Nothing was stored.
	ErrClosed = errors.New("the store is closed")
	// ErrNotLeader says that another replica leads the shard. Nothing was stored.
	ErrNotLeader = state.ErrNotLeader
	// ErrNoMajority says that most of the shard's replicas are out of reach. It is ErrNotLeader, too. Nothing was stored.
	ErrNoMajority error = &majorityError{ErrNotLeader, "in-sync replicas not enough: most nodes with this partition don't answer; start them (duolog doctor names them)"}
	// ErrMajorityLost is ErrNoMajority for what this replica had written before that: it is ErrUnknownOutcome.
	ErrMajorityLost error = &majorityError{ErrUnknownOutcome, "in-sync replicas not enough: most nodes with this partition don't answer since this was written here, " +
		"so it may or may not be stored; start them (duolog doctor names them)"}
	// ErrUnknownOutcome says that nobody here can tell whether the command was stored.
	ErrUnknownOutcome = errors.New("the command's outcome is unknown: it may or may not be stored")
	// ErrCorrupt says that bytes on disk are not those that were written. The error names file and place.
	ErrCorrupt = raftlog.ErrCorrupt
	// ErrDiskFull says that writes are refused because the disk is nearly full. A DiskFullError has the figures.
	ErrDiskFull = errors.New("writes stopped: the data directory is full")
	// ErrDelayTooLong says that an append's due time lies too far ahead. A DelayError has the figures. Nothing was stored.
	ErrDelayTooLong = errors.New("the delay is longer than the shard accepts")
	// ErrNotLent says that a record is not lent to whoever settles it, or not any more.
	ErrNotLent = state.ErrNotLent
	// ErrSettled says that a group has settled a record before.
	ErrSettled = state.ErrSettled
	// ErrTooManyPrepared says that as many transactional messages wait for a decision as may. A TooManyPreparedError has the figure. Nothing was
	// stored.
	ErrTooManyPrepared = state.ErrTooManyPrepared
	// ErrNotPrepared says that no transactional message waits at a position, and that none is remembered to have been decided there.
	ErrNotPrepared = state.ErrNotPrepared
	// ErrDecided says that a transactional message was decided before, and otherwise. A DecidedError says how.
	ErrDecided = state.ErrDecided
	// ErrUndecodable says that a command in the log can't be decoded; every replica gives the same answer.
	ErrUndecodable = state.ErrUndecodable
	// ErrUndecodableBatch says that the records of a stored batch can't be had, now or later: they break the format, or expand
	// beyond message.DefaultLimits. Readers that need records step over it.
	ErrUndecodableBatch = errors.New("the batch cannot be decoded")
	// ErrFailed says that the shard's replica has stopped after a disk failure or a broken invariant.
	ErrFailed = errors.New("the shard's replica has stopped after a failure")
)

// TooManyPreparedError is ErrTooManyPrepared in the words that users see.
type TooManyPreparedError = state.TooManyPreparedError

// DecidedError is ErrDecided with what was decided.
type DecidedError = state.DecidedError

// majorityError is a more exact one of the errors above.
type majorityError struct {
	error
	sentence string
}

func (e *majorityError) Error() string { return e.sentence }
func (e *majorityError) Unwrap() error { return e.error }

// CorruptError is ErrCorrupt with the place.
type CorruptError struct {
	File     string // as the file system knows it
	Position int64  // byte offset in the file
	Reason   string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("stored data is corrupt: %s at byte %d: %s", e.File, e.Position, e.Reason)
}

// Is makes errors.Is(err, ErrCorrupt) true.
func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }

// DiskFullError is ErrDiskFull in the words that users see.
type DiskFullError struct {
	UsedPercent, LimitPercent int
	// Reserve is set if the reserve is the limit that was reached, and Free is what is left then.
	Free, Reserve int64
	// Replicas says that the full disks are those of followers that a quorum needs.
	Replicas bool
	// Reclaimable is how many bytes retention may drop, oldest first; negative if that is not known.
	Reclaimable int64
}

func (e *DiskFullError) Error() string {
	if e.Replicas {
		return "writes stopped: too few replicas have free disk space"
	}
	text := fmt.Sprintf("writes stopped: data dir is %d %% full, limit %d %% (log.disk.high.watermark)", e.UsedPercent, e.LimitPercent)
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

// DelayError is ErrDelayTooLong in the words that users see.
type DelayError struct {
	Delay, Limit time.Duration
}

func (e *DelayError) Error() string {
	return fmt.Sprintf("delay %s is over the limit %s (timer.max.delay.ms)", formatDelay(e.Delay), formatDelay(e.Limit))
}

// Is makes errors.Is(err, ErrDelayTooLong) true.
func (e *DelayError) Is(target error) bool { return target == ErrDelayTooLong }

// formatDelay writes whole days as days, and anything else as Go does.
func formatDelay(d time.Duration) string {
	const day = 24 * time.Hour
	if d >= day {
		if d = d.Round(time.Second); d%day == 0 {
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

// fromLog puts the engine's error before the log's.
func fromLog(err error) error {
	switch {
	case errors.Is(err, raftlog.ErrNoMajority):
		return ErrNoMajority
	case errors.Is(err, raftlog.ErrMajorityLost):
		return ErrMajorityLost
	}
	for _, e := range []struct{ log, core error }{
		{raftlog.ErrUnknownOutcome, ErrUnknownOutcome}, {raftlog.ErrNotLeader, ErrNotLeader}, {raftlog.ErrFull, ErrBusy},
		{raftlog.ErrTooLarge, ErrTooLarge}, {raftlog.ErrClosed, ErrClosed}, {raftlog.ErrFailed, ErrFailed},
		{raftlog.ErrUndecodable, ErrUndecodable},
	} {
		if errors.Is(err, e.log) && !errors.Is(err, e.core) {
			return fmt.Errorf("%w: %w", e.core, err)
		}
	}
	return err
}
