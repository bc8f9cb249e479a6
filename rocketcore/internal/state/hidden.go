package state

import (
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// A hidden batch is stored but has no offsets yet, so readers of its queue do not see it. It is either scheduled
// (delayed until its due time) or prepared (a transactional message awaiting its producer's decision). The index orders
// hidden batches by due time. Several commands refer to them.

// HiddenKey is the sort key of a hidden batch: due time, then position.
type HiddenKey = index.HiddenKey

// PreparedDue is the due time in the keys of transactional messages, which have none.
const PreparedDue = -1

// HiddenBatch is a command's reference to a hidden batch.
type HiddenBatch struct {
	Due    int64
	At     uint64 // position of its first record
	Queue  uint32 // index in the command's queues
	Count  uint32 // records
	Size   uint32 // of the append command
	Tag    int32
	HasTag bool
}

// Key returns the batch's sort key.
func (b *HiddenBatch) Key() HiddenKey { return HiddenKey{Due: b.Due, At: b.At} }

// QueueID is a queue with its ID, which distinguishes it from a deleted and recreated queue.
type QueueID struct {
	Key message.Queue
	ID  uint64
}

const (
	queueIDBytes     = queueBytes + 8
	hiddenBatchBytes = 36
)

// countHidden returns the total number of records.
func countHidden(batches []HiddenBatch) int {
	n := 0
	for i := range batches {
		n += int(batches[i].Count)
	}
	return n
}

func keyFields(f *fields.Codec, due *int64, at *uint64) {
	fields.Int64(f, due)
	fields.Int64(f, at)
}

// hiddenFields lists the queues of a command, and the hidden batches that refer to them.
func hiddenFields(f *fields.Codec, queues *[]QueueID, batches *[]HiddenBatch) {
	fields.List(f, queues, queueIDBytes, func(q *QueueID) {
		q.Key.Fields(f)
		fields.Int64(f, &q.ID)
	})
	fields.List(f, batches, hiddenBatchBytes, func(b *HiddenBatch) {
		keyFields(f, &b.Due, &b.At)
		fields.Int32(f, &b.Queue, &b.Count, &b.Size)
		fields.Int32(f, &b.Tag)
		f.Flags(4, &b.HasTag)
		f.Require(int(b.Queue) < len(*queues) && b.Size > 0 && storable(int(b.Count), b.Size))
	})
}

// deliver implements stores for commands that deliver hidden batches. The records take new positions, even if their
// batch is rejected.
func (r *entryReader) deliver(queues []QueueID, batches []HiddenBatch) error {
	next := r.next
	for i := range batches {
		next += int(batches[i].Count)
		if next-1 > message.MaxOrdinal {
			return ErrBusy
		}
	}
	for i := range batches {
		b := &batches[i]
		at, _ := r.number(int(b.Count)) // cannot fail: checked above
		to := &queues[b.Queue]
		r.batches = append(r.batches, Batch{
			Command: r.command, At: at, Group: at, Queue: to.Key, Count: int(b.Count), Delivers: b, QueueID: to.ID,
		})
	}
	return nil
}

// deliver assigns offsets to a hidden batch if allowed is set, and returns the queue.
func (s *applyContext) deliver(b *Batch, allowed bool) *Queue {
	row := s.Queues.row(b.Queue)
	if row == nil || row.value.ID != b.QueueID {
		return nil // readers of the log detect this from the queue ID
	}
	if !allowed {
		s.Rejected.add(b.At)
		return nil
	}
	e := b.Entry(s.time)
	ref := b.Ref(row.value.ID, int64(row.value.End))
	s.Index.Refer(&ref)
	s.store(row, &e, false)
	return &row.value
}

// deliverScheduled assigns offsets to a delayed batch if allowed is set.
func (s *applyContext) deliverScheduled(b *Batch, allowed bool) bool {
	dropped := allowed && s.Moves.Of(b.Queue).Phase == Incoming // the source delivers it
	q := s.deliver(b, allowed && !dropped)
	if dropped && s.Queues.Get(b.Queue).ID == b.QueueID {
		s.Queues.change(b.Queue).Scheduled--
		s.Scheduled.count(-1)
		s.effects.Freed += int64(b.Delivers.Size)
	}
	if q == nil {
		return false
	}
	q.Scheduled--
	s.Scheduled.count(-1)
	s.effects.Delivered++
	return true
}

func (d *Description) hidden(queues []QueueID, batches []HiddenBatch) {
	for i := range batches {
		t := &batches[i]
		q := queues[t.Queue]
		d.part("parked", append(append(KeyFields("", t.Key()), queueFields(q.Key)...), Field{"queue-id", q.ID},
			Field{"records", t.Count},
			Field{"bytes", t.Size}, Field{"has-tag", t.HasTag}, Field{"tag-hash", t.Tag})...)
	}
}
