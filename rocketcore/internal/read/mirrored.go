package read

import (
	"context"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// The index knows only when a mirrored batch was copied. Its store time at the source is stored with the batch, so the
// local tiers answer a query by store time by bisecting those batches.

// setOrigin gives a mirrored batch the properties that it had at its source. o is nil for any other batch.
func (f *Found) setOrigin(o *state.Origin) {
	if o == nil {
		return
	}
	f.origin = o
	f.Time = o.Time
	f.Due = o.Due
	if o.Prepared {
		f.Prepared = f.Position
	}
}

// SourceEpoch returns the leader epoch that a mirrored batch had at its source. If ok is false, Term determines the
// batch's epoch.
func (f *Found) SourceEpoch() (epoch int32, ok bool) {
	if f.origin == nil {
		return -1, false
	}
	return f.origin.Epoch, f.origin.Epoch >= 0
}

// summaryAt returns the first batch with records that ends after an offset, without its bytes.
func (rd *Reader) summaryAt(ctx context.Context, v *View, offset message.Offset) (Found, bool, error) {
	got, err := rd.Read(ctx, v.Key, offset, Options{MinOne: true, MaxBatches: 1})
	defer got.Release()
	if err != nil || len(got.Batches) == 0 || got.Batches[0].lost {
		return Found{}, false, err
	}
	f := &got.Batches[0]
	return Found{BaseOffset: f.BaseOffset, Count: f.Count, Time: f.Time, Dated: f.Dated}, true, nil
}

// mirroredAtStoreTime finds the first mirrored record of a local view with a store time at or after timeMs.
func (rd *Reader) mirroredAtStoreTime(ctx context.Context, v *View, timeMs int64) (message.Offset, bool, error) {
	offset, err := rd.mirroredSince(ctx, v, timeMs)
	return offset, err == nil && offset < v.Mirrored, err
}

// mirroredSince returns the first copied offset with a store time at or after timeMs, or v.Mirrored.
func (rd *Reader) mirroredSince(ctx context.Context, v *View, timeMs int64) (message.Offset, error) {
	found := v.Mirrored
	for low, high := v.Start, v.Mirrored; low < high; {
		middle := low + (high-low)/2
		f, ok, err := rd.summaryAt(ctx, v, middle)
		switch {
		case err != nil:
			return 0, err
		case !ok || f.BaseOffset >= high:
			high = middle
		case f.Time >= timeMs:
			found, high = max(f.BaseOffset, v.Start), min(middle, f.BaseOffset)
		default:
			low = f.End()
		}
	}
	return found, nil
}

// keptMirrored returns the first offset that time-based retention keeps, by the store times of the source. ok is false
// if the queue does not start with copied batches, or if they expire by their record timestamps.
func (rd *Reader) keptMirrored(v *View, q *ageQuery) (to message.Offset, ok bool, err error) {
	if v.Start >= v.Mirrored {
		return v.Start, false, nil
	}
	first, ok, err := rd.summaryAt(context.Background(), v, v.Start)
	if err != nil || !ok || first.Dated {
		return v.Start, false, err
	}
	if first.Time >= q.Cutoff {
		q.expiry = first.Time
		return v.Start, true, nil
	}
	to, err = rd.mirroredSince(context.Background(), v, q.Cutoff)
	return to, err == nil, err
}
