package read

import (
	"sort"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// View is a copy of the queue state that a read needs.
type View struct {
	Key        message.Queue
	ID         uint64
	Start, End message.Offset
	Stable     message.Offset // last stable offset
	Logged     message.Offset // first offset read from the log; earlier offsets are compacted or evicted
	Compacted  state.Compacted
	Files      *compacted.Set // hold the local offsets below Logged
	Evicted    state.Eviction
	Remote     *state.Remote // holds the offsets below Evicted.Until; nil if there are none
	// Total is the size of all batches ever appended, Trimmed that of the deleted ones, and Kept that of the retained
	// ones after compaction.
	Total, Trimmed, Kept int64
	MaxTime              int64 // highest timestamp ever appended
	Expiry               int64 // no record expires before the cutoff of retention passes this time
	Leaderships          state.Leaderships
	Incarnation          uint64             // see Progress
	Mirrored             message.Offset     // the batches below it were copied from another log
	Epochs               []state.EpochStart // of those batches
}

// Boundaries is the part of a queue's state that changes when records leave a tier.
type Boundaries struct {
	ID, Incarnation                     uint64
	Start, CompactedUntil, EvictedUntil message.Offset
}

// Moved reports whether a view is stale in a way that may have made a read at offset fail.
func (rd *Reader) Moved(v *View, offset message.Offset) bool {
	now, ok := rd.shard.Boundaries(v.Key)
	if !ok || now.ID != v.ID || now.Incarnation != v.Incarnation {
		return true
	}
	return now.Start > offset || now.CompactedUntil > max(v.Compacted.Until, offset) ||
		now.EvictedUntil > max(v.Evicted.Until, offset)
}

// leftLog reports whether part of the queue has moved from the log to compacted files or the object store since the
// view was taken, so that a search in the log may have missed it.
func (rd *Reader) leftLog(v *View) bool {
	now, ok := rd.shard.Boundaries(v.Key)
	return ok && now.ID == v.ID && (now.CompactedUntil > v.Compacted.Until || now.EvictedUntil > v.Evicted.Until)
}

// WithView calls do with a view of a queue. It retries if retention, compaction or a snapshot changed the queue during
// the call, because a deleted segment may have made do fail or miss records.
func (rd *Reader) WithView(q message.Queue, do func(v *View) error) error {
	for {
		v, err := rd.shard.View(q)
		if err != nil {
			return err
		}
		err = do(&v)
		if err == nil && !rd.leftLog(&v) {
			return nil
		}
		if err != nil && !rd.Moved(&v, v.Start) {
			return err
		}
	}
}

// Local returns the view without its evicted part.
func (v *View) Local() *View {
	if v.Remote == nil {
		return v
	}
	local := *v
	local.Start = v.Evicted.Until
	local.Trimmed = max(v.Trimmed, v.Evicted.Before)
	local.Remote = nil
	local.Kept -= local.Trimmed - v.Trimmed
	return &local
}

// isEvicted reports whether an offset lies below the queue's local part.
func (v *View) isEvicted(offset message.Offset) bool {
	return v.Remote != nil && offset < v.Evicted.Until
}

// evictedRanges returns the ranges that hold evicted records from an offset on.
func (v *View) evictedRanges(from message.Offset) []*tiered.Range {
	if !v.isEvicted(from) {
		return nil
	}
	ranges := v.Remote.From(max(from, v.Start))
	return ranges[:sort.Search(len(ranges), func(i int) bool { return ranges[i].From >= v.Evicted.Until })]
}

// rangeAt returns the range that holds an offset, or nil if the offset is not evicted.
func (v *View) rangeAt(offset message.Offset) *tiered.Range {
	return firstRange(v.evictedRanges(offset), func(*tiered.Range) bool { return true })
}

// remoteSince returns the first range with evicted records whose last batch was stored at or after a log time, or nil.
func (v *View) remoteSince(timeMs int64) *tiered.Range {
	return firstRange(v.evictedRanges(v.Start), func(r *tiered.Range) bool { return r.LastTime >= timeMs })
}

// firstRange returns the first range for which a monotonic condition holds, or nil.
func firstRange(ranges []*tiered.Range, holds func(*tiered.Range) bool) *tiered.Range {
	if i := sort.Search(len(ranges), func(i int) bool { return holds(ranges[i]) }); i < len(ranges) {
		return ranges[i]
	}
	return nil
}

// epochAt returns the leader epoch of a copied record, or -1.
func (v *View) epochAt(offset message.Offset) int32 {
	if next := sort.Search(len(v.Epochs), func(i int) bool { return v.Epochs[i].Start > offset }); next > 0 {
		return v.Epochs[next-1].Epoch
	}
	return -1
}

// termAt returns the highest term at or below term that the shard's log knows, and the leadership that follows it, if
// any. ok is false if all records of a local view have later terms.
func (v *View) termAt(term raftlog.Term) (at raftlog.Term, next *state.Leadership, ok bool) {
	i := sort.Search(len(v.Leaderships), func(i int) bool { return v.Leaderships[i].Term > term })
	if i < len(v.Leaderships) {
		next = &v.Leaderships[i]
	}
	if i > 0 {
		return v.Leaderships[i-1].Term, next, true
	}
	// The log has only later terms, but compacted files may have earlier ones.
	return term, next, next != nil && v.Logged > v.Start
}

// Interpolate returns the share of a total that corresponds to part of whole.
func Interpolate(total int64, part, whole message.Offset) int64 {
	return int64(float64(total) * float64(max(part, 0)) / float64(max(whole, 1)))
}
