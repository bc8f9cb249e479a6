package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/rocketcore/message"
)

// OpenQueues creates the queues that do not exist yet.
type OpenQueues struct {
	storesNothing
	Queues []message.Queue
}

// Kind returns the command's kind.
func (*OpenQueues) Kind() uint8 { return KindOpenQueues }

func (c *OpenQueues) encode() (head, body []byte) { return nil, encodeQueues(nil, c.Queues) }

func (c *OpenQueues) decode(head, body []byte) (err error) {
	c.Queues, err = decodeQueues(read(head, body))
	return err
}

// encodeQueues writes a count (4), then topic (16) and number (4) of each.
func encodeQueues(b []byte, queues []message.Queue) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(queues)))
	for _, q := range queues {
		b = appendQueue(b, q)
	}
	return b
}

func decodeQueues(r reader) ([]message.Queue, error) {
	queues := make([]message.Queue, r.Count(queueBytes))
	for i := range queues {
		queues[i] = r.queue()
	}
	return queues, r.end()
}

func (c *OpenQueues) apply(s *applyContext) any {
	for _, k := range c.Queues {
		if s.Queues.Get(k) != nil {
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
