package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// EndTransaction ends a producer's transaction in queues by appending a control batch to each. Its result is an Ended.
type EndTransaction struct {
	// Term is this shard's coordinator epoch when it got the request. In any other epoch the command is rejected,
	// because the producer may have begun another transaction since.
	Term             uint64
	ProducerID       int64
	ProducerEpoch    int16
	CoordinatorEpoch int32
	Commit           bool
	// Bumped indicates that the epoch is the producer's next epoch rather than the transaction's.
	Bumped bool
	Queues []EndedQueue
}

// EndedQueue is one queue of an EndTransaction.
type EndedQueue struct {
	// Begun is the transaction's first offset in the queue as seen by the proposer, or -1 if it has none. With it, the
	// log alone determines which records were committed or aborted.
	Begun message.Offset
	// Marker is the control batch. All markers have the same size.
	Marker Append
}

// Ended holds one error per queue, which is nil if the transaction was ended there.
type Ended []error

// endHead is the size of the header before the queues: 0 term (8), 8 producer ID (8), 16 producer epoch (2), 18 flags
// (2; bit 0: commit, bit 1: bumped), 20 coordinator epoch (4), 24 size of each append (4), 28 number of queues (4). It
// is followed by the first offset in each queue (8), a CRC-32C of the above (4), and the appends.
const endHead = 32

const (
	flagCommit = 1 << 0
	flagBumped = 1 << 1
)

// Kind returns the command's kind.
func (*EndTransaction) Kind() uint8 { return KindEndTransaction }

func (c *EndTransaction) records() int { return len(c.Queues) }

func (c *EndTransaction) encode() (head, body []byte) {
	le := binary.LittleEndian
	size := c.Queues[0].Marker.Bytes()
	b := make([]byte, 0, c.offset(0, 0)+uint32(len(c.Queues)*size))
	b = le.AppendUint64(b, c.Term)
	b = le.AppendUint64(b, uint64(c.ProducerID))
	b = le.AppendUint16(b, uint16(c.ProducerEpoch))
	b = le.AppendUint16(b, uint16(flag(c.Commit))*flagCommit|uint16(flag(c.Bumped))*flagBumped)
	b = le.AppendUint32(b, uint32(c.CoordinatorEpoch))
	b = le.AppendUint32(b, uint32(size))
	b = le.AppendUint32(b, uint32(len(c.Queues)))
	for i := range c.Queues {
		b = le.AppendUint64(b, uint64(c.Queues[i].Begun))
	}
	b = le.AppendUint32(b, crc32c.Sum(b))
	for i := range c.Queues {
		b = append(append(b, c.Queues[i].Marker.Head()...), c.Queues[i].Marker.Batch...)
	}
	return nil, b
}

// offset returns the byte offset of the i-th append in the command.
func (c *EndTransaction) offset(i int, size uint32) uint32 {
	return endHead + uint32(len(c.Queues))*8 + 4 + uint32(i)*size
}

func (c *EndTransaction) decode(head, body []byte) error {
	whole := join(head, body)
	r := read(whole, nil)
	c.Term = r.U64()
	c.ProducerID = r.I64()
	c.ProducerEpoch = int16(r.U16())
	flags := r.U16()
	c.Commit, c.Bumped = flags&flagCommit != 0, flags&flagBumped != 0
	c.CoordinatorEpoch = int32(r.U32())
	size := r.U32()
	c.Queues = make([]EndedQueue, r.Count(8))
	for i := range c.Queues {
		c.Queues[i].Begun = message.Offset(r.I64())
	}
	crc := r.U32()
	if r.Failed || flags&^(flagCommit|flagBumped) != 0 || len(c.Queues) == 0 ||
		uint64(len(r.Rest)) != uint64(size)*uint64(len(c.Queues)) ||
		crc != crc32c.Sum(whole[:c.offset(0, 0)-4]) {
		return ErrUndecodable
	}
	for i := range c.Queues {
		if err := c.Queues[i].Marker.decode(r.Bytes(int(size)), nil); err != nil {
			return err
		}
	}
	return nil
}

func (c *EndTransaction) stores(r *entryReader) error {
	for i := range c.Queues {
		if c.Queues[i].Marker.Batch.Count() != 1 {
			return ErrInvalidBatch
		}
	}
	if r.next+len(c.Queues)-1 > message.MaxOrdinal {
		return ErrBusy
	}
	endings := make([]index.Ending, len(c.Queues))
	for i := range c.Queues {
		q := &c.Queues[i]
		at, _ := r.number(1) // cannot fail: checked above
		endings[i] = index.Ending{First: int64(q.Begun), Producer: c.ProducerID, At: uint64(at), Aborted: !c.Commit}
		here := r.location
		size := uint32(q.Marker.Bytes())
		here.Offset, here.Length = here.Offset+c.offset(i, size), size
		r.batches = append(r.batches, Batch{
			Command: r.command, At: at, Group: at, Queue: q.Marker.Queue, Count: 1, Append: &q.Marker, Location: here,
		})
		if q.Begun >= 0 {
			r.batches[len(r.batches)-1].Ends = &endings[i]
		}
	}
	return nil
}

func (c *EndTransaction) apply(s *applyContext) any {
	if err := c.stores(&s.entryReader); err != nil {
		return err
	}
	if c.Term != s.epoch() {
		for i := range s.batches {
			s.Rejected.add(s.batches[i].At)
		}
		s.effects.Rejected += len(s.batches)
		return ErrNotLeader
	}
	out := make(Ended, len(c.Queues))
	for i := range c.Queues {
		out[i] = c.end(s, i)
	}
	return out
}

func (c *EndTransaction) end(s *applyContext, i int) error {
	b := &s.batches[i]
	row := s.Queues.row(b.Queue)
	if row == nil {
		return ErrUnknownQueue
	}
	if err := s.writable(b.Queue); err != nil {
		s.reject(b)
		return err
	}
	q := &row.value
	fresh, err := s.Producers.end(ProducerKey{Queue: q.ID, ID: c.ProducerID}, c, c.Queues[i].Begun, s.time, b.At)
	if !fresh {
		s.Rejected.add(b.At)
		s.effects.Rejected++
	}
	if err != nil {
		return err
	}
	s.mix(q.ID, uint64(c.ProducerID), uint64(c.ProducerEpoch), uint64(c.CoordinatorEpoch), uint64(flag(fresh)))
	if !fresh {
		s.effects.Duplicates++
		return nil
	}
	e := b.Entry(s.time)
	s.store(row, &e, true)
	if b.Ends == nil {
		return nil
	}
	ending := b.Ending(q.ID, e.Base)
	ending.Aborted = ending.Aborted && !s.faults.ForgetAborted
	s.Index.End(&ending)
	if c.Commit {
		s.effects.Committed++
	} else {
		s.effects.Aborted++
	}
	return nil
}

func (c *EndTransaction) describe(d *Description, whole []byte, records bool) {
	d.Fields = append(d.Fields, Field{"term", c.Term}, Field{"producer", c.ProducerID},
		Field{"producer-epoch", c.ProducerEpoch}, Field{"coordinator-epoch", c.CoordinatorEpoch},
		Field{"commit", c.Commit}, Field{"bumped", c.Bumped})
	for i := range c.Queues {
		q := &c.Queues[i]
		part := Description{Name: "marker", Fields: []Field{{"transaction-start", int64(q.Begun)}}}
		size := uint32(q.Marker.Bytes())
		at := c.offset(i, size)
		q.Marker.describe(&part, whole[at:at+size], records)
		d.Parts = append(d.Parts, part)
	}
}
