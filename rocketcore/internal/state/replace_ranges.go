package state

import "github.com/duolog/duolog/internal/fields"

// ReplaceRanges replaces ranges of Object by others with the same records. It fails with ErrNotLeader in any other term
// than Term. A range is ignored unless its queue has a range in Object with the same end, of which it omits only
// offsets below the queue's start.
type ReplaceRanges struct {
	RecordObject
	Object string
}

// Kind returns the command's kind.
func (*ReplaceRanges) Kind() uint8 { return KindReplaceRanges }

func (c *ReplaceRanges) fields(f *fields.Codec) {
	c.RecordObject.fields(f)
	f.Text(&c.Object)
}

func (c *ReplaceRanges) apply(s *applyContext) any {
	if c.Term != s.term {
		return ErrNotLeader
	}
	for i := range c.Ranges {
		r := &c.Ranges[i]
		q := s.Queues.Get(r.Queue)
		if q == nil || q.ID != r.QueueID {
			continue
		}
		old := s.Tiers.Of(q.ID).Ending(r.To, c.Object)
		if old == nil || r.From < old.From || r.From > max(old.From, q.Start) {
			continue
		}
		s.Tiers.replace(q, old, r.Range)
		s.mix(q.ID, uint64(r.From), uint64(r.To), uint64(r.TableCRC), uint64(flag(r.Damaged)))
	}
	return nil
}

func (c *ReplaceRanges) describe(d *Description, whole []byte, records bool) {
	d.add("replaces", c.Object)
	c.RecordObject.describe(d, whole, records)
}
