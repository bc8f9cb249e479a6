package raftlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// A repair never changes the membership, and never deletes a byte before its replacement is verified and durable, so
// any number of replicas may repair themselves at once. A segment frame is patched in place; for any other corruption,
// the replica replaces all its files with a peer's (replace.go). See docs/decisions/corruption.md.

// repair makes one attempt to repair the corrupt files of a running replica.
func (l *Log) repair() {
	if l.opt.Integrity.InjectedNoRepair {
		return
	}
	l.rewriteCheckpoint()
	l.reconfirm()
	if !l.Corrupt() || l.loneVoter() {
		return
	}
	peers := l.pollPeers()
	l.yieldToHealthy(peers)
	for _, c := range l.opt.Integrity.Of(l.cfg.Dir) {
		l.patch(c, peers)
	}
	if !l.Corrupt() {
		return
	}
	ctx, cancel := context.WithCancel(l.ctx)
	var yielding sync.WaitGroup
	yielding.Go(func() { l.avoidLeadership(ctx) })
	err := l.stageReplacement(peers)
	cancel()
	yielding.Wait()
	if err != nil && l.ctx.Err() == nil {
		l.logger.Warn("corruption repair failed; retrying", "err", err)
	}
}

// yieldLag is how many entries a follower may lag and still take over immediately.
const yieldLag = 100

// yieldToHealthy transfers leadership to a voter that is up to date and not known to be corrupt, if there is one.
func (l *Log) yieldToHealthy(peers []*remote) {
	progress := l.Progress()
	for _, id := range l.Status().Voters {
		corrupt := slices.ContainsFunc(peers, func(p *remote) bool { return p.Replica == id && p.Corrupt })
		p, known := progress[id]
		responds := p.Active || slices.ContainsFunc(peers, func(p *remote) bool { return p.Replica == id })
		if !known || id == l.cfg.Replica || corrupt || !responds || p.Match+yieldLag < l.Last() {
			continue
		}
		l.logger.Warn("transferring leadership", "to", uint64(id), "reason", "a file is corrupt")
		ctx, cancel := context.WithTimeout(l.ctx, 2*time.Duration(l.opt.ElectionTicks)*l.opt.Tick)
		err := l.Transfer(ctx, id)
		cancel()
		if err == nil {
			return
		}
	}
}

// avoidLeadership transfers leadership whenever this replica wins an election, until ctx is done.
func (l *Log) avoidLeadership(ctx context.Context) {
	l.Lead(ctx, func(context.Context, Term) { l.yieldToHealthy(l.pollPeers()) })
}

// patch repairs the frames of a segment one by one, as long as that makes progress.
func (l *Log) patch(c integrity.Corruption, peers []*remote) {
	for done := int64(-1); ; {
		at, ok := errors.AsType[*segment.CorruptError](c.Err)
		if !ok || at.Offset <= done {
			return
		}
		if err := l.seg().Patch(at, l.entrySource(peers)); err != nil {
			l.logger.Info("segment cannot be repaired in place", "file", at.File, "position", at.Offset, "err", err)
			return
		}
		l.logger.Info("segment repaired in place", "file", at.File, "position", at.Offset)
		done = at.Offset
		c.Err = l.confirm(nameInGeneration(c.File))
	}
}

// CheckpointRewriter is a Machine that can write its whole state, so that a corrupt checkpoint is repaired without a
// peer.
type CheckpointRewriter interface {
	// AllRecords emits every live record of a state that Freeze has returned.
	AllRecords(f Frozen, emit func(key, value []byte) error) error
}

// corruptCheckpoint reports whether a file of a checkpoint is recorded as corrupt.
func (l *Log) corruptCheckpoint() bool {
	return slices.ContainsFunc(l.opt.Integrity.Of(l.cfg.Dir), func(c integrity.Corruption) bool {
		return strings.HasPrefix(nameInGeneration(c.File), layout.CheckpointPrefix)
	})
}

func (l *Log) rewriteCheckpoint() {
	if _, ok := l.cfg.Machine.(CheckpointRewriter); ok && l.corruptCheckpoint() {
		_ = l.Checkpoint() // a failure stops the replica
	}
}

// ErrUnreplicated means that no other node is known from which a log could be repaired.
var ErrUnreplicated = errors.New("no other node to repair from")

// Repair repairs the directory of a closed replica. cause is the error of Open or Log.Failed, for which IsCorrupt
// holds. Repair retries until it succeeds or ctx is done, and returns ErrUnreplicated immediately if there are no
// peers. Open may find further corruption afterwards. cfg.Machine is not used.
func Repair(ctx context.Context, cfg Config, cause error) error {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	l := offlineLog(cfg)
	l.ctx = ctx
	l.pullRate.Store(l.opt.SnapshotBytesPerSecond)
	file := cfg.Dir
	if at, ok := errors.AsType[*segment.CorruptError](cause); ok {
		file = at.File
	}
	for delay := firstRepairRetry; ; delay = min(2*delay, lastOfflineRetry) {
		if len(l.repairPeers()) == 0 {
			return ErrUnreplicated
		}
		l.recordCorruption(file, cause, false)
		err := l.repairClosed(cause)
		if err == nil {
			l.resolved(file)
			return nil
		}
		if ctx.Err() == nil {
			l.logger.Warn("corruption repair failed; retrying", "file", file, "err", err)
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return fmt.Errorf("%w; repair interrupted: %w", cause, context.Cause(ctx))
		}
	}
}

// lastOfflineRetry is shorter than lastRepairRetry because a closed replica may be needed for a quorum.
const lastOfflineRetry = 5 * time.Second

func (l *Log) repairClosed(cause error) error {
	if l.opt.Integrity.InjectedNoRepair {
		return errors.New("repair is disabled")
	}
	generation, err := l.readCurrent() // a failed attempt may have switched the generation
	if err != nil {
		return err
	}
	l.files.Store(&files{generation: generation})
	peers := l.pollPeers()
	at, inSegment := errors.AsType[*segment.CorruptError](cause)
	if !inSegment {
		return l.replaceClosed(peers, true)
	}
	notPatched := l.patchClosed(at, peers)
	if notPatched == nil {
		return nil
	}
	// An error that names the directory means that segments are missing, possibly including the newest.
	if err := l.replaceClosed(peers, path.Ext(at.File) == ".log"); err != nil {
		return errors.Join(notPatched, err)
	}
	return nil
}

// patchClosed repairs one frame or segment header of a closed replica in place.
func (l *Log) patchClosed(at *segment.CorruptError, peers []*remote) error {
	if err := segment.Patch(l.cfg.FS, l.cfg.UID, at, l.entrySource(peers)); err != nil {
		return err
	}
	l.logger.Info("segment repaired in place", "file", at.File, "position", at.Offset)
	return nil
}
