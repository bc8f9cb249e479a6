package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// ReadOptions bound a Read.
type ReadOptions struct {
	// MaxBytes bounds the sum of the batches and their attributes. It is capped by Options.ReadBytes.
	MaxBytes int
	// MinOne returns the first batch even if it exceeds MaxBytes (Kafka's fetch rule).
	MinOne bool
	// MaxBatches bounds the number of batches; 0 = no bound but MaxBytes.
	MaxBatches int
	// MaxRecords ends the read with the batch that has as many records from the offset on; 0 = no bound but the others.
	MaxRecords int
	// MaxSkipped bounds the batches that Want may pass over in one call; 0 = 16,384.
	MaxSkipped int
	// Want, if set, is asked by tag hash which batches to read; known is false if the reader has to look inside. What it
	// declines is skipped without touching the disk, and Next moves past it.
	Want func(tagHash int64, known bool) bool
	// Records says that the caller looks at records and attributes alone, by Store.EachRecord or EachMessage: a batch whose records are
	// in memory is then not read again, and comes without Batch and Attributes. A consumer that takes thirty messages at a time of a
	// batch of thousands would read it a hundred times.
	Records bool
	// Isolation says what is seen of Kafka's transactions.
	Isolation Isolation
}

const defaultMaxSkipped = 16384

// ReadResult is a run of a queue's batches, in order of offsets.
type ReadResult struct {
	Batches []Found
	// Next is where to go on: behind the last batch that was returned or skipped; from, if there was none.
	Next message.Offset
	// Start and End are the queue's bounds at the time of the read: the first offset that is kept, and the next to be
	// assigned. Everything below End is committed.
	Start, End message.Offset
	// Stable is the last stable offset: no transaction is open below it. Readers of what was committed get no further.
	Stable message.Offset
	// Aborted are the aborted transactions that Batches have a part of, by their first offsets; with ReadCommitted alone.
	Aborted []Aborted
	// Bytes is what the queue's kept records took in the log at the time of the read, like Bounds.Bytes.
	Bytes int64

	memory *reading // nil: nothing, or given back
}

// Release gives the memory of Batches back for other reads. It need not be called; after it, neither they nor their
// attributes must be used any more. Records that Store.Records returned stay valid.
func (r *ReadResult) Release() {
	if r.memory != nil {
		r.memory.release()
		r.memory, r.Batches = nil, nil
	}
}

// Found is one stored batch.
type Found struct {
	Queue      message.Queue
	BaseOffset message.Offset
	// Count is how many offsets the batch takes: the one behind it is BaseOffset + Count. It has a record for each, unless it was compacted.
	Count int
	// Batch is the caller's own copy. Its base offset and leader epoch are not stamped; with log append time, its time and
	// CRC are.
	Batch      message.Batch
	Attributes []byte // those of RocketMQ, for message.DecodeAttributes; nil if a Kafka client wrote the batch
	// Position is that of the first record; record i has Position + i.
	Position message.Position
	// Prepared is where the batch became a transactional message, if it was one. Home is the queue for which it was stored then: another
	// one than Queue, if nobody decided about it.
	Prepared   message.Position
	Home       message.Queue
	Due        int64        // when the batch was due, if it was delayed, ms
	Time       int64        // log time, ms
	Term       raftlog.Term // leadership under which it was stored; Kafka's leader epoch follows from it
	TagHash    int64
	HasTagHash bool
	Size       int // bytes that it takes in the log

	lost    bool          // an offline repair has removed its records
	left    int           // records, if the batch was compacted
	command []byte        // the whole append command, if the loader was to show it
	kept    *decodedBatch // if its records are in memory and it was not read
}

// IsControl says that the batch is a mark of Kafka's transactions and holds no messages.
func (f *Found) IsControl() bool {
	if f.kept != nil {
		return f.kept.control
	}
	return f.Batch.IsControl()
}

// End is the offset behind the batch.
func (f *Found) End() message.Offset { return f.BaseOffset + message.Offset(f.Count) }

// Read returns batches from the one that holds offset from, up to what is committed and applied here. It never waits for
// more. From may lie inside a batch, which is then returned whole. From equal to the end gives an empty result.
//
// Errors: ErrUnknownQueue; ErrOffsetOutOfRange (the result's Start and End are set); ErrCorrupt, never beside bytes that
// failed a check: batches before the damage are returned by this call, the error by the next.
func (s *Store) Read(q message.Queue, from message.Offset, o ReadOptions) (ReadResult, error) {
	for {
		v, err := s.machine.view(q)
		if err != nil {
			return ReadResult{Next: from}, err
		}
		result := ReadResult{Next: from, Start: v.start, End: v.end, Stable: v.stable, Bytes: v.kept}
		if from < v.start || from > v.end {
			return result, fmt.Errorf("offset %d of queue %s, which has %d to %d: %w", from, q, v.start, v.end, ErrOffsetOutOfRange)
		}
		if o.Isolation != ReadUncommitted {
			v.end = v.stable
		}
		if from >= v.end {
			return result, nil
		}
		err = s.readView(v, from, o, &result)
		if err == nil || !s.machine.moved(&v, from) {
			return result, err
		}
		// The log's beginning passed from, or a snapshot replaced the log, while it was read: look again.
		result.Release()
	}
}

// ReadVerified is Read for consumers, who give up their place when they hear that an offset does not exist. This replica may be behind the
// others, so it calls an offset out of range that lies beyond its end only when a barrier has shown that they don't have it either. Errors
// are also those of Barrier.
func (s *Store) ReadVerified(ctx context.Context, q message.Queue, from message.Offset, o ReadOptions) (ReadResult, error) {
	got, err := s.Read(q, from, o)
	if !errors.Is(err, ErrOffsetOutOfRange) || from < got.Start {
		return got, err
	}
	if err := s.Barrier(ctx); err != nil {
		return ReadResult{Next: from}, fmt.Errorf("offset %d of queue %s, of which this replica has %d to %d: %w", from, q, got.Start, got.End, err)
	}
	return s.Read(q, from, o)
}

// readView reads what a view shows. It is a function of its own so that a look at a queue without news costs no memory.
func (s *Store) readView(v view, from message.Offset, o ReadOptions, result *ReadResult) error {
	if from < v.logged {
		err := s.readFiles(&v, from, o, result)
		if err != nil || len(result.Batches) > 0 || result.Next < v.logged || v.logged >= v.end {
			return err
		}
		result.Release() // nothing is left there
		from = v.logged
	}
	memory := readings.Get().(*reading)
	result.memory = memory
	p := picker{store: s, view: v, from: from, options: o, next: from, picked: memory.picked[:0]}
	if err := p.pick(); err != nil {
		result.Release()
		return err
	}
	memory.picked = p.picked
	l := loader{store: s, view: &v, records: o.Records, memory: memory}
	var err error
	result.Batches, err = l.load(p.picked)
	memory.found = result.Batches
	result.Next = p.next
	if n := len(result.Batches); n < len(p.picked) {
		if result.Next = from; n > 0 {
			result.Next = result.Batches[n-1].End()
		}
	}
	if err == nil && result.skipLost(v.end, &o) {
		result.Release()
		return s.readView(v, result.Next, o, result)
	}
	if err == nil {
		err = s.isolate(&v, &o, result)
	}
	if err != nil {
		result.Release()
	}
	return err
}

// picker chooses batches from the index.
type picker struct {
	store   *Store
	view    view
	from    message.Offset
	options ReadOptions
	next    message.Offset
	picked  []place
	taken   int // batches
	bytes   int
	records int // from the offset on
	skipped int
	seen    bool // the batch at from
}

func (p *picker) pick() error {
	p.bound()
	err := p.store.machine.index.Visit(p.view.id, int64(p.from), nil, p.run)
	if err == nil && !p.seen {
		err = p.hole()
	}
	return err
}

// bound puts the defaults in place of bounds that are not set.
func (p *picker) bound() {
	o := &p.options
	if o.MaxBytes = min(o.MaxBytes, p.store.options.ReadBytes); o.MaxBatches <= 0 {
		o.MaxBatches = math.MaxInt
	}
	if o.MaxSkipped <= 0 {
		o.MaxSkipped = defaultMaxSkipped
	}
}

// run picks from one run. It returns whether to go on with the next one.
func (p *picker) run(l index.Leaf, r index.Run) (bool, error) {
	at, err := l.SearchOffset(r, int64(p.next))
	if err != nil {
		return false, err
	}
	more, failed := true, error(nil)
	err = l.EachEntry(r, at, func(e *index.Entry) bool {
		more, failed = p.take(l, e)
		return more && failed == nil
	})
	return more, errors.Join(err, failed)
}

// take picks or skips one batch; it returns false at the end.
func (p *picker) take(l index.Leaf, e *index.Entry) (bool, error) {
	switch {
	case e.Base >= int64(p.view.end):
		return false, nil
	case e.Base > int64(p.next):
		return false, p.hole()
	}
	p.seen = true
	wanted, more := p.choose(int64(e.Tag), e.HasTag, e.Size)
	if !more {
		return false, nil
	}
	if wanted {
		p.picked = append(p.picked, place{Entry: *e, leaf: l})
		p.took(e.Size, int(e.End()-max(e.Base, int64(p.from))))
	}
	p.next = message.Offset(e.End())
	return true, nil
}

// choose says whether the next batch is wanted, and whether the read goes on with it at all.
func (p *picker) choose(tag int64, known bool, size int) (wanted, more bool) {
	if p.options.Want != nil && !p.options.Want(tag, known) {
		p.skipped++
		return false, p.skipped <= p.options.MaxSkipped
	}
	return true, !p.full(size)
}

func (p *picker) took(size, records int) {
	p.taken++
	p.bytes += size
	p.records += records
}

// full says that a batch of so many bytes does not fit any more.
func (p *picker) full(size int) bool {
	if p.taken >= p.options.MaxBatches || p.options.MaxRecords > 0 && p.records >= p.options.MaxRecords {
		return true
	}
	return p.bytes+size > p.options.MaxBytes && !(p.options.MinOne && p.taken == 0)
}

func (p *picker) hole() error {
	return fmt.Errorf("the index of queue %s has nothing at offset %d, below its end %d: %w", p.view.key, p.next, p.view.end, ErrCorrupt)
}
