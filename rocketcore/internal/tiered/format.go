// Package tiered writes and reads the objects of tiered storage. An object holds ranges of several queues. A Range
// describes one of them completely, so reading it needs nothing from the shard that wrote it.
//
//	w := tiered.NewWriter(name, buffer, blockBytes)
//	w.Begin(queue, from, term)
//	w.Add(batch)                         // in offset order
//	w.End(to, before, bytes)
//	data, ranges := w.Finish()
//
//	blocks, err := cache.Table(ctx, &r, nil)
//	batches, err := cache.Block(ctx, &r, &blocks[0], nil)
//
// The format is specified in docs/format/tiered.md.
package tiered

import (
	"encoding/binary"
	"errors"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	magic = "DUOTIER1"

	// MaxSpan is the maximum number of offsets in the batches of a range: the positions that one log entry has.
	MaxSpan = message.MaxOrdinal
	// maxTags is the number of distinct tags that a block's row can list.
	maxTags = 8
	// minRowBytes is the size of a row without tags.
	minRowBytes = 5*8 + 5*4
)

var le = binary.LittleEndian

// ErrCorrupt means that an object's content differs from the data written.
var ErrCorrupt = errors.New("checksum mismatch")

// Range is the offsets From to To, exclusive, of one queue in one object. It has at least one batch.
type Range struct {
	From, To message.Offset
	Term     uint64 // of all batches
	// FirstTime and LastTime are the log times of the first and last batch, and MaxTime the highest timestamp, in ms.
	FirstTime, LastTime, MaxTime int64
	// Before is the size of all batches ever appended to the queue below From, and Bytes the size of the range's, both
	// as they were in the log.
	Before, Bytes int64
	// Span is the number of offsets in the batches, which excludes gaps between them.
	Span uint32
	// Lowest and Beyond bound the positions of the records, including those at which delayed and transactional messages
	// were first stored.
	Lowest, Beyond message.Position
	// Adopted indicates that another shard wrote the object. The records then have consecutive positions from Lowest
	// on, and those in the object do not apply.
	Adopted bool
	// Damaged indicates that a leader has found evicted records of the range unreadable.
	Damaged bool

	Object string
	Slot   uint32 // number of the range in the object
	// The range's blocks start at At. Its table and its key filter follow them.
	At                              int64
	DataBytes, TableBytes, KeyBytes uint32
	TableCRC                        uint32
	// PositionsAt and PositionBytes locate the object's position filter.
	PositionsAt   int64
	PositionBytes uint32
}

// RangeBytes is the minimum size of an encoded Range.
const RangeBytes = 12*8 + 7*4 + 1 + 2

// Fields encodes or decodes the range.
func (r *Range) Fields(f *fields.Codec) {
	fields.Int64(f, &r.From, &r.To)
	fields.Int64(f, &r.Term)
	fields.Int64(f, &r.FirstTime, &r.LastTime, &r.MaxTime, &r.Before, &r.Bytes, &r.At, &r.PositionsAt)
	fields.Int64(f, &r.Lowest, &r.Beyond)
	fields.Int32(f, &r.Span, &r.Slot, &r.DataBytes, &r.TableBytes, &r.KeyBytes, &r.TableCRC, &r.PositionBytes)
	f.Flags(1, &r.Adopted, &r.Damaged)
	f.Text(&r.Object)
	f.Require(0 <= r.From && r.From < r.To && 0 < r.Span && r.Span <= MaxSpan && r.Bytes >= 0 && r.TableBytes > 0)
}

// MaxBlocks returns an upper bound for the number of the range's blocks.
func (r *Range) MaxBlocks() int { return int(r.TableBytes / minRowBytes) }

// Batch is one stored batch.
type Batch struct {
	Base     message.Offset
	Count    int // offsets; a thinned batch has fewer records
	Position message.Position
	Time     int64 // log time, ms
	Size     int   // in the log
	Tag      int32
	HasTag   bool
	// Aborted indicates that the batch has records of an aborted transaction, whose first offset is Transaction.
	Aborted     bool
	Transaction message.Offset
	// Origin is the position at which a delayed or transactional message was first stored, or 0. Due is a delayed
	// message's due time. Prepared indicates a transactional message, which was stored for OriginalQueue.
	Origin        message.Position
	Due           int64
	Prepared      bool
	OriginalQueue message.Queue
	// Mirrored indicates a batch that was copied from another log, where it had the leader epoch Epoch and the store
	// time Time.
	Mirrored bool
	Epoch    int32

	Attributes []byte
	Batch      message.Batch

	// Ordinal is the number of offsets in the range's earlier batches. It is not stored.
	Ordinal uint32
}

// End returns the offset after the batch.
func (b *Batch) End() message.Offset { return b.Base + message.Offset(b.Count) }

// MaxTime returns the timestamp by which a search finds the batch. As in the log's index, that is the delivery time of
// a delayed or transactional message.
func (b *Batch) MaxTime() int64 {
	switch {
	case b.Due != 0:
		return b.Due
	case b.Prepared:
		return b.Time
	}
	return b.Batch.MaxTimestamp()
}

// Flags of a batch.
const (
	hasTag = 1 << iota
	isAborted
	isDelayed
	isPrepared
	isMirrored
	knownFlags = 1<<iota - 1
)

func (b *Batch) appendTo(out []byte) []byte {
	flags := uint32(0)
	for i, set := range [...]bool{b.HasTag, b.Aborted, b.Due != 0, b.Prepared, b.Mirrored} {
		if set {
			flags |= 1 << i
		}
	}
	for _, v := range [...]int64{int64(b.Base), int64(b.Position), b.Time} {
		out = le.AppendUint64(out, uint64(v))
	}
	for _, v := range [...]int{b.Count, b.Size, int(b.Tag), int(flags), len(b.Attributes), len(b.Batch)} {
		out = le.AppendUint32(out, uint32(v))
	}
	if b.Aborted {
		out = le.AppendUint64(out, uint64(b.Transaction))
	}
	if b.Due != 0 {
		out = le.AppendUint64(le.AppendUint64(out, uint64(b.Origin)), uint64(b.Due))
	}
	if b.Prepared {
		out = append(le.AppendUint64(out, uint64(b.Origin)), b.OriginalQueue.Topic[:]...)
		out = le.AppendUint32(out, uint32(b.OriginalQueue.Number))
	}
	if b.Mirrored {
		out = le.AppendUint32(out, uint32(b.Epoch))
	}
	return append(append(out, b.Attributes...), b.Batch...)
}

func (b *Batch) read(r *fields.Reader) {
	b.Base = message.Offset(r.I64())
	b.Position = message.Position(r.I64())
	b.Time = r.I64()
	b.Count = int(r.U32())
	b.Size = int(r.U32())
	b.Tag = int32(r.U32())
	flags := r.U32()
	attributes := int(r.U32())
	batch := int(r.U32())
	b.HasTag = flags&hasTag != 0
	b.Aborted = flags&isAborted != 0
	b.Prepared = flags&isPrepared != 0
	if b.Aborted {
		b.Transaction = message.Offset(r.I64())
	}
	if flags&isDelayed != 0 {
		b.Origin = message.Position(r.I64())
		b.Due = r.I64()
	}
	if b.Prepared {
		b.Origin = message.Position(r.I64())
		copy(b.OriginalQueue.Topic[:], r.Bytes(16))
		b.OriginalQueue.Number = int32(r.U32())
	}
	b.Mirrored = flags&isMirrored != 0
	if b.Mirrored {
		b.Epoch = int32(r.U32())
	}
	if attributes > 0 {
		b.Attributes = r.Bytes(attributes)
	}
	b.Batch = r.Bytes(batch)
	r.Failed = r.Failed || flags&^knownFlags != 0 || batch < message.BatchHeaderBytes || b.Count == 0
}

// Block is a row of a range's table. It describes consecutive batches, which are read and verified together.
type Block struct {
	End               message.Offset   // after the last batch
	Beyond            message.Position // after the last batch
	Lowest            message.Position // as in Range
	LastTime, MaxTime int64
	Batches, Span     uint32
	Bytes, CRC        uint32
	// Tags lists the tag hashes of the batches. It is empty if there are many, or if a batch has no hash.
	Tags []int32

	// At is the block's offset in the object, and Ordinal that of its first batch. They are not stored.
	At      int64
	Ordinal uint32
}

func (b *Block) fields(f *fields.Codec) {
	fields.Int64(f, &b.End)
	fields.Int64(f, &b.Beyond, &b.Lowest)
	fields.Int64(f, &b.LastTime, &b.MaxTime)
	fields.Int32(f, &b.Batches, &b.Span, &b.Bytes, &b.CRC)
	fields.List(f, &b.Tags, 4, func(tag *int32) { fields.Int32(f, tag) })
}

// Wanted reports whether a tag filter may want a batch of the block.
func (b *Block) Wanted(want func(tagHash int64, known bool) bool) bool {
	if want == nil || len(b.Tags) == 0 {
		return true
	}
	for _, tag := range b.Tags {
		if want(int64(tag), true) {
			return true
		}
	}
	return false
}
