package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// DeleteOffsets deletes a group's committed offsets in some or all queues.
type DeleteOffsets struct {
	storesNothing
	Group  string
	All    bool
	Queues []message.Queue
}

// Kind returns the command's kind.
func (*DeleteOffsets) Kind() uint8 { return KindDeleteOffsets }

func (c *DeleteOffsets) fields(f *fields.Codec) {
	f.Text(&c.Group)
	f.Bool(&c.All)
	queueList(f, &c.Queues)
}

func (c *DeleteOffsets) apply(s *applyContext) any {
	if !s.Slots.Holds(c.Group) {
		return ErrSlotMoved
	}
	queues := c.Queues
	if c.All {
		queues = s.Offsets.Queues(c.Group)
	}
	deleted := make([]OffsetKey, len(queues))
	for i, q := range queues {
		deleted[i] = OffsetKey{Group: c.Group, Queue: q}
		s.forget(deleted[i])
	}
	s.adjustBaselines(deleted)
	return nil
}

func (s *applyContext) forget(k OffsetKey) {
	if s.Offsets.delete(k) {
		s.mixBytes(k.Group)
		s.mixBytes(string(k.Queue.Topic[:]))
		s.mix(uint64(k.Queue.Number), ^uint64(0))
		if !k.IsBaseline() {
			s.changed(Change{Key: k, Gone: true})
		}
	}
}

func (c *DeleteOffsets) describe(d *Description, _ []byte, _ bool) {
	d.add("group", c.Group)
	d.add("all", c.All)
	d.queues(c.Queues)
}
