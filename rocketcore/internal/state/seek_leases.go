package state

import (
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

func (c *SeekLeases) fields(f *fields.Codec) {
	f.Text(&c.Group)
	c.Queue.Fields(f)
	fields.Int8(f, &c.Mode)
	fields.Int64(f, &c.To)
	f.Require(c.Mode >= Advance && c.Mode <= Forget && c.To >= 0)
}

func (c *SeekLeases) apply(s *applyContext) any {
	if err := s.settled(c.Queue); err != nil {
		return err
	}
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
