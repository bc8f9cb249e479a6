package read

import (
	"cmp"
	"context"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

func (t *remoteTier) offsetAt(
	ctx context.Context, v *View, timeMs int64,
) (offset message.Offset, time int64, ok bool, err error) {
	l, tries := loader{rd: t.rd, view: v}, 0
	for _, r := range v.evictedRanges(v.Start) {
		if r.MaxTime < timeMs {
			continue
		}
		var failed error
		err := t.each(ctx, t.queueName(v.Key), v, r,
			func(_ int, k *tiered.Block) bool { return k.MaxTime >= timeMs },
			func(b *tiered.Batch) bool {
				if b.MaxTime() < timeMs {
					return true
				}
				tries++
				if tries > maxDecodedBatches {
					offset = max(b.Base, v.Start)
					time = b.MaxTime()
					ok = true
					return false
				}
				f := l.remote(r, b)
				offset, time, ok, failed = recordSince(v, &f, b.MaxTime(), timeMs)
				return !ok && failed == nil
			})
		if err = cmp.Or(err, failed); err != nil || ok {
			return offset, time, ok, err
		}
	}
	return 0, 0, false, nil
}

// maxTime reads only a range that the queue's start divides.
func (t *remoteTier) maxTime(ctx context.Context, v *View, best *highest) error {
	l := loader{rd: t.rd, view: v}
	for _, r := range slices.Backward(v.evictedRanges(v.Start)) {
		if r.From >= v.Start {
			best.raise(r.MaxTime)
			continue
		}
		if !best.below(r.MaxTime) {
			break
		}
		return t.each(ctx, t.queueName(v.Key), v, r,
			func(_ int, k *tiered.Block) bool { return best.below(k.MaxTime) },
			func(b *tiered.Batch) bool {
				if b.Base >= v.Start {
					best.raise(b.MaxTime())
				} else {
					f := l.remote(r, b)
					best.raise(maxTimeIn(v, &f))
				}
				return true
			})
	}
	return nil
}

func (t *remoteTier) offsetAtStoreTime(
	ctx context.Context, v *View, timeMs int64,
) (offset message.Offset, ok bool, err error) {
	r := v.remoteSince(timeMs)
	if r == nil {
		return 0, false, nil
	}
	if r.FirstTime >= timeMs {
		return max(r.From, v.Start), true, nil
	}
	if r.To > v.Evicted.Until { // the range also has local records, which may show that the bucket is not needed
		if time, found, err := t.rd.storedAt(ctx, v, v.Evicted.Until); err != nil || found && time < timeMs {
			return 0, false, err
		}
	}
	err = t.each(ctx, t.queueName(v.Key), v, r,
		func(_ int, k *tiered.Block) bool { return k.LastTime >= timeMs },
		func(b *tiered.Batch) bool {
			offset, ok = max(b.Base, v.Start), b.Time >= timeMs
			return !ok
		})
	return offset, ok, err
}

// storedAt interpolates, so that it reads no object.
func (t *remoteTier) storedAt(_ context.Context, v *View, offset message.Offset) (int64, bool, error) {
	r := v.rangeAt(offset)
	if r == nil {
		return 0, false, nil
	}
	return r.FirstTime + Interpolate(r.LastTime-r.FirstTime, offset-r.From, r.To-1-r.From), true, nil
}

// bytesBefore interpolates, so that it reads no object.
func (t *remoteTier) bytesBefore(_ context.Context, v *View, offset message.Offset) (int64, bool, error) {
	r := v.rangeAt(offset)
	if r == nil {
		return 0, false, nil
	}
	return min(r.Before+Interpolate(r.Bytes, offset-r.From, r.To-r.From), v.Evicted.Before), true, nil
}

// termEnd reads no object, because a range lies in one term.
func (t *remoteTier) termEnd(_ context.Context, v *View, term raftlog.Term) (termEnd, bool, error) {
	ranges := v.evictedRanges(v.Start)
	later := firstRange(ranges, func(r *tiered.Range) bool { return r.Term > uint64(term) })
	if later == ranges[0] {
		return termEnd{}, true, nil
	}
	if later != nil {
		before := v.rangeAt(later.From - 1)
		return termEnd{term: raftlog.Term(before.Term), offset: later.From, known: true}, true, nil
	}
	if _, _, local := v.Local().termAt(term); local {
		return termEnd{}, false, nil
	}
	last := ranges[len(ranges)-1] // all local records have later terms
	return termEnd{term: raftlog.Term(last.Term), offset: v.Evicted.Until, known: true}, true, nil
}

// keptBySize deletes a range at a time.
func (t *remoteTier) keptBySize(v *View, limit int64, _ message.Offset) (message.Offset, bool, error) {
	excess := v.Total - limit
	r := firstRange(v.evictedRanges(v.Start), func(r *tiered.Range) bool { return r.Before+r.Bytes > excess })
	if r == nil || v.Evicted.Before <= excess {
		return v.Evicted.Until, false, nil
	}
	return max(r.From, v.Start), true, nil
}

// keptByAge expires a range as a whole, by append time.
func (t *remoteTier) keptByAge(v *View, q *ageQuery) (message.Offset, bool, error) {
	r := v.remoteSince(q.Cutoff)
	if r == nil {
		return v.Evicted.Until, false, nil
	}
	return max(r.From, v.Start), true, nil
}
