package state

import "github.com/duolog/duolog/internal/fields"

// Evict applies local retention: it advances the offsets below which queues are read from the object store, so that the
// log no longer needs their records. An offset beyond a queue's remote part is ignored.
type Evict struct {
	storesNothing
	Starts []NewStart
}

// Kind returns the command's kind.
func (*Evict) Kind() uint8 { return KindEvict }

func (c *Evict) fields(f *fields.Codec) { startList(f, &c.Starts) }

func (c *Evict) apply(s *applyContext) any {
	for _, t := range c.Starts {
		q := s.Queues.Get(t.Queue)
		if q == nil || t.Start <= q.LocalStart() {
			continue
		}
		if remote := s.Tiers.Of(q.ID); remote != nil && t.Start <= remote.Last().To {
			before := max(q.Trimmed, q.Evicted.Before)
			s.Tiers.evict(q, Eviction{t.Start, max(before, min(t.Bytes, q.Bytes))})
			s.effects.Freed += q.Evicted.Before - before
			s.effects.MayReclaim = true
			s.mix(q.ID, uint64(t.Start), uint64(q.Evicted.Before))
		}
	}
	return nil
}

func (c *Evict) describe(d *Description, _ []byte, _ bool) { d.starts(c.Starts) }
