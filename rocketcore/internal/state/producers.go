package state

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// ProducerKey names an idempotent producer in a queue.
type ProducerKey struct {
	Queue uint64
	ID    int64
}

// Producer is the state of an idempotent producer in a queue.
type Producer struct {
	Last  int64  // log time of its last batch, ms
	at    uint64 // position of its last batch; gives a total order
	Epoch int16
	count uint8
	known [knownBatches]knownBatch // oldest first
	transactions
}

// knownBatches is the number of batches per producer kept for duplicate detection: the maximum that Kafka producers
// have in flight.
const knownBatches = 5

type knownBatch struct {
	first, last int32 // sequences
	base, time  int64 // base offset and log time
}

// LastSequence returns the sequence number of the producer's last record, or -1 if it has written none in its current
// epoch.
func (p *Producer) LastSequence() int32 {
	if p.count == 0 {
		return -1
	}
	return p.known[p.count-1].last
}

// DefaultProducers is the number of producers above which a shard evicts the longest-idle one, as if it had expired. It
// affects the result of appends, so all replicas must use the same value.
const DefaultProducers = 1 << 20

// Producers is the table of idempotent producers of all queues.
type Producers struct {
	table[ProducerKey, Producer]
	limit  int
	idle   chain            // producers without an open transaction, longest idle first
	open   map[uint64]chain // producers with one, by queue ID, oldest transaction first
	opened int              // total number in open
}

type producerRow = row[ProducerKey, Producer]

const (
	producerForm = 8 + 8 + 2 + 1
	knownForm    = 4 + 4 + 8 + 8
)

func newProducers(limit int) Producers {
	return Producers{limit: limit, open: map[uint64]chain{}, table: newTable(rowCodec[ProducerKey, Producer]{
		kind: 'p',
		key: func(b []byte, k ProducerKey) []byte {
			return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, k.Queue), uint64(k.ID))
		},
		value: encodeProducer, parse: decodeProducer, describe: describeProducer,
	})}
}

func encodeProducer(p *Producer) []byte {
	le := binary.LittleEndian
	b := make([]byte, 0, producerForm+int(p.count)*knownForm+transactionsForm)
	b = le.AppendUint64(b, p.at)
	b = le.AppendUint64(b, uint64(p.Last))
	b = le.AppendUint16(b, uint16(p.Epoch))
	b = append(b, p.count)
	for _, x := range p.known[:p.count] {
		b = le.AppendUint32(b, uint32(x.first))
		b = le.AppendUint32(b, uint32(x.last))
		b = le.AppendUint64(b, uint64(x.base))
		b = le.AppendUint64(b, uint64(x.time))
	}
	return p.transactions.encode(b)
}

func decodeProducer(key, value []byte) (k ProducerKey, p Producer, err error) {
	if len(key) != 16 || len(value) < producerForm || value[18] > knownBatches ||
		len(value) < producerForm+int(value[18])*knownForm {
		return k, p, ErrRecord
	}
	le := binary.LittleEndian
	k = ProducerKey{Queue: binary.BigEndian.Uint64(key), ID: int64(binary.BigEndian.Uint64(key[8:]))}
	p = Producer{
		at: le.Uint64(value), Last: int64(le.Uint64(value[8:])), Epoch: int16(le.Uint16(value[16:])), count: value[18],
	}
	for i := range int(p.count) {
		b := value[producerForm+i*knownForm:]
		p.known[i] = knownBatch{
			int32(le.Uint32(b)), int32(le.Uint32(b[4:])), int64(le.Uint64(b[8:])), int64(le.Uint64(b[16:])),
		}
	}
	p.transactions, err = decodeTransactions(value[producerForm+int(p.count)*knownForm:])
	if p.count == 0 && p.ended == 0 {
		err = ErrRecord
	}
	return k, p, err
}

func describeProducer(k ProducerKey, p *Producer) Description {
	d := Description{Name: "producer", Fields: []Field{
		{"queue-id", k.Queue}, {"producer", k.ID}, {"epoch", p.Epoch}, {"last", p.Last},
		{"position", message.Position(p.at).String()},
	}}
	if p.transactions != noTransactions {
		d.Fields = append(d.Fields, Field{"transaction-start", int64(p.Begun)},
			Field{"coordinator-epoch", p.CoordinatorEpoch}, Field{"ended-by", p.ended})
	}
	for _, b := range p.known[:p.count] {
		d.part("batch", Field{"first-sequence", b.first}, Field{"last-sequence", b.last}, Field{"base-offset", b.base},
			Field{"time", b.time})
	}
	return d
}

// restored rebuilds the producers' lists.
func (t *Producers) restored() {
	var silent, open []*producerRow
	for _, rowID := range t.rowIDs {
		if r := t.at(rowID); r.value.Begun >= 0 {
			open = append(open, r)
		} else {
			silent = append(silent, r)
		}
	}
	slices.SortFunc(silent, func(a, b *producerRow) int { return cmp.Compare(a.value.at, b.value.at) })
	for _, r := range silent {
		t.link(&t.idle, r)
	}
	slices.SortFunc(open, func(a, b *producerRow) int { return cmp.Compare(a.value.Begun, b.value.Begun) })
	for _, r := range open {
		t.linkOpen(r)
	}
}

// checkProducer classifies a batch of an idempotent producer as new (nil, nil), a duplicate, or an error.
func (s *applyContext) checkProducer(q *queueRow, b *Batch, count int, base message.Offset) (*Appended, error) {
	header := b.Append.Batch
	id := header.ProducerID()
	if id == UnknownProducer && b.Append.Lost {
		s.Producers.forgetIdle(q.value.ID)
	}
	if id < 0 || s.faults.ForgetProducers {
		return nil, nil
	}
	sent := sentBatch{epoch: header.ProducerEpoch(), first: header.BaseSequence(), count: count}
	if !s.verified.holds(s.epoch()) {
		return nil, ErrNotLeader
	}
	if header.IsTransactional() {
		sent.in = membership{transactional: true, Verification: s.verified}
	}
	before, err := s.Producers.offer(ProducerKey{Queue: q.value.ID, ID: id}, sent, int64(base), s.time, uint64(b.At))
	if err != nil {
		return nil, err
	}
	if before != nil {
		return &Appended{BaseOffset: message.Offset(before.base), Time: before.time, StartOffset: q.value.Start,
			Duplicate: true}, nil
	}
	s.mix(uint64(id), uint64(sent.epoch), uint64(sent.first))
	return nil, nil
}

// sentBatch holds the producer fields of a batch.
type sentBatch struct {
	epoch int16
	first int32 // sequence of the first record
	count int   // records, at least 1
	in    membership
}

// last returns the sequence number of the batch's last record. 2147483647 wraps to 0.
func (b sentBatch) last() int32 { return int32((int64(b.first) + int64(b.count) - 1) & math.MaxInt32) }

// offer checks a batch that would be stored at offset base, at a log time and position. Positions must increase from
// call to call. It returns the original append of a duplicate, or an error if the batch is rejected. Only an accepted
// batch changes the table.
func (t *Producers) offer(k ProducerKey, b sentBatch, base, time int64, at uint64) (*knownBatch, error) {
	r := t.row(k)
	if r == nil {
		return nil, t.addProducer(k, b, base, time, at)
	}
	p := &r.value
	switch {
	case b.epoch < p.Epoch:
		return nil, ErrInvalidProducerEpoch
	case b.epoch > p.Epoch:
		if b.first != 0 {
			return nil, ErrOutOfOrderSequence
		}
	default:
		for i := range p.known[:p.count] {
			if old := &p.known[i]; old.first == b.first && old.last == b.last() {
				return old, nil
			}
		}
		if b.first != int32((int64(p.LastSequence())+1)&math.MaxInt32) {
			return nil, ErrOutOfOrderSequence
		}
	}
	if err := b.in.check(p, b.epoch); err != nil {
		return nil, err
	}
	t.touch(r)
	if b.epoch > p.Epoch {
		p.Epoch, p.count = b.epoch, 0
	}
	p.add(knownBatch{b.first, b.last(), base, time})
	p.Last, p.at = time, at
	switch {
	case p.Begun >= 0: // keeps its position in the open list
	case b.in.transactional:
		t.unlink(&t.idle, r)
		p.Begun = message.Offset(base)
		t.linkOpen(r)
	default:
		t.unlink(&t.idle, r)
		t.link(&t.idle, r)
	}
	return nil, nil
}

// addProducer accepts the first batch of an unknown producer with any sequence number, because expiry and deletion
// remove producer state without the client's knowledge.
func (t *Producers) addProducer(k ProducerKey, b sentBatch, base, time int64, at uint64) error {
	p := Producer{Last: time, at: at, Epoch: b.epoch, transactions: noTransactions}
	if err := b.in.check(&p, b.epoch); err != nil {
		return err
	}
	if b.in.Strict && b.first != 0 {
		return ErrOutOfOrderSequence
	}
	if !t.ensureCapacity() {
		return ErrTooManyTransactions
	}
	p.add(knownBatch{b.first, b.last(), base, time})
	if !b.in.transactional {
		t.link(&t.idle, t.add(k, p))
		return nil
	}
	p.Begun = message.Offset(base)
	t.linkOpen(t.add(k, p))
	return nil
}

// ensureCapacity evicts the longest-idle producer if the table is full. It fails if all producers have open
// transactions.
func (t *Producers) ensureCapacity() bool {
	if t.Len() < t.limit {
		return true
	}
	r := t.first(&t.idle)
	if r != nil {
		t.forget(r)
	}
	return r != nil
}

func (p *Producer) add(b knownBatch) {
	if p.count == knownBatches {
		copy(p.known[:], p.known[1:])
		p.count--
	}
	p.known[p.count] = b
	p.count++
}

func (t *Producers) forget(r *producerRow) {
	if r.value.Begun >= 0 {
		t.unlinkOpen(r)
	} else {
		t.unlink(&t.idle, r)
	}
	t.remove(r.key)
}

// expire removes the producers whose last batch is older than before, and returns their number. It visits only those.
// Producers with an open transaction are kept.
func (t *Producers) expire(before int64) (n int) {
	for r := t.first(&t.idle); r != nil && r.value.Last < before; r = t.first(&t.idle) {
		t.forget(r)
		n++
	}
	return n
}

// deleteQueues removes the producers of deleted queues. It scans all producers.
func (t *Producers) deleteQueues(gone map[uint64]bool) {
	for r := t.first(&t.idle); r != nil; {
		next := t.next(r)
		if gone[r.key.Queue] {
			t.forget(r)
		}
		r = next
	}
	for id := range gone {
		for c, open := t.open[id]; open; c, open = t.open[id] {
			t.forget(t.first(&c))
		}
	}
}

// Oldest returns the log time of the last batch of the longest-idle producer.
func (t *Producers) Oldest() (int64, bool) {
	if r := t.first(&t.idle); r != nil {
		return r.value.Last, true
	}
	return 0, false
}
