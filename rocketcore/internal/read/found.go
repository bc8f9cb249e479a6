package read

import (
	"fmt"
	"math"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Found is one stored batch.
type Found struct {
	Queue      message.Queue
	BaseOffset message.Offset
	// Count is the number of offsets that the batch spans, so the next batch starts at BaseOffset + Count. Each offset
	// has a record unless the batch was compacted.
	Count int
	// Batch is the caller's own copy. Its base offset and leader epoch are not set; with log append time, its timestamp
	// and CRC are.
	Batch      message.Batch
	Attributes []byte // RocketMQ attributes, for message.DecodeAttributes; nil for Kafka batches
	// Position is the position of the first record; record i has Position + i.
	Position message.Position
	// Prepared is the position at which the batch was stored as a transactional message, if it was one. OriginalQueue
	// is the queue for which it was stored; it differs from Queue if the message was discarded without a decision.
	Prepared      message.Position
	OriginalQueue message.Queue
	Due           int64        // due time of a delayed batch, ms
	Time          int64        // log time, ms; for a mirrored batch, its store time at the source
	Term          raftlog.Term // leader term when stored; determines Kafka's leader epoch
	TagHash       int64
	HasTagHash    bool
	Size          int // size in the log
	// Dated indicates that a Kafka producer set the batch's timestamps and requested no delay. It may be false anyway.
	Dated bool

	keyless   bool             // no record has an indexable key; may be false anyway
	remote    bool             // read from the object store
	aborted   bool             // remote, and part of an aborted transaction
	scheduled message.Position // position at which a delayed batch was stored

	origin  *state.Origin // if the batch was mirrored
	lost    bool          // an offline repair has removed its records, or it fills a gap of a mirrored queue
	left    int           // remaining records, if the batch was compacted
	command []byte        // the whole append command, if loader.whole is set
	kept    *decodedBatch // cached records, if the batch was not read from disk
}

// IsControl reports whether the batch is a Kafka transaction marker, which holds no messages.
func (f *Found) IsControl() bool {
	if f.kept != nil {
		return f.kept.control
	}
	return f.Batch.IsControl()
}

// End returns the offset after the batch.
func (f *Found) End() message.Offset { return f.BaseOffset + message.Offset(f.Count) }

// OffsetOf returns the offset of one of the batch's records.
func (f *Found) OffsetOf(r *message.Record) message.Offset {
	return f.BaseOffset + message.Offset(r.OffsetDelta)
}

// Producer returns the batch's producer ID and whether the batch is transactional.
func (f *Found) Producer() (id int64, transactional bool) {
	if f.kept != nil {
		return f.kept.producer, f.kept.transactional
	}
	return f.Batch.ProducerID(), f.Batch.IsTransactional()
}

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
func (r *Result) skipLost(end message.Offset, o *Options) (more bool) {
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

// recordSince finds a batch's first retained record at or after a time. maxTime is the batch's timestamp in the index.
func recordSince(v *View, f *Found, maxTime, timeMs int64) (message.Offset, int64, bool, error) {
	if f.Batch.IsLogAppendTime() {
		return max(f.BaseOffset, v.Start), f.Batch.MaxTimestamp(), f.Batch.MaxTimestamp() >= timeMs, nil
	}
	it, err := f.Batch.Iterate(message.Limits{})
	if err != nil {
		// The batch cannot be decoded, but it is the first whose header claims the timestamp.
		return max(f.BaseOffset, v.Start), f.Batch.MaxTimestamp(), true, nil
	}
	defer it.Close()
	for it.Next() {
		r := it.Record()
		if offset := f.BaseOffset + message.Offset(r.OffsetDelta); r.Timestamp >= timeMs && offset >= v.Start {
			return offset, r.Timestamp, true, nil
		}
	}
	// A delayed batch is indexed by its delivery time.
	return max(f.BaseOffset, v.Start), maxTime, f.Due != 0 || f.Prepared != 0, nil
}

// maxTimeIn returns the highest timestamp of a batch's retained records.
func maxTimeIn(v *View, f *Found) int64 {
	it, err := f.Batch.Iterate(message.Limits{})
	if err != nil {
		return f.Batch.MaxTimestamp()
	}
	defer it.Close()
	best := int64(math.MinInt64)
	for it.Next() {
		if r := it.Record(); f.BaseOffset+message.Offset(r.OffsetDelta) >= v.Start {
			best = max(best, r.Timestamp)
		}
	}
	return best
}

// superseded reports whether compaction has removed a record from its batch.
func (d *Decoder) superseded(f *Found, ordinal int) bool {
	records, err := d.Records(f)
	isWanted := func(r message.Record) bool { return int(r.OffsetDelta) == ordinal }
	return err == nil && !slices.ContainsFunc(records, isWanted)
}
