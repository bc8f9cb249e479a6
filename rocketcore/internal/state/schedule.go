package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/rocketcore/message"
)

// Schedule stores delayed batches of one queue. A producer's sequence numbers run through all of them. Batches that are
// already due when the command is applied get their offsets immediately. Its result is an *Appended.
type Schedule struct{ Parts []ScheduledPart }

// ScheduledPart is one batch of a Schedule: an Append and its due time.
type ScheduledPart struct {
	Due    int64  // ms; delivered immediately unless later than the entry's time
	IDHash uint32 // lookup value while it is delayed
	Append Append

	// Offset and Size locate the append in the command. decode sets them.
	Offset, Size uint32
}

// partBytes is the size of a part in the header: due (8), size of its append (4), ID hash (4).
const partBytes = 16

// ScheduleHead returns the size of the header before the appends: number of parts (4), the parts, and a CRC-32C of the
// above (4).
func ScheduleHead(parts int) int { return 4 + parts*partBytes + 4 }

// Kind returns the command's kind.
func (*Schedule) Kind() uint8 { return KindSchedule }

func (c *Schedule) records() int {
	n := 0
	for i := range c.Parts {
		n += c.Parts[i].Append.Batch.Count()
	}
	return n
}

// encode does not copy the batch if there is only one.
func (c *Schedule) encode() (head, body []byte) {
	le := binary.LittleEndian
	head = le.AppendUint32(make([]byte, 0, ScheduleHead(len(c.Parts))+AppendHead), uint32(len(c.Parts)))
	for i := range c.Parts {
		p := &c.Parts[i]
		head = le.AppendUint64(head, uint64(p.Due))
		head = le.AppendUint32(head, uint32(p.Append.Bytes()))
		head = le.AppendUint32(head, p.IDHash)
	}
	head = le.AppendUint32(head, crc32c.Sum(head))
	if len(c.Parts) == 1 {
		a := &c.Parts[0].Append
		return append(head, a.Head()...), a.Batch
	}
	for i := range c.Parts {
		a := &c.Parts[i].Append
		body = append(append(body, a.Head()...), a.Batch...)
	}
	return head, body
}

func (c *Schedule) decode(head, body []byte) error {
	if len(head) == 0 {
		head, body = body, nil
	}
	r := read(head, nil)
	n := r.Count(partBytes)
	c.Parts = make([]ScheduledPart, n)
	offset := uint64(ScheduleHead(n))
	for i := range c.Parts {
		p := &c.Parts[i]
		p.Due = r.I64()
		p.Size = r.U32()
		p.IDHash = r.U32()
		p.Offset = uint32(offset)
		offset += uint64(p.Size)
	}
	crc := r.U32()
	if r.Failed || n == 0 || offset != uint64(len(head)+len(body)) || crc != crc32c.Sum(head[:ScheduleHead(n)-4]) {
		return ErrUndecodable
	}
	if len(r.Rest) == 0 {
		r.Rest, body = body, nil
	}
	if n == 1 {
		return c.Parts[0].Append.decode(r.Rest, body)
	}
	if len(body) > 0 {
		return ErrUndecodable
	}
	for i := range c.Parts {
		p := &c.Parts[i]
		if err := p.Append.decode(r.Bytes(int(p.Size)), nil); err != nil {
			return err
		}
		if p.Append.Queue != c.Parts[0].Append.Queue {
			return ErrUndecodable
		}
	}
	return nil
}

func (c *Schedule) stores(r *entryReader) error {
	for i := range c.Parts {
		if !storable(c.Parts[i].Append.Batch.Count(), c.Parts[i].Size) {
			return ErrInvalidBatch
		}
	}
	count := c.records()
	if count > message.MaxOrdinal {
		return ErrInvalidBatch
	}
	first, err := r.number(count)
	if err != nil {
		return err
	}
	at := first
	for i := range c.Parts {
		p := &c.Parts[i]
		here := r.location
		here.Offset, here.Length = here.Offset+p.Offset, p.Size
		n := p.Append.Batch.Count()
		r.batches = append(r.batches, Batch{
			Command: r.command, At: at, Group: first, Queue: p.Append.Queue, Count: n, Append: &p.Append,
			Location: here, Due: p.Due,
			Waits: p.Due > r.time, IDHash: p.IDHash,
		})
		at += message.Position(n)
	}
	return nil
}

func (c *Schedule) apply(s *applyContext) any {
	if err := c.stores(&s.entryReader); err != nil {
		return err
	}
	first := &s.batches[0]
	row := s.Queues.row(first.Queue)
	if row == nil {
		return ErrUnknownQueue
	}
	q := &row.value
	result := Appended{BaseOffset: -1, Position: first.At, Time: s.time, StartOffset: q.Start}
	if !first.Waits {
		result.BaseOffset = q.End
	}
	if rejection := s.offer(row, first, c.records(), result.BaseOffset); rejection != nil {
		return rejection
	}
	for i := range s.batches {
		b := &s.batches[i]
		if !b.Waits {
			e := b.Entry(s.time)
			s.store(row, &e, false)
			continue
		}
		s.hide(row, b)
		result.Delayed = true
	}
	return s.newResult(result)
}

// hide stores a batch that waits for its due time.
func (s *applyContext) hide(row *queueRow, b *Batch) {
	q := &row.value
	hidden := b.Hidden(q.ID)
	s.Index.Hide(&hidden)
	s.Queues.touch(row)
	q.Scheduled++
	s.Scheduled.count(1)
	s.mix(q.ID, uint64(hidden.Due), hidden.At)
	s.effects.Scheduled = append(s.effects.Scheduled, hidden)
}

func (c *Schedule) describe(d *Description, whole []byte, records bool) {
	for i := range c.Parts {
		p := &c.Parts[i]
		part := Description{Name: "part", Fields: []Field{{"due", p.Due}, {"mark", p.IDHash}, {"bytes", p.Size}}}
		p.Append.describe(&part, whole[p.Offset:p.Offset+p.Size], records)
		d.Parts = append(d.Parts, part)
	}
}
