package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// Append stores a batch at the end of a queue. In the log it is AppendHead bytes, the RocketMQ attributes, and the batch, one after
// another. Its answer is an *Appended.
type Append struct {
	Queue         message.Queue
	Tag           int32 // Java hash of the records' one tag
	HasTag        bool
	LogAppendTime bool // the records' time is the log's
	Keyless       bool // no record has a key by which it can be found
	Lost          bool // an offline repair has removed the records: the batch is a header and zeros
	Attributes    []byte
	Batch         message.Batch
}

// Appended says where a batch was stored.
type Appended struct {
	BaseOffset message.Offset // of the first record; the others follow it
	// Position is that of the first record; the others follow it. It is 0 for the duplicate of an idempotent producer.
	Position message.Position
	// Time is the log's, in ms: RocketMQ's store time, and Kafka's log append time.
	Time int64
	// StartOffset is the queue's first offset when the batch was stored.
	StartOffset message.Offset
	// Delayed says that records wait for their due time. BaseOffset is -1 if the first one does.
	Delayed bool
	// Number is that of a transactional message among those that the shard ever stored; only Store.Prepare gives one.
	Number int64
	// Duplicate says that the batch had been stored before: BaseOffset and Time are those of the first time.
	Duplicate bool
}

// AppendHead is the size of the fixed part: 0 topic, 16 queue number, 20 flags (2), 22 hints (2), 24 tag, 28 length of the
// attributes, 32 CRC-32C of all before it and of the attributes.
const AppendHead = 36

const (
	flagTag     = 1 << 0
	flagLogTime = 1 << 1
	flagLost    = 1 << 2
)

// hintKeyless spares a look into the batch. Who does not know a hint does without; none was given by earlier programs.
const hintKeyless = 1 << 0

// Kind is the command's number.
func (*Append) Kind() uint8 { return KindAppend }

func (a *Append) records() int { return a.Batch.Count() }

// Bytes is the command's size.
func (a *Append) Bytes() int { return AppendHead + len(a.Attributes) + len(a.Batch) }

// Propose gives the command the form in which the log takes it. The batch was checked, so that the log need not look at it.
func (a *Append) Propose() raftlog.Command {
	head, body := a.encode()
	return raftlog.Command{
		Kind: KindAppend, Version: Version, Weight: uint32(a.Batch.Count()), Head: head, Body: body,
		Checked: raftlog.Checked{From: len(body) - len(a.Batch) + message.CRCFrom, CRC: a.Batch.CRC()},
	}
}

func (a *Append) encode() (head, body []byte) {
	head, body = a.Head(), a.Batch
	if len(head) > raftlog.MaxHead {
		body = append(head[AppendHead:], body...)
		head = head[:AppendHead:AppendHead]
	}
	return head, body
}

// Head encodes everything but the batch.
func (a *Append) Head() []byte {
	b := make([]byte, 0, AppendHead+len(a.Attributes))
	b = appendQueue(b, a.Queue)
	flags := uint16(0)
	if a.HasTag {
		flags |= flagTag
	}
	if a.LogAppendTime {
		flags |= flagLogTime
	}
	if a.Lost {
		flags |= flagLost
	}
	hints := uint16(0)
	if a.Keyless {
		hints |= hintKeyless
	}
	b = binary.LittleEndian.AppendUint16(b, flags)
	b = binary.LittleEndian.AppendUint16(b, hints)
	b = binary.LittleEndian.AppendUint32(b, uint32(a.Tag))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(a.Attributes)))
	crc := crc32c.Update(crc32c.Sum(b), a.Attributes)
	b = binary.LittleEndian.AppendUint32(b, crc)
	return append(b, a.Attributes...)
}

// decode reads the command. Where it is cut does not matter, as long as the fixed part is whole and the batch is in one piece. The
// batch's header can be read, its records are not looked at. The log's own checksum covers the bytes, so that of the head is left to
// ReadAppend.
func (a *Append) decode(head, body []byte) error {
	if len(head) < AppendHead {
		return ErrUndecodable
	}
	flags, n := binary.LittleEndian.Uint16(head[20:]), int(binary.LittleEndian.Uint32(head[28:]))
	*a = Append{
		Tag: int32(binary.LittleEndian.Uint32(head[24:])), HasTag: flags&flagTag != 0, LogAppendTime: flags&flagLogTime != 0,
		Keyless: binary.LittleEndian.Uint16(head[22:])&hintKeyless != 0, Lost: flags&flagLost != 0,
	}
	copy(a.Queue.Topic[:], head)
	a.Queue.Number = int32(binary.LittleEndian.Uint32(head[16:]))
	rest := head[AppendHead:]
	switch {
	case len(rest) == 0 && len(body) >= n:
		a.Attributes, a.Batch = body[:n:n], body[n:]
	case len(body) == 0 && len(rest) >= n:
		a.Attributes, a.Batch = rest[:n:n], rest[n:]
	case len(rest) == n:
		a.Attributes, a.Batch = rest, body
	default:
		return ErrUndecodable
	}
	if len(a.Attributes) == 0 {
		a.Attributes = nil
	}
	if flags&^(flagTag|flagLogTime|flagLost) != 0 || len(a.Batch) < message.BatchHeaderBytes {
		return ErrUndecodable
	}
	return nil
}

// ReadAppend reads a command that comes from a disk in one piece, and checks the head's CRC. The batch's own is the
// caller's to check.
func ReadAppend(b []byte) (a Append, err error) {
	if err := a.decode(b, nil); err != nil {
		return a, err
	}
	crc := crc32c.Update(crc32c.Sum(b[:AppendHead-4]), a.Attributes)
	if crc != binary.LittleEndian.Uint32(b[AppendHead-4:]) {
		return Append{}, ErrUndecodable
	}
	return a, nil
}

// Dated says that retention may go by the records' own times: they come from a Kafka producer that gave them some. Messages of
// RocketMQ's clients all have attributes, and a RocketMQ broker never asks when a message was born.
func (a *Append) Dated() bool {
	return !a.LogAppendTime && a.Attributes == nil && a.Batch.MaxTimestamp() >= 0
}

func (a *Append) stores(r *reading) error {
	count := a.Batch.Count()
	if !storable(count, r.place.Length) {
		return ErrInvalidBatch
	}
	at, err := r.number(count)
	if err != nil {
		return err
	}
	r.batches = append(r.batches, Batch{Command: r.command, At: at, Group: at, Queue: a.Queue, Count: count, Append: a, Place: r.place})
	return nil
}

// storable says that the index can describe a batch.
func storable(count int, size uint32) bool {
	return count > 0 && count <= message.MaxOrdinal && size <= index.MaxSize
}

// apply stores the batch, unless its queue is unknown or its producer must not.
func (a *Append) apply(s *applying) any {
	if err := a.stores(&s.reading); err != nil {
		return err
	}
	b := &s.batches[0]
	q := s.Queues.row(a.Queue)
	if q == nil {
		return ErrUnknownQueue
	}
	if refusal := s.offer(q, b, b.Count, q.value.End); refusal != nil {
		return refusal
	}
	e := b.Entry(s.time)
	s.store(q, &e, a.Keyless)
	return s.answer(Appended{BaseOffset: message.Offset(e.Base), Position: b.At, Time: s.time, StartOffset: q.value.Start})
}

func (a *Append) describe(d *Description, whole []byte, records bool) {
	_, sound := ReadAppend(whole)
	d.Fields = append(d.Fields, queueFields(a.Queue)...)
	d.add("has-tag", a.HasTag)
	d.add("tag-hash", a.Tag)
	d.add("log-append-time", a.LogAppendTime)
	d.add("keyless", a.Keyless)
	d.add("beside", len(a.Attributes))
	d.add("crc-ok", sound == nil)
	if a.Lost {
		d.add("lost", true)
	}
	d.Parts = append(d.Parts, describeBatch(a.Batch, records && !a.Lost))
	if len(a.Attributes) > 0 {
		d.Parts = append(d.Parts, describeAttributes(a.Attributes)...)
	}
}
