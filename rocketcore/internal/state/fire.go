package state

import "github.com/duolog/duolog/internal/fields"

// Fire delivers the delayed batches that are due: all with keys in (From, UpTo]. It is rejected unless exactly the
// batches up to From have been delivered when it is applied. It is also rejected while one of its queues is in a
// handover, because it is not known yet which shard delivers that queue's batches.
type Fire struct {
	From, UpTo HiddenKey
	Queues     []QueueID
	Batches    []HiddenBatch // ascending by key, between From and UpTo
}

// Kind returns the command's kind.
func (*Fire) Kind() uint8 { return KindFire }

func (c *Fire) records() int { return countHidden(c.Batches) }

func (c *Fire) fields(f *fields.Codec) {
	keyFields(f, &c.From.Due, &c.From.At)
	keyFields(f, &c.UpTo.Due, &c.UpTo.At)
	hiddenFields(f, &c.Queues, &c.Batches)
	last := c.From
	for i := range c.Batches {
		k := c.Batches[i].Key()
		f.Require(k.Compare(last) > 0 && k.Compare(c.UpTo) <= 0)
		last = k
	}
	f.Require(c.UpTo.Compare(c.From) >= 0)
}

func (c *Fire) stores(r *entryReader) error { return r.deliver(c.Queues, c.Batches) }

func (c *Fire) apply(s *applyContext) any {
	if err := c.stores(&s.entryReader); err != nil {
		return err
	}
	stale := c.From != s.Scheduled.Floor() && !s.faults.StaleFires || s.handingOver(c.Queues)
	delivered := 0
	for i := range s.batches {
		b := &s.batches[i]
		if s.deliverScheduled(b, !stale && (s.Scheduled.Waits(b.Delivers.Key()) || s.faults.StaleFires)) {
			delivered++
		}
	}
	if stale {
		return ErrStaleFire
	}
	s.Scheduled.raise(c.From, c.UpTo)
	s.mix(uint64(c.UpTo.Due), c.UpTo.At)
	s.effects.Fired += delivered
	return delivered
}

func (c *Fire) describe(d *Description, _ []byte, _ bool) {
	d.Fields = append(append(d.Fields, KeyFields("from-", c.From)...), KeyFields("up-to-", c.UpTo)...)
	d.hidden(c.Queues, c.Batches)
}
