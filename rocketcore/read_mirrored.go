package rocketcore

import (
	"context"
	"sort"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// The index knows only when a mirrored batch was copied. Its store time at the source is stored with the batch, so a
// search by store time bisects the batches.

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

// EpochEnd is the end of one of the source's leader epochs.
type EpochEnd struct {
	Epoch int32
	End   message.Offset
	Until message.Offset // the end of all copied batches
}

// MirroredEpoch returns the source's highest leader epoch at or below the given one. ok is false if there is none.
func (x *Search) MirroredEpoch(q message.Queue, epoch int32) (e EpochEnd, ok bool) {
	s := x.store
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	st := s.machine.state
	m := st.Mirrors.Get(q)
	if m == nil {
		return e, false
	}
	next := sort.Search(len(m.Epochs), func(i int) bool { return m.Epochs[i].Epoch > epoch })
	if next == 0 {
		return e, false
	}
	e = EpochEnd{Epoch: m.Epochs[next-1].Epoch, Until: st.Mirrors.Until(q, st.Queues.Get(q))}
	e.End = e.Until
	if next < len(m.Epochs) {
		e.End = m.Epochs[next].Start
	}
	return e, true
}

// summaryAt returns the first batch with records that ends after an offset, without its bytes.
func (s *Store) summaryAt(ctx context.Context, v *view, offset message.Offset) (Found, bool, error) {
	got, err := s.Read(ctx, v.key, offset, ReadOptions{MinOne: true, MaxBatches: 1})
	defer got.Release()
	if err != nil || len(got.Batches) == 0 || got.Batches[0].lost {
		return Found{}, false, err
	}
	f := &got.Batches[0]
	return Found{BaseOffset: f.BaseOffset, Count: f.Count, Time: f.Time, Dated: f.Dated}, true, nil
}

// mirroredSince returns the first copied offset with a store time at or after timeMs, or v.mirrored.
func (s *Store) mirroredSince(ctx context.Context, v *view, timeMs int64) (message.Offset, error) {
	found := v.mirrored
	for low, high := v.start, v.mirrored; low < high; {
		middle := low + (high-low)/2
		f, ok, err := s.summaryAt(ctx, v, middle)
		switch {
		case err != nil:
			return 0, err
		case !ok || f.BaseOffset >= high:
			high = middle
		case f.Time >= timeMs:
			found, high = max(f.BaseOffset, v.start), min(middle, f.BaseOffset)
		default:
			low = f.End()
		}
	}
	return found, nil
}

// keptMirrored returns the first offset that time-based retention keeps, by the store times of the source. ok is false
// if the queue does not start with copied batches, or if they expire by their record timestamps.
func (s *Store) keptMirrored(v *view, cutoff int64) (to message.Offset, ok bool, err error) {
	if v.start >= v.mirrored {
		return v.start, false, nil
	}
	first, ok, err := s.summaryAt(context.Background(), v, v.start)
	if err != nil || !ok || first.Dated {
		return v.start, false, err
	}
	if first.Time >= cutoff {
		s.machine.hint(v, first.Time)
		return v.start, true, nil
	}
	to, err = s.mirroredSince(context.Background(), v, cutoff)
	return to, err == nil, err
}
