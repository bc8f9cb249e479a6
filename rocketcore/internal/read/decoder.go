package read

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sort"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/rocketcore/message"
)

// Request size limits do not bound the memory of decoding: a batch of a few KiB may decompress to 64 MiB. Batches up to
// a quarter of the cache are decoded within a shared budget and cached. Larger ones are decoded one at a time, across
// all callers, and not cached.

const (
	// lastingBytes is the maximum size of a decoded batch whose records callers may retain. A reader that retains one
	// message from each of thirty-two batches must not pin a hundred MiB.
	lastingBytes = 256 << 10
	// Struct sizes of records, headers and attributes, excluding their data.
	recordStructBytes, headerStructBytes, attributesStructBytes = 88, 56, 96
	// maxKeptRecords and maxKeptHeaders limit the records and headers of a cached batch.
	maxKeptRecords, maxKeptHeaders = 16 << 10, 16 << 10
)

// Decoder decodes the batches that reads of one replica return. All methods are safe for concurrent use.
type Decoder struct {
	decoded     *decodeCache
	budgetBytes int64
	decoding    *semaphore.Weighted // of budgetBytes
	// decodingLarge is held while iterating over a batch that is too large for the cache.
	decodingLarge chan struct{}
	logger        *slog.Logger

	hits, misses, undecodable metrics.Counter
}

// NewDecoder returns a Decoder that caches cacheBytes of decoded batches, and decodes budgetBytes at a time. r may be
// nil.
func NewDecoder(cacheBytes, budgetBytes int64, r *metrics.Registry, logger *slog.Logger) *Decoder {
	return &Decoder{
		decoded: newDecodeCache(cacheBytes), budgetBytes: budgetBytes, decoding: semaphore.NewWeighted(budgetBytes),
		decodingLarge: make(chan struct{}, 1), logger: logger,
		hits:        r.Counter("duolog_core_decoded_hits_total", "Hits in the cache of decoded batches."),
		misses:      r.Counter("duolog_core_decoded_misses_total", "Misses in the cache of decoded batches."),
		undecodable: r.Counter("duolog_core_undecodable_total", "Reads that skipped an undecodable batch."),
	}
}

// EachRecord calls do for a batch's records from offset from on, in order, until do returns false. A record's offset is
// f.BaseOffset + OffsetDelta. If lasting is true, the record is shared and read-only, and may be retained after do
// returns. Otherwise it is valid only during do, which must not block. EachRecord waits for memory until ctx is done.
//
// ErrUndecodableBatch means that the batch can never be decoded; it wraps the cause, message.ErrExpansion or
// message.ErrInvalidRecord. The error is cached, so repeated calls are cheap.
func (d *Decoder) EachRecord(
	ctx context.Context, f *Found, from message.Offset, do func(r *message.Record, lasting bool) bool,
) error {
	kept, err := d.decode(ctx, f)
	if errors.Is(err, message.ErrExpansion) && !errors.Is(err, ErrUndecodableBatch) {
		return d.eachOfLarge(ctx, f, from, do)
	}
	if err != nil {
		return err
	}
	first := sort.Search(len(kept.records), func(i int) bool { return f.OffsetOf(&kept.records[i]) >= from })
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
func (d *Decoder) EachMessage(
	ctx context.Context, f *Found, from message.Offset, do func(r *message.Record, encoded *message.Attributes) bool,
) error {
	if f.kept == nil && len(f.Batch) <= inPlaceBytes && f.Batch.Codec() == message.CodecNone {
		return d.eachInPlace(f, from, do)
	}
	attributes, err := d.attributes(ctx, f)
	if err != nil {
		return err
	}
	return d.EachRecord(ctx, f, from, func(r *message.Record, _ bool) bool {
		return do(r,
			r.Attributes(attributes))
	})
}

// attributes returns the attributes of a batch's records. They are shared and read-only.
func (d *Decoder) attributes(ctx context.Context, f *Found) ([]message.Attributes, error) {
	if kept, err := d.decode(ctx, f); err == nil {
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

func (d *Decoder) eachInPlace(f *Found, from message.Offset, do func(*message.Record, *message.Attributes) bool) error {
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
		return d.markUndecodable(f, err)
	}
	defer w.records.Close()
	for w.records.Next() {
		r := w.records.Record()
		if f.OffsetOf(r) >= from && !do(r, r.Attributes(w.attributes)) {
			return nil
		}
	}
	if err := w.records.Err(); err != nil {
		return d.markUndecodable(f, err)
	}
	return nil
}

func decodeAttributes(encoded []byte) ([]message.Attributes, error) {
	if len(encoded) == 0 {
		return nil, nil
	}
	return message.DecodeAttributes(encoded)
}

// decode returns a decoded batch, from the cache if possible. ErrExpansion means that the batch is too large to cache.
func (d *Decoder) decode(ctx context.Context, f *Found) (*decodedBatch, error) {
	if f.kept != nil {
		d.hits.Inc()
		return f.kept, nil
	}
	kept, err := d.decoded.get(f.Position)
	if kept != nil && (f.left == 0 || len(kept.records) == f.left) { // otherwise compaction has removed records since
		d.hits.Inc()
		return kept, nil
	}
	if err != nil {
		d.undecodable.Inc()
		return nil, err
	}
	d.misses.Inc()
	if f.Count > maxKeptRecords {
		return nil, message.ErrExpansion
	}
	cost := d.decodeCost(f)
	if err := d.decoding.Acquire(ctx, cost); err != nil {
		return nil, err
	}
	defer d.decoding.Release(cost)
	batch := f.Batch
	if batch.Codec() == message.CodecNone {
		// the records share the batch's memory, and that may be part of a larger read
		batch = slices.Clone(batch)
	}
	records, err := batch.Records(message.Limits{
		MaxExpandedBytes: int(d.decoded.limit / 4), MaxHeaders: maxKeptHeaders,
	})
	if errors.Is(err, message.ErrInvalidRecord) {
		return nil, d.markUndecodable(f, err)
	}
	if err != nil {
		return nil, err
	}
	kept = &decodedBatch{
		position: f.Position, originalQueue: f.OriginalQueue, control: f.Batch.IsControl(), records: records,
		origin: f.origin,
	}
	kept.producer, kept.transactional = f.Producer()
	kept.attributes, kept.attributesErr = decodeAttributes(f.Attributes)
	kept.bytes = decodedBytes(records, len(batch)) + int64(len(kept.attributes))*attributesStructBytes
	d.decoded.put(kept)
	return kept, nil
}

// decodeCost returns an upper bound of the memory that decode allocates.
func (d *Decoder) decodeCost(f *Found) int64 {
	cost := int64(len(f.Batch)) + int64(f.Count)*(recordStructBytes+attributesStructBytes) +
		maxKeptHeaders*headerStructBytes
	if f.Batch.Codec() != message.CodecNone {
		cost += d.decoded.limit / 4
	}
	return min(cost, d.budgetBytes)
}

// eachOfLarge iterates over a batch that is too large to cache. Only one such iteration runs at a time.
func (d *Decoder) eachOfLarge(
	ctx context.Context, f *Found, from message.Offset, do func(*message.Record, bool) bool,
) error {
	select {
	case d.decodingLarge <- struct{}{}:
		defer func() { <-d.decodingLarge }()
	case <-ctx.Done():
		return ctx.Err()
	}
	it, err := f.Batch.Iterate(message.Limits{})
	if err != nil {
		return d.markUndecodable(f, err)
	}
	defer it.Close()
	for it.Next() {
		if f.OffsetOf(it.Record()) >= from && !do(it.Record(), false) {
			return nil
		}
	}
	if err := it.Err(); err != nil {
		return d.markUndecodable(f, err)
	}
	return nil
}

// markUndecodable records that a batch cannot be decoded.
func (d *Decoder) markUndecodable(f *Found, cause error) error {
	err := fmt.Errorf("%w: offsets %d to %d of queue %s: %w", ErrUndecodableBatch, f.BaseOffset, f.End()-1, f.Queue,
		cause)
	d.undecodable.Inc()
	if d.decoded.markUndecodable(f.Position, err) {
		d.logger.Warn("skipping undecodable batch", "queue", f.Queue, "first", f.BaseOffset, "records", f.Count, "err",
			err)
	}
	return err
}

// Records returns all records of a batch, like EachRecord. They are shared and read-only, except that the records of a
// batch too large to cache are copied for the caller.
func (d *Decoder) Records(f *Found) ([]message.Record, error) {
	kept, err := d.decode(context.Background(), f)
	if err == nil {
		return kept.records, nil
	}
	if !errors.Is(err, message.ErrExpansion) || errors.Is(err, ErrUndecodableBatch) {
		return nil, err
	}
	var records []message.Record
	err = d.eachOfLarge(context.Background(), f, 0, func(r *message.Record, _ bool) bool {
		records = append(records, r.Clone())
		return true
	})
	return records, err
}
