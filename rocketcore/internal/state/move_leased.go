package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// MoveLeased atomically appends a copy of a record to another queue and acknowledges the group's lease, for dead
// letters or for pull consumers. It is rejected unless the record is free. Its result is that of an Append.
type MoveLeased struct {
	Group  string
	Queue  message.Queue
	Offset message.Offset
	Append Append
}

// Kind returns the command's kind.
func (*MoveLeased) Kind() uint8 { return KindMoveLeased }

func (c *MoveLeased) records() int { return c.Append.Batch.Count() }

// Bytes returns the command's size without the append.
func (c *MoveLeased) Bytes() int { return 2 + len(c.Group) + queueBytes + 8 }

// encode writes the length of the group's name (2), the name, queue (20), offset (8), and the append.
func (c *MoveLeased) encode() (head, body []byte) {
	b := make([]byte, 0, c.Bytes()+c.Append.Bytes())
	b = appendQueue(fields.AppendText(b, c.Group), c.Queue)
	b = binary.LittleEndian.AppendUint64(b, uint64(c.Offset))
	return nil, append(append(b, c.Append.Head()...), c.Append.Batch...)
}

func (c *MoveLeased) decode(head, body []byte) error {
	r := read(head, body)
	c.Group = r.Text()
	c.Queue = r.queue()
	c.Offset = message.Offset(r.I64())
	if r.Failed {
		return ErrUndecodable
	}
	return c.Append.decode(r.Rest, nil)
}

func (c *MoveLeased) stores(r *entryReader) error {
	r.skip(c.Bytes())
	return c.Append.stores(r)
}

func (c *MoveLeased) apply(s *applyContext) any {
	q := s.LeasedQueues.get(OffsetKey{c.Group, c.Queue})
	var lease *leaseRow
	if q != nil {
		lease = s.Leases.row(LeaseKey{q.ID, c.Offset})
	}
	if lease == nil || !lease.value.Free(s.time) || s.settled(c.Queue) != nil {
		if err := c.stores(&s.entryReader); err != nil {
			return err
		}
		s.Rejected.add(s.batches[0].At)
		s.effects.Rejected++
		return ErrNotLeased
	}
	s.skip(c.Bytes())
	result := c.Append.apply(s)
	if _, stored := result.(*Appended); stored {
		s.Leases.acknowledge(q, lease)
		s.mix(q.ID, uint64(c.Offset), uint64(s.Leases.Count(q)))
	}
	return result
}

func (c *MoveLeased) describe(d *Description, whole []byte, records bool) {
	d.Fields = append(append(append(d.Fields, Field{"group", c.Group}), queueFields(c.Queue)...),
		Field{"offset", int64(c.Offset)})
	inner := Description{Name: Name(KindAppend)}
	c.Append.describe(&inner, whole[c.Bytes():], records)
	d.Parts = append(d.Parts, inner)
}
