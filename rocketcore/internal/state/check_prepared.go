package state

import (
	"github.com/duolog/duolog/internal/fields"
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

func (c *CheckPrepared) fields(f *fields.Codec) {
	fields.List(f, &c.Positions, 8, func(p *message.Position) { fields.Int64(f, p) })
}

func (c *CheckPrepared) apply(s *applyContext) any {
	counts := make([]int, len(c.Positions))
	for i, at := range c.Positions {
		counts[i] = s.Prepared.check(at, s.time)
		if counts[i] > 0 {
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
