package compacted

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/rocketcore/message"
)

// A file, in the format of package sealed, holds consecutive batches and a table with one row per rowSpan bytes of
// batches. Its note, the only part read at startup, lists the queue ranges in the file.
const (
	magic         = "DUOLOGCQ"
	formatVersion = 1

	batchBytes  = 64 // header before a batch's append command, without optional fields
	rowBytes    = 40
	noteBytes   = 16 // before the extents
	extentBytes = 104

	// rowSpan is the minimum number of batch bytes per table row.
	rowSpan = 32 << 10
)

var le = binary.LittleEndian

// ErrCorrupt means that a file's content differs from the data written.
var ErrCorrupt = sealed.ErrCorrupt

// Batch is the retained part of one stored batch.
type Batch struct {
	Base     int64            // original base offset
	Count    int              // original number of offsets
	Records  int              // remaining records
	Position message.Position // original position of the first record
	Term     uint64           // leader term when stored
	Time     int64            // log time of its entry, ms
	MaxTime  int64            // highest timestamp of the remaining records, ms
	Before   int64            // total bytes appended to the queue before this batch
	Horizon  int64            // log time at which its tombstones expire; 0 if it has none
	Due      int64            // due time of a delayed batch, ms
	Prepared message.Position // position as a transactional message, if it was one
	Append   []byte           // the whole append command; valid only during the visit
}

// End returns the offset after the batch.
func (b *Batch) End() int64 { return b.Base + int64(b.Count) }

// Flags for the optional fields after a batch's fixed fields, stored in the bits above the count.
const (
	countBits   = 24
	hasHorizon  = 1 << countBits
	hasDue      = 1 << (countBits + 1)
	hasPrepared = 1 << (countBits + 2)
	knownBits   = 1<<(countBits+3) - 1
)

// size is how many bytes the batch takes in a file.
func (b *Batch) size() int {
	n := batchBytes + len(b.Append)
	for _, v := range []int64{b.Horizon, b.Due, int64(b.Prepared)} {
		if v != 0 {
			n += 8
		}
	}
	return n
}

// encode appends the header that precedes the append command. Its checksum covers both.
func (b *Batch) encode(out []byte, seed uint32) []byte {
	at := len(out)
	flags := uint32(b.Count)
	extra := make([]byte, 0, 3*8)
	for _, field := range []struct {
		flag  uint32
		value int64
	}{{hasHorizon, b.Horizon}, {hasDue, b.Due}, {hasPrepared, int64(b.Prepared)}} {
		if field.value != 0 {
			flags |= field.flag
			extra = le.AppendUint64(extra, uint64(field.value))
		}
	}
	out = le.AppendUint32(append(out, 0, 0, 0, 0), uint32(len(b.Append)))
	out = le.AppendUint64(out, uint64(b.Base))
	out = le.AppendUint64(out, uint64(b.Position))
	out = le.AppendUint32(le.AppendUint32(out, flags), uint32(b.Records))
	for _, v := range []uint64{b.Term, uint64(b.Time), uint64(b.MaxTime), uint64(b.Before)} {
		out = le.AppendUint64(out, v)
	}
	out = append(out, extra...)
	le.PutUint32(out[at:], crc32c.Update(crc32c.Update(seed, out[at+4:]), b.Append))
	return out
}

// measure returns the sizes of the header and of the append command, from a batch's fixed fields.
func measure(head []byte) (front, length int) {
	front = batchBytes
	for flags := le.Uint32(head[24:]) >> countBits; flags != 0; flags >>= 1 {
		front += int(flags&1) * 8
	}
	return front, int(le.Uint32(head[4:]))
}

// decode parses a whole batch, whose length is given by measure.
func (b *Batch) decode(raw []byte, seed uint32) error {
	front, _ := measure(raw)
	flags := le.Uint32(raw[24:])
	if crc32c.Update(seed, raw[4:]) != le.Uint32(raw) {
		return errors.New("does not match its checksum")
	}
	if flags&^knownBits != 0 {
		return errors.New("has unknown fields")
	}
	v := func(at int) int64 { return int64(le.Uint64(raw[at:])) }
	*b = Batch{
		Base: v(8), Position: message.Position(v(16)), Count: int(flags & (1<<countBits - 1)),
		Records: int(le.Uint32(raw[28:])),
		Term:    uint64(v(32)), Time: v(40), MaxTime: v(48), Before: v(56), Append: raw[front:],
	}
	at := batchBytes
	take := func(flag uint32) (value int64) {
		if flags&flag != 0 {
			value = v(at)
			at += 8
		}
		return value
	}
	b.Horizon = take(hasHorizon)
	b.Due = take(hasDue)
	b.Prepared = message.Position(take(hasPrepared))
	return nil
}

// row describes the batches from its first one up to the next row; lookups start at a row. All fields except maxTime
// increase along a queue.
type row struct {
	base     int64
	position int64
	time     int64 // log time
	maxTime  int64 // highest timestamp in the row; in the summary, in the whole page
	at       int64 // in the file
}

func (r *row) append(b []byte) []byte {
	for _, v := range []int64{r.base, r.position, r.time, r.maxTime, r.at} {
		b = le.AppendUint64(b, uint64(v))
	}
	return b
}

func getRow(b []byte) row {
	v := func(i int) int64 { return int64(le.Uint64(b[8*i:])) }
	return row{v(0), v(1), v(2), v(3), v(4)}
}

// foldRow adds a row to its page's summary, which is the page's first row with the page's highest timestamp.
func foldRow(summary, one []byte) {
	if time := int64(le.Uint64(one[24:])); time > int64(le.Uint64(summary[24:])) {
		le.PutUint64(summary[24:], uint64(time))
	}
}

// extent describes one queue's range in a file.
type extent struct {
	queue                   uint64
	from, to                int64
	batches, records, bytes int64
	maxTime, horizon        int64
	position, time          int64 // log position after the last record; log time of the last batch
	begin, end              int64 // in the file
	firstRow, rows          uint32
}

func newExtent(queue uint64, from, begin int64) extent {
	return extent{queue: queue, from: from, begin: begin, maxTime: math.MinInt64}
}

// take counts a batch.
func (x *extent) take(b *Batch) {
	x.batches++
	x.records += int64(b.Records)
	x.bytes += int64(len(b.Append))
	x.maxTime = max(x.maxTime, b.MaxTime)
	x.position, x.time = int64(b.Position)+int64(b.Count), b.Time
	if b.Horizon > 0 && (x.horizon == 0 || b.Horizon < x.horizon) {
		x.horizon = b.Horizon
	}
}

func (x *extent) put(b []byte) {
	for i, v := range []int64{int64(x.queue), x.from, x.to, x.batches, x.records, x.bytes, x.maxTime, x.horizon,
		x.position, x.time, x.begin, x.end} {
		le.PutUint64(b[8*i:], uint64(v))
	}
	le.PutUint32(b[96:], x.firstRow)
	le.PutUint32(b[100:], x.rows)
}

func getExtent(b []byte) extent {
	v := func(i int) int64 { return int64(le.Uint64(b[8*i:])) }
	return extent{
		queue: uint64(v(0)), from: v(1), to: v(2), batches: v(3), records: v(4), bytes: v(5), maxTime: v(6),
		horizon:  v(7),
		position: v(8), time: v(9), begin: v(10), end: v(11), firstRow: le.Uint32(b[96:]), rows: le.Uint32(b[100:]),
	}
}

// encodeNote encodes the metadata that is read at startup: the file's creation time in log time, and its extents.
func encodeNote(made int64, extents []extent) []byte {
	b := make([]byte, noteBytes+len(extents)*extentBytes)
	le.PutUint64(b, uint64(made))
	le.PutUint32(b[8:], formatVersion)
	for i := range extents {
		extents[i].put(b[noteBytes+i*extentBytes:])
	}
	return b
}

// decodeNote decodes a note and checks it against the file's size.
func decodeNote(c *sealed.Content) (made int64, extents []extent, err error) {
	b := c.Note
	if len(b) < noteBytes || (len(b)-noteBytes)%extentBytes != 0 || c.RowBytes != rowBytes {
		return 0, nil, c.Corrupt("invalid metadata size of %d bytes", len(b))
	}
	if v := le.Uint32(b[8:]); v != formatVersion {
		return 0, nil, c.Corrupt("unknown format version %d", v)
	}
	made, b = int64(le.Uint64(b)), b[noteBytes:]
	for ; len(b) > 0; b = b[extentBytes:] {
		x := getExtent(b)
		if x.from >= x.to || x.begin < sealed.MagicBytes || x.begin > x.end || x.end > c.Body ||
			int64(x.firstRow)+int64(x.rows) > c.Rows || (x.rows == 0) != (x.begin == x.end) {
			return 0, nil, c.Corrupt("invalid location for offsets %d to %d of queue %d", x.from, x.to, x.queue)
		}
		extents = append(extents, x)
	}
	return made, extents, nil
}
