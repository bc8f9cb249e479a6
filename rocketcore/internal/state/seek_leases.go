package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// SeekLeases moves a group's position in a queue that it consumes through leases.
type SeekLeases struct {
	storesNothing
	Group string
	Queue message.Queue
	Mode  SeekMode
	To    message.Offset
}

// SeekMode selects how SeekLeases moves a group.
type SeekMode uint8

// Values of SeekMode.
const (
	// Advance acknowledges all records below the offset, which other consumers have processed.
	Advance SeekMode = 1
	// Restart drops all leases and delivers from the offset on, even acknowledged records.
	Restart SeekMode = 2
	// Forget deletes the group's lease state in the queue.
	Forget SeekMode = 3
)

// Kind returns the command's kind.
func (*SeekLeases) Kind() uint8 { return KindSeekLeases }

// encode writes the length of the group name (2), the name, queue (20), mode (1) and the offset (8).
func (c *SeekLeases) encode() (head, body []byte) {
	b := appendQueue(fields.AppendText(nil, c.Group), c.Queue)
	return nil, appendOffset(append(b, uint8(c.Mode)), c.To)
}

func appendOffset(b []byte, at message.Offset) []byte {
	return binary.LittleEndian.AppendUint64(b, uint64(at))
}

func (c *SeekLeases) decode(head, body []byte) error {
	r := read(head, body)
	c.Group, c.Queue, c.Mode, c.To = r.Text(), r.queue(), SeekMode(r.U8()), message.Offset(r.I64())
	if c.Mode < Advance || c.Mode > Forget || c.To < 0 {
		return ErrUndecodable
	}
	return r.end()
}

func (c *SeekLeases) apply(s *applyContext) any {
	k := OffsetKey{c.Group, c.Queue}
	q := s.LeasedQueues.change(k)
	if q == nil {
		return nil
	}
	s.mix(q.ID, uint64(c.Mode), uint64(c.To))
	switch c.Mode {
	case Advance:
		s.Leases.acknowledgeBelow(q, c.To)
		q.Next = max(q.Next, c.To)
	case Restart:
		s.Leases.acknowledgeBelow(q, q.Next)
		q.Next, q.Attempt = c.To, 0
	case Forget:
		s.forgetLeases(k, q)
	}
	return nil
}

func (c *SeekLeases) describe(d *Description, _ []byte, _ bool) {
	how := [...]string{"", "advance", "restart", "forget"}[c.Mode]
	d.Fields = append(append(append(d.Fields, Field{"group", c.Group}), queueFields(c.Queue)...), Field{"how", how},
		Field{"to", int64(c.To)})
}
