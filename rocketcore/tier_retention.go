package rocketcore

import (
	"context"
	"fmt"
	"slices"
	"sort"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// Total retention decides from the replicated state alone, so it never waits for the object store.

// discardRemote, on the leader, removes the remote parts of the queues that have TierOff once the policies are
// confirmed.
func (s *Store) discardRemote(ctx context.Context) error {
	var queues []message.Queue
	for _, remote := range s.machine.remotes() {
		if s.cfg.Retention(remote.Key).Tier.Mode == TierOff {
			queues = append(queues, remote.Key)
		}
	}
	if len(queues) > 0 && s.cfg.Tier.Confirm != nil {
		if err := s.cfg.Tier.Confirm(ctx); err != nil {
			return fmt.Errorf("confirm that tiered storage is disabled: %w", err)
		}
	}
	queues = slices.DeleteFunc(queues, func(q message.Queue) bool { return s.cfg.Retention(q).Tier.Mode != TierOff })
	for part := range slices.Chunk(queues, s.rangesPerCommand(0)) {
		if _, err := s.commitLog.run(ctx, &state.DiscardRemote{Queues: part}); err != nil {
			return fmt.Errorf("discard the remote data of %d queues: %w", len(queues), err)
		}
	}
	return nil
}

// remotes returns the remote parts of all queues, in order of queues.
func (m *machine) remotes() []*state.Remote {
	m.mu.RLock()
	all := slices.Collect(m.state.Tiers.Remotes())
	m.mu.RUnlock()
	slices.SortFunc(all, func(a, b *state.Remote) int { return a.Key.Compare(b.Key) })
	return all
}

// remote returns the current remote part of a view's queue, or nil. Unlike view.remote, it also exists if nothing is
// evicted.
func (m *machine) remote(v *view) *state.Remote {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Tiers.Of(v.id)
}

// local returns the view without its evicted part.
func (v *view) local() *view {
	if v.remote == nil {
		return v
	}
	l := *v
	l.start = v.evicted.Until
	l.trimmed = max(v.trimmed, v.evicted.Before)
	l.remote = nil
	l.kept -= l.trimmed - v.trimmed
	return &l
}

// evictedRanges returns the ranges that hold evicted records from an offset on.
func (v *view) evictedRanges(from message.Offset) []*tiered.Range {
	if v.remote == nil || from >= v.evicted.Until {
		return nil
	}
	ranges := v.remote.From(max(from, v.start))
	return ranges[:sort.Search(len(ranges), func(i int) bool { return ranges[i].From >= v.evicted.Until })]
}

// rangeAt returns the range that holds an offset, or nil if the offset is not evicted.
func (v *view) rangeAt(offset message.Offset) *tiered.Range {
	return firstRange(v.evictedRanges(offset), func(*tiered.Range) bool { return true })
}

// remoteSince returns the first range with evicted records whose last batch was stored at or after a log time, or nil.
func (v *view) remoteSince(timeMs int64) *tiered.Range {
	return firstRange(v.evictedRanges(v.start), func(r *tiered.Range) bool { return r.LastTime >= timeMs })
}

// firstRange returns the first range for which a monotonic condition holds, or nil.
func firstRange(ranges []*tiered.Range, holds func(*tiered.Range) bool) *tiered.Range {
	if i := sort.Search(len(ranges), func(i int) bool { return holds(ranges[i]) }); i < len(ranges) {
		return ranges[i]
	}
	return nil
}

// remoteKeptBySize is keptBySize for evicted records, which are deleted a range at a time. ok is false if none is kept.
func (v *view) remoteKeptBySize(limit int64) (to message.Offset, ok bool) {
	excess := v.total - limit
	r := firstRange(v.evictedRanges(v.start), func(r *tiered.Range) bool { return r.Before+r.Bytes > excess })
	if r == nil || v.evicted.Before <= excess {
		return 0, false
	}
	return max(r.From, v.start), true
}

// interpolate returns the share of a total that corresponds to part of whole.
func interpolate(total int64, part, whole message.Offset) int64 {
	return int64(float64(total) * float64(max(part, 0)) / float64(max(whole, 1)))
}
