package rocketcore

import (
	"slices"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// modelNow is the wall clock of the metamorphic test, ms; record times lie around it.
const modelNow = 1_700_000_000_000

// modelQueue is the expected content of a queue.
type modelQueue struct {
	batches   []modelBatch
	start     message.Offset
	end       message.Offset
	producers map[int64]*modelProducer
}

type modelBatch struct {
	base       message.Offset
	batch      message.Batch
	attributes []byte
	logTime    bool
	tag        int64
	hasTag     bool
	times      []int64
	position   message.Position // in the current run
	storedAt   int64
}

func (b *modelBatch) end() message.Offset { return b.base + message.Offset(len(b.times)) }
func (b *modelBatch) size() int           { return state.AppendHead + len(b.attributes) + len(b.batch) }

func (b *modelBatch) timeOf(i int) int64 {
	if b.logTime {
		return b.storedAt
	}
	return b.times[i]
}

func (b *modelBatch) maxTime() int64 {
	if b.logTime {
		return b.storedAt
	}
	return slices.Max(b.times)
}

// countsFrom returns the time from which retention counts.
func (b *modelBatch) countsFrom() int64 {
	if b.attributes != nil { // written by a RocketMQ client
		return b.storedAt
	}
	return min(b.maxTime(), b.storedAt)
}

// modelProducer is the model of an idempotent producer.
type modelProducer struct {
	epoch  int16
	next   int32
	recent []modelSequence
}

type modelSequence struct {
	first int32
	count int
	base  message.Offset
}

// model is the state that a history should lead to.
type model struct {
	queues   map[message.Queue]*modelQueue
	progress map[state.OffsetKey]CommittedOffset
}

// append returns the expected result of appending a batch.
func (m *model) append(k message.Queue, b modelBatch, at Appended) (message.Offset, bool, error) {
	q := m.queues[k]
	if q == nil {
		return 0, false, ErrUnknownQueue
	}
	if id := b.batch.ProducerID(); id >= 0 {
		base, dup, err := q.produce(id, b.batch)
		if dup || err != nil {
			return base, dup, err
		}
	}
	b.base, b.position, b.storedAt = q.end, at.Position, at.Time
	q.batches = append(q.batches, b)
	q.end = b.end()
	return b.base, false, nil
}

func (q *modelQueue) produce(id int64, b message.Batch) (message.Offset, bool, error) {
	p := q.producers[id]
	epoch, first, count := b.ProducerEpoch(), b.BaseSequence(), b.Count()
	switch {
	case p == nil:
		p = &modelProducer{epoch: epoch}
		q.producers[id] = p
	case epoch < p.epoch:
		return 0, false, ErrInvalidProducerEpoch
	case epoch > p.epoch && first != 0:
		return 0, false, ErrOutOfOrderSequence
	case epoch > p.epoch:
		*p = modelProducer{epoch: epoch}
	default:
		for _, s := range p.recent {
			if s.first == first && s.count == count {
				return s.base, true, nil
			}
		}
		if first != p.next {
			return 0, false, ErrOutOfOrderSequence
		}
	}
	p.recent = append(p.recent, modelSequence{first, count, q.end})
	p.recent = p.recent[max(0, len(p.recent)-5):]
	p.next = first + int32(count)
	return 0, false, nil
}

// retain advances start offsets according to the policies. Each limit stops at the first batch that it retains.
func (m *model) retain(policy func(message.Queue) RetentionPolicy) {
	for k, q := range m.queues {
		p := policy(k)
		kept := int64(0)
		for _, b := range q.live() {
			kept += int64(b.size())
		}
		byAge, bySize := q.start, q.start
		for _, b := range q.live() {
			if p.MaxAge <= 0 || b.countsFrom() >= modelNow-p.MaxAge.Milliseconds() {
				break
			}
			byAge = b.end()
		}
		for _, b := range q.live() {
			kept -= int64(b.size())
			if p.MaxBytes <= 0 || kept < p.MaxBytes {
				break
			}
			bySize = b.end()
		}
		q.start = max(byAge, bySize)
	}
}

// live returns the batches that are at least partly retained.
func (q *modelQueue) live() []modelBatch {
	i := slices.IndexFunc(q.batches, func(b modelBatch) bool { return b.end() > q.start })
	if i < 0 {
		return nil
	}
	return q.batches[i:]
}
