package keyindex

import (
	"context"
	"errors"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
)

// Indexing is batched: it waits gatherPause for more entries, unless muchBytes arrive first, so that the log still has
// them in memory. It processes gatherBytes of the log at a time.
const (
	gatherPause = 20 * time.Millisecond
	muchBytes   = 1 << 20
	gatherBytes = 4 << 20

	firstRetry = 5 * time.Second
	lastRetry  = 5 * time.Minute
)

// Feed notifies the index of applied entries. It is guarded by the lock under which entries are applied.
type Feed struct {
	some    notify.Signal
	much    notify.Signal // ends the wait for more entries
	waiting int           // bytes with keys since much was notified
}

// NewFeed makes a Feed for a log's Index.
func NewFeed() Feed { return Feed{some: notify.NewSignal(), much: notify.NewSignal()} }

// Stored reports that an entry with batches was applied. bytes is 0 if none of them has keys.
func (f *Feed) Stored(bytes int) {
	f.some.Notify()
	f.waiting += bytes
	if f.waiting >= muchBytes {
		f.waiting = 0
		f.much.Notify()
	}
}

// Follow indexes applied entries until ctx is done.
func (x *Index) Follow(ctx context.Context) {
	for {
		if err := x.CatchUp(ctx, x.cfg.Applied().Entry); err != nil && ctx.Err() == nil {
			x.cfg.Logger.Warn("cannot index keys, will retry", "err", err)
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

// retry returns a channel that fires when a failed file write is due for a retry.
func (x *Index) retry() <-chan time.Time {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.retryAt.IsZero() {
		return nil
	}
	return time.After(max(time.Until(x.retryAt), time.Millisecond))
}

// CatchUp indexes all applied entries up to target.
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

// gather does one step of indexing up to target, and reports whether more work remains.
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

// missing returns the table of a segment that needs work, or nil.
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

// part extends a table or writes it to a file. No entry above keyed has keys.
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
		t.full = true // the table may be bad: read the log next time
		x.delay = min(max(2*x.delay, firstRetry), lastRetry)
		x.retryAt = time.Now().Add(x.delay)
		x.cfg.Logger.Error("cannot write key index file, will retry", "segment", g.Sequence, "after", x.delay, "err",
			err)
		return nil // searches use the table
	}
	if err != nil {
		x.cfg.Feed.some.Notify() // Follow retries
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
	errPart = errors.New("the indexing step is complete")
	errFull = errors.New("the key table is full")
)

// gatherPart adds the keys of some more entries to a table.
func (x *Index) gatherPart(t *table, goal uint64) error {
	capacity := x.capacity(t)
	until, bytes := goal, 0
	err := x.cfg.Batches(t.until+1, goal, func(b *Batch) error {
		if b.Entry > until && bytes >= gatherBytes {
			return errPart
		}
		until = b.Entry
		bytes += len(b.Batch)
		for _, key := range x.keysOf(b) {
			if t.Bytes() >= capacity {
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
		// The last entry may be partly in the table; duplicate rows are harmless.
		t.until, t.full = until-1, true
		x.cfg.Logger.Warn("key table of the active segment is full; searches by key scan the log",
			"rows", t.Len(), "bytes", x.cfg.TableBytes, "err", t.Err())
	case errors.Is(err, raftlog.ErrCorrupt):
		t.broken, t.retryAt = err, time.Now().Add(firstRetry)
		if broken == nil {
			x.cfg.Logger.Error("corrupt log entry; later keys in the segment cannot be found", "err", err)
		}
	case err != nil:
		return err
	default:
		t.until = goal
	}
	return nil
}

// capacity returns the memory available to a table: the limit minus the size of the other tables.
func (x *Index) capacity(mine *table) int {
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

// write writes the key file of a closed segment, from its table, or from the log if the table is incomplete.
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
