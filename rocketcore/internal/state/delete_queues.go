package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// DeleteQueues deletes queues, with their producer state, leases and transactional messages.
type DeleteQueues struct {
	storesNothing
	Queues []message.Queue
}

// Kind returns the command's kind.
func (*DeleteQueues) Kind() uint8 { return KindDeleteQueues }

func (c *DeleteQueues) fields(f *fields.Codec) { queueList(f, &c.Queues) }

func (c *DeleteQueues) apply(s *applyContext) any {
	gone := map[uint64]bool{}
	for _, k := range c.Queues {
		q := s.Queues.Get(k)
		if q == nil {
			continue
		}
		gone[q.ID] = true
		s.effects.Freed += q.Bytes - q.Trimmed
		s.Scheduled.count(-q.Scheduled)
		s.mix(q.ID, ^uint64(0))
		s.notify(q)
		s.Tiers.drop(q, q.End)
		s.Queues.remove(k)
		s.Mirrors.remove(k)
	}
	s.deleteLeases(c.Queues)
	if len(gone) > 0 {
		s.effects.MayReclaim = true
		s.Producers.deleteQueues(gone)
		s.Prepared.deleteQueues(gone)
	}
	return nil
}

func (c *DeleteQueues) describe(d *Description, _ []byte, _ bool) { d.queues(c.Queues) }
