package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// DiscardRemote removes the remote parts of queues, which then start at their first local offset.
type DiscardRemote struct {
	storesNothing
	Queues []message.Queue
}

// Kind returns the command's kind.
func (*DiscardRemote) Kind() uint8 { return KindDiscardRemote }

func (c *DiscardRemote) fields(f *fields.Codec) { queueList(f, &c.Queues) }

func (c *DiscardRemote) apply(s *applyContext) any {
	for _, k := range c.Queues {
		q := s.Queues.change(k)
		if q == nil {
			continue
		}
		if q.Evicted.Until > q.Start {
			q.Start = q.Evicted.Until
			q.Trimmed = max(q.Trimmed, q.Evicted.Before)
			q.Expiry = 0
		}
		s.Tiers.drop(q, q.End)
		s.mix(q.ID, uint64(q.Start), uint64(q.Trimmed))
		s.notify(q)
	}
	return nil
}

func (c *DiscardRemote) describe(d *Description, _ []byte, _ bool) { d.queues(c.Queues) }
