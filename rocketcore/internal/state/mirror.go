package state

import (
	"encoding/binary"
	"math"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// Mirror stores a batch of another log at its original offset. It is encoded as its append, which has an Origin. It is
// rejected unless the queue is mirrored in the origin's generation and ends at the origin's base offset, so a repeated
// or outdated command has no effect. Its result is nil or an error.
//
// Empty batches fill the gaps of the source, so the offsets in the index are contiguous as in any other queue.
type Mirror struct{ Append Append }

// Origin describes a mirrored batch at its source. It is part of the append, so that it is read with the batch.
type Origin struct {
	Generation uint64 // 0 only in a command that an offline repair has written
	Base       message.Offset
	Span       int // offsets that the batch covers
	// Begun is the first offset of the transaction that the batch ends, or -1. Commit is the outcome.
	Begun  message.Offset
	Commit bool
	Time   int64 // store time, ms; never decreases within a queue
	Epoch  int32 // leader epoch, or -1
	// Due and Prepared are set if the batch was delivered as a delayed or a transactional message.
	Due      int64
	Prepared bool
}

const (
	originBytes = 5*8 + 4 + 4

	// The flags share a word with the span.
	originCommit   = 1 << 24
	originPrepared = 1 << 25
)

func (o *Origin) bytes() int {
	if o == nil {
		return 0
	}
	return originBytes
}

// appendTo writes generation, base offset, begun, time and due time (8 each), epoch (4), and span and flags (4).
func (o *Origin) appendTo(b []byte) []byte {
	if o == nil {
		return b
	}
	le := binary.LittleEndian
	for _, v := range [...]uint64{o.Generation, uint64(o.Base), uint64(o.Begun), uint64(o.Time), uint64(o.Due)} {
		b = le.AppendUint64(b, v)
	}
	word := uint32(o.Span) | uint32(flag(o.Commit))*originCommit | uint32(flag(o.Prepared))*originPrepared
	return le.AppendUint32(le.AppendUint32(b, uint32(o.Epoch)), word)
}

// cutOrigin parses the origin at the start of b. It returns nil if the origin is malformed.
func cutOrigin(b []byte) (o *Origin, rest []byte) {
	r := fields.Reader{Rest: b}
	o = &Origin{
		Generation: r.U64(), Base: message.Offset(r.I64()), Begun: message.Offset(r.I64()), Time: r.I64(), Due: r.I64(),
		Epoch: int32(r.U32()),
	}
	word := r.U32()
	o.Span = int(word & (originCommit - 1))
	o.Commit = word&originCommit != 0
	o.Prepared = word&originPrepared != 0
	if r.Failed || word >= originPrepared<<1 || o.Base < 0 || o.Base > math.MaxInt64-originCommit || o.Begun >= o.Base {
		return nil, nil
	}
	return o, r.Rest
}

func (o *Origin) describe() Description {
	return Description{Name: "origin", Fields: []Field{
		{"generation", o.Generation}, {"base-offset", int64(o.Base)}, {"span", o.Span},
		{"transaction-start", int64(o.Begun)}, {"commit", o.Commit}, {"time", o.Time}, {"leader-epoch", o.Epoch},
		{"due", o.Due}, {"prepared", o.Prepared},
	}}
}

// Kind returns the command's kind.
func (*Mirror) Kind() uint8 { return KindMirror }

func (c *Mirror) records() int { return c.Append.Origin.Span }

// Propose encodes the command for the log, which reuses the batch's verified CRC.
func (c *Mirror) Propose() raftlog.Command {
	cmd := c.Append.Propose()
	cmd.Kind, cmd.Weight = KindMirror, uint32(c.records())
	return cmd
}

func (c *Mirror) encode() (head, body []byte) { return c.Append.encode() }

func (c *Mirror) decode(head, body []byte) error {
	if len(head) == 0 {
		head, body = body, nil
	}
	if c.Append.decode(head, body) != nil || c.Append.Origin == nil {
		return ErrUndecodable
	}
	return nil
}

func (c *Mirror) stores(r *entryReader) error {
	a, o := &c.Append, c.Append.Origin
	if !storable(o.Span, r.location.Length) {
		return ErrInvalidBatch
	}
	at, err := r.number(o.Span)
	if err != nil {
		return err
	}
	b := Batch{Command: r.command, At: at, Group: at, Queue: a.Queue, Count: o.Span, Append: a, Location: r.location}
	if o.Begun >= 0 {
		b.Ends = &index.Ending{
			First: int64(o.Begun), Producer: a.Batch.ProducerID(), At: uint64(at), Aborted: !o.Commit,
		}
	}
	r.batches = append(r.batches, b)
	return nil
}

func (c *Mirror) apply(s *applyContext) any {
	if err := c.stores(&s.entryReader); err != nil {
		return err
	}
	b, o := &s.batches[0], c.Append.Origin
	row := s.Queues.row(b.Queue)
	if row == nil {
		return ErrUnknownQueue
	}
	q := &row.value
	err := ErrStaleMirror
	if m := s.Mirrors.get(b.Queue); m != nil && m.Active && o.Base == q.End &&
		(o.Generation == m.Generation || o.Generation == 0) {
		err = s.followTransaction(q, b)
	}
	if err != nil {
		s.reject(b)
		return err
	}
	s.Mirrors.change(b.Queue).note(o, q.Start)
	s.mix(uint64(o.Time), uint64(o.Epoch), uint64(o.Begun))
	e := b.Entry(s.time)
	s.store(row, &e, c.Append.Keyless)
	s.effects.Records -= o.Span - c.Append.Batch.Count()
	if b.Ends != nil {
		ending := b.Ending(q.ID, e.Base)
		s.Index.End(&ending)
	}
	return nil
}

// followTransaction opens or ends the transaction of a mirrored batch. Open transactions are the only producer state
// of a mirror: sequence numbers have gaps after compaction, and producer IDs belong to the source.
func (s *applyContext) followTransaction(q *Queue, b *Batch) error {
	batch := b.Append.Batch
	if b.Ends == nil && (!batch.IsTransactional() || batch.IsControl()) {
		return nil
	}
	k := ProducerKey{Queue: q.ID, ID: batch.ProducerID()}
	switch r := s.Producers.row(k); {
	case b.Ends != nil && r != nil:
		s.Producers.forget(r)
	case b.Ends == nil && r == nil:
		sent := sentBatch{
			epoch: batch.ProducerEpoch(), first: batch.BaseSequence(), count: b.Count,
			in: membership{transactional: true, Verification: Verification{Term: s.term}},
		}
		return s.Producers.addProducer(k, sent, int64(q.End), s.time, uint64(b.At))
	}
	return nil
}

func (c *Mirror) describe(d *Description, whole []byte, records bool) {
	c.Append.describe(d, whole, records)
}
