package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"

	"github.com/duolog/duolog/internal/lru"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Request size limits do not bound the memory of decoding: a batch of a few KiB may decompress to 64 MiB. Batches up to
// a quarter of the cache are decoded within a shared budget (Options.DecodeBytes) and cached. Larger ones are decoded
// one at a time, across all callers, and not cached.

const (
	// lastingBytes is the maximum size of a decoded batch whose records callers may retain. A reader that retains one
	// message from each of thirty-two batches must not pin a hundred MiB.
	lastingBytes = 256 << 10
	// Struct sizes of records, headers and attributes, excluding their data.
	recordStructBytes, headerStructBytes, attributesStructBytes = 88, 56, 96
	// maxKeptRecords and maxKeptHeaders limit the records and headers of a cached batch.
	maxKeptRecords, maxKeptHeaders = 16 << 10, 16 << 10
)

// EachRecord calls do for a batch's records from offset from on, in order, until do returns false. A record's offset is
// f.BaseOffset + OffsetDelta. If lasting is true, the record is shared and read-only, and may be retained after do
// returns. Otherwise it is valid only during do, which must not block. EachRecord waits for memory until ctx is done.
//
// ErrUndecodableBatch means that the batch can never be decoded; it wraps the cause, message.ErrExpansion or
// message.ErrInvalidRecord. The error is cached, so repeated calls are cheap.
func (x *Decoder) EachRecord(
	ctx context.Context, f *Found, from message.Offset, do func(r *message.Record, lasting bool) bool,
) error {
	s := x.store
	kept, err := s.decode(ctx, f)
	if errors.Is(err, message.ErrExpansion) && !errors.Is(err, ErrUndecodableBatch) {
		return s.eachOfLarge(ctx, f, from, do)
	}
	if err != nil {
		return err
	}
	first := sort.Search(len(kept.records), func(i int) bool { return f.offset(&kept.records[i]) >= from })
	for i := first; i < len(kept.records); i++ {
		if !do(&kept.records[i], kept.bytes <= lastingBytes) {
			return nil
		}
	}
	return nil
}

// inPlaceBytes is the maximum size of an uncompressed batch that is parsed in place on every read. Up to this size,
// that is cheaper than caching the decoded records.
const inPlaceBytes = 64 << 10

// EachMessage is EachRecord for callers that retain nothing. It passes each record with its RocketMQ attributes, which
// are nil for Kafka records. Both are valid only during do.
func (x *Decoder) EachMessage(
	ctx context.Context, f *Found, from message.Offset, do func(r *message.Record, encoded *message.Attributes) bool,
) error {
	s := x.store
	if f.kept == nil && len(f.Batch) <= inPlaceBytes && f.Batch.Codec() == message.CodecNone {
		return s.eachInPlace(f, from, do)
	}
	attributes, err := s.attributes(ctx, f)
	if err != nil {
		return err
	}
	return s.Decoder().EachRecord(ctx, f, from, func(r *message.Record, _ bool) bool {
		return do(r,
			r.Attributes(attributes))
	})
}

// attributes returns the attributes of a batch's records. They are shared and read-only.
func (s *Store) attributes(ctx context.Context, f *Found) ([]message.Attributes, error) {
	if kept, err := s.decode(ctx, f); err == nil {
		return kept.attributes, kept.attributesErr
	}
	return decodeAttributes(f.Attributes) // not cacheable, or undecodable, which EachRecord reports
}

// walker is the reusable state for parsing a batch in place.
type walker struct {
	records    message.Iterator
	attributes []message.Attributes
}

var walkers = sync.Pool{New: func() any { return new(walker) }}

func (s *Store) eachInPlace(f *Found, from message.Offset, do func(*message.Record, *message.Attributes) bool) error {
	w := walkers.Get().(*walker)
	defer walkers.Put(w)
	w.attributes = w.attributes[:0]
	if len(f.Attributes) > 0 {
		var err error
		if w.attributes, err = message.DecodeAttributesInto(w.attributes, f.Attributes); err != nil {
			return err
		}
	}
	if err := w.records.Open(f.Batch, message.Limits{}); err != nil {
		return s.markUndecodable(f, err)
	}
	defer w.records.Close()
	for w.records.Next() {
		r := w.records.Record()
		if f.offset(r) >= from && !do(r, r.Attributes(w.attributes)) {
			return nil
		}
	}
	if err := w.records.Err(); err != nil {
		return s.markUndecodable(f, err)
	}
	return nil
}

func decodeAttributes(encoded []byte) ([]message.Attributes, error) {
	if len(encoded) == 0 {
		return nil, nil
	}
	return message.DecodeAttributes(encoded)
}

func (f *Found) offset(r *message.Record) message.Offset {
	return f.BaseOffset + message.Offset(r.OffsetDelta)
}

// decode returns a decoded batch, from the cache if possible. ErrExpansion means that the batch is too large to cache.
func (s *Store) decode(ctx context.Context, f *Found) (*decodedBatch, error) {
	if f.kept != nil {
		s.counters.decodeHits.Inc()
		return f.kept, nil
	}
	kept, err := s.decoded.get(f.Position)
	if kept != nil && (f.left == 0 || len(kept.records) == f.left) { // otherwise compaction has removed records since
		s.counters.decodeHits.Inc()
		return kept, nil
	}
	if err != nil {
		s.counters.undecodable.Inc()
		return nil, err
	}
	s.counters.decodeMisses.Inc()
	if f.Count > maxKeptRecords {
		return nil, message.ErrExpansion
	}
	cost := s.decodeCost(f)
	if err := s.decoding.Acquire(ctx, cost); err != nil {
		return nil, err
	}
	defer s.decoding.Release(cost)
	batch := f.Batch
	if batch.Codec() == message.CodecNone {
		// the records share the batch's memory, and that may be part of a larger read
		batch = slices.Clone(batch)
	}
	records, err := batch.Records(message.Limits{
		MaxExpandedBytes: int(s.decoded.limit / 4), MaxHeaders: maxKeptHeaders,
	})
	if errors.Is(err, message.ErrInvalidRecord) {
		return nil, s.markUndecodable(f, err)
	}
	if err != nil {
		return nil, err
	}
	kept = &decodedBatch{
		position: f.Position, originalQueue: f.OriginalQueue, control: f.Batch.IsControl(), records: records,
		origin: f.origin,
	}
	kept.producer, kept.transactional = f.producer()
	kept.attributes, kept.attributesErr = decodeAttributes(f.Attributes)
	kept.bytes = decodedBytes(records, len(batch)) + int64(len(kept.attributes))*attributesStructBytes
	s.decoded.put(kept)
	return kept, nil
}

// decodeCost returns an upper bound of the memory that decode allocates.
func (s *Store) decodeCost(f *Found) int64 {
	cost := int64(len(f.Batch)) + int64(f.Count)*(recordStructBytes+attributesStructBytes) +
		maxKeptHeaders*headerStructBytes
	if f.Batch.Codec() != message.CodecNone {
		cost += s.decoded.limit / 4
	}
	return min(cost, s.options.DecodeBytes)
}

// eachOfLarge iterates over a batch that is too large to cache. Only one such iteration runs at a time.
func (s *Store) eachOfLarge(
	ctx context.Context, f *Found, from message.Offset, do func(*message.Record, bool) bool,
) error {
	select {
	case s.decodingLarge <- struct{}{}:
		defer func() { <-s.decodingLarge }()
	case <-ctx.Done():
		return ctx.Err()
	}
	it, err := f.Batch.Iterate(message.Limits{})
	if err != nil {
		return s.markUndecodable(f, err)
	}
	defer it.Close()
	for it.Next() {
		if f.offset(it.Record()) >= from && !do(it.Record(), false) {
			return nil
		}
	}
	if err := it.Err(); err != nil {
		return s.markUndecodable(f, err)
	}
	return nil
}

// markUndecodable records that a batch cannot be decoded.
func (s *Store) markUndecodable(f *Found, cause error) error {
	err := fmt.Errorf("%w: offsets %d to %d of queue %s: %w", ErrUndecodableBatch, f.BaseOffset, f.End()-1, f.Queue,
		cause)
	s.counters.undecodable.Inc()
	if s.decoded.markUndecodable(f.Position, err) {
		s.logger.Warn("skipping undecodable batch", "queue", f.Queue, "first", f.BaseOffset, "records", f.Count, "err",
			err)
	}
	return err
}

// Records returns all records of a batch, like EachRecord. They are shared and read-only, except that the records of a
// batch too large to cache are copied for the caller.
func (x *Decoder) Records(f *Found) ([]message.Record, error) {
	s := x.store
	kept, err := s.decode(context.Background(), f)
	if err == nil {
		return kept.records, nil
	}
	if !errors.Is(err, message.ErrExpansion) || errors.Is(err, ErrUndecodableBatch) {
		return nil, err
	}
	var records []message.Record
	err = s.eachOfLarge(context.Background(), f, 0, func(r *message.Record, _ bool) bool {
		records = append(records, r.Clone())
		return true
	})
	return records, err
}

// decodeCache is a size-limited cache of decoded batches by position, which identifies a batch permanently. It also
// records the latest maxUndecodable undecodable batches.
type decodeCache struct {
	limit int64

	mu      sync.Mutex // guards the fields below
	batches *lru.Cache[message.Position, *decodedBatch]

	undecodable map[message.Position]error
	oldest      []message.Position // keys of undecodable; a ring buffer once full
	next        int                // index in oldest of the next key to evict
}

// maxUndecodable is the number of undecodable batches that are cached. Reading an evicted one decodes it again.
const maxUndecodable = 1024

type decodedBatch struct {
	position      message.Position
	originalQueue message.Queue // queue for which the batch was stored
	origin        *state.Origin
	control       bool
	producer      int64 // producer ID
	transactional bool
	records       []message.Record
	attributes    []message.Attributes
	attributesErr error // error from decoding the attributes
	bytes         int64
}

func newDecodeCache(limit int64) *decodeCache {
	return &decodeCache{
		limit: limit, batches: lru.New[message.Position, *decodedBatch](limit),
		undecodable: map[message.Position]error{},
	}
}

// get returns a cached batch or its cached decode error. Both are nil on a miss.
func (c *decodeCache) get(p message.Position) (*decodedBatch, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.undecodable[p]; err != nil {
		return nil, err
	}
	batch, _ := c.batches.Get(p)
	return batch, nil
}

// put caches a batch unless it exceeds half of the cache.
func (c *decodeCache) put(b *decodedBatch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b.bytes <= c.limit/2 {
		c.batches.Add(b.position, b, b.bytes)
	}
}

// markUndecodable records a batch as undecodable. It returns false if the batch was already recorded.
func (c *decodeCache) markUndecodable(p message.Position, err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.undecodable[p] != nil {
		return false
	}
	if len(c.oldest) < maxUndecodable {
		c.oldest = append(c.oldest, p)
	} else {
		delete(c.undecodable, c.oldest[c.next])
		c.oldest[c.next] = p
		c.next = (c.next + 1) % maxUndecodable
	}
	c.undecodable[p] = err
	return true
}

// decodedBytes estimates the memory of decoded records: the structs, the buffer of keys and values, and header names.
func decodedBytes(records []message.Record, stored int) int64 {
	const perBatch = 200
	n := int64(perBatch)
	expanded := 0
	for i := range records {
		r := &records[i]
		n += recordStructBytes
		expanded += len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			n += headerStructBytes + int64(len(h.Key))
			expanded += len(h.Value)
		}
	}
	return n + int64(max(expanded, stored))
}
