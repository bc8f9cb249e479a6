package state

import "github.com/duolog/duolog/internal/fields"

// Recall removes delayed batches from the schedule, to deliver them now or never. Its result is a []RecallOutcome.
type Recall struct {
	Deliver bool
	Queues  []QueueID
	Batches []HiddenBatch
}

// RecallOutcome is the result of recalling a delayed batch.
type RecallOutcome uint8

// Values of RecallOutcome.
const (
	Recalled      RecallOutcome = iota
	RecallTooLate               // already delivered
	RecalledAgain               // already recalled
)

// Kind returns the command's kind.
func (*Recall) Kind() uint8 { return KindRecall }

func (c *Recall) records() int { return countHidden(c.Batches) }

func (c *Recall) fields(f *fields.Codec) {
	f.Flags(4, &c.Deliver)
	hiddenFields(f, &c.Queues, &c.Batches)
}

func (c *Recall) stores(r *entryReader) error {
	if !c.Deliver {
		return nil
	}
	return r.deliver(c.Queues, c.Batches)
}

func (c *Recall) apply(s *applyContext) any {
	if err := c.stores(&s.entryReader); err != nil {
		return err
	}
	for _, q := range c.Queues { // a move recalls its own copies
		if m := s.Moves.Of(q.Key); m.Phase == Sealed || c.Deliver && m.Arriving() {
			for i := range s.batches {
				s.deliver(&s.batches[i], false)
			}
			return ErrMoving
		}
	}
	out := make([]RecallOutcome, len(c.Batches))
	for i := range c.Batches {
		t := &c.Batches[i]
		to := c.Queues[t.Queue]
		row := s.Queues.row(to.Key)
		if row == nil || row.value.ID != to.ID {
			out[i] = RecallTooLate
		} else {
			out[i] = s.Scheduled.recall(t.Key())
			if out[i] == Recalled {
				s.mix(uint64(t.Due), t.At)
				s.RecentRecalls.add(RecentRecall{s.entry, to.ID, t.Due})
			}
		}
		switch {
		case c.Deliver:
			s.deliverScheduled(&s.batches[i], out[i] == Recalled)
		case out[i] == Recalled:
			s.Queues.touch(row)
			row.value.Scheduled--
			s.Scheduled.count(-1)
			s.effects.Freed += int64(t.Size)
			s.effects.Recalled++
		}
	}
	return out
}

func (c *Recall) describe(d *Description, _ []byte, _ bool) {
	d.add("deliver", c.Deliver)
	d.hidden(c.Queues, c.Batches)
}
