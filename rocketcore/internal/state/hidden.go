package state

import (
	"encoding/binary"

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

func appendKey(b []byte, k HiddenKey) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(k.Due))
	return binary.LittleEndian.AppendUint64(b, k.At)
}

func (r *reader) key() HiddenKey { return HiddenKey{Due: r.I64(), At: r.U64()} }

// appendHidden writes a count (4) of queues, each with its ID (20 + 8), and a count (4) of batches: due (8), position
// (8), queue index (4), records (4), bytes (4), tag (4), 1 if there is a tag (4).
func appendHidden(b []byte, queues []QueueID, batches []HiddenBatch) []byte {
	le := binary.LittleEndian
	b = le.AppendUint32(b, uint32(len(queues)))
	for i := range queues {
		b = le.AppendUint64(appendQueue(b, queues[i].Key), queues[i].ID)
	}
	b = le.AppendUint32(b, uint32(len(batches)))
	for i := range batches {
		t := &batches[i]
		b = appendKey(b, t.Key())
		for _, v := range [...]uint32{t.Queue, t.Count, t.Size, uint32(t.Tag), uint32(flag(t.HasTag))} {
			b = le.AppendUint32(b, v)
		}
	}
	return b
}

func (r *reader) hidden() ([]QueueID, []HiddenBatch) {
	queues := make([]QueueID, r.Count(queueIDBytes))
	for i := range queues {
		queues[i] = QueueID{Key: r.queue(), ID: r.U64()}
	}
	batches := make([]HiddenBatch, r.Count(hiddenBatchBytes))
	for i := range batches {
		k := r.key()
		t := HiddenBatch{Due: k.Due, At: k.At, Queue: r.U32(), Count: r.U32(), Size: r.U32(), Tag: int32(r.U32())}
		hasTag := r.U32()
		t.HasTag = hasTag == 1
		r.Failed = r.Failed || hasTag > 1 || int(t.Queue) >= len(queues) || t.Count == 0 ||
			t.Count > message.MaxOrdinal ||
			t.Size == 0 || t.Size > index.MaxSize
		batches[i] = t
	}
	return queues, batches
}

// deliver implements stores for commands that deliver hidden batches. The records take new positions, even if their
// batch is rejected.
func (r *entryReader) deliver(queues []QueueID, batches []HiddenBatch) error {
	next := r.next
	for i := range batches {
		if next += int(batches[i].Count); next-1 > message.MaxOrdinal {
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
	e, ref := b.Entry(s.time), b.Ref(row.value.ID, int64(row.value.End))
	s.Index.Refer(&ref)
	s.store(row, &e, false)
	return &row.value
}

// deliverScheduled assigns offsets to a delayed batch if allowed is set.
func (s *applyContext) deliverScheduled(b *Batch, allowed bool) bool {
	q := s.deliver(b, allowed)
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
