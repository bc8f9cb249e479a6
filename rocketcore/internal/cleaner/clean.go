package cleaner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Stub is the metadata of a batch that is available before it is read.
type Stub struct {
	Base    int64
	Records int // for a mirrored batch, an upper bound
}

// Source visits the batches of a queue in offset order. It yields the same batches on every call, or fails. A batch is
// valid only during visit. Source calls want for each batch before reading it, possibly a few batches ahead, and skips
// the batch if want returns false. A nil want selects all batches. A batch that must be dropped regardless of its
// content is visited without its bytes.
type Source func(want func(Stub) bool, visit func(*compacted.Batch) error) error

// Options configures the compaction of a queue.
type Options struct {
	// From is the queue's start offset. Earlier records are dropped, even inside a retained batch.
	From int64
	// Now is the log time in ms. DeleteRetention is how long tombstones are retained after their first compaction, in
	// ms.
	Now, DeleteRetention int64
	// Memory limits the key table, in bytes.
	Memory int64
	// FS and Temporary name the spill file for keys that do not fit in memory. Round.Close removes it.
	FS        vfs.FS
	Temporary string
	// Pay is called periodically with the bytes read and written, and may block to throttle compaction. It may be nil.
	Pay func(ctx context.Context, bytes int) error
}

// Counts is the amount of data that a round read or wrote.
type Counts struct{ Batches, Records, Bytes int64 }

func (c *Counts) add(b *compacted.Batch) {
	c.Batches++
	c.Records += int64(b.Records)
	c.Bytes += int64(len(b.Append))
}

// Round is one compaction of a queue. It is not safe for concurrent use.
type Round struct {
	// Read counts the input, and Kept counts the output of Copy.
	Read, Kept Counts

	ctx        context.Context
	options    Options
	newest     newest
	hashed     []version // records of the current batch
	marks      []uint64  // value of seen after every markedBatches batches
	seen       uint64    // checksum of the batches read so far
	batches    int
	unpaid     int                  // bytes not yet passed to Pay
	attributes []message.Attributes // of the current batch's records

	// Used only by Copy.
	next   uint32 // ordinal of the next batch
	failed error  // once set, want rejects all batches
	plans  []plan // for wanted batches that are not read yet
	newer  []bool // for each of their records: is it the newest of its key
	kept   []bool // retained records of the current batch, by offset delta

	committed map[int64]bool // producers with a retained transactional record whose marker is not read yet
}

// plan is the first pass's result for a batch that Copy reads.
type plan struct {
	inspect bool // see Round.learn
	newest  int  // number of records that are the newest of their key
	from    int  // their start index in Round.newer
}

// markedBatches is the interval, in batches, at which Copy verifies that it reads the same batches as Scan.
const markedBatches = 1024

// ErrChanged means that the source yielded different batches in the second pass.
var ErrChanged = errors.New("the queue changed during compaction")

// Scan reads a queue and determines which records are the newest of their keys.
func Scan(ctx context.Context, source Source, o Options) (*Round, error) {
	r := &Round{ctx: ctx, options: o}
	hasher, err := newHasher()
	if err != nil {
		return nil, err
	}
	r.newest = newest{
		table: newTable(o.Memory / 2), spill: spill{fs: o.FS, name: o.Temporary}, pay: r.pay,
		maxWords: int(max(o.Memory/2/8, 1)),
	}
	err = source(nil, func(b *compacted.Batch) error {
		if err := r.mark(stubOf(b)); err != nil {
			return err
		}
		if err := r.pay(len(b.Append)); err != nil {
			return err
		}
		r.Read.add(b)
		return r.learn(hasher, b)
	})
	if err == nil {
		r.marks = append(r.marks, r.seen)
		err = r.newest.done()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("read keys: %w", err), r.Close())
	}
	r.seen = 0
	r.batches = 0
	r.next = 1
	r.committed = map[int64]bool{}
	return r, nil
}

func stubOf(b *compacted.Batch) Stub { return Stub{b.Base, b.Records} }

// keptVersions limits the capacity that is kept for the next batch.
const keptVersions = 64 << 10

// learn reads the keys of a batch. The batch has its own ordinal, before those of its records. That ordinal is also
// marked as newest if Copy must inspect the batch: it has tombstones, ends a transaction, or is undecodable and
// therefore retained unchanged.
func (r *Round) learn(h *hasher, b *compacted.Batch) error {
	first, err := r.newest.number(1 + b.Records)
	if err != nil || b.Append == nil {
		return err
	}
	a, err := r.open(b)
	if err != nil {
		return err
	}
	inspect, ordinal := a.Batch.IsControl(), first
	r.hashed = r.hashed[:0]
	if !inspect {
		err = a.Batch.EachKeyed(message.Limits{}, r.attributes, func(k message.Keyed) {
			ordinal++
			if k.Key != nil {
				high, low := h.sum(k.Key)
				r.hashed = append(r.hashed, version{high, low, ordinal})
			}
			inspect = inspect || k.Tombstone
		})
		switch {
		case unreadable(err):
			inspect, r.hashed = true, r.hashed[:0]
		case err != nil:
			return err
		case ordinal > first+uint32(b.Records), ordinal < first+uint32(b.Records) && a.Origin == nil:
			return fmt.Errorf("the batch at offset %d has %d records, not %d: %w", b.Base, ordinal-first, b.Records,
				compacted.ErrCorrupt)
		}
	}
	if inspect {
		high, low := h.own(first)
		r.hashed = append(r.hashed, version{high, low, first})
	}
	err = r.newest.add(r.hashed)
	if len(r.hashed) > keptVersions {
		r.hashed = nil
	}
	return err
}

// open decodes a batch's append command and attributes.
func (r *Round) open(b *compacted.Batch) (state.Append, error) {
	a, err := state.ReadAppend(b.Append)
	if err != nil {
		return a, fmt.Errorf("the batch at offset %d: %w", b.Base, err)
	}
	r.attributes = r.attributes[:0]
	if len(a.Attributes) > 0 {
		if r.attributes, err = message.DecodeAttributesInto(r.attributes, a.Attributes); err != nil {
			return a, fmt.Errorf("the batch at offset %d: %w", b.Base, err)
		}
	}
	return a, nil
}

// unreadable reports whether err means that a batch can never be decoded. Such a batch is retained unchanged and
// supersedes no other record.
func unreadable(err error) bool {
	return errors.Is(err, message.ErrInvalidRecord) || errors.Is(err, message.ErrExpansion)
}

// Close removes the temporary file.
func (r *Round) Close() error { return r.newest.spill.close() }

// payBytes is the minimum amount passed to Pay, because most batches are small.
const payBytes = 64 << 10

func (r *Round) pay(bytes int) error {
	r.unpaid += bytes
	if r.unpaid < payBytes {
		return nil
	}
	bytes, r.unpaid = r.unpaid, 0
	if r.options.Pay == nil {
		return r.ctx.Err()
	}
	return r.options.Pay(r.ctx, bytes)
}

// mark adds the next batch to the checksum, and periodically verifies that Copy sees the same batches as Scan.
func (r *Round) mark(s Stub) error {
	if r.batches%markedBatches == 0 {
		if n := r.batches / markedBatches; r.next == 0 {
			r.marks = append(r.marks, r.seen)
		} else if n >= len(r.marks) || r.marks[n] != r.seen {
			return ErrChanged
		}
		if err := r.ctx.Err(); err != nil {
			return err
		}
	}
	r.batches++
	r.seen = (r.seen^uint64(s.Base))*checksumPrime ^ uint64(s.Records)
	return nil
}

// checksumPrime is the FNV-1a prime.
const checksumPrime = 1099511628211

// Copy reads the queue again, skipping batches without retained records, and passes the retained data to add in order.
// A batch is valid only during add.
func (r *Round) Copy(source Source, add func(*compacted.Batch) error) error {
	read := 0
	err := source(r.want, func(b *compacted.Batch) error {
		if r.failed != nil {
			return r.failed
		}
		if err := r.pay(len(b.Append)); err != nil {
			return err
		}
		left, err := r.reduce(b, r.plans[read])
		read++
		if read == len(r.plans) {
			read = 0
			r.plans = r.plans[:0]
			r.newer = r.newer[:0]
		}
		if err != nil || left == nil {
			return err
		}
		r.Kept.add(left)
		if err := r.pay(len(left.Append)); err != nil {
			return err
		}
		return add(left)
	})
	if err = cmp.Or(r.failed, err); err == nil && r.seen != r.marks[len(r.marks)-1] {
		err = ErrChanged
	}
	if err != nil {
		return fmt.Errorf("copy retained records: %w", err)
	}
	return nil
}

// want reports whether a batch may have retained records, and queues a plan for it.
func (r *Round) want(s Stub) bool {
	if r.failed == nil {
		r.failed = r.mark(s)
	}
	if r.failed != nil {
		return false
	}
	p := plan{from: len(r.newer)}
	p.inspect, r.newer, r.failed = r.newest.of(r.next, s.Records, r.newer)
	if r.failed != nil {
		return false
	}
	r.next += 1 + uint32(s.Records)
	for _, newest := range r.newer[p.from:] {
		if newest {
			p.newest++
		}
	}
	if !p.inspect && p.newest == 0 {
		r.newer = r.newer[:p.from]
		return false
	}
	r.plans = append(r.plans, p)
	return true
}

// reduce removes the records of a batch that are not retained, and returns nil if none remain. A transaction marker is
// retained as long as one of the transaction's records is.
func (r *Round) reduce(b *compacted.Batch, p plan) (*compacted.Batch, error) {
	a, err := r.open(b)
	if err != nil {
		return nil, err
	}
	producer := a.Batch.ProducerID()
	if a.Batch.IsControl() {
		if !r.committed[producer] {
			return nil, nil
		}
		delete(r.committed, producer)
		return b, nil
	}
	left, err := r.reduceRecords(b, &a, p)
	if left != nil && a.Batch.IsTransactional() {
		r.committed[producer] = true
	}
	return left, err
}

func (r *Round) reduceRecords(b *compacted.Batch, a *state.Append, p plan) (*compacted.Batch, error) {
	if !p.inspect && p.newest == b.Records && b.Horizon == 0 && b.Base >= r.options.From {
		return b, nil
	}
	if p.newest == 0 {
		if err := a.Batch.EachKeyed(message.Limits{}, r.attributes, func(message.Keyed) {}); !unreadable(err) {
			return nil, err
		}
		return b, nil
	}
	j := recordFilter{round: r, batch: b, expired: b.Horizon != 0 && b.Horizon <= r.options.Now}
	r.kept = append(r.kept[:0], make([]bool, len(r.attributes))...)
	newer := r.newer[p.from:]
	left, err := a.Batch.Keep(message.Limits{}, r.attributes, func(i int) bool { return newer[i] }, j.keep)
	if err != nil || left == nil {
		return nil, err
	}
	out := *b
	out.Records = left.Count()
	switch {
	case !j.tombstones:
		out.Horizon = 0
	case b.Horizon == 0:
		out.Horizon = r.horizon()
	}
	if left.Count() == a.Batch.Count() {
		return &out, nil
	}
	if !a.LogAppendTime && b.Due == 0 && b.Prepared == 0 { // otherwise MaxTime is not a record timestamp
		out.MaxTime = left.MaxTimestamp()
	}
	a.Batch = left
	if len(r.attributes) > 0 {
		a.Attributes = message.KeepAttributes(r.attributes, func(delta int32) bool { return r.kept[delta] })
	}
	out.Append = append(a.Head(), left...)
	return &out, nil
}

// horizon returns the expiry time of a tombstone that is compacted for the first time.
func (r *Round) horizon() int64 {
	if r.options.DeleteRetention > math.MaxInt64-r.options.Now {
		return math.MaxInt64
	}
	return max(r.options.Now+r.options.DeleteRetention, 1)
}

// recordFilter selects among the records of one batch that are the newest of their keys.
type recordFilter struct {
	round      *Round
	batch      *compacted.Batch
	expired    bool // the batch's tombstones have expired
	tombstones bool // some tombstones are retained
}

func (j *recordFilter) keep(k message.Keyed) bool {
	r := j.round
	if k.Tombstone && j.expired || j.batch.Base+int64(k.OffsetDelta) < r.options.From {
		return false
	}
	j.tombstones = j.tombstones || k.Tombstone
	if int(k.OffsetDelta) < len(r.kept) {
		r.kept[k.OffsetDelta] = true
	}
	return true
}
