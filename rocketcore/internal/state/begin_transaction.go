package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/crc32c"
)

// BeginTransaction is an append that may begin its producer's transaction in the queue, because the coordinator has
// verified that the queue is part of the transaction. Its result is an *Appended.
type BeginTransaction struct {
	Verification
	Append Append
}

// BeginHead is the size of the header before the append: 0 the applied index at verification, or the coordinator's term
// (8), 8 flags (4; bit 0: strict, bit 1: the first field is a term), 12 CRC-32C of the above (4).
const BeginHead = 16

const (
	flagStrict = 1 << 0
	flagTerm   = 1 << 1
)

// Kind returns the command's kind.
func (*BeginTransaction) Kind() uint8 { return KindBeginTransaction }

func (c *BeginTransaction) records() int { return c.Append.Batch.Count() }

func (c *BeginTransaction) encode() (head, body []byte) {
	le := binary.LittleEndian
	b := make([]byte, 0, BeginHead+AppendHead+len(c.Append.Attributes))
	first, flags := c.CheckedAt, uint32(flag(c.Strict))*flagStrict
	if c.Term > 0 {
		first, flags = c.Term, flagStrict|flagTerm
	}
	b = le.AppendUint64(b, first)
	b = le.AppendUint32(b, flags)
	b = le.AppendUint32(b, crc32c.Sum(b))
	return append(b, c.Append.Head()...), c.Append.Batch
}

func (c *BeginTransaction) decode(head, body []byte) error {
	if len(head) == 0 {
		head, body = body, nil
	}
	r := read(head, nil)
	first := r.U64()
	flags := r.U32()
	crc := r.U32()
	if r.Failed || flags > flagStrict|flagTerm || flags == flagTerm || flags&flagTerm != 0 && first == 0 ||
		crc != crc32c.Sum(head[:BeginHead-4]) {
		return ErrUndecodable
	}
	c.Verification = Verification{CheckedAt: first, Strict: flags&flagStrict != 0}
	if flags&flagTerm != 0 {
		c.CheckedAt, c.Term = 0, first
	}
	return c.Append.decode(r.Rest, body)
}

func (c *BeginTransaction) stores(r *entryReader) error {
	r.skip(BeginHead)
	return c.Append.stores(r)
}

func (c *BeginTransaction) apply(s *applyContext) any {
	s.skip(BeginHead)
	s.verified = c.Verification
	result := c.Append.apply(s)
	s.verified = Verification{}
	return result
}

func (c *BeginTransaction) describe(d *Description, whole []byte, records bool) {
	if c.Term > 0 {
		d.add("term", c.Term)
	} else {
		d.add("asked-at", c.CheckedAt)
	}
	d.add("strict", c.Strict)
	c.Append.describe(d, whole[BeginHead:], records)
}
