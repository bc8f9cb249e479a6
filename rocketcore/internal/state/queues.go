package state

import (
	"encoding/binary"
	"iter"

	"github.com/duolog/duolog/rocketcore/message"
)

// Queue is what the shard knows of a queue. It has no pointers and stays small: there may be a hundred thousand.
type Queue struct {
	ID         uint64 // its number, which no other queue ever gets
	Opened     uint64 // position of the command that opened it
	Start, End message.Offset
	Bytes      int64 // of all batches, ever
	Trimmed    int64 // of those, below Start
	MaxTime    int64 // greatest record time ever, -1 if there was none
	Scheduled  int64 // batches that wait for their time

	// What follows is no state.

	// Expiry is a hint for retention: nothing goes by its age until the cutoff has passed this time. 0: not known.
	Expiry int64
	// Compacted is the part that this replica has in files of the queue's own.
	Compacted Compacted
	// Watched asks for a word when the queue changes; see Effects.Watched.
	Watched bool
	hint    uint32 // of the index, for the next batch
}

// Compacted says what a replica has of a queue in files of the queue's own. The log need not have it.
type Compacted struct {
	Until message.Offset // the files have what is kept below it; 0: there are none
	// Before is what all batches below Until took in the log, ever, in bytes, and Left what the files have. 0: not known yet.
	Before, Left int64
}

// Logged is the first offset that is read from the log. A replica that lost its newest checkpoint may have files of records that it has not
// applied again yet.
func (q *Queue) Logged() message.Offset { return max(q.Start, min(q.Compacted.Until, q.End)) }

// Kept is how many bytes the queue takes.
func (q *Queue) Kept() int64 {
	if q.Compacted.Before > q.Trimmed {
		return q.Bytes - q.Compacted.Before + q.Compacted.Left
	}
	return q.Bytes - q.Trimmed
}

// Queues are the queues that the shard holds.
type Queues struct{ table[message.Queue, Queue] }

type queueRow = row[message.Queue, Queue]

// Get returns a queue, nil if there is none. It is valid until the queue is removed, and its state must not be changed.
func (t *Queues) Get(k message.Queue) *Queue { return t.get(k) }

// All yields the queues in no order.
func (t *Queues) All() iter.Seq2[message.Queue, *Queue] { return t.all() }

// ByID returns the queues by their numbers.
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
	return Queues{newTable(form[message.Queue, Queue]{
		kind: queueRecord, key: queueKey, value: encodeQueue, parse: decodeQueue,
		split: func(k message.Queue) (message.Queue, int) {
			number := uint32(k.Number) // a command may name a negative one
			return message.Queue{Topic: k.Topic, Number: int32(number / pageKeys)}, int(number % pageKeys)
		},
		describe: func(k message.Queue, q *Queue) Description {
			return Description{Name: "queue", Fields: append(queueFields(k), Field{"id", q.ID}, Field{"opened", q.Opened},
				Field{"start", int64(q.Start)}, Field{"end", int64(q.End)}, Field{"bytes", q.Bytes}, Field{"trimmed", q.Trimmed},
				Field{"max-time", q.MaxTime}, Field{"parked", q.Scheduled})}
		},
	})}
}

func encodeQueue(q *Queue) []byte {
	b := make([]byte, 0, queueForm)
	for _, v := range [...]uint64{
		q.ID, q.Opened, uint64(q.Start), uint64(q.End), uint64(q.Bytes), uint64(q.Trimmed), uint64(q.MaxTime), uint64(q.Scheduled),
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
		ID: v(0), Opened: v(1), Start: message.Offset(v(2)), End: message.Offset(v(3)), Bytes: int64(v(4)), Trimmed: int64(v(5)),
		MaxTime: int64(v(6)), Scheduled: int64(v(7)),
	}
	if q.Start < 0 || q.End < q.Start {
		return k, q, ErrRecord
	}
	return k, q, nil
}

// ReadQueue reads a checkpoint's record if it is that of a queue.
func ReadQueue(key, value []byte) (k message.Queue, q Queue, ok bool, err error) {
	if len(key) == 0 || key[0] != queueRecord {
		return k, q, false, nil
	}
	k, q, err = decodeQueue(key[1:], value)
	return k, q, err == nil, err
}
