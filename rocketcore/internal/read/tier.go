package read

import (
	"context"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// tier is a place that holds the records of queues.
//
// A query about a queue goes to the tiers in offset order. If its answer lies beyond a tier's records, that tier
// returns done == false and the next one continues. The log is last, so its result is final.
type tier interface {
	// read adds the batches from an offset in this tier to result. If it finds none, it may return more == true, and
	// the read continues at the result's Next. The view and the result are passed by value, because a pointer that is
	// passed through an interface would cost every poll an allocation.
	read(ctx context.Context, v View, from message.Offset, o Options, result Result) (_ Result, more bool, err error)
	// offsetAt finds the first record with a timestamp at or after timeMs.
	offsetAt(ctx context.Context, v *View, timeMs int64) (offset message.Offset, time int64, done bool, err error)
	// maxTime raises best to the highest timestamp of the tier's retained records.
	maxTime(ctx context.Context, v *View, best *highest) error
	// offsetAtStoreTime finds the first record stored at or after timeMs.
	offsetAtStoreTime(ctx context.Context, v *View, timeMs int64) (offset message.Offset, done bool, err error)
	// storedAt returns the log time of the first batch that ends after an offset.
	storedAt(ctx context.Context, v *View, offset message.Offset) (time int64, done bool, err error)
	// bytesBefore returns the size of all batches ever appended before the batch that holds an offset.
	bytesBefore(ctx context.Context, v *View, offset message.Offset) (bytes int64, done bool, err error)
	// termEnd finds the end of the highest term at or below term.
	termEnd(ctx context.Context, v *View, term raftlog.Term) (end termEnd, done bool, err error)
	// keptBySize returns the first offset that a size limit keeps. The records below from are known to exceed it.
	keptBySize(v *View, limit int64, from message.Offset) (to message.Offset, done bool, err error)
	// keptByAge returns the first offset that an age limit keeps.
	keptByAge(v *View, q *ageQuery) (to message.Offset, done bool, err error)

	// A position or a key does not identify a queue, so the remaining queries go to all tiers, newest first.

	// lookup finds the record at a position, or returns ErrNotFound. stale reports that it failed because records left
	// the tier during the call; the next attempt then finds the record or reports it as deleted.
	lookup(ctx context.Context, q positionQuery) (f Found, ordinal int, stale bool, err error)
	// find continues a search by key.
	find(f *finder) error
}

// Indexes of Reader.tiers, in offset order.
const (
	inRemote = iota
	inCompacted
	inLog
	tierCount
)

// tiersFrom returns the tier that holds an offset of a queue, followed by the later ones.
func (rd *Reader) tiersFrom(v *View, offset message.Offset) []tier {
	switch {
	case offset >= v.Logged:
		return rd.tiers[inLog:]
	case v.isEvicted(offset):
		return rd.tiers[inRemote:]
	default:
		return rd.tiers[inCompacted:]
	}
}

// highest is the running maximum of timestamps.
type highest struct {
	time  int64
	valid bool // there was a timestamp
}

// below reports whether time would raise the maximum.
func (h *highest) below(time int64) bool { return !h.valid || h.time < time }

func (h *highest) raise(time int64) {
	if h.below(time) {
		*h = highest{time: time, valid: true}
	}
}

// termEnd is a term and the queue's first offset after it.
type termEnd struct {
	term   raftlog.Term
	offset message.Offset
	known  bool // false if the retained records begin in a later term
}

// positionQuery is the argument of a lookup.
type positionQuery struct {
	position message.Position
	// origins makes the remote tier also match the positions at which delayed and transactional messages were first
	// stored. For local records, the log still has those entries.
	origins bool
}
