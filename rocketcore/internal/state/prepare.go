package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/crc32c"
)

// Prepare stores a transactional message: an append that stays invisible until its producer decides. Its result is an
// *Appended.
type Prepare struct {
	Group string // producer group, at most MaxGroup bytes
	// Immunity is the delay before the first status check, in ms after the entry's time.
	Immunity int64
	// Limit is the maximum number of undecided transactional messages in the shard, including this one.
	Limit  uint32
	Append Append

	// Offset is the byte offset of the append in the command. decode sets it.
	Offset uint32
}

// prepareHead is the size of the header before the group: 0 immunity (8), 8 limit (4), 12 length of the group (2), 14
// zero (2).
const prepareHead = 16

// MaxGroup is the maximum length of a group name in a Prepare, in bytes.
const MaxGroup = 1<<15 - 1

// PrepareBytes returns the size of a Prepare without the append.
func PrepareBytes(group string) int { return prepareHead + len(group) + 4 }

// Kind returns the command's kind.
func (*Prepare) Kind() uint8 { return KindPrepare }

func (c *Prepare) records() int { return c.Append.Batch.Count() }

// encode writes the fixed part, the group, CRC-32C of both (4), and the append.
func (c *Prepare) encode() (head, body []byte) {
	le := binary.LittleEndian
	b := make([]byte, 0, PrepareBytes(c.Group)+AppendHead+len(c.Append.Attributes))
	b = le.AppendUint64(b, uint64(c.Immunity))
	b = le.AppendUint32(b, c.Limit)
	b = le.AppendUint16(b, uint16(len(c.Group)))
	b = le.AppendUint16(b, 0)
	b = append(b, c.Group...)
	b = le.AppendUint32(b, crc32c.Sum(b))
	return append(b, c.Append.Head()...), c.Append.Batch
}

func (c *Prepare) decode(head, body []byte) error {
	if len(head) == 0 {
		head, body = body, nil
	}
	r := read(head, nil)
	c.Immunity = r.I64()
	c.Limit = r.U32()
	length := r.U16()
	zero := r.U16()
	c.Group = string(r.Bytes(int(length)))
	crc := r.U32()
	if r.Failed || zero != 0 || length > MaxGroup || crc != crc32c.Sum(head[:prepareHead+int(length)]) {
		return ErrUndecodable
	}
	c.Offset = uint32(PrepareBytes(c.Group))
	return c.Append.decode(r.Rest, body)
}

func (c *Prepare) stores(r *entryReader) error {
	count := c.Append.Batch.Count()
	if !storable(count, r.location.Length) {
		return ErrInvalidBatch
	}
	at, err := r.number(count)
	if err != nil {
		return err
	}
	here := r.location
	here.Offset, here.Length = here.Offset+c.Offset, here.Length-c.Offset
	r.batches = append(r.batches, Batch{
		Command: r.command, At: at, Group: at, Queue: c.Append.Queue, Count: count, Append: &c.Append, Location: here,
		Due: PreparedDue, Waits: true,
	})
	return nil
}

func (c *Prepare) apply(s *applyContext) any { return c.store(s, s.acceptsNew(c.Append.Queue)) }

// store stores the message unless there is a rejection.
func (c *Prepare) store(s *applyContext, rejection error) any {
	if err := c.stores(&s.entryReader); err != nil {
		return err
	}
	b := &s.batches[0]
	q := s.Queues.Get(b.Queue)
	if q == nil {
		return ErrUnknownQueue
	}
	if rejection != nil {
		s.reject(b)
		return rejection
	}
	hidden := b.Hidden(q.ID)
	number, ok := s.Prepared.prepare(b.At, PreparedMessage{
		Key: b.Queue, Queue: q.ID, Group: c.Group, Prepared: s.time, FirstCheck: s.time + max(c.Immunity, 0),
		Count: hidden.Count, Size: hidden.Size, Tag: hidden.Tag, HasTag: hidden.HasTag,
	}, int(c.Limit))
	if !ok {
		s.reject(b)
		return &TooManyPreparedError{int(c.Limit)}
	}
	s.Index.Hide(&hidden)
	s.mix(q.ID, hidden.At, uint64(number), uint64(c.Immunity))
	s.mixBytes(c.Group)
	s.effects.Prepared++
	return s.newResult(Appended{BaseOffset: -1, Position: b.At, Time: s.time, StartOffset: q.Start, Number: number})
}

func (c *Prepare) describe(d *Description, whole []byte, records bool) {
	d.Fields = append(d.Fields, Field{"group", c.Group}, Field{"immunity", c.Immunity}, Field{"limit", c.Limit})
	c.Append.describe(d, whole[c.Offset:], records)
}
