package state

import (
	"cmp"
	"iter"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// Batch is a batch of records that a log entry adds to a queue: either one that the entry stores, or a hidden one that
// it delivers.
//
// The log does not record whether the batch was accepted: its queue may not exist, or apply may have rejected it
// (State.Rejected).
type Batch struct {
	Command int              // index of its command in the entry
	At      message.Position // of its first record
	// Group is the position of the first record of the batches that are stored atomically with this one.
	Group message.Position
	Queue message.Queue
	Count int // records

	// Append is the stored append, or nil for a delivery. Place is its location in the log.
	Append   *Append
	Location raftlog.Location
	// Due is the batch's delivery time in ms. 0 means immediately, and PreparedDue means when its producer commits it.
	Due int64
	// Waits indicates that the batch is hidden until then, and gets no offsets from this entry.
	Waits  bool
	IDHash uint32 // lookup value while it is hidden

	// Ends is the transaction that the batch ends, without its queue and last offset. It is nil unless the batch ends a
	// transaction with records.
	Ends *index.Ending

	// Delivers is the hidden batch that receives its offsets, and QueueID is the ID that its queue must have.
	Delivers *HiddenBatch
	QueueID  uint64
}

// Batches yields the batches that an entry stores or delivers, in position order. Each *Batch is valid until the next
// one. The entry's time must be the applied time; see Leaderships.Correct.
func Batches(e *raftlog.Entry) iter.Seq[*Batch] {
	return func(yield func(*Batch) bool) {
		r := entryReader{entry: uint64(e.Index), time: e.Time}
		for i := range e.Commands {
			r.read(i, &e.Commands[i])
			for j := range r.batches {
				if !yield(&r.batches[j]) {
					return
				}
			}
		}
	}
}

// entryReader is the state of reading one entry.
type entryReader struct {
	entry    uint64
	time     int64 // log time
	command  int   // index of the current command
	location raftlog.Location
	next     int // ordinal of the next record in the entry; rejected batches count too
	batches  []Batch
	append   Append // reused for each append
}

// begin starts the next command. Its first record follows those of the previous command, unless packing has removed
// commands from the entry.
func (r *entryReader) begin(i int, c *raftlog.Applied) {
	r.command = i
	r.location = c.Location
	r.batches = r.batches[:0]
	if c.Packed {
		r.next = int(c.Note)
	}
}

// read collects the batches of a command. A command that is rejected as a whole has none.
func (r *entryReader) read(i int, c *raftlog.Applied) {
	r.begin(i, c)
	if c.Kind == KindAppend && c.Version == Version { // the common case: avoid allocating
		if r.append.decode(c.Head, c.Body) == nil {
			_ = r.append.stores(r)
		}
		return
	}
	if cmd, err := decode(c.Kind, c.Version, c.Head, c.Body); err == nil {
		_ = cmd.stores(r)
	}
}

// skip advances the location past a command's header, to the command that it wraps.
func (r *entryReader) skip(bytes int) {
	r.location.Offset, r.location.Length = r.location.Offset+uint32(bytes), r.location.Length-uint32(bytes)
}

// number assigns positions to records. It fails if the entry has none left, which the log prevents through the weights
// of commands.
func (r *entryReader) number(count int) (message.Position, error) {
	if r.next+count-1 > message.MaxOrdinal {
		return 0, ErrBusy
	}
	at := message.NewPosition(r.entry, r.next)
	r.next += count
	return at, nil
}

// Entry returns the batch's index entry, without its offset. time is the log time.
func (b *Batch) Entry(time int64) index.Entry {
	e := index.Entry{Count: b.Count, Index: b.At.Index(), Ordinal: b.At.Ordinal()}
	if d := b.Delivers; d != nil {
		e.Size = int(d.Size)
		e.Tag = d.Tag
		e.HasTag = d.HasTag
		e.Refers = true
		e.MaxTime = d.Due
		if d.Due == PreparedDue { // use the due time or the commit time
			e.MaxTime = time
		}
		return e
	}
	e.Offset, e.Size = b.Location.Offset, int(b.Location.Length)
	e.MaxTime = b.Append.Batch.MaxTimestamp()
	if b.Append.LogAppendTime {
		e.MaxTime = time
	}
	if b.Append.HasTag {
		e.Tag, e.HasTag = b.Append.Tag, true
	}
	e.Dated = b.Append.Dated() && b.Due == 0 // retention of a delayed batch counts from its delivery
	if o := b.Append.Origin; o != nil {
		e.Mirrored, e.Empty = true, b.Append.Batch.Count() == 0
		if o.Due != 0 || o.Prepared { // as at the source
			e.MaxTime, e.Dated = cmp.Or(o.Due, o.Time), false
		}
	}
	return e
}

// Hidden returns the index row of a hidden batch.
func (b *Batch) Hidden(queue uint64) index.Hidden {
	return index.Hidden{
		Due: b.Due, At: uint64(b.At), Queue: queue, Offset: b.Location.Offset, Size: b.Location.Length,
		Count: uint32(b.Count),
		Tag:   b.Append.Tag, HasTag: b.Append.HasTag, IDHash: b.IDHash,
	}
}

// Ending describes the transaction that the batch ends at an offset.
func (b *Batch) Ending(queue uint64, base int64) index.Ending {
	e := *b.Ends
	e.Queue, e.Last = queue, base
	return e
}

// Ref returns the index row that points to the bytes of a delivered batch.
func (b *Batch) Ref(queue uint64, base int64) index.Ref {
	return index.Ref{
		At: uint64(b.At), Body: b.Delivers.At, Due: b.Delivers.Due, Queue: queue, Base: base, Count: b.Delivers.Count,
	}
}
