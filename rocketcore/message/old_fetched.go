package message

import (
	"encoding/binary"
	"fmt"
)

// ConvertFetched converts one message of format 0 or 1 from a broker's log, which may wrap compressed messages, to
// batches with the same offsets, timestamps and codec. It returns several batches if compaction has left gaps.
//
// Errors: ErrCorrupt, ErrInvalidRecord, ErrCodec, ErrExpansion.
func ConvertFetched(b []byte, l Limits) ([]Batch, error) {
	l = l.orDefaults()
	outer, _, err := cutOldMessage(b)
	if err != nil {
		return nil, err
	}
	inner := b
	if codec := outer.codec(); codec > CodecLZ4 {
		return nil, fmt.Errorf("%w: %v in a message set", ErrCodec, codec)
	} else if codec != CodecNone {
		if codec == CodecLZ4 && outer.magic == 0 {
			outer.value = mendLZ4(outer.value)
		}
		expanding <- struct{}{}
		defer func() { <-expanding }()
		var release func()
		inner, release, err = expandGated(outer.value, codec, l.MaxExpandedBytes)
		defer release()
		if err != nil {
			return nil, err
		}
	}
	var records []Record
	var offsets []Offset
	for len(inner) > 0 {
		m, rest, err := cutOldMessage(inner)
		if err != nil {
			return nil, err
		}
		offset := Offset(binary.BigEndian.Uint64(inner))
		if n := len(offsets); m.codec() != CodecNone || n > 0 && offset <= offsets[n-1] || n == l.MaxRecords {
			return nil, fmt.Errorf("%w: the message at offset %d is nested, out of order or beyond the record limit",
				ErrInvalidRecord, offset)
		}
		records, offsets = append(records, Record{Timestamp: m.timestamp, Key: m.key, Value: m.value}),
			append(offsets, offset)
		inner = rest
	}
	return outer.batches(Offset(binary.BigEndian.Uint64(b)), records, offsets), nil
}

// batches builds one batch for each run of consecutive offsets. last is the wrapper's offset, which is that of its last
// record; the inner offsets are relative in format 1.
func (m *oldMessage) batches(last Offset, records []Record, offsets []Offset) (all []Batch) {
	for from, to := 0, 1; from < len(records); to++ {
		if to < len(records) && offsets[to] == offsets[to-1]+1 {
			continue
		}
		b := Build(records[from:to], BuildOptions{Codec: m.codec()})
		if m.magic == 1 && m.attributes&attrLogAppendTime != 0 {
			b.SetLogAppendTime(m.timestamp)
		}
		b.SetBaseOffset(last - offsets[len(offsets)-1] + offsets[from])
		all, from = append(all, b), to
	}
	return all
}
