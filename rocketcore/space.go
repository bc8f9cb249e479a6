package rocketcore

import (
	"context"
	"errors"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/reclaim"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Space measures and frees the disk space of a replica.
type Space struct {
	machine   *machine
	log       *commitLog
	retention *retention
	reclaimer *reclaim.Reclaimer
	disk      *diskspace.Monitor // may be nil
	// hurry starts uploads and compaction without waiting for their intervals.
	hurry func()
}

// Space returns the replica's disk space.
func (s *Store) Space() *Space { return s.space }

// Relieve frees disk space without waiting for the usual intervals. It starts retention and compaction in the
// background, and drops or packs a bounded part of the log. more reports that another call would free more. It never
// waits for a command to commit, so it also works while the log is waiting for space.
func (s *Space) Relieve(ctx context.Context) (more bool, err error) {
	s.retention.wake.Notify()
	s.hurry()
	return s.reclaim(ctx)
}

// reclaim frees the segments, and the parts of segments and packs, that are no longer needed.
func (s *Space) reclaim(ctx context.Context) (more bool, err error) {
	defer s.disk.Refresh()
	// A checkpoint may fail for lack of space. Segments that earlier checkpoints cover can still be dropped.
	err = errors.Join(s.log.raft.RelievePressure(), s.machine.index.Settle(ctx), s.reclaimer.Free())
	if s.disk.Refresh().Level < diskspace.Full {
		return false, errors.Join(err, s.reclaimer.Pack(ctx))
	}
	more, packErr := s.reclaimer.Squeeze(ctx)
	return more, errors.Join(err, packErr)
}

// DiskBytes is the size of the shard's segments, packs and compacted files.
func (s *Space) DiskBytes() int64 { return s.log.raft.StoredBytes() }

// Usage is the disk space that a queue needs.
type Usage struct {
	Queue message.Queue
	// Kept is the size of its records. Delayed is an estimate for the batches that wait for their due time.
	Kept, Delayed int64
}

// delayedSample is the number of delayed batches that Usage samples for their average size.
const delayedSample = 4096

// Usage lists the queues that are not empty, in no order.
func (s *Space) Usage(ctx context.Context) (all []Usage) {
	var sampled, bytes int64
	if s.machine.pendingDelayed() > 0 {
		// An error only makes the sample smaller.
		_ = s.machine.eachHidden(ctx, 0, s.machine.timerFloor(), func(h *index.Hidden) bool {
			if h.Due != state.PreparedDue {
				sampled, bytes = sampled+1, bytes+int64(h.Size)
			}
			return sampled < delayedSample
		})
	}
	m := s.machine
	for from, more := uint32(0), true; more; {
		m.mu.RLock()
		from, more = m.state.Queues.Some(from, sizesPerScan, func(k message.Queue, q *state.Queue) {
			if u := (Usage{k, q.LocalBytes(), q.Scheduled * bytes / max(sampled, 1)}); u.Kept+u.Delayed > 0 {
				all = append(all, u)
			}
		})
		m.mu.RUnlock()
	}
	return all
}

// Retain runs one round of retention immediately. The leader advances the start offsets of queues according to their
// policies, and every replica frees segments with little or no retained data. Rounds also run automatically every
// Options.RetentionInterval.
func (s *Space) Retain(ctx context.Context) error {
	return errors.Join(s.retention.trimExpired(ctx), s.reclaimer.Free(), s.reclaimer.Pack(ctx))
}

// LogBytes returns the size of the shard's log on disk.
func (s *Space) LogBytes() int64 {
	var sum int64
	for _, g := range s.log.raft.Segments() {
		sum += g.Bytes
	}
	return sum
}

// Dropped estimates the bytes of deleted records in the log's closed files. They share files with retained records and
// are freed together with them.
func (s *Space) Dropped() int64 {
	var closed int64
	for _, g := range s.log.raft.Segments() {
		if g.Closed {
			closed += g.Bytes
		}
	}
	return max(closed-s.machine.retainedBytes(), 0)
}

// retainedBytes returns the size of the batches that queues need from the log.
func (m *machine) retainedBytes() (sum int64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, q := range m.state.Queues.All() {
		sum += q.Bytes - max(q.Trimmed, q.Compacted.Before, q.Evicted.Before)
	}
	return sum
}

// deadBytes estimates the bytes of deleted records in the whole log.
func (s *Space) deadBytes() int64 { return max(s.LogBytes()-s.machine.retainedBytes(), 0) }

// ErasureStatus describes the deleted records that are still in a replica's log.
type ErasureStatus = reclaim.ErasureStatus

// ErasureStatus returns the state of erasure on this replica.
func (s *Store) ErasureStatus() ErasureStatus { return s.eraser.Status() }
