package read

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sort"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// logTier holds the offsets from View.Logged on. The index maps them to locations in the log's segments and packs.
type logTier struct{ rd *Reader }

func (t *logTier) read(
	ctx context.Context, v View, from message.Offset, o Options, result Result,
) (_ Result, more bool, err error) {
	buffers := readBufferPool.Get().(*readBuffers)
	result.memory = buffers
	p := picker{budget: t.rd.newBudget(from, o), view: &v, picked: buffers.picked[:0]}
	if err := p.pick(t.rd.index); err != nil {
		result.Release()
		return result, false, err
	}
	buffers.picked = p.picked
	l := loader{rd: t.rd, view: &v, records: o.Records, memory: buffers}
	result.Batches, err = l.load(ctx, p.picked)
	buffers.found = result.Batches
	result.Next = p.next
	if n := len(result.Batches); n < len(p.picked) {
		result.Next = from
		if n > 0 {
			result.Next = result.Batches[n-1].End()
		}
	}
	if err == nil {
		if onlyLost := result.skipLost(v.End, &o); onlyLost {
			return result, true, nil
		}
		err = t.rd.isolate(&v, &o, &result)
	}
	if err != nil {
		result.Release()
	}
	return result, false, err
}

func (t *logTier) offsetAt(ctx context.Context, v *View, timeMs int64) (message.Offset, int64, bool, error) {
	v = v.Local()
	after := v.Logged
	for tries := 0; ; tries++ {
		p, ok, err := t.rd.firstEntry(v, after,
			func(r index.Run) bool { return r.MaxTime >= timeMs },
			func(e *index.Entry) bool { return e.Reaches(timeMs) })
		if err != nil || !ok {
			return 0, 0, false, err
		}
		if tries == maxDecodedBatches {
			return max(message.Offset(p.Base), v.Start), p.MaxTime, true, nil
		}
		offset, time, ok, err := t.recordAt(ctx, v, p, timeMs)
		if err != nil || ok {
			return offset, time, ok, err
		}
		after = message.Offset(p.End())
	}
}

// recordAt finds a batch's first retained record at or after a time.
func (t *logTier) recordAt(
	ctx context.Context, v *View, p batchLocation, timeMs int64,
) (message.Offset, int64, bool, error) {
	f, err := t.rd.load(ctx, v, p)
	if errors.Is(err, errLost) {
		return 0, 0, false, nil
	}
	if err != nil {
		return 0, 0, false, err
	}
	return recordSince(v, &f, p.MaxTime, timeMs)
}

func (t *logTier) maxTime(ctx context.Context, v *View, best *highest) error {
	return t.rd.index.Visit(v.ID, int64(v.Logged), func(r index.Run) bool { return best.below(r.MaxTime) },
		func(l index.Leaf, r index.Run) (bool, error) {
			at, err := l.SearchOffset(r, int64(v.Logged))
			if err != nil {
				return false, err
			}
			var failed error
			err = l.EachEntry(r, at, func(e *index.Entry) bool {
				if e.Base >= int64(v.End) || !best.below(e.MaxTime) {
					return true
				}
				time := e.MaxTime
				if e.Base < int64(v.Start) { // the batch's highest timestamp may belong to a trimmed record
					time, failed = t.maxTimeOf(ctx, v, batchLocation{Entry: *e, leaf: l})
				}
				best.raise(time)
				return failed == nil
			})
			return true, errors.Join(err, failed)
		})
}

// maxTimeOf returns the highest timestamp of a batch's retained records.
func (t *logTier) maxTimeOf(ctx context.Context, v *View, p batchLocation) (int64, error) {
	f, err := t.rd.load(ctx, v, p)
	if errors.Is(err, errLost) {
		return math.MinInt64, nil
	}
	if err != nil {
		return 0, err
	}
	return maxTimeIn(v, &f), nil
}

func (t *logTier) offsetAtStoreTime(ctx context.Context, v *View, timeMs int64) (message.Offset, bool, error) {
	v = v.Local()
	if offset, ok, err := t.rd.mirroredAtStoreTime(ctx, v, timeMs); err != nil || ok {
		return offset, ok, err
	}
	at, ok, err := t.rd.storedSince(timeMs)
	if err != nil || !ok {
		return v.End, false, err
	}
	offset, ok, err := t.rd.offsetAtIndex(v, at.segment, at.index)
	return max(offset, v.Mirrored), ok, err
}

func (t *logTier) storedAt(_ context.Context, v *View, offset message.Offset) (time int64, ok bool, err error) {
	p, found, err := t.rd.firstEntry(v, max(offset, v.Logged), nil, anyEntry)
	if err == nil && found {
		time, _, ok, err = p.leaf.TimeOf(p.Index)
	}
	return time, ok, err
}

func (t *logTier) bytesBefore(_ context.Context, v *View, offset message.Offset) (int64, bool, error) {
	bytes, err := t.rd.LoggedBefore(v, max(offset, v.Logged))
	return bytes, true, err
}

func (t *logTier) termEnd(_ context.Context, v *View, term raftlog.Term) (termEnd, bool, error) {
	v = v.Local()
	at, next, ok := v.termAt(term)
	if !ok {
		return termEnd{}, true, nil
	}
	if next == nil {
		return termEnd{term: at, offset: v.End, known: true}, true, nil
	}
	segments := t.rd.index.Segments()
	later := sort.Search(len(segments), func(i int) bool { return segments[i].First > next.First })
	if later == 0 {
		return termEnd{term: at, offset: v.Logged, known: true}, true, nil
	}
	offset, _, err := t.rd.offsetAtIndex(v, segments[later-1].Sequence, next.First)
	return termEnd{term: at, offset: offset, known: true}, true, err
}

func (t *logTier) keptBySize(v *View, limit int64, to message.Offset) (message.Offset, bool, error) {
	excess := v.Total - limit // counted over all bytes ever appended
	err := t.rd.index.Visit(v.ID, int64(v.Logged), func(r index.Run) bool { return r.Before+r.Bytes > excess },
		func(l index.Leaf, r index.Run) (bool, error) {
			sum := r.Before
			err := l.EachEntry(r, 0, func(e *index.Entry) bool {
				to = message.Offset(e.Base)
				sum += int64(e.Size)
				return sum <= excess
			})
			return false, err
		})
	return min(to, v.End), true, err
}

func (t *logTier) keptByAge(v *View, q *ageQuery) (message.Offset, bool, error) {
	v = v.Local()
	if to, ok, err := t.rd.keptMirrored(v, q); err != nil || ok {
		return to, ok, err
	}
	since, err := q.round.sinceTime(q.Cutoff)
	if err != nil {
		return v.Start, true, err
	}
	from, ok, err := t.rd.offsetAtIndex(v, since.segment, since.index)
	if err != nil || !ok {
		return from, true, err
	}
	p, ok, err := t.rd.firstEntry(v, from, nil, anyEntry)
	if err != nil || !ok {
		return from, true, err
	}
	appended, _, ok, err := p.leaf.TimeOf(p.Index)
	if err != nil || !ok {
		return from, true, fmt.Errorf("log time of entry %d: %w", p.Index, orCorrupt(err))
	}
	g := datedSegment{
		maxBytes: q.SegmentBytes, maxSpan: q.SegmentSpan, cutoff: q.Cutoff, appended: appended, begin: from,
	}
	if from == v.Start { // otherwise the trim invalidates the hint
		g.lookahead = hintLookahead
	}
	_, _, err = t.rd.firstEntry(v, from, nil, func(e *index.Entry) bool { return !g.take(e) })
	if err != nil || g.gone() {
		return v.End, true, err
	}
	q.expiry = g.time
	return g.begin, true, nil
}
