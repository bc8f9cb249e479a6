package message

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// Kafka clients before 0.11 use message sets of format 0 and 1 (KIP-31, KIP-32; LegacyRecord). These formats are never
// stored: ConvertMessageSet converts from them for old producers, and OldWriter converts to them for old consumers.
//
// A message consists of: offset, int64; size of the rest, int32; CRC-32 (IEEE) of the rest; magic; attributes (bits 0-2
// codec; in format 1, bit 3 log append time); in format 1 a timestamp, int64; key and value, each preceded by an int32
// length, -1 for null. The value of a message with a codec is a compressed set of messages of the same format. Offsets
// in such an inner set are absolute in format 0, and relative to its first message in format 1. The outer offset is
// that of the last inner message.
const (
	oldAtSize        = 8
	oldPrefixBytes   = 12 // offset and size
	oldAtMagic       = 16
	oldAtAttributes  = 17
	oldAtTimestamp   = 18
	oldHeaderBytes   = 18 // of format 0, up to the key's length
	oldHeaderBytesV1 = 26
)

// noTimestamp is the time of a record that has none.
const noTimestamp = -1

// IsOldFormat reports whether a records field begins with a message set of format 0 or 1.
func IsOldFormat(records []byte) bool { return len(records) > atMagic && records[atMagic] < magicV2 }

// oldMessage is one message of a set. key and value share its memory.
type oldMessage struct {
	magic      int8
	attributes int8
	timestamp  int64
	key, value []byte
}

func (m *oldMessage) codec() Codec { return Codec(m.attributes & attrCodec) }

// cutOldMessage parses the first message of a set. Errors: ErrCorrupt if it is truncated or its CRC is wrong,
// ErrInvalidRecord if it is intact but malformed.
func cutOldMessage(set []byte) (m oldMessage, rest []byte, err error) {
	if len(set) < oldHeaderBytes {
		return m, nil, fmt.Errorf("%w: %d bytes are left in a message set", ErrCorrupt, len(set))
	}
	size := int64(int32(binary.BigEndian.Uint32(set[oldAtSize:])))
	if size < oldHeaderBytes-oldPrefixBytes+8 || size > int64(len(set)-oldPrefixBytes) {
		return m, nil, fmt.Errorf("%w: a message of %d bytes, %d are left", ErrCorrupt, size, len(set)-oldPrefixBytes)
	}
	whole := set[: oldPrefixBytes+size : oldPrefixBytes+size]
	stored := binary.BigEndian.Uint32(whole[oldPrefixBytes:])
	if crc := crc32.ChecksumIEEE(whole[oldAtMagic:]); crc != stored {
		return m, nil, fmt.Errorf("%w: message has stored CRC %08x, computed %08x", ErrCorrupt, stored, crc)
	}
	m = oldMessage{magic: int8(whole[oldAtMagic]), attributes: int8(whole[oldAtAttributes]), timestamp: noTimestamp}
	fields := whole[oldHeaderBytes:]
	switch m.magic {
	case 0:
	case 1:
		if len(fields) < 8 {
			return m, nil, fmt.Errorf("%w: a message of format 1 with %d bytes", ErrInvalidRecord, size)
		}
		m.timestamp = int64(binary.BigEndian.Uint64(fields))
		fields = fields[8:]
	default:
		return m, nil, fmt.Errorf("%w: magic %d in a message set", ErrInvalidRecord, m.magic)
	}
	var ok, okToo bool
	m.key, fields, ok = cutOldBytes(fields)
	m.value, fields, okToo = cutOldBytes(fields)
	if !ok || !okToo || len(fields) > 0 {
		return m, nil, fmt.Errorf("%w: a message whose lengths do not add up", ErrInvalidRecord)
	}
	return m, set[len(whole):], nil
}

// cutOldBytes parses a nullable field.
func cutOldBytes(b []byte) (field, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	n := int64(int32(binary.BigEndian.Uint32(b)))
	b = b[4:]
	switch {
	case n == -1:
		return nil, b, true
	case n < 0 || n > int64(len(b)):
		return nil, nil, false
	}
	return b[:n:n], b[n:], true
}
