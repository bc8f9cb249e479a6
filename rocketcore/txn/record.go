package txn

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/duolog/duolog/internal/fields"
)

// The record of a transactional id. docs/format/coordinate.md describes the format.

const (
	recordVersion  = 1
	recordHead     = 1 + 1 + 1 + 8 + 2 + 2 + 8 + 8 + 4 + 8 + 8 + 4 + 4
	queueBytes     = 16 + 4
	minGroupBytes  = 2
	maxMillisecond = math.MaxInt32
)

func (t *transaction) encode() []byte {
	le := binary.LittleEndian
	members := t.sorted()
	queues := 0
	for queues < len(members) && members[queues].Group == "" {
		queues++
	}
	b := append(make([]byte, 0, recordHead+queues*queueBytes), recordVersion, byte(t.state), 0)
	if t.bumped {
		b[2] = 1
	}
	b = le.AppendUint64(b, uint64(t.producer.ID))
	b = le.AppendUint16(b, uint16(t.producer.Epoch))
	b = le.AppendUint16(b, uint16(t.last))
	b = le.AppendUint64(b, uint64(t.previous))
	b = le.AppendUint64(b, uint64(t.next))
	b = le.AppendUint32(b, uint32(min(t.timeout.Milliseconds(), maxMillisecond)))
	b = le.AppendUint64(b, uint64(t.started))
	b = le.AppendUint64(b, uint64(t.updated))
	b = le.AppendUint32(b, uint32(queues))
	for _, m := range members[:queues] {
		b = append(b, m.Queue.Topic[:]...)
		b = le.AppendUint32(b, uint32(m.Queue.Number))
	}
	b = le.AppendUint32(b, uint32(len(members)-queues))
	for _, m := range members[queues:] {
		b = fields.AppendText(b, m.Group)
	}
	return b
}

func (t *transaction) decode(record []byte) error {
	r := fields.Reader{Rest: record}
	version := r.U8()
	state := State(r.U8())
	t.state, t.bumped = state, r.U8() != 0
	t.producer = Producer{r.I64(), int16(r.U16())}
	t.last = int16(r.U16())
	t.previous = r.I64()
	t.next = r.I64()
	t.timeout = time.Duration(r.U32()) * time.Millisecond
	t.started = r.I64()
	t.updated = r.I64()
	t.members = map[Member]struct{}{}
	n := r.Count(queueBytes)
	for range n {
		var m Member
		copy(m.Queue.Topic[:], r.Bytes(len(m.Queue.Topic)))
		m.Queue.Number = int32(r.U32())
		t.members[m] = struct{}{}
	}
	groups := r.Count(minGroupBytes)
	for range groups {
		t.members[Member{Group: r.Text()}] = struct{}{}
	}
	if !r.Done() || version != recordVersion || state > CompleteAbort || len(t.members) != n+groups {
		return fmt.Errorf("transactional id %.100q: %w", t.id, ErrMalformed)
	}
	return nil
}
