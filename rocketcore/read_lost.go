package rocketcore

import (
	"fmt"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// An offline repair leaves a placeholder for each batch that it removes: it keeps the batch's offsets, size and
// position, so the index does not change. Readers see a gap, as in a compacted queue.

// errLost is the result of looking up a batch that a repair has removed, or a gap in a mirrored queue.
var errLost = fmt.Errorf("the batch has been removed: %w", ErrNotFound)

// setLost makes f a batch without records.
func (f *Found) setLost() {
	f.lost = true
	f.Batch = message.Blank(message.BatchHeaderBytes, 0, f.Time)
	f.Attributes = nil
}

// skipLost removes placeholders from a result, and reports whether the read must continue because the result is empty.
//
// Kafka consumers advance only by the batches that they receive. If the queue ends with a gap, they get an empty batch
// at its last offset, so that they reach the end.
func (r *ReadResult) skipLost(end message.Offset, o *ReadOptions) (more bool) {
	lost := func(f Found) bool { return f.lost }
	found := false
	for i := range r.Batches { // by index: a Found is large, and every read passes here
		found = found || r.Batches[i].lost
	}
	if !found {
		return false
	}
	last := r.Batches[len(r.Batches)-1]
	r.Batches = slices.DeleteFunc(r.Batches, lost)
	if len(r.Batches) > 0 {
		return false
	}
	if r.Next >= end && o.Isolation != ReadMessages {
		last.BaseOffset, last.Count = last.End()-1, 1
		r.Batches = append(r.Batches, last)
	}
	return r.Next < end
}
