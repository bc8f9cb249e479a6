package read

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/keyindex"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

func (t *logTier) lookup(ctx context.Context, q positionQuery) (f Found, ordinal int, stale bool, err error) {
	rd, p := t.rd, q.position
	if !rd.isApplied(p) {
		return Found{}, 0, false, ErrNotFound
	}
	queue, segment, ok, err := t.queueAt(ctx, p)
	if err != nil {
		return Found{}, 0, false, err
	}
	v, err := rd.shard.View(queue)
	if !ok || err != nil {
		return Found{}, 0, false, ErrNotFound
	}
	at, ok, err := t.entryAt(&v, segment, p)
	if err != nil {
		return Found{}, 0, index.IsGone(err), err
	}
	ordinal = p.Ordinal() - at.Ordinal
	offset := message.Offset(at.Base) + message.Offset(ordinal)
	if !ok || offset < v.Logged {
		return Found{}, 0, false, ErrNotFound
	}
	f, err = rd.load(ctx, &v, at)
	return f, ordinal, err != nil && rd.Moved(&v, offset), err
}

// isApplied reports whether a position is valid and lies in an applied entry.
func (rd *Reader) isApplied(p message.Position) bool {
	return p.Valid() && p.Index() <= rd.shard.Progress().Applied
}

// queueAt reads the log entry of p and returns the record's target queue. ok is false if the entry's segment was
// deleted.
func (t *logTier) queueAt(
	ctx context.Context, p message.Position,
) (q message.Queue, segment uint64, ok bool, err error) {
	if segments := t.rd.log.Segments(); len(segments) == 0 || uint64(segments[0].First) > p.Index() {
		return q, 0, false, nil
	}
	e, err := t.rd.log.ReadEntry(ctx, raftlog.Index(p.Index()))
	if errors.Is(err, raftlog.ErrCompacted) {
		return q, 0, false, nil
	}
	if err != nil {
		return q, 0, false, err
	}
	for b := range state.Batches(&e) {
		if b.At <= p && p < b.At+message.Position(b.Count) {
			return b.Queue, e.Commands[b.Command].Location.Segment, true, nil
		}
	}
	return q, 0, false, nil
}

// entryAt finds the index entry of the batch that holds the record at p, if it was stored.
func (t *logTier) entryAt(v *View, segment uint64, p message.Position) (batchLocation, bool, error) {
	leaves, err := t.rd.index.Leaf(segment)
	if err != nil {
		return batchLocation{}, false, nil // dropped meanwhile
	}
	for _, l := range leaves {
		for after := int64(math.MinInt64); ; {
			r, ok, err := l.Find(v.ID, after)
			if err != nil {
				return batchLocation{}, false, err
			}
			if !ok {
				break
			}
			i, err := l.SearchPosition(r, p.Index(), p.Ordinal())
			if err != nil {
				return batchLocation{}, false, err
			}
			var e [1]index.Entry
			if n, err := l.Entries(r, i, e[:]); err != nil || n == 1 {
				match := err == nil && e[0].Index == p.Index() && e[0].Ordinal <= p.Ordinal()
				return batchLocation{Entry: e[0], leaf: l}, match, err
			}
			after = r.End
		}
	}
	return batchLocation{}, false, nil
}

// find searches the segments, newest first.
func (t *logTier) find(f *finder) error {
	leaderships := t.rd.shard.Progress().Leaderships
	for _, g := range slices.Backward(t.rd.log.Segments()) {
		if g.Last < g.First || uint64(g.First) > f.applied {
			continue
		}
		// The applied time, corrected for the first leader's clock, may be later than the time in the log.
		last := max(g.LastTime, leaderships.At(uint64(g.Last)).Time)
		tooOld := g.Closed && g.LastTime > 0 && last < f.options.Begin
		tooNew := f.options.End > 0 && g.FirstTime > f.options.End
		if tooOld || tooNew {
			continue
		}
		more, err := t.findInSegment(f, &g)
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// findInSegment searches one segment.
func (t *logTier) findInSegment(f *finder, g *raftlog.SegmentInfo) (more bool, err error) {
	before := f.applied + 1
	if f.options.End > 0 {
		first, ok, err := t.rd.firstIndexAt(g.Sequence, f.options.End+1)
		if err != nil {
			return false, err
		}
		if ok {
			before = min(before, first)
		}
	}
	return f.keys.Find(f.ctx, g, &keyindex.Search{
		Topic: f.topic, Key: f.key, Below: message.NewPosition(before, 0), Broken: f.pass,
		Visit: func(queue int32, at message.Position) (bool, error) { return t.findInBatch(f, g.Sequence, queue, at) },
	})
}

// findInBatch checks a batch that may have the key. It returns false when a limit is reached.
func (t *logTier) findInBatch(f *finder, sequence uint64, queue int32, p message.Position) (more bool, err error) {
	v, err := f.view(queue)
	if v == nil || err != nil {
		return err == nil, err
	}
	at, ok, err := t.entryAt(v, sequence, p)
	if err != nil || !ok || at.End() <= int64(v.Logged) {
		return err == nil, err // not stored, or no longer in the log
	}
	f.batches++
	if f.batches > findBatches {
		return false, nil
	}
	t.rd.counters.findReads.Inc()
	b, err := t.rd.load(f.ctx, v, at)
	if err := f.ctx.Err(); err != nil {
		return false, err
	}
	if err == nil {
		return f.batch(v, &b)
	}
	if errors.Is(err, errLost) || t.rd.Moved(v, message.Offset(at.Base)) {
		return true, nil
	}
	f.pass(err)
	return true, nil
}
