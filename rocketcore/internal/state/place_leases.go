package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// SeekLeases moves a group's position in a queue that it consumes through leases.
type PlaceLeases struct {
	storesNothing
	Group string
	Queue message.Queue
	How   Placing
	To    message.Offset
}

// SeekMode selects how SeekLeases moves a group.
type Placing uint8

// Values of SeekMode.
const (
	// Advance acknowledges all records below the offset, which other consumers have processed.
	Advance Placing = 1
	// Restart drops all leases and delivers from the offset on, even acknowledged records.
	Restart Placing = 2
	// Forget deletes the group's lease state in the queue.
	Forget Placing = 3
)

// Kind returns the command's kind.
func (*PlaceLeases) Kind() uint8 { return KindPlaceLeases }

// encode writes the length of the group name (2), the name, queue (20), mode (1) and the offset (8).
func (c *PlaceLeases) encode() (head, body []byte) {
	b := appendQueue(fields.AppendText(nil, c.Group), c.Queue)
	return nil, appendOffset(append(b, uint8(c.How)), c.To)
}

func appendOffset(b []byte, at message.Offset) []byte {
	return binary.LittleEndian.AppendUint64(b, uint64(at))
}

func (c *PlaceLeases) decode(head, body []byte) error {
	r := read(head, body)
	c.Group, c.Queue, c.How, c.To = r.Text(), r.queue(), Placing(r.U8()), message.Offset(r.I64())
	if c.How < Advance || c.How > Forget || c.To < 0 {
		return ErrUndecodable
	}
	return r.end()
}

func (c *PlaceLeases) apply(s *applying) any {
	k := OffsetKey{c.Group, c.Queue}
	q := s.LeasedQueues.change(k)
	if q == nil {
		return nil
	}
	s.mix(q.ID, uint64(c.How), uint64(c.To))
	switch c.How {
	case Advance:
		s.Leases.settleBelow(q, c.To)
		q.Next = max(q.Next, c.To)
	case Restart:
		s.Leases.settleBelow(q, q.Next)
		q.Next, q.Attempt = c.To, 0
	case Forget:
		s.forgetLeases(k, q)
	}
	return nil
}

func (c *PlaceLeases) describe(d *Description, _ []byte, _ bool) {
	how := [...]string{"", "advance", "restart", "forget"}[c.How]
	d.Fields = append(append(append(d.Fields, Field{"group", c.Group}), queueFields(c.Queue)...), Field{"how", how}, Field{"to", int64(c.To)})
}
