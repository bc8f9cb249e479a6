package state

import (
	"fmt"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
)

// ChangeMove takes a queue from one state of a move to another. It is rejected with ErrStaleMove unless the queue is in
// state From, so a repeated or late command has no effect. Its result is nil or an error.
type ChangeMove struct {
	storesNothing
	Queue    message.Queue
	From, To QueueMove
	// Records are the keys of coordinator records to delete, because they have left with a sealed queue.
	Records []string
	// Epochs are the source's leader epochs for the records that an incoming queue adopts from the object store.
	Epochs []EpochStart
}

// Kind returns the command's kind.
func (*ChangeMove) Kind() uint8 { return KindChangeMove }

func (c *ChangeMove) fields(f *fields.Codec) {
	c.Queue.Fields(f)
	c.From.fields(f)
	c.To.fields(f)
	fields.List(f, &c.Records, 2, func(key *string) { f.Text(key) })
	fields.List(f, &c.Epochs, 4+8, func(e *EpochStart) {
		fields.Int32(f, &e.Epoch)
		fields.Int64(f, &e.Start)
	})
}

func (c *ChangeMove) apply(s *applyContext) any {
	if s.Moves.Get(c.Queue) != c.From {
		return ErrStaleMove
	}
	if err := c.transition(s, s.Queues.Get(c.Queue)); err != nil {
		return err
	}
	for _, key := range c.Records {
		s.dropRecord(key)
	}
	s.Moves.set(c.Queue, c.To)
	s.mixBytes(string(c.Queue.Topic[:]))
	s.mix(uint64(c.Queue.Number), uint64(c.To.Phase), c.To.Move, c.To.Attempt)
	s.effects.Moved = true
	return nil
}

func (c *ChangeMove) transition(s *applyContext, q *Queue) error {
	switch from, to := c.From.Phase, c.To.Phase; {
	case to == Incoming && q == nil && c.To.Move > 0:
		s.Moves.set(c.Queue, c.To) // removes the tombstone
		(&ControlMirror{Queue: c.Queue, Generation: c.To.Move}).open(s)
	case from == Departed && to == NotMoving:
	case q == nil:
		return ErrUnknownQueue
	case from == Incoming && to == Incoming:
		for _, e := range c.Epochs {
			s.Mirrors.change(c.Queue).note(&Origin{Epoch: e.Epoch, Base: e.Start}, q.Start)
			s.mix(uint64(e.Epoch), uint64(e.Start))
		}
	case from == Incoming && to == Installing, from == Sealed && (to == Sealed || to == NotMoving):
	case from == NotMoving && to == Sealed:
		return s.writable(c.Queue)
	case from == Installing && to == Incoming:
		c.uninstall(s, q)
	case from == Installing && to == NotMoving:
		c.activate(s, q)
	case from != NotMoving && to == Departed:
		c.dropStaged(s)
		s.deleteQueues([]message.Queue{c.Queue})
		s.Moves.Completed++
	default:
		return ErrStaleMove
	}
	return nil
}

// uninstall removes the staged records, idle producers, leases and transactional messages of an abandoned handover.
// Producers with an open transaction stay, because the queue derives them from the batches that it has copied.
func (c *ChangeMove) uninstall(s *applyContext, q *Queue) {
	c.dropStaged(s)
	s.Producers.forgetIdle(q.ID)
	s.deleteLeases([]message.Queue{c.Queue})
	s.Prepared.deleteQueues(map[uint64]bool{q.ID: true})
	s.effects.MayReclaim = true
}

func (c *ChangeMove) activate(s *applyContext, q *Queue) {
	c.publishStaged(s)
	m := s.Mirrors.change(c.Queue)
	m.Active, m.Promoted = false, q.End
	s.Moves.Completed++
}

// stagedPrefix precedes the keys of an installing queue's coordinator records, which take effect only if it is
// activated.
func stagedPrefix(k message.Queue) string {
	return fmt.Sprintf("%s%x/%d/", records.Staged, k.Topic[:], k.Number)
}

// dropStaged deletes the queue's staged records.
func (c *ChangeMove) dropStaged(s *applyContext) {
	for _, key := range s.Records.Keys(stagedPrefix(c.Queue)) {
		s.dropRecord(key)
	}
}

// publishStaged moves the queue's staged records to their final keys.
func (c *ChangeMove) publishStaged(s *applyContext) {
	prefix := stagedPrefix(c.Queue)
	for _, key := range s.Records.Keys(prefix) {
		value, _ := s.Records.Get(key)
		s.dropRecord(key)
		s.Records.put(key[len(prefix):], value)
	}
}

func (s *applyContext) dropRecord(key string) {
	s.Records.remove(key)
	s.Numbers.remove(key)
	s.mixBytes(key)
}

func (c *ChangeMove) describe(d *Description, _ []byte, _ bool) {
	d.Fields = append(append(append(d.Fields, queueFields(c.Queue)...), c.From.describe("from-")...),
		c.To.describe("to-")...)
	for _, key := range c.Records {
		d.part("delete", Field{"name", key})
	}
	for _, e := range c.Epochs {
		d.part("epoch", Field{"leader-epoch", e.Epoch}, Field{"start", int64(e.Start)})
	}
}
