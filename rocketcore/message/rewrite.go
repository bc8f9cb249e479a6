package message

import (
	"encoding/binary"
	"fmt"
)

// MapHeaders returns the batch with the record headers that replace returns; nil keeps a record's headers. Offsets,
// timestamps, the producer and the codec are preserved. It returns the batch itself if no record changes.
//
// Errors: ErrCorrupt, ErrExpansion, ErrInvalidRecord.
func (b Batch) MapHeaders(l Limits, replace func(*Record) []Header) (Batch, error) {
	it, err := b.Iterate(l)
	if err != nil {
		return nil, err
	}
	defer it.Close()
	buf := takeBuffer()
	defer giveBuffer(buf)
	all := it.walk.rest
	records := (*buf)[:0]
	copied := 0 // all[:copied] is already in records
	for begin := 0; it.Next(); begin = len(all) - len(it.walk.rest) {
		r := *it.Record()
		r.Headers = replace(it.Record())
		if r.Headers != nil {
			records = appendRecord(append(records, all[copied:begin]...), &r, int(r.OffsetDelta), b.BaseTimestamp())
			copied = len(all) - len(it.walk.rest)
		}
	}
	if it.Err() != nil || copied == 0 {
		return b, it.Err()
	}
	*buf = append(records, all[copied:]...)
	return b.withRecords(*buf), nil
}

// Renumber returns the batch with offset deltas that count from 0, for a batch that failed with ErrOffsetDelta. The
// result still needs CheckRecords.
//
// Errors: ErrCorrupt, ErrExpansion, ErrInvalidRecord, ErrTooLarge.
func (b Batch) Renumber(l Limits) (Batch, error) {
	var out Batch
	err := b.withWalk(l, func(w *walk) error {
		records := make([]byte, 0, len(w.rest))
		for i := range int64(b.Count()) {
			before := w.rest
			if err := w.skip(); err != nil {
				return err
			}
			c := cursor{rest: before[:len(before)-len(w.rest)]}
			c.varint() // the length
			body := c.rest
			c.bytes(1) // attributes
			c.varlong()
			head := body[:len(body)-len(c.rest)]
			c.varint()
			if c.failed {
				return fmt.Errorf("%w: record %d is malformed", ErrInvalidRecord, i)
			}
			records = binary.AppendVarint(records, int64(len(head)+varintBytes(i)+len(c.rest)))
			records = append(binary.AppendVarint(append(records, head...), i), c.rest...)
		}
		out = b.withRecords(append(records, w.rest...))
		return nil
	})
	if limit := l.orDefaults().MaxBatchBytes; len(out) > limit {
		return nil, fmt.Errorf("%w: %d bytes with corrected offset deltas, limit %d", ErrTooLarge, len(out), limit)
	}
	return out, err
}

// withRecords returns a new batch with this header and codec, and the given uncompressed records.
func (b Batch) withRecords(records []byte) Batch {
	out := append(make(Batch, 0, len(b)+len(b)/8), b[:BatchHeaderBytes]...)
	out = compress(out, records, b.Codec(), 0)
	binary.BigEndian.PutUint32(out[atLength:], uint32(len(out)-batchPrefixBytes))
	out.seal()
	return out
}
