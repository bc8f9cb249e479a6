package keyindex

import (
	"context"
	"errors"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
)

// How the gathering goes on: what comes within gatherPause is looked at together, unless muchBytes of it come before, which the log
// still has in memory; gatherBytes of the log at a time.
const (
	gatherPause = 20 * time.Millisecond
	muchBytes   = 1 << 20
	gatherBytes = 4 << 20

	firstRetry = 5 * time.Second
	lastRetry  = 5 * time.Minute
)

// Feed is how apply tells that there is something to gather. It is guarded by the lock under which entries are applied.
type Feed struct {
	some    notify.Signal
	much    notify.Signal // it shall not wait for more
	waiting int           // bytes with keys since much was notified
}

// NewFeed makes a Feed for a log's Index.
func NewFeed() Feed { return Feed{some: notify.NewSignal(), much: notify.NewSignal()} }

// Stored says that an entry with batches was applied; bytes is 0 if none of them has keys.
func (f *Feed) Stored(bytes int) {
	f.some.Notify()
	if f.waiting += bytes; f.waiting >= muchBytes {
		f.waiting = 0
		f.much.Notify()
	}
}

// Follow gathers what was applied, until ctx ends.
func (x *Index) Follow(ctx context.Context) {
	for {
		if err := x.CatchUp(ctx, x.cfg.Applied().Entry); err != nil && ctx.Err() == nil {
			x.cfg.Logger.Warn("keys can't be gathered; it is tried again", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-x.cfg.Feed.some:
		case <-x.retry():
		}
		select {
		case <-ctx.Done():
			return
		case <-x.cfg.Feed.much:
		case <-time.After(gatherPause):
		}
	}
}

// retry fires when a file that could not be written is to be tried again.
func (x *Index) retry() <-chan time.Time {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.retryAt.IsZero() {
		return nil
	}
	return time.After(max(time.Until(x.retryAt), time.Millisecond))
}

// CatchUp gathers all that was applied up to an entry of the log.
func (x *Index) CatchUp(ctx context.Context, target uint64) error {
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		more, err := x.gather(ctx, target)
		if err != nil || !more {
			return err
		}
	}
}

// gather does one part of the work up to an entry of the log, and says whether there is more.
func (x *Index) gather(ctx context.Context, target uint64) (more bool, err error) {
	x.gathering.Lock()
	defer x.gathering.Unlock()
	applied := x.cfg.Applied()
	if applied.Incarnation != x.incarnation {
		if err := x.reset(false); err != nil {
			return false, err
		}
	}
	for _, g := range x.cfg.Segments() {
		goal := min(uint64(g.Last), target)
		if g.Last < g.First || goal < uint64(g.First) {
			continue
		}
		if t := x.missing(&g, goal); t != nil {
			return true, x.part(ctx, &g, t, goal, applied.Keyed)
		}
	}
	return false, nil
}

// missing returns the table of a segment for which there is something to do.
func (x *Index) missing(g *raftlog.SegmentInfo, goal uint64) *table {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.filed[g.Sequence] || x.gone(g.Sequence) {
		return nil
	}
	t := x.tables[g.Sequence]
	if t == nil {
		t = &table{KeyTable: x.files.NewTable(x.cfg.TableBytes), until: uint64(g.First) - 1}
		x.tables[g.Sequence] = t
	}
	switch {
	case t.broken != nil && time.Now().Before(t.retryAt):
		return nil
	case t.until < goal && !t.full:
		return t
	case g.Closed && goal == uint64(g.Last) && !time.Now().Before(x.retryAt):
		return t
	}
	return nil
}

// part goes on with a table, or makes a file of it. No entry above keyed has keys.
func (x *Index) part(ctx context.Context, g *raftlog.SegmentInfo, t *table, goal, keyed uint64) error {
	if t.until < goal && !t.full {
		if t.until < keyed {
			return x.gatherPart(t, goal)
		}
		x.mu.Lock()
		defer x.mu.Unlock()
		t.until = goal
		return nil
	}
	if x.cfg.DiskFull != nil && x.cfg.DiskFull() {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.retryAt = time.Now().Add(firstRetry)
		return nil
	}
	err := x.write(ctx, segmentOf(g), t)
	x.mu.Lock()
	defer x.mu.Unlock()
	if err != nil && ctx.Err() == nil {
		t.full = true // whatever is wrong with the table: the next time the log is read
		x.delay = min(max(2*x.delay, firstRetry), lastRetry)
		x.retryAt = time.Now().Add(x.delay)
		x.cfg.Logger.Error("a file of keys can't be written; it is tried again", "segment", g.Sequence, "after", x.delay, "err", err)
		return nil // those who ask use the table
	}
	if err != nil {
		x.cfg.Feed.some.Notify() // Follow does it
		return err
	}
	x.delay, x.retryAt = 0, time.Time{}
	x.drop(g.Sequence)
	if x.gone(g.Sequence) {
		return x.files.Remove(g.Sequence)
	}
	x.filed[g.Sequence] = true
	x.counters.files.Inc()
	return nil
}

var (
	errPart = errors.New("a part is done")
	errFull = errors.New("the table of keys is full")
)

// gatherPart adds the keys of some more entries to a table.
func (x *Index) gatherPart(t *table, goal uint64) error {
	room := x.room(t)
	until, bytes := goal, 0
	err := x.cfg.Batches(t.until+1, goal, func(b *Batch) error {
		if b.Entry > until && bytes >= gatherBytes {
			return errPart
		}
		until = b.Entry
		bytes += len(b.Batch)
		for _, key := range x.keysOf(b) {
			if t.Bytes() >= room {
				return errFull
			}
			b.add(t.KeyTable, key)
		}
		return nil
	})
	x.mu.Lock()
	defer x.mu.Unlock()
	broken := t.broken
	t.broken = nil
	switch {
	case errors.Is(err, errPart):
		t.until = until
	case errors.Is(err, errFull):
		// The entry where it ended may be in the table in part: a row twice does no harm.
		t.until, t.full = until-1, true
		x.cfg.Logger.Warn("there is no room for more keys of a segment that is not closed; who asks for them waits longer",
			"rows", t.Len(), "bytes", x.cfg.TableBytes, "err", t.Err())
	case errors.Is(err, raftlog.ErrCorrupt):
		t.broken, t.retryAt = err, time.Now().Add(firstRetry)
		if broken == nil {
			x.cfg.Logger.Error("keys behind damage in the log can't be found", "err", err)
		}
	case err != nil:
		return err
	default:
		t.until = goal
	}
	return nil
}

// room is how many bytes a table may have: what the others leave.
func (x *Index) room(mine *table) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	bytes := int(x.cfg.TableBytes)
	for _, t := range x.tables {
		if t != mine {
			bytes -= t.Bytes()
		}
	}
	return bytes
}

// write makes the file of a closed segment, from its table, or from the log if that is not complete.
func (x *Index) write(ctx context.Context, s index.Segment, t *table) error {
	if !t.full {
		return x.files.Write(s, t.KeyTable)
	}
	whole := x.files.NewTable(x.cfg.TableBytes)
	err := x.cfg.Batches(s.First, s.Last, func(b *Batch) error {
		for _, key := range x.keysOf(b) {
			b.add(whole, key)
		}
		return errors.Join(ctx.Err(), whole.Err())
	})
	if err == nil {
		err = x.files.Write(s, whole)
	}
	return errors.Join(err, whole.Close())
}
