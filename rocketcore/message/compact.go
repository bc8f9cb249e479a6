package message

import "encoding/binary"

// Keyed holds the fields of a record that compaction needs.
type Keyed struct {
	OffsetDelta int32
	// Key is the record's key, which may be empty, or the whole KEYS string of a RocketMQ message. It is nil if there
	// is no key. Records of both protocols with the same key therefore supersede each other.
	Key []byte
	// Tombstone indicates that the record deletes its key: its value is null or, for a RocketMQ message, its body is
	// empty.
	Tombstone bool
}

// EachKeyed calls do for each record of a batch with the given attributes. A key is valid only during do. After an
// error, the caller must discard the records seen so far, because no record of a malformed batch is ever served.
//
// Errors: ErrCorrupt, ErrExpansion, ErrInvalidRecord.
func (b Batch) EachKeyed(l Limits, attributes []Attributes, do func(Keyed)) error {
	return b.withWalk(l, func(w *walk) error {
		var raw rawRecord
		for {
			more, err := w.next(&raw)
			if err != nil || !more {
				return err
			}
			if raw.headerCount > 0 {
				h := raw.headerWalk()
				for h.next() {
				}
				if h.err != nil {
					return h.err
				}
			}
			do(raw.keyed(attributes))
		}
	})
}

// withWalk calls do with a walk over the records, which are valid until do returns.
func (b Batch) withWalk(l Limits, do func(*walk) error) error {
	if err := b.needHeader(); err != nil {
		return err
	}
	l = l.orDefaults()
	body, release, err := b.plain(l)
	if err != nil {
		return err
	}
	if release != nil {
		defer release()
	}
	w := newWalk(b, body, l)
	return do(&w)
}

func (r *rawRecord) keyed(attributes []Attributes) Keyed {
	k := Keyed{OffsetDelta: r.offsetDelta, Key: r.key, Tombstone: r.value == nil}
	if int(r.offsetDelta) < len(attributes) {
		k.Tombstone = len(r.value) == 0
		if k.Key == nil && attributes[r.offsetDelta].Form != FormKafka {
			k.Key = r.lastKeys()
		}
	}
	return k
}

// lastKeys returns the KEYS property of a message with several keys, or nil. As in RocketMQ, the last occurrence wins.
func (r *rawRecord) lastKeys() (keys []byte) {
	h := r.headerWalk()
	for h.next() {
		if string(h.name) == PropertyKeys {
			keys = h.value
			if len(keys) == 0 {
				keys = nil
			}
		}
	}
	return keys
}

// Keep returns the batch with only the records that keep accepts, in the same codec. The records and the header are
// unchanged, except for the record count and the max timestamp. It returns the batch itself if all records are kept,
// and nil if none is. keep is called only for records whose index pick accepts; the others are dropped cheaply. The
// batch must have passed EachKeyed or come from Keep. attributes are the batch's attributes; filter them with
// KeepAttributes.
//
// Errors: ErrCorrupt, ErrExpansion, ErrInvalidRecord.
func (b Batch) Keep(l Limits, attributes []Attributes, pick func(i int) bool, keep func(Keyed) bool) (Batch, error) {
	buf := takeBuffer()
	defer giveBuffer(buf)
	kept := (*buf)[:0]
	count := 0
	latest := int64(-1)
	err := b.withWalk(l, func(w *walk) error {
		var raw rawRecord
		for i := 0; ; i++ {
			if w.count > 0 && !pick(i) {
				if err := w.skip(); err != nil {
					return err
				}
				continue
			}
			before := w.rest
			if more, err := w.next(&raw); err != nil || !more {
				return err
			}
			if keep(raw.keyed(attributes)) {
				kept = append(kept, before[:len(before)-len(w.rest)]...)
				count++
				latest = max(latest, raw.timestamp)
			}
		}
	})
	*buf = kept
	switch {
	case err != nil:
		return nil, err
	case count == b.Count():
		return b, nil
	case count == 0:
		return nil, nil
	}
	out := append(make(Batch, 0, BatchHeaderBytes+min(len(kept), len(b))), b[:BatchHeaderBytes]...)
	out = compress(out, kept, b.Codec(), 0)
	binary.BigEndian.PutUint32(out[atLength:], uint32(len(out)-batchPrefixBytes))
	binary.BigEndian.PutUint64(out[atMaxTimestamp:], uint64(latest))
	binary.BigEndian.PutUint32(out[atCount:], uint32(count))
	out.seal()
	return out, nil
}

// WithoutRecords returns an empty batch with the same offsets, like those that Kafka's compaction leaves. Consumers
// advance past it.
func (b Batch) WithoutRecords() Batch {
	out := append(make(Batch, 0, BatchHeaderBytes), b[:BatchHeaderBytes]...)
	binary.BigEndian.PutUint32(out[atLength:], uint32(len(out)-batchPrefixBytes))
	binary.BigEndian.PutUint16(out[atAttributes:], uint16(b.Attributes()&^attrCodec))
	binary.BigEndian.PutUint32(out[atCount:], 0)
	out.seal()
	return out
}

// KeepAttributes encodes the attributes of the records that keep accepts. Each keeps its index, because attributes are
// looked up by offset delta. A dropped record that precedes a kept one leaves a one-byte placeholder.
func KeepAttributes(attributes []Attributes, keep func(offsetDelta int32) bool) []byte {
	kept, before := make([]Attributes, 0, len(attributes)), Attributes{}
	end := 0
	for i := range attributes {
		if keep(int32(i)) {
			before, end = attributes[i], i+1
		}
		kept = append(kept, before)
	}
	return EncodeAttributes(kept[:end])
}
