package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// AdoptRanges appends ranges that another shard has uploaded to a queue without local records. Their records get
// positions in the command's entry. Ranges below the queue's end are ignored, so the command can be repeated. It fails
// with ErrOffsetOutOfRange at the first range that does not continue the queue.
type AdoptRanges struct {
	Queue  message.Queue
	Ranges []tiered.Range
}

// Kind returns the command's kind.
func (*AdoptRanges) Kind() uint8 { return KindAdoptRanges }

func (c *AdoptRanges) fields(f *fields.Codec) {
	c.Queue.Fields(f)
	fields.List(f, &c.Ranges, tiered.RangeBytes, func(r *tiered.Range) { r.Fields(f) })
	f.Require(0 < c.records() && c.records() <= tiered.MaxSpan)
}

func (c *AdoptRanges) records() (n int) {
	for i := range c.Ranges {
		n += int(c.Ranges[i].Span)
	}
	return n
}

func (c *AdoptRanges) stores(r *entryReader) error {
	_, err := r.number(c.records())
	return err
}

func (c *AdoptRanges) apply(s *applyContext) any {
	at, err := s.number(c.records())
	if err != nil {
		return err
	}
	q := s.Queues.change(c.Queue)
	if q == nil {
		return ErrUnknownQueue
	}
	for _, r := range c.Ranges {
		r.Adopted = true
		r.Lowest = at
		r.Beyond = at + message.Position(r.Span)
		r.Before = q.Bytes
		at = r.Beyond
		switch {
		case r.To <= q.End:
			continue
		case q.Start == q.End && r.From >= q.End:
			q.Start, q.Trimmed = r.From, q.Bytes
		case q.Evicted.Until != q.End || r.From != q.End:
			return ErrOffsetOutOfRange
		}
		q.End = r.To
		q.Bytes += r.Bytes
		q.MaxTime = max(q.MaxTime, r.MaxTime)
		s.Tiers.extend(c.Queue, q, r)
		s.Tiers.evict(q, Eviction{q.End, q.Bytes})
		s.Tiers.Adoptions++
		s.mix(q.ID, uint64(q.End), uint64(r.Lowest), uint64(r.TableCRC))
		s.notify(q)
	}
	return nil
}

func (c *AdoptRanges) describe(d *Description, _ []byte, _ bool) {
	d.Fields = append(d.Fields, queueFields(c.Queue)...)
	for i := range c.Ranges {
		d.part("range", rangeFields(&c.Ranges[i])...)
	}
}
