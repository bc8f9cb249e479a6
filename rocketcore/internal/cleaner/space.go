package cleaner

import (
	"context"
	"errors"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/message"
)

// Compaction under disk pressure. It starts at once and includes the queue's active segment. It writes in pieces, and
// frees what each piece replaces before it writes the next, so it needs much less free space than the queue's size.

const (
	// lowSpaceDirtyRatio caps min.cleanable.dirty.ratio while the disk is nearly full. On a full disk any new record
	// counts, because a few tombstones may free most of a queue.
	lowSpaceDirtyRatio = 0.05
	// failedRoundPause is the backoff after a failed round, so that a lack of space does not cause constant rereading.
	failedRoundPause = 5 * time.Second
)

// Hurry starts a round unless one is running or has just ended.
func (c *Compactor) Hurry() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.running && !time.Now().Before(c.pausedUntil) && c.cfg.Pool.options.Load().Backoff > 0 {
		c.now.Notify()
	}
}

// pacedRound runs a round of compaction. Disk pressure does not start the next one for as long as this one took.
func (c *Compactor) pacedRound(ctx context.Context) {
	c.mu.Lock()
	c.running = true
	c.mu.Unlock()
	began := time.Now()
	err := c.Compact(ctx)
	pause := time.Since(began)
	if err != nil && ctx.Err() == nil {
		pause += failedRoundPause
		c.cfg.Logger.Warn("compaction failed, will retry", "err", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running, c.pausedUntil = false, time.Now().Add(pause)
}

// dueForSpace reports whether disk pressure calls for compacting a queue, and sets the range if so. Records from limit
// on belong to open transactions or are younger than min.compaction.lag.ms.
func (c *Compactor) dueForSpace(
	v *read.View, u *uncompacted, limit message.Offset, level diskspace.Level, d *dueQueue,
) (bool, error) {
	// The newest batch stays in the log. Consumers advance by the batches that they receive, and would never reach the
	// end of a queue whose last batch was removed. Its keys still replace their older versions.
	to := min(limit, u.newest)
	if limit <= max(v.Logged, u.scanned) || to <= v.Start || to < v.Logged {
		return false, nil
	}
	dirty, err := c.measure(v, limit)
	if err != nil || level < diskspace.Full && dirty.Ratio <= min(d.policy.MinDirtyRatio, lowSpaceDirtyRatio) {
		return false, err
	}
	d.to = to
	d.scanTo = limit
	d.Backlog = dirty
	return true, nil
}

// Errors that interrupt a compaction which would use up free space without releasing any.
var (
	errPinned = errors.New("the disk is full and a snapshot or backup pins the shard's files")
	errNoGain = errors.New("the disk is full and compaction uses more space than it frees")
)

func lacksSpace(err error) bool {
	return errors.Is(err, vfs.ErrNoSpace) || errors.Is(err, errPinned) || errors.Is(err, errNoGain)
}

// mayContinue returns an error if a thread must not write another piece. Records that compaction has copied stay in the
// log until the records around them are packed, which is not always worthwhile. Space that compaction has used and not
// returned is therefore counted, and limited to half of the space that was free at level Critical. Packing needs the
// rest.
func (c *Compactor) mayContinue(t *thread) error {
	disk, pool := c.cfg.Disk.Refresh(), t.pool
	pool.mu.Lock()
	pool.debt = max(pool.debt+t.free-disk.Free, 0)
	if disk.Level < diskspace.Critical {
		pool.debt = 0
	}
	debt := pool.debt
	pool.mu.Unlock()
	t.free = disk.Free
	switch {
	case disk.Level >= diskspace.Full && c.cfg.Log.Pinned():
		return errPinned
	case debt > disk.Free:
		return errNoGain
	}
	return nil
}

// releaseReplaced frees the log space that compaction has replaced, if disk space is low.
func (c *Compactor) releaseReplaced(ctx context.Context) {
	for more := c.cfg.Disk.Refresh().Level > diskspace.Normal; more && ctx.Err() == nil; {
		more, _ = c.cfg.Reclaim(ctx) // Space.Relieve reports the same errors
		more = more && c.cfg.Disk.State().Level >= diskspace.Critical
	}
}

// outputPieces decides where the output of one compaction is split into files.
type outputPieces struct {
	compactor *Compactor
	thread    *thread
	view      *read.View
	old       []compacted.Part // the queue's files that are not replaced yet
	covered   int64            // bytes of old files that the current piece replaces
}

// split reports whether the current piece, which would grow to size, ends before the batch at base.
func (p *outputPieces) split(size, base int64) bool {
	boundary := false
	for len(p.old) > 0 && p.old[0].To <= base {
		p.covered += p.old[0].Bytes
		p.old = p.old[1:]
		boundary = true
	}
	disk := p.compactor.cfg.Disk.State()
	if limit := disk.PieceBytes(); size <= limit && p.covered < limit {
		return false
	}
	// An old file is removed only when all of it is replaced. If its replacement may not fit, finished pieces could
	// exhaust the workspace without freeing anything, whereas an unfinished file is removed.
	if !boundary && len(p.old) > 0 && p.old[0].Bytes > disk.Workspace()/2 {
		return false
	}
	p.covered = 0
	return true
}

// sealed frees the log space that the last piece has replaced, if disk space is low.
func (p *outputPieces) sealed(ctx context.Context) error {
	c := p.compactor
	if c.cfg.Disk.Refresh().Level == diskspace.Normal {
		return nil
	}
	if err := c.noteFiles(p.view); err != nil {
		return err
	}
	c.releaseReplaced(ctx)
	return c.mayContinue(p.thread)
}

// compactWithinSpace compacts a queue, or as much of it as the free space allows.
func (c *Compactor) compactWithinSpace(ctx context.Context, thread *thread, d dueQueue) error {
	var skipped error // the error that prevented rewriting the queue's files
	for {
		v, err := c.cfg.Shard.View(d.key)
		if err != nil || v.ID != d.id || v.Start >= d.to {
			return nil // the queue or the range was deleted
		}
		if err := c.mayContinue(thread); err != nil {
			return err
		}
		from := v.Start
		if skipped != nil {
			from = v.Logged
		}
		scanned, err := c.compactRange(ctx, thread, &v, &d, from)
		if !errors.Is(err, vfs.ErrNoSpace) || d.to <= v.Logged {
			if u := c.queues[d.id]; u != nil && err == nil && skipped == nil {
				u.scanned = d.scanTo
			}
			return errors.Join(err, skipped)
		}
		switch {
		case !scanned: // the temporary file of keys does not fit: take fewer records
			middle, ok, findErr := c.cfg.Reader.EntryAt(&v, (v.Logged+d.to)/2)
			if findErr != nil || !ok || message.Offset(middle.Base) <= v.Logged {
				return errors.Join(err, findErr)
			}
			d.to, d.scanTo = message.Offset(middle.Base), message.Offset(middle.Base)
		case from < v.Logged && v.Files.End(v.ID) == int64(v.Logged):
			// A file is too large to be rewritten. The log can still be compacted, which may free enough for it.
			skipped = err
		default:
			return err
		}
	}
}
