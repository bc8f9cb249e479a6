package state

import "encoding/binary"

// Skip replaces commands that an offline repair has dropped from an entry. It consumes the positions of their records,
// so that later commands keep theirs. It is never proposed.
type Skip struct{ Records uint32 }

// Kind returns the command's kind.
func (*Skip) Kind() uint8 { return KindSkip }

func (c *Skip) records() int { return int(c.Records) }

func (c *Skip) encode() (head, body []byte) {
	return nil, binary.LittleEndian.AppendUint32(nil, c.Records)
}

// decode accepts any length: the log uses the command as padding, filled with zeros.
func (c *Skip) decode(head, body []byte) error {
	if b := join(head, body); len(b) >= 4 {
		c.Records = binary.LittleEndian.Uint32(b)
	}
	return nil
}

func (c *Skip) stores(r *entryReader) error {
	_, err := r.number(int(c.Records))
	return err
}

func (c *Skip) apply(s *applyContext) any { return c.stores(&s.entryReader) }

func (c *Skip) describe(d *Description, _ []byte, _ bool) { d.add("records", c.Records) }

// UnknownProducer is the producer id of a placeholder whose batch may have come from any producer.
const UnknownProducer = -2

// forgetIdle removes a queue's producers that have no open transaction, so that any sequence number is accepted next.
func (t *Producers) forgetIdle(queue uint64) {
	for r := t.first(&t.idle); r != nil; {
		next := t.next(r)
		if r.key.Queue == queue {
			t.forget(r)
		}
		r = next
	}
}
