package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// Trim advances the start offsets of queues. Its result is a Trimmed.
type Trim struct {
	storesNothing
	Starts []NewStart
}

// NewStart is a queue's new start offset. Bytes is the total size appended to the queue below that offset. The proposer
// reads it from the index, which apply does not read.
type NewStart struct {
	Queue message.Queue
	Start message.Offset
	Bytes int64
}

// Trimmed holds the start offset or an error for each queue in the command.
type Trimmed []TrimmedQueue

// TrimmedQueue is the result for one queue.
type TrimmedQueue struct {
	Start message.Offset
	Err   error
}

// Kind returns the command's kind.
func (*Trim) Kind() uint8 { return KindTrim }

const startBytes = queueBytes + 16

func (c *Trim) fields(f *fields.Codec) { startList(f, &c.Starts) }

func startList(f *fields.Codec, starts *[]NewStart) {
	fields.List(f, starts, startBytes, func(t *NewStart) {
		t.Queue.Fields(f)
		fields.Int64(f, &t.Start)
		fields.Int64(f, &t.Bytes)
	})
}

func (c *Trim) apply(s *applyContext) any {
	out := make(Trimmed, len(c.Starts))
	for i, t := range c.Starts {
		row := s.Queues.row(t.Queue)
		if row == nil {
			out[i].Err = ErrUnknownQueue
			continue
		}
		q := &row.value
		switch {
		case s.Moves.Of(t.Queue).Phase == Sealed:
			out[i].Err = ErrMoving
		case t.Start > q.End:
			out[i].Err = ErrOffsetOutOfRange
		case t.Start > q.Start:
			s.Queues.touch(row)
			s.effects.MayReclaim = true
			q.Start, q.Expiry = t.Start, 0
			before := q.Trimmed
			q.Trimmed = max(q.Trimmed, min(t.Bytes, q.Bytes))
			s.effects.Freed += q.Trimmed - before
			s.Tiers.drop(q, q.Start)
			s.mix(q.ID, uint64(q.Start), uint64(q.Trimmed))
			s.notify(q)
		}
		out[i].Start = q.Start
	}
	return out
}

func (c *Trim) describe(d *Description, _ []byte, _ bool) { d.starts(c.Starts) }

func (d *Description) starts(starts []NewStart) {
	for _, t := range starts {
		d.part("queue", append(queueFields(t.Queue), Field{"start", int64(t.Start)}, Field{"bytes-before", t.Bytes})...)
	}
}
