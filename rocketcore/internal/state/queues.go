package state

import (
	"encoding/binary"
	"iter"

	"github.com/duolog/duolog/rocketcore/message"
)

// Queue is the state of a queue. It is small and pointer-free, because a shard may have a hundred thousand.
type Queue struct {
	ID         uint64 // never reused
	Opened     uint64 // position of the command that opened it
	Start, End message.Offset
	Bytes      int64 // total size of all batches ever appended
	Trimmed    int64 // the part of Bytes below Start
	MaxTime    int64 // highest record timestamp ever; -1 if there was none
	Scheduled  int64 // batches that are not due yet
	// Evicted is the part that is only in the object store. Tiers checkpoints it.
	Evicted Eviction

	// The fields below are local to the replica.

	// Expiry is a hint for retention: no record expires until the cutoff passes this time. 0 means unknown.
	Expiry int64
	// Compacted is the part that this replica stores in compacted files.
	Compacted Compacted
	// Watched requests a notification when the queue changes; see Effects.Watched.
	Watched bool
	hint    uint32 // index hint for the next batch
}

// Compacted describes the part of a queue that a replica stores in compacted files, and no longer needs in the log.
type Compacted struct {
	Until message.Offset // the files hold the retained records below it; 0 if there are none
	// Before is the original size of all batches below Until, and Left is the size of the files, in bytes. 0 means not
	// known yet.
	Before, Left int64
}

// Logged returns the first offset that is read from the log. A replica that lost its newest checkpoint may have files
// with records that it has not replayed yet.
func (q *Queue) Logged() message.Offset { return max(q.LocalStart(), min(q.Compacted.Until, q.End)) }

// LocalStart returns the first offset on local disks.
func (q *Queue) LocalStart() message.Offset { return max(q.Start, q.Evicted.Until) }

// Kept returns the size of the queue's retained data, in bytes.
func (q *Queue) Kept() int64 { return q.LocalBytes() + max(q.Evicted.Before-q.Trimmed, 0) }

// LocalBytes returns the part of Kept that is on local disks.
func (q *Queue) LocalBytes() int64 {
	gone := max(q.Trimmed, q.Evicted.Before)
	if q.Compacted.Before > gone {
		return q.Bytes - q.Compacted.Before + q.Compacted.Left
	}
	return q.Bytes - gone
}

// Queues is the table of the shard's queues.
type Queues struct{ table[message.Queue, Queue] }

type queueRow = row[message.Queue, Queue]

// Get returns a queue, or nil. The result is valid until the queue is removed, and its replicated fields must not be
// modified.
func (t *Queues) Get(k message.Queue) *Queue { return t.get(k) }

// All yields the queues in no order.
func (t *Queues) All() iter.Seq2[message.Queue, *Queue] { return t.all() }

// ByID returns the queues by ID.
func (t *Queues) ByID() map[uint64]message.Queue {
	ids := make(map[uint64]message.Queue, t.Len())
	for k, q := range t.all() {
		ids[q.ID] = k
	}
	return ids
}

const (
	queueRecord = 'q'
	queueForm   = 8 * 8
)

func newQueues() Queues {
	return Queues{newTable(rowCodec[message.Queue, Queue]{
		kind: queueRecord, key: queueKey, value: encodeQueue, parse: decodeQueue,
		describe: func(k message.Queue, q *Queue) Description {
			return Description{Name: "queue",
				Fields: append(queueFields(k), Field{"id", q.ID}, Field{"opened", q.Opened},
					Field{"start", int64(q.Start)}, Field{"end", int64(q.End)}, Field{"bytes", q.Bytes},
					Field{"trimmed", q.Trimmed},
					Field{"max-time", q.MaxTime}, Field{"parked", q.Scheduled})}
		},
	})}
}

func encodeQueue(q *Queue) []byte {
	b := make([]byte, 0, queueForm)
	for _, v := range [...]uint64{
		q.ID, q.Opened, uint64(q.Start), uint64(q.End), uint64(q.Bytes), uint64(q.Trimmed), uint64(q.MaxTime),
		uint64(q.Scheduled),
	} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return b
}

func decodeQueue(key, value []byte) (k message.Queue, q Queue, err error) {
	if k, err = parseQueueKey(key); err != nil {
		return k, q, err
	}
	if len(value) != queueForm {
		return k, q, ErrRecord
	}
	v := func(i int) uint64 { return binary.LittleEndian.Uint64(value[8*i:]) }
	q = Queue{
		ID: v(0), Opened: v(1), Start: message.Offset(v(2)), End: message.Offset(v(3)), Bytes: int64(v(4)),
		Trimmed: int64(v(5)),
		MaxTime: int64(v(6)), Scheduled: int64(v(7)),
	}
	if q.Start < 0 || q.End < q.Start {
		return k, q, ErrRecord
	}
	return k, q, nil
}

// ReadQueue decodes a checkpoint record if it is a queue's record.
func ReadQueue(key, value []byte) (k message.Queue, q Queue, ok bool, err error) {
	if len(key) == 0 || key[0] != queueRecord {
		return k, q, false, nil
	}
	k, q, err = decodeQueue(key[1:], value)
	return k, q, err == nil, err
}
