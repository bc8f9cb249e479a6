package state

import (
	"slices"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// DeleteQueues deletes queues, with their producer state, leases and transactional messages. It leaves moving queues
// to ChangeMove.
type DeleteQueues struct {
	storesNothing
	Queues []message.Queue
}

// Kind returns the command's kind.
func (*DeleteQueues) Kind() uint8 { return KindDeleteQueues }

func (c *DeleteQueues) fields(f *fields.Codec) { queueList(f, &c.Queues) }

func (c *DeleteQueues) apply(s *applyContext) any {
	s.deleteQueues(slices.DeleteFunc(c.Queues, func(k message.Queue) bool { return s.settled(k) != nil }))
	return nil
}

func (s *applyContext) deleteQueues(queues []message.Queue) {
	gone := map[uint64]bool{}
	for _, k := range queues {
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
	s.deleteLeases(queues)
	if len(gone) > 0 {
		s.effects.MayReclaim = true
		s.Producers.deleteQueues(gone)
		s.Prepared.deleteQueues(gone)
	}
}

func (c *DeleteQueues) describe(d *Description, _ []byte, _ bool) { d.queues(c.Queues) }
