package rocketcore

import (
	"context"
	"errors"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// space returns the monitor of the shard's disk. It may be nil.
func (s *Store) space() *diskspace.Monitor { return s.options.Log.Space }

// admit returns a *DiskFullError if an append of size bytes must be rejected. While there is space it costs a few
// atomic loads.
func (s *Store) admit(q message.Queue, parts []Part, size int) error {
	var err error
	if s.cfg.Disk != nil {
		err = s.cfg.Disk()
	}
	disk := s.space().State()
	switch {
	case err != nil:
	case s.log.QuorumSpace() >= diskspace.Full:
		err = &DiskFullError{Replicas: true}
	case !disk.FitsData(int64(size)):
		err = reserveError(disk)
	default:
		return nil
	}
	if s.admitToReserve() == nil && int64(size) <= disk.Workspace()/2 && s.onlyTombstones(q, parts) {
		return nil
	}
	return err
}

// admitToReserve returns a *DiskFullError if not even tombstones and offset commits may be written.
func (s *Store) admitToReserve() error {
	if disk := s.space().State(); disk.Level >= diskspace.Critical {
		return reserveError(disk)
	}
	if s.log.QuorumSpace() >= diskspace.Critical {
		return &DiskFullError{Replicas: true}
	}
	return nil
}

func reserveError(disk *diskspace.State) error {
	return &DiskFullError{Free: disk.Free, Reserve: disk.Reserve, Reclaimable: -1}
}

// onlyTombstones reports whether every record deletes a key of a compacted queue.
func (s *Store) onlyTombstones(q message.Queue, parts []Part) bool {
	if s.cfg.Retention == nil || s.cfg.Retention(q).Compact == nil {
		return false
	}
	for i := range parts {
		var attributes []message.Attributes
		var err error
		if len(parts[i].Attributes) > 0 {
			attributes, err = message.DecodeAttributesInto(nil, parts[i].Attributes)
		}
		all := err == nil && parts[i].Due == 0
		if all {
			err = parts[i].Batch.EachKeyed(message.Limits{}, attributes, func(k message.Keyed) {
				all = all && k.Tombstone && k.Key != nil
			})
		}
		if !all || err != nil {
			return false
		}
	}
	return true
}

// Relieve frees disk space without waiting for the usual intervals. It starts retention and compaction in the
// background, and drops or packs a bounded part of the log. more reports that another call would free more. It never
// waits for a command to commit, so it also works while the log is waiting for space.
func (x *Space) Relieve(ctx context.Context) (more bool, err error) {
	x.store.retainNow.Notify()
	x.store.tiering.wake.Notify()
	x.store.compaction.hurry()
	return x.store.reclaim(ctx)
}

// reclaim frees the segments, and the parts of segments and packs, that are no longer needed.
func (s *Store) reclaim(ctx context.Context) (more bool, err error) {
	defer s.space().Refresh()
	// A checkpoint may fail for lack of space. Segments that earlier checkpoints cover can still be dropped.
	err = errors.Join(s.log.RelievePressure(), s.machine.index.Settle(ctx), s.reclaimer.Free())
	if s.space().Refresh().Level < diskspace.Full {
		return false, errors.Join(err, s.reclaimer.Pack(ctx))
	}
	more, packErr := s.reclaimer.Squeeze(ctx)
	return more, errors.Join(err, packErr)
}

// DiskBytes is the size of the shard's segments, packs and compacted files.
func (x *Space) DiskBytes() int64 { return x.store.log.StoredBytes() }

// Usage is the disk space that a queue needs.
type Usage struct {
	Queue message.Queue
	// Kept is the size of its records. Delayed is an estimate for the batches that wait for their due time.
	Kept, Delayed int64
}

// delayedSample is the number of delayed batches that Usage samples for their average size.
const delayedSample = 4096

// Usage lists the queues that are not empty, in no order.
func (x *Space) Usage(ctx context.Context) (all []Usage) {
	var sampled, bytes int64
	if x.store.Timers().Pending() > 0 {
		// An error only makes the sample smaller.
		_ = x.store.eachHidden(ctx, 0, x.store.timerFloor(), func(h *index.Hidden) bool {
			if h.Due != state.PreparedDue {
				sampled, bytes = sampled+1, bytes+int64(h.Size)
			}
			return sampled < delayedSample
		})
	}
	m := x.store.machine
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
