package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// Append stores a batch at the end of a queue. It is encoded as AppendHead bytes, the RocketMQ attributes, and the
// batch. Its result is an *Appended.
type Append struct {
	Queue         message.Queue
	Tag           int32 // Java hash of the records' common tag
	HasTag        bool
	LogAppendTime bool // use the log time as the records' timestamp
	Keyless       bool // no record has an indexable key
	Lost          bool // an offline repair has removed the records: the batch is a header and zeros
	Attributes    []byte
	Batch         message.Batch
	// Origin is set only in a Mirror. It is encoded before the attributes, and counted and checksummed with them.
	Origin *Origin
}

// Appended is the result of an append: where the batch was stored.
type Appended struct {
	BaseOffset message.Offset // of the first record; the others follow it
	// Position is the position of the first record; the others follow it. It is 0 for a duplicate from an idempotent
	// producer.
	Position message.Position
	// Time is the log time in ms: RocketMQ's store time, and Kafka's log append time.
	Time int64
	// StartOffset is the queue's first offset when the batch was stored.
	StartOffset message.Offset
	// Delayed indicates that some records are not due yet. BaseOffset is -1 if the first record is one of them.
	Delayed bool
	// Number is the sequence number of a transactional message in the shard. Only HalfMessages.Prepare sets it.
	Number int64
	// Duplicate indicates that the batch was already stored. BaseOffset and Time are those of the original append.
	Duplicate bool
}

// AppendHead is the size of the fixed part: 0 topic, 16 queue number, 20 flags (2), 22 hints (2), 24 tag, 28 length of
// the attributes, 32 CRC-32C of all before it and of the attributes.
const AppendHead = 36

const (
	flagTag     = 1 << 0
	flagLogTime = 1 << 1
	flagLost    = 1 << 2
	flagOrigin  = 1 << 3
)

// hintKeyless lets key indexing skip the batch. Hints are optional: readers ignore unknown ones, and older builds set
// none.
const hintKeyless = 1 << 0

// Kind returns the command's kind.
func (*Append) Kind() uint8 { return KindAppend }

func (a *Append) records() int { return a.Batch.Count() }

// Bytes is the command's size.
func (a *Append) Bytes() int { return AppendHead + a.Origin.bytes() + len(a.Attributes) + len(a.Batch) }

// Propose encodes the command for the log. The batch's CRC has been verified, so the log can reuse it.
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
	b := make([]byte, 0, AppendHead+a.Origin.bytes()+len(a.Attributes))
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
	if a.Origin != nil {
		flags |= flagOrigin
	}
	hints := uint16(0)
	if a.Keyless {
		hints |= hintKeyless
	}
	b = binary.LittleEndian.AppendUint16(b, flags)
	b = binary.LittleEndian.AppendUint16(b, hints)
	b = binary.LittleEndian.AppendUint32(b, uint32(a.Tag))
	b = binary.LittleEndian.AppendUint32(b, uint32(a.Origin.bytes()+len(a.Attributes)))
	b = append(a.Origin.appendTo(b[:AppendHead]), a.Attributes...)
	binary.LittleEndian.PutUint32(b[AppendHead-4:], crc32c.Update(crc32c.Sum(b[:AppendHead-4]), b[AppendHead:]))
	return b
}

// decode parses the command. It may be split anywhere, as long as the fixed part and the batch are each contiguous. The
// batch's header is readable afterwards; its records are not decoded. The log's checksum already covers the bytes, so
// only ReadAppend verifies the head's CRC.
func (a *Append) decode(head, body []byte) error {
	if len(head) < AppendHead {
		return ErrUndecodable
	}
	flags, n := binary.LittleEndian.Uint16(head[20:]), int(binary.LittleEndian.Uint32(head[28:]))
	*a = Append{
		Tag: int32(binary.LittleEndian.Uint32(head[24:])), HasTag: flags&flagTag != 0,
		LogAppendTime: flags&flagLogTime != 0,
		Keyless:       binary.LittleEndian.Uint16(head[22:])&hintKeyless != 0, Lost: flags&flagLost != 0,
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
	if flags&flagOrigin != 0 {
		a.Origin, a.Attributes = cutOrigin(a.Attributes)
		if a.Origin == nil {
			return ErrUndecodable
		}
	}
	if len(a.Attributes) == 0 {
		a.Attributes = nil
	}
	if flags&^(flagTag|flagLogTime|flagLost|flagOrigin) != 0 || len(a.Batch) < message.BatchHeaderBytes {
		return ErrUndecodable
	}
	return nil
}

// ReadAppend parses a contiguous command read from disk and verifies the head's CRC. The caller must verify the batch's
// CRC.
func ReadAppend(b []byte) (a Append, err error) {
	if err := a.decode(b, nil); err != nil {
		return a, err
	}
	crc := crc32c.Update(crc32c.Sum(b[:AppendHead-4]), b[AppendHead:len(b)-len(a.Batch)])
	if crc != binary.LittleEndian.Uint32(b[AppendHead-4:]) {
		return Append{}, ErrUndecodable
	}
	return a, nil
}

// Dated reports whether retention may use the records' own timestamps, which is the case if a Kafka producer set them.
// RocketMQ messages always have attributes, and RocketMQ's retention ignores the born timestamp.
func (a *Append) Dated() bool {
	return !a.LogAppendTime && a.Attributes == nil && a.Batch.MaxTimestamp() >= 0
}

func (a *Append) stores(r *entryReader) error {
	count := a.Batch.Count()
	if !storable(count, r.location.Length) || a.Origin != nil {
		return ErrInvalidBatch
	}
	at, err := r.number(count)
	if err != nil {
		return err
	}
	r.batches = append(r.batches,
		Batch{Command: r.command, At: at, Group: at, Queue: a.Queue, Count: count, Append: a, Location: r.location})
	return nil
}

// storable reports whether a batch fits the index's limits.
func storable(count int, size uint32) bool {
	return count > 0 && count <= message.MaxOrdinal && size <= index.MaxSize
}

// apply stores the batch, unless its queue is unknown or the producer checks reject it.
func (a *Append) apply(s *applyContext) any {
	if err := a.stores(&s.entryReader); err != nil {
		return err
	}
	b := &s.batches[0]
	q := s.Queues.row(a.Queue)
	if q == nil {
		return ErrUnknownQueue
	}
	if rejection := s.offer(q, b, b.Count, q.value.End); rejection != nil {
		return rejection
	}
	e := b.Entry(s.time)
	s.store(q, &e, a.Keyless)
	return s.newResult(Appended{
		BaseOffset: message.Offset(e.Base), Position: b.At, Time: s.time, StartOffset: q.value.Start,
	})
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
	if a.Origin != nil {
		d.Parts = append(d.Parts, a.Origin.describe())
	}
	d.Parts = append(d.Parts, describeBatch(a.Batch, records && !a.Lost))
	if len(a.Attributes) > 0 {
		d.Parts = append(d.Parts, describeAttributes(a.Attributes)...)
	}
}
