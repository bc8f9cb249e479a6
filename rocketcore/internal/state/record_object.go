package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
)

// RecordObject adds the ranges of an uploaded object to their queues. It fails with ErrNotLeader in any other term than
// Term. A range is ignored unless it continues its queue's remote part or, if there is none, holds the start offset.
type RecordObject struct {
	storesNothing
	Term   uint64
	Ranges []UploadedRange
}

// UploadedRange is a range with the ID that its queue must have.
type UploadedRange struct {
	QueueID uint64
	tiered.Placed
}

// Kind returns the command's kind.
func (*RecordObject) Kind() uint8 { return KindRecordObject }

func (c *RecordObject) fields(f *fields.Codec) {
	fields.Int64(f, &c.Term)
	fields.List(f, &c.Ranges, 8+queueBytes+tiered.RangeBytes, func(r *UploadedRange) {
		fields.Int64(f, &r.QueueID)
		r.Fields(f)
	})
}

func (c *RecordObject) apply(s *applyContext) any {
	if c.Term != s.term {
		return ErrNotLeader
	}
	for i := range c.Ranges {
		r := &c.Ranges[i]
		q := s.Queues.Get(r.Queue)
		if q == nil || q.ID != r.QueueID || r.To > q.End || r.To <= q.Start {
			continue
		}
		if remote := s.Tiers.Of(q.ID); remote == nil && r.From <= q.Start ||
			remote != nil && r.From == remote.Last().To {
			s.Tiers.extend(r.Queue, q, r.Range)
			s.mix(q.ID, uint64(r.To), uint64(r.TableCRC))
		}
	}
	return nil
}

func (c *RecordObject) describe(d *Description, _ []byte, _ bool) {
	d.add("term", c.Term)
	for i := range c.Ranges {
		r := &c.Ranges[i]
		d.part("range", append(append(queueFields(r.Queue), Field{"queue-id", r.QueueID}), rangeFields(&r.Range)...)...)
	}
}
