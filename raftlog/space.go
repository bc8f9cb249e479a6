package raftlog

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/vfs"
)

// A full disk does not stop a replica. Log writes wait for space, checkpoints are retried, and snapshots that do not
// fit are declined. The flow control in flow.go avoids most of these cases.

// ErrSnapshotTooLarge stops a replica that needs a snapshot that fits on its disk only after its outdated data is
// deleted. The other replicas have a quorum without it, so it can be deleted and recreated.
var ErrSnapshotTooLarge = errors.New("snapshot does not fit on the disk alongside the outdated replica")

// spaceState is the part of a log's disk space handling that goroutines share.
type spaceState struct {
	quorumLevel atomic.Uint32 // the diskspace.Level that the leader's quorum has reported
	stalled     atomic.Int32  // writes that are waiting for space
	warnedAt    atomic.Int64  // Unix time of the last warning
	declined    atomic.Pointer[declinedData]
	starvedAt   atomic.Int64 // Unix time at which a follower last reported that it declines data
}

// declinedData is data from the leader that did not fit. It is requested again as soon as it fits, and at the deadline
// in any case, because the leader may have something smaller to send by then.
type declinedData struct {
	bytes        int64
	at, deadline time.Time
}

const (
	declineMin      = time.Second
	declineEntries  = 3 * time.Second
	declineSnapshot = 30 * time.Second
	// starvedSeconds is how long FollowerStarved remembers a report.
	starvedSeconds = 10
	// spaceWarningSeconds is the minimum time between two warnings of one log.
	spaceWarningSeconds = 60
)

// dataSpace is the disk state that limits this log's entries and snapshots.
func (l *Log) dataSpace() *diskspace.Monitor {
	if l.opt.UseReserve {
		return nil
	}
	return l.opt.Space
}

// QuorumSpace is the disk level of the fullest replica that this leader needs for a quorum. On a follower it is
// diskspace.Normal.
func (l *Log) QuorumSpace() diskspace.Level { return diskspace.Level(l.space.quorumLevel.Load()) }

// FollowerStarved reports whether a follower of this leader has no space for the data that it lacks. The commands that
// would free its space come after that data, so the leader must delete obsolete data and send a snapshot.
func (l *Log) FollowerStarved() bool {
	return time.Now().Unix()-l.space.starvedAt.Load() < starvedSeconds
}

func (l *Log) warnSpace(msg string, args ...any) {
	now, last := time.Now().Unix(), l.space.warnedAt.Load()
	if now-last >= spaceWarningSeconds && l.space.warnedAt.CompareAndSwap(last, now) {
		l.logger.Warn(msg, args...)
	}
}

// awaitSpace pauses before a write to the log is retried. It returns false if the write must fail instead.
func (l *Log) awaitSpace(cause error) bool {
	if l.opt.Space == nil || l.ctx.Err() != nil {
		return false
	}
	l.warnSpace("log write blocked: not enough free disk space", "err", cause)
	l.space.stalled.Add(1)
	defer l.space.stalled.Add(-1)
	return l.opt.Space.Wait(l.ctx)
}

// withSpace retries an idempotent write until there is space for it.
func (l *Log) withSpace(write func() error) error {
	for {
		if err := write(); !errors.Is(err, vfs.ErrNoSpace) || !l.awaitSpace(err) {
			return err
		}
	}
}

// canRetryCheckpoint reports whether a checkpoint failed only for lack of space. Its files are then discarded, so
// nothing depends on their state after the failed write or sync.
func (l *Log) canRetryCheckpoint(err error) bool {
	return l.opt.Space != nil && errors.Is(err, vfs.ErrNoSpace) && l.seg().Failed() == nil
}

// snapshotFits returns vfs.ErrNoSpace unless n more bytes of a snapshot may be written.
func (l *Log) snapshotFits(n int64) error {
	if state := l.dataSpace().Refresh(); !state.FitsData(n) {
		return fmt.Errorf("%d bytes to copy, %d free, %d reserved: %w", n, state.Free, state.Reserve/2, vfs.ErrNoSpace)
	}
	return nil
}

// missingBytes is how much of a snapshot is not in dir yet.
func (l *Log) missingBytes(dir string, files []snapshotFile) (missing int64) {
	for _, f := range files {
		have, _ := l.cfg.FS.Size(path.Join(dir, f.Name)) // 0 if the file is missing
		missing += max(f.Bytes-have, 0)
	}
	return missing
}

// declineSnapshot removes the partial copy of a snapshot that does not fit and tells the leader to stop offering it.
func (l *Log) declineSnapshot(offered *raftpb.Message, cause error) {
	var m manifest
	_ = json.Unmarshal(offered.Snapshot.Data, &m) // pull has already decoded it
	replaceable := spaceReport(offered.GetVote())&reportReplaceable != 0
	dir := l.generationDir(l.files.Load().generation + 1)
	cause = errors.Join(cause, l.cfg.FS.RemoveAll(dir))
	bytes := l.missingBytes(dir, m.Files)
	// The outdated data may be what fills the disk. The commands that delete it are in the snapshot.
	if state := l.dataSpace().Refresh(); replaceable && !state.FitsData(bytes) &&
		state.FitsData(bytes-l.StoredBytes()) {
		l.fail(fmt.Errorf("%w: %w", ErrSnapshotTooLarge, cause))
		return
	}
	l.warnSpace("snapshot declined: not enough free disk space", "bytes", bytes, "err", cause)
	l.decline(bytes, declineSnapshot)
}

func (l *Log) decline(bytes int64, atMost time.Duration) {
	now := time.Now()
	l.space.declined.Store(&declinedData{bytes, now, now.Add(atMost)})
}

// declining reports whether data was declined and should not be retried yet.
func (l *Log) declining() bool {
	d := l.space.declined.Load()
	if d == nil {
		return false
	}
	if now := time.Now(); now.Sub(d.at) < declineMin ||
		now.Before(d.deadline) && !l.dataSpace().State().FitsData(d.bytes) {
		return true
	}
	l.space.declined.CompareAndSwap(d, nil)
	return false
}

// StoredBytes is the size of the segments, the packs and the machine's files.
func (l *Log) StoredBytes() (sum int64) {
	for _, s := range l.Segments() {
		sum += s.Bytes
	}
	for _, name := range l.Files().Names() {
		size, _ := l.cfg.FS.Size(l.Files().Path(name)) // 0 if the file was removed meanwhile
		sum += size
	}
	return sum
}

// dropIdleOffers unpins the files of snapshots that no replica has read for a while.
func (s *snapshots) dropIdleOffers(idle time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := s.offers[:0]
	for _, o := range s.offers {
		if time.Since(o.used) < idle {
			kept = append(kept, o)
		} else {
			o.drop()
		}
	}
	clear(s.offers[len(kept):])
	s.offers = kept
}

// idleOffer is how long the files of a snapshot stay pinned without being read, when space is short.
const idleOffer = 5 * time.Second

// RelievePressure prepares the log for reclaiming space under disk pressure. It frees unused preallocation, and writes
// a checkpoint so that closed segments can be dropped or packed. If this disk or a follower's is full, it also closes
// the open segment and drops the older checkpoint, which would otherwise retain segments until more entries are
// written.
func (l *Log) RelievePressure() error {
	state := l.opt.Space.Refresh()
	seg := l.seg()
	full := state.Level >= diskspace.Full || l.FollowerStarved()
	l.snaps.dropIdleOffers(idleOffer)
	var err error
	if state.Level > diskspace.Normal {
		err = seg.ReleaseUnused()
	}
	if err == nil && full {
		err = seg.RollAbove(max(state.Reserve/256, 64<<10))
	}
	if err == nil {
		err = l.onApplier(func() error { l.applier.notifyClosedSegments(); return nil })
	}
	var closed uint64 // the last applied entry in a closed segment
	for _, s := range seg.Segments() {
		if s.Closed && s.Last <= l.applied.Load() {
			closed = max(closed, s.Last)
		}
	}
	if err == nil && closed > seg.Limit() && l.ckpt().Newest().Index < l.applied.Load() {
		err = l.Checkpoint()
	}
	if full && closed > seg.Limit() {
		err = errors.Join(err, l.onApplier(l.dropOlderCheckpoint))
	}
	return errors.Join(err, l.Files().Sweep(), l.files.Load().merged.Sweep())
}

// dropOlderCheckpoint runs on the applier, which is the only goroutine that starts checkpoints.
func (l *Log) dropOlderCheckpoint() error {
	l.applier.checkpointer.wait()
	if err := l.ckpt().DropOlder(); err != nil {
		return err
	}
	l.seg().DropOlderFloor()
	return nil
}

// onApplier runs f between two entries and returns its result.
func (l *Log) onApplier(f func() error) error {
	done := make(chan error, 1)
	l.applier.do(func() { done <- f() })
	select {
	case err := <-done:
		return err
	case <-l.ctx.Done():
		return l.endReason()
	}
}

// Pinned reports whether a snapshot or a backup is being copied. Until it is done, no file can be deleted.
func (l *Log) Pinned() bool { return l.seg().Segments()[0].Pinned > 0 }
