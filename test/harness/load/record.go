package load

import (
	"bytes"
	"encoding/binary"
	"hash/fnv"
	"strconv"

	"github.com/duolog/duolog/test/harness/history"
)

// body returns a record's value. It is derived from the record's name, so that readers can verify it. Its length
// varies, so that batches and files end at arbitrary positions.
func body(r history.Record, maxBytes int) []byte {
	h := fnv.New64a()
	_, _ = h.Write([]byte(r.String())) // hash writes never fail
	state := h.Sum64() | 1
	b := make([]byte, 0, maxBytes+8)
	for size := 1 + int(state%uint64(maxBytes)); len(b) < size; {
		state ^= state << 13 // xorshift
		state ^= state >> 7
		state ^= state << 17
		b = binary.LittleEndian.AppendUint64(b, state)
		if len(b) >= size {
			b = b[:size]
		}
	}
	return b
}

// partition names a queue as Kafka clients do.
func partition(topic string, number int32) history.Queue {
	return history.Queue{Topic: topic, Name: strconv.Itoa(int(number))}
}

// arrived logs a received record as an event of the given type.
func (w *Workload) arrived(
	client string, verb history.Op, q history.Queue, offset int64, key string, value []byte,
) history.Record {
	record, err := history.ParseRecord(key)
	if err != nil {
		record = history.Record{}
	}
	w.log.Add(history.Event{Client: client, Op: verb, Queue: q, Offset: offset, Record: record})
	if record != (history.Record{}) && !bytes.Equal(value, body(record, w.cfg.MaxBytes)) {
		w.log.Add(history.Event{Client: client, Op: history.Corrupt, Queue: q, Offset: offset, Record: record})
	}
	return record
}
