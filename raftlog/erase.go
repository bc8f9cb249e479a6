package raftlog

import (
	"errors"
	"time"
)

// Support for state machines that must remove data from the disk within a given time.

const (
	// CloseSegment waits for a pause between appends, in rollAttempts attempts that are rollPause apart.
	rollAttempts = 1000
	rollPause    = 5 * time.Millisecond
)

// CloseSegment closes the open segment if it holds entries, so that it can be packed.
func (l *Log) CloseSegment() error {
	seg := l.seg()
	open := seg.Segments()
	sequence := open[len(open)-1].Sequence
	for range rollAttempts {
		if err := seg.RollAbove(0); err != nil {
			return err
		}
		now := seg.Segments()
		if tail := now[len(now)-1]; tail.Sequence > sequence || tail.Last < tail.First {
			return l.onApplier(func() error { l.applier.notifyClosedSegments(); return nil })
		}
		select {
		case <-l.ctx.Done():
			return l.endReason()
		case <-time.After(rollPause):
		}
	}
	return errors.New("cannot close the open segment: the disk is full or busy")
}

// RaiseCompactionLimit makes the checkpoints cover an applied entry. It writes a checkpoint, and drops the older one if
// that is not enough.
func (l *Log) RaiseCompactionLimit(entry Index) error {
	if l.CompactionLimit() < entry && l.ckpt().Newest().Index < l.applied.Load() {
		if err := l.Checkpoint(); err != nil {
			return err
		}
	}
	if l.CompactionLimit() < entry {
		return l.onApplier(l.dropOlderCheckpoint)
	}
	return nil
}

// EraseUnused removes what is left of dropped segments and replaced files. It returns ErrPinned if a snapshot or a
// backup keeps some of them.
func (l *Log) EraseUnused() error {
	l.snaps.dropIdleOffers(idleOffer)
	f := l.files.Load()
	if err := errors.Join(f.seg.EraseUnused(), f.machine.Sweep(), f.merged.Sweep()); err != nil {
		return err
	}
	if l.Pinned() {
		return ErrPinned
	}
	return nil
}
