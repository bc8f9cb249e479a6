package message

import (
	"bytes"
	"fmt"
)

// Record is one record of a batch. Decoded slices share the memory of the batch or of its decompressed data.
type Record struct {
	OffsetDelta int32  // offset minus the batch's base offset
	Timestamp   int64  // ms; the batch's timestamp with log append time
	Key         []byte // nil is null, which differs from an empty key
	Value       []byte // nil is null (a tombstone), which differs from an empty value
	Headers     []Header
}

// MaxBytes returns an upper bound of the record's encoded size.
func (r *Record) MaxBytes() int {
	size := 32 + len(r.Key) + len(r.Value)
	for i := range r.Headers {
		size += 8 + len(r.Headers[i].Key) + len(r.Headers[i].Value)
	}
	return size
}

// Header is one header of a record. Names may repeat, and values are arbitrary bytes.
type Header struct {
	Key   string
	Value []byte // nil = null
}

// Clone returns a deep copy of the record. Header names are immutable and are shared.
func (r *Record) Clone() Record {
	c := *r
	size := len(r.Key) + len(r.Value)
	for i := range r.Headers {
		size += len(r.Headers[i].Value)
	}
	all := make([]byte, 0, size)
	own := func(b []byte) []byte {
		if b == nil {
			return nil
		}
		at := len(all)
		all = append(all, b...)
		return all[at:len(all):len(all)]
	}
	c.Key = own(r.Key)
	c.Value = own(r.Value)
	c.Headers = nil
	if len(r.Headers) > 0 {
		c.Headers = make([]Header, len(r.Headers))
	}
	for i := range r.Headers {
		c.Headers[i] = Header{r.Headers[i].Key, own(r.Headers[i].Value)}
	}
	return c
}

// Records decompresses and decodes all records. They share one new buffer if the batch is compressed, and the batch's
// memory otherwise. The batch must have passed CheckBatch.
//
// Errors: ErrExpansion if a limit is exceeded, ErrInvalidRecord if the records do not match the header.
func (b Batch) Records(l Limits) ([]Record, error) {
	it, err := b.Iterate(l)
	if err != nil {
		return nil, err
	}
	defer it.Close()
	if it.release != nil {
		it.walk.rest = bytes.Clone(it.walk.rest)
	}
	if it.walk.count < 0 || it.walk.count > len(it.walk.rest)/minRecordBytes {
		return nil, fmt.Errorf("%w: %d records in %d bytes", ErrInvalidRecord, it.walk.count, len(it.walk.rest))
	}
	records := make([]Record, 0, it.walk.count)
	var slab []Header // headers of many records in one allocation
	for it.Next() {
		r := *it.Record()
		if n := len(r.Headers); n > cap(slab)-len(slab) {
			slab = make([]Header, 0, max(n, min(n*(it.walk.count+1), 1024)))
		}
		at := len(slab)
		slab = append(slab, r.Headers...)
		r.Headers = slab[at:len(slab):len(slab)]
		if len(r.Headers) == 0 {
			r.Headers = nil
		}
		records = append(records, r)
	}
	return records, it.Err()
}

// Iterator iterates over a batch's records without allocating per record. It is not safe for concurrent use.
type Iterator struct {
	walk    walk
	raw     rawRecord
	record  Record
	headers []Header // backing of record.Headers, reused
	release func()   // releases the decompression buffer; nil if the batch is not compressed
	err     error
}

// Iterate decompresses a batch that passed CheckBatch and returns an iterator before its first record. Close releases
// the buffer, for which other large batches wait.
//
// Errors: ErrExpansion, ErrInvalidRecord.
func (b Batch) Iterate(l Limits) (*Iterator, error) {
	it := &Iterator{}
	if err := it.Open(b, l); err != nil {
		return nil, err
	}
	return it, nil
}

// Open is Batch.Iterate with an iterator that is new, or closed.
func (it *Iterator) Open(b Batch, l Limits) error {
	if err := b.needHeader(); err != nil {
		return err
	}
	l = l.orDefaults()
	body, release, err := b.plain(l)
	if err != nil {
		return err
	}
	it.walk = newWalk(b, body, l)
	it.release, it.err = release, nil
	return nil
}

// keptHeaders limits the header capacity that a closed iterator keeps.
const keptHeaders = 256

// Next decodes the next record; false at the end or at an error.
func (it *Iterator) Next() bool {
	if it.err != nil {
		return false
	}
	more, err := it.walk.next(&it.raw)
	if err == nil && more {
		err = it.fill()
	}
	it.err = err
	return more && err == nil
}

// fill sets it.record from it.raw.
func (it *Iterator) fill() error {
	it.record = Record{
		OffsetDelta: it.raw.offsetDelta,
		Timestamp:   it.raw.timestamp,
		Key:         it.raw.key,
		Value:       it.raw.value,
	}
	if it.raw.headerCount == 0 {
		return nil
	}
	known := it.headers[:cap(it.headers)]
	it.headers = it.headers[:0]
	h := it.raw.headerWalk()
	for h.next() {
		// The records of a batch usually have the same headers in the same order, so reuse the previous record's name.
		if i := len(it.headers); i < len(known) && known[i].Key == string(h.name) {
			it.headers = append(it.headers, Header{known[i].Key, h.value})
		} else {
			it.headers = append(it.headers, Header{internName(h.name), h.value})
		}
	}
	it.record.Headers = it.headers
	return h.err
}

// Record returns the record that Next decoded. The record and its data, except header names, are valid until the next
// call of Next or Close.
func (it *Iterator) Record() *Record { return &it.record }

// Err returns the error that stopped Next, ErrInvalidRecord or ErrExpansion, or nil at the end of the batch.
func (it *Iterator) Err() error { return it.err }

// Close releases the decompression buffer. The last record must not be used afterwards.
func (it *Iterator) Close() {
	if it.release != nil {
		it.release()
		it.release = nil
	}
	it.walk.rest = nil
	it.raw = rawRecord{}
	it.record = Record{}
	it.headers = it.headers[:cap(it.headers)]
	for i := range it.headers {
		it.headers[i].Value = nil // keep the names for the next Open
	}
	if len(it.headers) > keptHeaders {
		it.headers = nil
	}
}
