package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// ReadOptions controls a Read.
type ReadOptions struct {
	// MaxBytes limits the total size of the batches and their attributes. It is capped by Options.ReadBytes.
	MaxBytes int
	// MinOne returns the first batch even if it exceeds MaxBytes (Kafka's fetch rule).
	MinOne bool
	// MaxBatches limits the number of batches. 0 means unlimited.
	MaxBatches int
	// MaxRecords ends the read with the batch that reaches this many records, counted from the offset. 0 means
	// unlimited.
	MaxRecords int
	// MaxSkipped limits the batches that Want may skip in one call. The default is 16,384.
	MaxSkipped int
	// Want, if set, selects batches by tag hash; known is false if the batch must be decoded to find its tags. Other
	// batches are skipped without a disk read, and Next moves past them.
	Want func(tagHash int64, known bool) bool
	// Records indicates that the caller uses only records and attributes, through Decoder.EachRecord or EachMessage. A
	// batch whose decoded records are cached is then not read again, and is returned without Batch and Attributes.
	// Otherwise a consumer that takes thirty messages at a time from a batch of thousands would read it a hundred
	// times.
	Records bool
	// Isolation is the isolation level for Kafka transactions.
	Isolation Isolation
	// Loaded, if not nil, keeps the read from waiting for the object store. The read starts the download and fails with
	// ErrLoading, and Loaded is notified when a retry can make progress.
	Loaded notify.Signal
}

const defaultMaxSkipped = 16384

// ReadResult holds consecutive batches of a queue, in offset order.
type ReadResult struct {
	Batches []Found
	// Next is the offset after the last batch returned or skipped, or from if there was none.
	Next message.Offset
	// Start and End are the queue's bounds at the time of the read: the first retained offset and the next offset to be
	// assigned. Everything below End is committed.
	Start, End message.Offset
	// Stable is the last stable offset: no transaction is open below it. Read-committed readers stop there.
	Stable message.Offset
	// Aborted lists the aborted transactions that overlap Batches, sorted by first offset. It is set only with
	// ReadCommitted.
	Aborted []Aborted
	// Bytes is the size of the queue's retained records at the time of the read, like Bounds.Bytes.
	Bytes int64

	memory *readBuffers // nil if empty or released
}

// Release returns the memory of Batches to the pool. Calling it is optional. Afterwards, the batches and their
// attributes must not be used; records returned by Decoder.Records stay valid.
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

// Read returns batches starting with the one that holds offset from, up to the last entry applied on this replica. It
// never waits for new records. If from is inside a batch, the whole batch is returned. If from equals the end offset,
// the result is empty.
//
// Errors: ErrUnknownQueue; ErrOffsetOutOfRange (the result's Start and End are set); ErrCorrupt; ErrRemote;
// ErrLoading (the bounds are set); ctx's error, if ctx is done and the read needs the disk. Corrupt bytes are never
// returned: this call returns the batches before an error, and the next call returns the error.
func (s *Store) Read(ctx context.Context, q message.Queue, from message.Offset, o ReadOptions) (ReadResult, error) {
	for {
		v, err := s.machine.view(q)
		if err != nil {
			return ReadResult{Next: from}, err
		}
		result := ReadResult{Next: from, Start: v.start, End: v.end, Stable: v.stable, Bytes: v.kept}
		if from > v.end && s.Moves().Of(q).Phase != NotMoving { // the other shard may have the offset
			return result, fmt.Errorf("offset %d of queue %s: %w", from, q, ErrMoving)
		}
		if from < v.start || from > v.end {
			return result, fmt.Errorf("offset %d of queue %s, whose range is %d to %d: %w", from, q, v.start, v.end,
				ErrOffsetOutOfRange)
		}
		if o.Isolation != ReadUncommitted {
			v.end = v.stable
		}
		if from >= v.end {
			return result, nil
		}
		err = s.readView(ctx, v, from, o, &result)
		if err == nil || !s.machine.moved(&v, from) {
			return result, err
		}
		// Retention passed from, or a snapshot replaced the log, during the read: retry.
		result.Release()
	}
}

// ReadVerified is Read for consumers, which reset their position when an offset is out of range. This replica may be
// lagging, so it reports an offset beyond its end as out of range only after a barrier has confirmed that. It also
// returns the errors of Barrier.
func (s *Store) ReadVerified(
	ctx context.Context, q message.Queue, from message.Offset, o ReadOptions,
) (ReadResult, error) {
	got, err := s.Read(ctx, q, from, o)
	if !errors.Is(err, ErrOffsetOutOfRange) || from < got.Start {
		return got, err
	}
	if err := s.Barrier(ctx); err != nil {
		return ReadResult{Next: from}, fmt.Errorf("offset %d of queue %s, whose range on this replica is %d to %d: %w",
			from, q, got.Start, got.End, err)
	}
	return s.Read(ctx, q, from, o)
}

// readView reads from a view. It is a separate function so that polling a queue without new records does not allocate.
func (s *Store) readView(ctx context.Context, v view, from message.Offset, o ReadOptions, result *ReadResult) error {
	if from < v.logged {
		if from < v.evicted.Until {
			return s.readRemote(ctx, &v, from, o, result)
		}
		err := s.readFiles(ctx, &v, from, o, result)
		if err != nil || len(result.Batches) > 0 || result.Next < v.logged || v.logged >= v.end {
			return err
		}
		result.Release() // the files have no more batches
		from = v.logged
	}
	memory := readBufferPool.Get().(*readBuffers)
	result.memory = memory
	p := picker{store: s, view: v, from: from, options: o, next: from, picked: memory.picked[:0]}
	if err := p.pick(); err != nil {
		result.Release()
		return err
	}
	memory.picked = p.picked
	l := loader{store: s, view: &v, records: o.Records, memory: memory}
	var err error
	result.Batches, err = l.load(ctx, p.picked)
	memory.found = result.Batches
	result.Next = p.next
	if n := len(result.Batches); n < len(p.picked) {
		result.Next = from
		if n > 0 {
			result.Next = result.Batches[n-1].End()
		}
	}
	if err == nil && result.skipLost(v.end, &o) {
		result.Release()
		return s.readView(ctx, v, result.Next, o, result)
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
	picked  []batchLocation
	taken   int // batches
	bytes   int
	records int // counted from the offset
	skipped int
	seen    bool // the batch at from was found
}

func (p *picker) pick() error {
	p.bound()
	err := p.store.machine.index.Visit(p.view.id, int64(p.from), nil, p.run)
	if err == nil && !p.seen {
		err = p.hole()
	}
	return err
}

// bound replaces unset limits with their defaults.
func (p *picker) bound() {
	o := &p.options
	o.MaxBytes = min(o.MaxBytes, p.store.options.ReadBytes)
	if o.MaxBatches <= 0 {
		o.MaxBatches = math.MaxInt
	}
	if o.MaxSkipped <= 0 {
		o.MaxSkipped = defaultMaxSkipped
	}
}

// run picks batches from one run. It reports whether to continue with the next run.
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
		p.picked = append(p.picked, batchLocation{Entry: *e, leaf: l})
		p.took(e.Size, int(e.End()-max(e.Base, int64(p.from))))
	}
	p.next = message.Offset(e.End())
	return true, nil
}

// choose reports whether the next batch is wanted, and whether the read continues.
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

// full reports whether a batch of the given size would exceed the limits.
func (p *picker) full(size int) bool {
	if p.taken >= p.options.MaxBatches || p.options.MaxRecords > 0 && p.records >= p.options.MaxRecords {
		return true
	}
	return p.bytes+size > p.options.MaxBytes && !(p.options.MinOne && p.taken == 0)
}

func (p *picker) hole() error {
	return fmt.Errorf("index of queue %s has no entry at offset %d, below its end offset %d: %w", p.view.key, p.next,
		p.view.end, ErrCorrupt)
}
