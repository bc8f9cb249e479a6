package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/rocketcore/message"
)

// CheckPrepared counts a status check for each of some transactional messages. Its result is an []int with each
// message's check count, or 0 if the message is already decided.
type CheckPrepared struct {
	storesNothing
	Positions []message.Position
}

// Kind returns the command's kind.
func (*CheckPrepared) Kind() uint8 { return KindCheckPrepared }

// encode writes a count (4), then the position (8) of each.
func (c *CheckPrepared) encode() (head, body []byte) {
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, 4+8*len(c.Positions)), uint32(len(c.Positions)))
	for _, p := range c.Positions {
		b = binary.LittleEndian.AppendUint64(b, uint64(p))
	}
	return nil, b
}

func (c *CheckPrepared) decode(head, body []byte) error {
	r := read(head, body)
	c.Positions = make([]message.Position, r.Count(8))
	for i := range c.Positions {
		c.Positions[i] = message.Position(r.I64())
	}
	return r.end()
}

func (c *CheckPrepared) apply(s *applyContext) any {
	counts := make([]int, len(c.Positions))
	for i, at := range c.Positions {
		if counts[i] = s.Prepared.check(at, s.time); counts[i] > 0 {
			s.mix(uint64(at), uint64(counts[i]))
			s.effects.Checks++
		}
	}
	return counts
}

func (c *CheckPrepared) describe(d *Description, _ []byte, _ bool) {
	for _, p := range c.Positions {
		d.part("half", Field{"position", p.String()})
	}
}
