package tiered

import (
	"math"
	"slices"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// Placed is a range with its queue.
type Placed struct {
	Queue message.Queue
	Range
}

// Fields encodes or decodes the range and its queue.
func (p *Placed) Fields(f *fields.Codec) {
	p.Queue.Fields(f)
	p.Range.Fields(f)
}

// Writer builds one object in memory.
type Writer struct {
	name       string
	data       []byte
	blockBytes int
	ranges     []Placed
	positions  pairs

	// The open range.
	now    Placed
	blocks []Block
	block  Block
	mixed  bool // the block's tags cannot be listed
	keys   pairs
}

// NewWriter begins an object in buffer. Blocks end at about blockBytes.
func NewWriter(name string, buffer []byte, blockBytes int) *Writer {
	return &Writer{name: name, data: append(buffer[:0], magic...), blockBytes: blockBytes}
}

// Bytes returns the approximate size of the object so far.
func (w *Writer) Bytes() int {
	return len(w.data) + (len(w.positions)+len(w.keys))*bytesPerPair + len(w.ranges)*(RangeBytes+len(w.name)+20)
}

// Ranges returns the number of ended ranges.
func (w *Writer) Ranges() int { return len(w.ranges) }

// Begin opens a range. At least one Add must follow before End.
func (w *Writer) Begin(q message.Queue, from message.Offset, term uint64) {
	w.now = Placed{q, Range{
		From: from, Term: term, MaxTime: math.MinInt64, Lowest: math.MaxInt64, Object: w.name,
		Slot: uint32(len(w.ranges)), At: int64(len(w.data)),
	}}
	w.blocks = w.blocks[:0]
	w.block = Block{}
	w.keys = w.keys[:0]
}

// Fits reports whether a batch of count offsets, stored in a term, can continue the open range.
func (w *Writer) Fits(count int, term uint64) bool {
	return term == w.now.Term && int(w.now.Span)+count <= MaxSpan && len(w.keys) < maxPairs/2
}

// Add appends a batch to the open range. keyless indicates that no record has a key to index.
func (w *Writer) Add(b *Batch, keyless bool) {
	if w.block.Batches > 0 && len(w.data)-int(w.block.At)+len(b.Batch) > w.blockBytes {
		w.endBlock()
	}
	k := &w.block
	if k.Batches == 0 {
		*k, w.mixed = Block{At: int64(len(w.data)), MaxTime: math.MinInt64, Lowest: b.Position}, false
	}
	if w.now.Span == 0 {
		w.now.FirstTime = b.Time
	}
	w.data = b.appendTo(w.data)
	k.End = b.End()
	k.Beyond = b.Position + message.Position(b.Count)
	k.LastTime = b.Time
	k.MaxTime = max(k.MaxTime, b.MaxTime())
	k.Batches++
	k.Span += uint32(b.Count)
	w.now.Span += uint32(b.Count)
	if !w.mixed && (!b.HasTag || !slices.Contains(k.Tags, b.Tag)) {
		k.Tags = append(k.Tags, b.Tag)
		w.mixed = !b.HasTag || len(k.Tags) > maxTags
	}
	w.addPositions(b.Position, b.Count)
	if b.Origin != 0 {
		k.Lowest = min(k.Lowest, b.Origin)
		w.addPositions(b.Origin, b.Count)
	}
	if !keyless && !b.Aborted {
		// an undecodable batch has no keys
		_ = b.Batch.EachKey(message.Limits{}, func(key []byte, _ int) {
			w.keys.add(hashKey(key), uint32(len(w.blocks)))
		})
	}
}

func (w *Writer) addPositions(first message.Position, count int) {
	for p := first >> positionShift << positionShift; p < first+message.Position(count); p += 1 << positionShift {
		w.positions.add(hashPosition(p), w.now.Slot)
	}
}

func (w *Writer) endBlock() {
	k, r := &w.block, &w.now
	k.Bytes, k.CRC = uint32(len(w.data)-int(k.At)), crc32c.Sum(w.data[k.At:])
	if w.mixed {
		k.Tags = nil
	}
	r.LastTime = k.LastTime
	r.MaxTime = max(r.MaxTime, k.MaxTime)
	r.Lowest = min(r.Lowest, k.Lowest)
	r.Beyond = k.Beyond
	w.blocks, w.block = append(w.blocks, *k), Block{}
}

// End closes the open range at an offset. before and bytes become the range's Before and Bytes.
func (w *Writer) End(to message.Offset, before, bytes int64) {
	w.endBlock()
	r, table := &w.now, len(w.data)
	r.To = to
	r.Before = before
	r.Bytes = bytes
	r.DataBytes = uint32(table - int(r.At))
	for i := range w.blocks {
		w.data = fields.Encode(w.data, w.blocks[i].fields)
	}
	keys := len(w.data)
	r.TableBytes, r.TableCRC = uint32(keys-table), crc32c.Sum(w.data[table:])
	w.data = w.keys.appendTo(w.data, w.name)
	r.KeyBytes = uint32(len(w.data) - keys)
	w.ranges, w.keys = append(w.ranges, *r), w.keys[:0]
}

// Finish returns the object and its ended ranges. The object ends with a list of them, which makes it readable without
// the shard's state.
func (w *Writer) Finish() ([]byte, []Placed) {
	positions := len(w.data)
	w.data = w.positions.appendTo(w.data, w.name)
	list := len(w.data)
	for i := range w.ranges {
		r := &w.ranges[i]
		r.PositionsAt, r.PositionBytes = int64(positions), uint32(list-positions)
		w.data = fields.Encode(w.data, r.Fields)
	}
	w.data = le.AppendUint32(le.AppendUint32(w.data, uint32(len(w.data)-list)), crc32c.Sum(w.data[list:]))
	return append(w.data, magic...), w.ranges
}
