package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// Acknowledge applies acknowledgements to a group's leased records in a queue. Its result is an *AcknowledgeResult.
type Acknowledge struct {
	storesNothing
	Group string
	Queue message.Queue
	Items []Acknowledgement
}

// Acknowledgement is a member's decision about one record.
type Acknowledgement struct {
	Offset message.Offset
	Holder uint64 // current or last holder of the record
	Do     AckType
	For    int64 // ms, from the entry's time on, for Release and Extend
}

// AckType is the type of an acknowledgement.
type AckType uint8

// Values of AckType.
const (
	Accept  AckType = 1 // processed: never deliver the record again
	Release AckType = 2 // redeliver the record, immediately or after a delay
	Extend  AckType = 3 // extend the lease by the given time from now
	Reject  AckType = 4 // do not redeliver; the record becomes a dead letter
	Return  AckType = 5 // release the record without counting this delivery
)

// AcknowledgeResult holds one error or nil per item, and the offset below which all records are acknowledged.
type AcknowledgeResult struct {
	Errs  []error
	Until message.Offset
}

const acknowledgementBytes = 8 + 8 + 1 + 8

// Kind returns the command's kind.
func (*Acknowledge) Kind() uint8 { return KindAcknowledge }

// encode writes the length of the group name (2), the name, queue (20), a count (4), and for each item the offset (8),
// holder (8), type (1) and duration (8).
func (c *Acknowledge) encode() (head, body []byte) {
	le := binary.LittleEndian
	b := make([]byte, 0, 2+len(c.Group)+queueBytes+4+len(c.Items)*acknowledgementBytes)
	b = appendQueue(fields.AppendText(b, c.Group), c.Queue)
	b = le.AppendUint32(b, uint32(len(c.Items)))
	for _, i := range c.Items {
		b = le.AppendUint64(b, uint64(i.Offset))
		b = le.AppendUint64(b, i.Holder)
		b = le.AppendUint64(append(b, uint8(i.Do)), uint64(i.For))
	}
	return nil, b
}

func (c *Acknowledge) decode(head, body []byte) error {
	r := read(head, body)
	c.Group = r.Text()
	c.Queue = r.queue()
	c.Items = make([]Acknowledgement, r.Count(acknowledgementBytes))
	for i := range c.Items {
		c.Items[i] = Acknowledgement{message.Offset(r.I64()), r.U64(), AckType(r.U8()), r.I64()}
		r.Failed = r.Failed || c.Items[i].Do < Accept || c.Items[i].Do > Return
	}
	return r.end()
}

func (c *Acknowledge) apply(s *applyContext) any {
	if s.Moves.Get(c.Queue).Phase != NotMoving { // the leases of a departed queue are not lost
		return ErrMoving
	}
	k := OffsetKey{c.Group, c.Queue}
	q := s.LeasedQueues.get(k)
	if q == nil {
		return ErrNotLeased
	}
	out := &AcknowledgeResult{Errs: make([]error, len(c.Items))}
	for i := range c.Items {
		out.Errs[i] = c.Items[i].apply(s, q)
	}
	out.Until = s.Leases.Acknowledged(q)
	s.mix(q.ID, uint64(out.Until), uint64(s.Leases.Count(q)))
	return out
}

// apply also accepts an expired lease, as long as no other member has acquired the record.
func (i *Acknowledgement) apply(s *applyContext, q *LeasedQueue) error {
	r := s.Leases.row(LeaseKey{q.ID, i.Offset})
	switch {
	case r == nil && i.Offset < q.Next:
		return ErrAcknowledged
	case r == nil || i.Holder == 0 || r.value.Holder != i.Holder:
		return ErrNotLeased
	}
	s.mix(uint64(i.Offset), uint64(i.Do), uint64(i.For))
	l := r.value
	switch i.Do {
	case Accept:
		s.effects.Accepted++
		if !s.faults.ForgetAccepted {
			s.Leases.acknowledge(q, r)
			return nil
		}
		l.Until = s.time
	case Release:
		l.Until, l.Holder = s.time+i.For, 0
	case Extend:
		l.Until = s.time + i.For
	case Return:
		l.Until = s.time
		l.Holder = 0
		l.Count = max(l.Count, 1) - 1
	case Reject:
		l.Until = s.time
		l.Holder = 0
		l.Rejected = true
	}
	s.Leases.set(q, i.Offset, l)
	return nil
}

func (c *Acknowledge) describe(d *Description, _ []byte, _ bool) {
	d.Fields = append(append(d.Fields, Field{"group", c.Group}), queueFields(c.Queue)...)
	for _, i := range c.Items {
		d.part("record", Field{"offset", int64(i.Offset)}, Field{"holder", i.Holder}, Field{"do", i.Do.String()},
			Field{"for", i.For})
	}
}

// String returns the type's name.
func (v AckType) String() string {
	return [...]string{"", "accept", "release", "extend", "reject", "return"}[v]
}
