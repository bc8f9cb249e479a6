package records

import (
	"encoding/binary"

	"github.com/duolog/duolog/rocketcore/message"
)

// Once is the value of an idempotency key: where the append was stored, and a note of its producer.
type Once struct {
	BaseOffset message.Offset // negative for a delayed batch
	Position   message.Position
	Time       int64 // log time, ms
	Note       []byte
}

const (
	onceVersion = 1
	onceBytes   = 1 + 8 + 8 + 8
)

// Encode writes the version (1), base offset (8), position (8), log time (8) and note.
func (o Once) Encode() []byte {
	le := binary.LittleEndian
	b := append(make([]byte, 0, onceBytes+len(o.Note)), onceVersion)
	b = le.AppendUint64(b, uint64(o.BaseOffset))
	b = le.AppendUint64(b, uint64(o.Position))
	b = le.AppendUint64(b, uint64(o.Time))
	return append(b, o.Note...)
}

// DecodeOnce is the inverse of Encode. The note shares the memory of value.
func DecodeOnce(value []byte) (o Once, ok bool) {
	if len(value) < onceBytes || value[0] != onceVersion {
		return Once{}, false
	}
	le := binary.LittleEndian
	return Once{
		BaseOffset: message.Offset(le.Uint64(value[1:])), Position: message.Position(le.Uint64(value[9:])),
		Time: int64(le.Uint64(value[17:])), Note: value[onceBytes:],
	}, true
}
