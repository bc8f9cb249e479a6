package state

import "encoding/binary"

// ExpireProducers deletes the state of idempotent producers whose last batch in a queue was stored before a log time.
type ExpireProducers struct {
	storesNothing
	Before int64 // ms
}

// Kind returns the command's kind.
func (*ExpireProducers) Kind() uint8 { return KindExpireProducers }

func (c *ExpireProducers) encode() (head, body []byte) {
	return nil, binary.LittleEndian.AppendUint64(nil, uint64(c.Before))
}

func (c *ExpireProducers) decode(head, body []byte) error {
	r := read(head, body)
	c.Before = r.I64()
	return r.end()
}

func (c *ExpireProducers) apply(s *applyContext) any {
	s.mix(uint64(s.Producers.expire(c.Before)), uint64(c.Before))
	return nil
}

func (c *ExpireProducers) describe(d *Description, _ []byte, _ bool) { d.add("before", c.Before) }
