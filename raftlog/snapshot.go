package raftlog

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// A snapshot is a manifest that lists a checkpoint and the segments up to the end of the frame of the checkpoint's last
// entry. Anything written later, committed or not, lies after that point. Raft carries the manifest. The receiver
// downloads the files through the transport, verifies them in a new generation, and only then passes the message to
// raft. The sender pins the files in the manifest.
//
// snapshot_send.go offers snapshots and snapshot_receive.go downloads them. This file installs a downloaded one.

// manifest is the payload of raft's snapshot message.
type manifest struct {
	ID         string // source replica and entry; an interrupted download resumes if the whole manifest is unchanged
	Checkpoint []byte // see checkpoint.Snapshot.Manifest
	Files      []snapshotFile
}

// snapshotFile is one file to download: "ckpt/NAME", "log/NAME", "packs/NAME", "merged/NAME" or "files/NAME".
type snapshotFile struct {
	Name  string
	Bytes int64
}

// snapshots is the state of sending and receiving snapshots. The host owns pulling; mu guards the rest.
type snapshots struct {
	mu       sync.Mutex
	offers   []*offer
	copies   map[string]*offer // for backups, by Copy.ID
	prepared *preparedSnapshot // downloaded files of a snapshot that raft has not accepted yet
	pulling  bool
	// installing means that raft has accepted a snapshot that is not installed yet, so the next generation is in use.
	installing bool
}

const (
	maxOffers = 2
	offerLife = 10 * time.Minute // since the last read
	pullChunk = 256 << 10
)

// generationDirs are the directories of a generation; sealedPrefixes are those that hold sealed files.
var (
	generationDirs = []string{"log", "ckpt", "packs", layout.MergedDir, layout.FilesDir}
	sealedPrefixes = []string{layout.MergedDir + "/", layout.FilesDir + "/"}
)

// installSnapshot switches to the generation prepared for a snapshot that raft has accepted. It runs on the writer,
// which waits for the applier to restore the state machine.
func (l *Log) installSnapshot(p *preparedSnapshot, hard *segment.HardState) error {
	if p == nil {
		return fmt.Errorf("raft accepted a snapshot whose files are not downloaded")
	}
	_, release := l.HoldGeneration()
	defer release()
	seg, _, err := segment.Open(l.segmentOptions(p.generation),
		segment.Floor{Index: p.index, Term: p.term, Commit: p.index})
	if err != nil {
		return err
	}
	keep := l.seg().Hard() // term and vote carry over to the new generation
	if hard != nil {
		keep = *hard
	}
	keep.Commit = max(keep.Commit, p.index)
	next, err := l.openAuxiliary(p.generation, seg, p.ckpt)
	if err == nil {
		err = errors.Join(seg.Append(&keep, nil), seg.Sync(), l.switchTo(p.generation))
	}
	if err != nil {
		return errors.Join(err, seg.Close())
	}
	if err := l.swapFiles(next); err != nil {
		return err
	}
	l.counters.snapshots.Add(1)
	l.logger.Info("snapshot installed", "index", p.index)
	l.inbox.call(func() { l.host.skipTo(p.index) })
	l.dropGenerationsExcept(p.generation)
	l.snaps.mu.Lock()
	l.snaps.installing = false
	l.snaps.mu.Unlock()
	return nil
}

// swapFiles makes the applier swap the files and restore the state machine from them. The files that end up unused are
// closed, even if the log stops in the meantime.
func (l *Log) swapFiles(next *files) error {
	old := l.files.Load()
	var claimed atomic.Bool
	done := make(chan error, 1)
	l.applier.do(func() {
		if !claimed.CompareAndSwap(false, true) {
			return
		}
		l.applier.checkpointer.wait() // a checkpoint in progress belongs to the old generation
		l.files.Store(next)
		done <- l.applier.restore(next.ckpt.Newest())
	})
	select {
	case err := <-done:
		old.abandon()
		return err
	case <-l.ctx.Done():
	}
	if claimed.CompareAndSwap(false, true) {
		next.abandon() // the applier has stopped or will not run the swap
		return l.endReason()
	}
	err := <-done
	old.abandon()
	return err
}

// restore sets the machine to a snapshot's state. It runs on the applier.
func (a *applier) restore(c *checkpoint.Snapshot) error {
	conf, err := confOf(c)
	if err != nil {
		return err
	}
	if err := a.l.cfg.Machine.Restore(restoredCheckpoint{c}); err != nil {
		return fmt.Errorf("snapshot %d: %w", c.Index, err)
	}
	if got := a.l.cfg.Machine.Hash(); got != c.Hash {
		return fmt.Errorf("%w: snapshot %d restored to state hash %016x, expected %016x", ErrDiverged, c.Index, got,
			c.Hash)
	}
	a.index = c.Index
	a.term = c.Term
	a.time = c.Time
	a.maxReplicaID = c.Top
	a.conf = proto.Clone(conf).(*raftpb.ConfState)
	a.sinceFreeze = 0
	a.unpublished.Store(0)
	a.lastClosed = 0
	for _, s := range a.l.seg().Segments() {
		if s.Closed && s.Last <= c.Index {
			a.lastClosed = s.Sequence
		}
	}
	a.hashes.reset()
	a.logTime.Store(a.time)
	a.l.applied.Store(a.index)
	a.l.waiters.advance(a.index)
	return nil
}

// skipTo fails the tickets of entries that a snapshot has skipped. Their outcome is unknown.
func (h *host) skipTo(index uint64) {
	for i, list := range h.waiting {
		if i <= index {
			for _, b := range list {
				h.failTickets(b.tickets, ErrUnknownOutcome)
			}
			delete(h.waiting, i)
		}
	}
	for k := range h.pending {
		if k.index <= index {
			delete(h.pending, k)
		}
	}
	newest := h.l.ckpt().Newest()
	h.clock.Floor(newest.Time)
	conf, err := confOf(newest)
	if err == nil {
		h.clock.SetVoters(conf.Voters)
		h.publish(conf)
	}
}

// generationNumber parses a generation's directory name. It returns -1 for any other name.
func generationNumber(name string) int {
	n, err := strconv.Atoi(name)
	if err != nil || n < 0 {
		return -1
	}
	return n
}
