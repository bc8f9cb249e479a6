package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// ControlMirror begins, restarts or ends the mirroring of a queue, or freezes it. Its result is nil or an error.
type ControlMirror struct {
	storesNothing
	Do         MirrorAction
	Queue      message.Queue
	Generation uint64
	End        message.Offset // the end that the proposer expects; ignored by BeginMirror
	Start      message.Offset // for RestartMirror
}

// MirrorAction is the effect of a ControlMirror.
type MirrorAction uint8

// Values of MirrorAction. They are stored in commands.
const (
	// BeginMirror makes a missing or unused queue a mirror, or raises the generation of a mirror.
	BeginMirror MirrorAction = 1
	// RestartMirror deletes all records, and sets the start and end offset to Start.
	RestartMirror MirrorAction = 2
	// PromoteMirror makes the queue writable. It is rejected while a transaction is open.
	PromoteMirror MirrorAction = 3
	// PromoteMirrorOpen is PromoteMirror for a queue whose open transactions have a coordinator in this cluster.
	PromoteMirrorOpen MirrorAction = 4
	// FreezeQueue and ThawQueue set and clear MirroredQueue.Frozen, whatever the queue's generation and end.
	FreezeQueue MirrorAction = 5
	ThawQueue   MirrorAction = 6
)

// Kind returns the command's kind.
func (*ControlMirror) Kind() uint8 { return KindControlMirror }

func (c *ControlMirror) fields(f *fields.Codec) {
	fields.Int8(f, &c.Do)
	c.Queue.Fields(f)
	fields.Int64(f, &c.Generation)
	fields.Int64(f, &c.End, &c.Start)
	f.Require(c.Do >= BeginMirror && c.Do <= ThawQueue && c.Generation > 0 && c.Start >= 0)
}

func (c *ControlMirror) apply(s *applyContext) any {
	var err error
	switch q, m := s.Queues.Get(c.Queue), s.Mirrors.get(c.Queue); {
	case c.Do == BeginMirror:
		err = c.begin(s, q, m)
	case q == nil:
		err = ErrUnknownQueue
	case c.Do == FreezeQueue, c.Do == ThawQueue:
		c.freeze(s, m)
	case m == nil || !m.Active || m.Generation != c.Generation || q.End != c.End:
		err = ErrStaleMirror
	case c.Do == RestartMirror:
		c.restart(s, q)
	case c.Do == PromoteMirror && s.Producers.open[q.ID] != (chain{}):
		err = ErrOpenTransaction
	default:
		m = s.Mirrors.change(c.Queue)
		m.Active, m.Promoted = false, q.End
	}
	if err != nil {
		return err
	}
	s.mix(s.Queues.Get(c.Queue).ID, uint64(c.Do), c.Generation, uint64(c.Start))
	return nil
}

func (c *ControlMirror) begin(s *applyContext, q *Queue, m *MirroredQueue) error {
	switch {
	case m != nil && (c.Generation < m.Generation || !m.Active && c.Generation == m.Generation):
		return ErrStaleMirror
	case m != nil && m.Active:
		s.Mirrors.change(c.Queue).Generation = c.Generation
	case m != nil, q != nil && (q.Bytes > 0 || q.Scheduled > 0):
		return ErrNotEmpty
	default:
		c.open(s)
	}
	return nil
}

func (c *ControlMirror) freeze(s *applyContext, m *MirroredQueue) {
	switch {
	case m != nil:
		s.Mirrors.change(c.Queue).Frozen = c.Do == FreezeQueue
	case c.Do == FreezeQueue:
		s.Mirrors.add(c.Queue, MirroredQueue{Generation: c.Generation, Frozen: true})
	}
}

func (c *ControlMirror) open(s *applyContext) {
	(&OpenQueues{Queues: []message.Queue{c.Queue}}).apply(s)
	s.Mirrors.add(c.Queue, MirroredQueue{Generation: c.Generation, Active: true})
}

// restart replaces a queue that has index entries, because the offsets under one queue ID are contiguous.
func (c *ControlMirror) restart(s *applyContext, q *Queue) {
	if q.Bytes > 0 {
		s.deleteQueues([]message.Queue{c.Queue})
		c.open(s)
	}
	q = s.Queues.change(c.Queue)
	q.Start, q.End = c.Start, c.Start
	s.notify(q)
}

func (c *ControlMirror) describe(d *Description, _ []byte, _ bool) {
	d.add("do", [...]string{"", "begin", "restart", "promote", "promote-open", "freeze", "thaw"}[c.Do])
	d.Fields = append(append(d.Fields, queueFields(c.Queue)...), Field{"generation", c.Generation},
		Field{"end", int64(c.End)}, Field{"start", int64(c.Start)})
}
