package message

import "encoding/binary"

// Marker is a Kafka transaction marker, which ends a producer's transaction in one queue.
type Marker struct {
	ProducerID       int64
	ProducerEpoch    int16
	CoordinatorEpoch int32
	Commit           bool
}

// Batch builds the marker's control batch, whose key holds the version and type, and whose value holds the version and
// coordinator epoch.
func (m Marker) Batch(timestamp int64) Batch {
	kind := uint16(0) // abort
	if m.Commit {
		kind = 1
	}
	key := binary.BigEndian.AppendUint16(make([]byte, 2, 4), kind)
	value := binary.BigEndian.AppendUint32(make([]byte, 2, 6), uint32(m.CoordinatorEpoch))
	return Build([]Record{{Timestamp: timestamp, Key: key, Value: value}}, BuildOptions{
		Producer: &Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch, Sequence: -1}, Transactional: true, Control: true,
	})
}
