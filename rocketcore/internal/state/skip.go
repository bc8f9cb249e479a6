package state

import "encoding/binary"

// Skip stands where an offline repair has dropped commands from an entry. It takes the positions that their records
// had, so that those of the commands behind it stay the same. It is never proposed.
type Skip struct{ Records uint32 }

// Kind is the command's number.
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

func (c *Skip) stores(r *reading) error {
	_, err := r.number(int(c.Records))
	return err
}

func (c *Skip) apply(s *applying) any { return c.stores(&s.reading) }

func (c *Skip) describe(d *Description, _ []byte, _ bool) { d.add("records", c.Records) }

// UnknownProducer is the producer id of a placeholder whose batch may have come from any producer.
const UnknownProducer = -2

// forgetSilent forgets the producers of a queue that have no open transaction, so that any sequence may come next.
func (t *Producers) forgetSilent(queue uint64) {
	for r := t.first(&t.silent); r != nil; {
		next := t.next(r)
		if r.key.Queue == queue {
			t.forget(r)
		}
		r = next
	}
}
