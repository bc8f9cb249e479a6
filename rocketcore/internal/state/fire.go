package state

// Fire delivers the delayed batches that are due: all with keys in (From, UpTo]. It is rejected unless exactly the
// batches up to From have been delivered when it is applied.
type Fire struct {
	From, UpTo HiddenKey
	Queues     []QueueID
	Batches    []HiddenBatch // ascending by key, between From and UpTo
}

// Kind returns the command's kind.
func (*Fire) Kind() uint8 { return KindFire }

func (c *Fire) records() int { return countHidden(c.Batches) }

// encode writes From (16), UpTo (16), queues and batches.
func (c *Fire) encode() (head, body []byte) {
	b := make([]byte, 0, 40+len(c.Queues)*queueIDBytes+len(c.Batches)*hiddenBatchBytes)
	return nil, appendHidden(appendKey(appendKey(b, c.From), c.UpTo), c.Queues, c.Batches)
}

func (c *Fire) decode(head, body []byte) error {
	r := read(head, body)
	c.From, c.UpTo = r.key(), r.key()
	c.Queues, c.Batches = r.hidden()
	last := c.From
	for i := range c.Batches {
		k := c.Batches[i].Key()
		r.Failed = r.Failed || k.Compare(last) <= 0 || k.Compare(c.UpTo) > 0
		last = k
	}
	r.Failed = r.Failed || c.UpTo.Compare(c.From) < 0
	return r.end()
}

func (c *Fire) stores(r *entryReader) error { return r.deliver(c.Queues, c.Batches) }

func (c *Fire) apply(s *applyContext) any {
	if err := c.stores(&s.entryReader); err != nil {
		return err
	}
	stale := c.From != s.Scheduled.Floor() && !s.faults.StaleFires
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
