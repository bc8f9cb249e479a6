package message

import (
	"encoding/binary"
	"fmt"
)

// CodecNamed finds a codec by its name in Kafka's compression.type: the same as String, except "uncompressed" for
// CodecNone.
func CodecNamed(name string) (Codec, bool) {
	if name == "uncompressed" {
		return CodecNone, true
	}
	for c := CodecGzip; c.Known(); c++ {
		if c.String() == name {
			return c, true
		}
	}
	return 0, false
}

// Recompress returns the batch with its records in another codec, at a Kafka compression level, where 0 is the default.
// The other header fields are unchanged, and the records are not decoded. The batch must have passed CheckBatch.
// MaxBatchBytes limits the result.
//
// Errors: ErrExpansion, ErrInvalidRecord, ErrTooLarge.
func (b Batch) Recompress(codec Codec, level int, l Limits) (Batch, error) {
	if err := b.needHeader(); err != nil {
		return nil, err
	}
	l = l.orDefaults()
	plain := []byte(b[BatchHeaderBytes:])
	if b.Codec() != CodecNone {
		defer b.admit()()
		expanded, leave, err := expandGated(plain, b.Codec(), l.MaxExpandedBytes)
		defer leave()
		if err != nil {
			return nil, err
		}
		plain = expanded
	}
	if codec == CodecNone && BatchHeaderBytes+len(plain) > l.MaxBatchBytes {
		return nil, fmt.Errorf("%w: %d bytes without compression, limit %d", ErrTooLarge, BatchHeaderBytes+len(plain),
			l.MaxBatchBytes)
	}
	out := append(make(Batch, 0, BatchHeaderBytes+min(len(plain), len(b))), b[:BatchHeaderBytes]...)
	out = compress(out, plain, codec, level)
	if len(out) > l.MaxBatchBytes {
		return nil, fmt.Errorf("%w: %d bytes in %v, limit %d", ErrTooLarge, len(out), codec, l.MaxBatchBytes)
	}
	binary.BigEndian.PutUint32(out[atLength:], uint32(len(out)-batchPrefixBytes))
	binary.BigEndian.PutUint16(out[atAttributes:], uint16(b.Attributes())&^attrCodec|uint16(codec))
	out.seal()
	return out, nil
}
