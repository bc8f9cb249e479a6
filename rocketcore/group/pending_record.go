package group

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// The record of pending transactional offsets. docs/format/coordinate.md describes the format.

const (
	pendingVersion  = 1
	pendingHead     = 1 + 2 + 4 + 4
	minPendingBytes = 16 + 4 + 8 + 4 + 8 + 8 + 1 + 2
)

func (p *pendingOffsets) encode() []byte {
	le := binary.LittleEndian
	b := append(make([]byte, 0, pendingHead+len(p.offsets)*minPendingBytes), pendingVersion)
	b = le.AppendUint16(b, uint16(p.producerEpoch))
	b = le.AppendUint32(b, uint32(p.coordinatorEpoch))
	b = le.AppendUint32(b, uint32(len(p.offsets)))
	for _, o := range p.offsets {
		b = append(b, o.Queue.Topic[:]...)
		b = le.AppendUint32(b, uint32(o.Queue.Number))
		b = le.AppendUint64(b, uint64(o.Offset))
		b = le.AppendUint32(b, uint32(o.LeaderEpoch))
		b = le.AppendUint64(b, uint64(o.CommitTime))
		b = le.AppendUint64(b, uint64(o.Expires))
		if b = append(b, 0); o.void {
			b[len(b)-1] = 1
		}
		b = fields.AppendText(b, o.Metadata)
	}
	return b
}

func decodePending(producerID int64, record []byte) (*pendingOffsets, error) {
	r := fields.Reader{Rest: record}
	version := r.U8()
	p := &pendingOffsets{producerID: producerID, producerEpoch: int16(r.U16()), coordinatorEpoch: int32(r.U32())}
	for range r.Count(minPendingBytes) {
		var o pendingOffset
		copy(o.Queue.Topic[:], r.Bytes(len(o.Queue.Topic)))
		o.Queue.Number, o.Offset, o.LeaderEpoch = int32(r.U32()), message.Offset(r.I64()), int32(r.U32())
		o.CommitTime, o.Expires, o.void, o.Metadata = r.I64(), r.I64(), r.U8() != 0, r.Text()
		if i, found := p.find(o.Queue); found || i < len(p.offsets) {
			return nil, ErrMalformed
		}
		p.offsets = append(p.offsets, o)
	}
	if version != pendingVersion || !r.Done() {
		return nil, ErrMalformed
	}
	return p, nil
}

// PendingEpochs returns the producer and coordinator epochs of a pending offsets record, without a coordinator.
func PendingEpochs(record []byte) (producer int16, coordinator int32, err error) {
	p, err := decodePending(0, record)
	if err != nil {
		return 0, 0, err
	}
	return p.producerEpoch, p.coordinatorEpoch, nil
}
