package kafkacompat

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Fetch versions 0 to 3 carry only message sets: format 0 up to version 1, format 1 in versions 2 and 3. Responses are
// down-converted batch by batch, as in Kafka 3 (RecordsUtil.downConvert): headers are dropped, control batches and
// undecodable batches are skipped, and offsets are preserved. A zstd batch yields UNSUPPORTED_COMPRESSION_TYPE.

// batchesSince is the first Fetch version that carries record batches as stored.
const batchesSince = 4

// skippedBytes limits the batches without visible records that a fetch skips in one partition.
const skippedBytes = 16 << 20

// convertNext down-converts the batches that follow a read without visible records. A message set cannot tell a client
// to advance, so it would repeat that read forever.
func (x *fetch) convertNext(ctx context.Context, p *fetchPartition, next message.Offset, limit int) (int, error) {
	for skipped := 0; skipped < skippedBytes; {
		got, err := p.partition.store.Read(ctx, p.partition.queue, next,
			rocketcore.ReadOptions{MaxBytes: limit, MinOne: true, Isolation: x.isolation, Loaded: x.loaded})
		if errors.Is(err, rocketcore.ErrLoading) {
			x.loading = true
			p.records = 0
			p.bytes = 0
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		p.records, p.bytes = count(got.Batches)
		read, err := x.convert(ctx, p, got.Batches, limit)
		skipped, next = skipped+p.bytes, got.Next
		got.Release()
		if read > 0 || err != nil || p.bytes == 0 {
			return read, err
		}
	}
	if p.copies == nil {
		return 0, nil
	}
	return 0, faultf(topicAuthorizationFailed,
		"topic %q: Fetch version %d cannot skip more than %d bytes of unauthorized records", p.partition.name,
		x.version, skippedBytes)
}

// convert down-converts a partition's batches to message sets of up to limit bytes, and returns their size. The first
// batch is converted regardless of the limit.
func (x *fetch) convert(ctx context.Context, p *fetchPartition, batches []rocketcore.Found, limit int) (int, error) {
	w := message.NewOldWriter(x.oldFormat())
	for i := range batches {
		done := w.Len()
		err := x.convertBatch(ctx, p, w, &batches[i])
		if err != nil && done == 0 {
			return 0, fmt.Errorf("down-convert for Fetch version %d: %w", x.version, err)
		}
		if err != nil || done > 0 && w.Len() > limit {
			w.Truncate(done)
			break
		}
		if w.Len() >= limit {
			break
		}
	}
	p.messageSets = w.Bytes()
	return len(p.messageSets), nil
}

// oldFormat returns the message format of a Fetch version below batchesSince.
func (x *fetch) oldFormat() int8 {
	if x.version >= 2 {
		return 1
	}
	return 0
}

// convertBatch appends one batch. If it is uncompressed, records before the fetch offset are skipped. A batch
// that has no visible record at or after that offset is omitted.
func (x *fetch) convertBatch(ctx context.Context, p *fetchPartition, w *message.OldWriter, b *rocketcore.Found) error {
	if b.Batch.IsControl() {
		return nil
	}
	before := w.Len()
	if err := w.Begin(b.Batch, b.BaseOffset); err != nil {
		return err
	}
	from, advances := b.BaseOffset, false
	if b.Batch.Codec() == message.CodecNone {
		from = p.from
	}
	err := p.partition.store.Decoder().EachRecord(ctx, b, from, func(r *message.Record, _ bool) bool {
		if offset := b.BaseOffset + message.Offset(r.OffsetDelta); p.copies.Visible(b, r) {
			w.Add(offset, r)
			advances = offset >= p.from
		}
		return true
	})
	w.End()
	if err != nil || !advances {
		w.Truncate(before)
	}
	if errors.Is(err, rocketcore.ErrUndecodableBatch) {
		return nil
	}
	return err
}
