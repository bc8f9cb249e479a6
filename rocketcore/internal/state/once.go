package state

import (
	"encoding/binary"
	"fmt"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/records"
)

// Once makes an Append or a Schedule idempotent. If a record with the key exists, the inner command stores nothing and
// is reported as a duplicate. Otherwise storing the batches creates the record atomically.
type Once struct {
	Key   string
	Note  []byte // stored in the record
	Inner Command
}

// MaxOnceKey and MaxOnceNote limit the sizes of the key and the note.
const (
	MaxOnceKey  = 1 << 10
	MaxOnceNote = 1 << 10
)

// Kind returns the command's kind.
func (*Once) Kind() uint8 { return KindOnce }

func (c *Once) records() int { return c.Inner.records() }

// Bytes returns the command's size without the inner command.
func (c *Once) Bytes() int { return 1 + 2 + len(c.Key) + 2 + len(c.Note) }

// encode writes the kind of the inner command (1), length of the key (2), key, length of the note (2), note, and the
// inner command.
func (c *Once) encode() (head, body []byte) {
	head, body = encode(c.Inner)
	b := make([]byte, 0, c.Bytes()+len(head)+len(body))
	b = fields.AppendText(append(b, c.Inner.Kind()), c.Key)
	b = append(binary.LittleEndian.AppendUint16(b, uint16(len(c.Note))), c.Note...)
	return nil, append(append(b, head...), body...)
}

func (c *Once) decode(head, body []byte) (err error) {
	r := read(head, body)
	kind := r.U8()
	c.Key = r.Text()
	c.Note = r.Bytes(int(r.U16()))
	if r.Failed || c.Key == "" || len(c.Key) > MaxOnceKey || len(c.Note) > MaxOnceNote ||
		kind != KindAppend && kind != KindSchedule {
		return ErrUndecodable
	}
	c.Inner, err = decode(kind, Version, r.Rest, nil)
	return err
}

func (c *Once) stores(r *entryReader) error {
	r.skip(c.Bytes())
	return c.Inner.stores(r)
}

func (c *Once) apply(s *applyContext) any {
	s.skip(c.Bytes())
	s.onceKey = c.Key
	result := c.Inner.apply(s)
	s.onceKey = ""
	if stored, ok := result.(*Appended); ok && !stored.Duplicate {
		once := records.Once{BaseOffset: stored.BaseOffset, Position: stored.Position, Time: stored.Time, Note: c.Note}
		record := once.Encode()
		s.Records.put(c.Key, record)
		s.mixBytes(c.Key)
		s.mix(uint64(checksum(record)), uint64(len(record)))
	}
	return result
}

// done returns the earlier result stored under the key of the current Once, if any.
func (s *applyContext) done() (*Appended, bool) {
	if s.onceKey == "" || s.faults.RepeatOnce {
		return nil, false
	}
	record, ok := s.Records.Get(s.onceKey)
	if !ok {
		return nil, false
	}
	before, _, _ := ReadOnce(record) // a record in another format still marks the key as used
	before.Duplicate = true
	return &before, true
}

// ReadOnce decodes the record of an idempotency key: the location of the append, and the note.
func ReadOnce(record []byte) (Appended, []byte, error) {
	once, ok := records.DecodeOnce(record)
	if !ok {
		return Appended{}, nil, fmt.Errorf("invalid idempotency record of %d bytes: %w", len(record), ErrUndecodable)
	}
	at := Appended{BaseOffset: once.BaseOffset, Position: once.Position, Time: once.Time, Delayed: once.BaseOffset < 0}
	return at, once.Note, nil
}

func (c *Once) describe(d *Description, whole []byte, records bool) {
	d.add("key", c.Key)
	d.add("note", bytesOrNull(c.Note))
	inner := Description{Name: Name(c.Inner.Kind())}
	c.Inner.describe(&inner, whole[c.Bytes():], records)
	d.Parts = append(d.Parts, inner)
}
