package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// OpenQueues creates the queues that do not exist yet, unless they have moved to another shard.
type OpenQueues struct {
	storesNothing
	Queues []message.Queue
}

// Kind returns the command's kind.
func (*OpenQueues) Kind() uint8 { return KindOpenQueues }

func (c *OpenQueues) fields(f *fields.Codec) { queueList(f, &c.Queues) }

func queueList(f *fields.Codec, queues *[]message.Queue) {
	fields.List(f, queues, queueBytes, func(q *message.Queue) { q.Fields(f) })
}

func (c *OpenQueues) apply(s *applyContext) any {
	for _, k := range c.Queues {
		if s.Queues.Get(k) != nil || s.Moves.Get(k).Phase == Departed {
			continue
		}
		q := Queue{ID: s.NextQueue, Opened: s.Applied<<20 | uint64(s.next), MaxTime: -1}
		s.NextQueue++
		s.Queues.add(k, q)
		s.mix(q.ID, q.Opened)
	}
	return nil
}

func (c *OpenQueues) describe(d *Description, _ []byte, _ bool) { d.queues(c.Queues) }
