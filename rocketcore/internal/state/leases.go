package state

import (
	"cmp"
	"container/heap"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// LeasedQueue is a group's lease state in a queue. Every record below Next was acquired or skipped, and is acknowledged
// unless it has a Lease. Memory is therefore proportional to the unacknowledged records, however far apart they are.
type LeasedQueue struct {
	ID       uint64 // unique among leased queues and queues
	Next     message.Offset
	Acquired int64 // log time of the last acquisition, ms
	// Attempt and Holder identify the latest acquisition. Attempt may be 0.
	Attempt, Holder uint64

	// Derived from the leases.
	leases chain    // in order of offsets
	due    []uint32 // row IDs of the leases, a heap by Until
}

// Lease is an unacknowledged record of a group. It is held by a member, awaits redelivery, or waits for its message
// group.
type Lease struct {
	Until    int64  // log time from which it can be acquired again, ms
	Since    int64  // log time of the last acquisition
	Holder   uint64 // current or last holder; 0 if released
	Attempt  uint64 // Attempt of the last acquisition, or 0
	Count    uint32 // delivery count
	Key      OrderKey
	Rejected bool   // never redelivered
	rank     uint32 // index in the heap
}

// Free reports whether the record is available at a log time, for acquisition or for dead-lettering.
func (l *Lease) Free(now int64) bool { return l.Until <= now }

// HeldBy reports whether a member holds the record through the given attempt, which is retried if its response was
// lost.
func (l *Lease) HeldBy(attempt uint64, now int64) bool {
	return attempt != 0 && l.Attempt == attempt && l.Holder != 0 && !l.Free(now)
}

// LeaseKey is the ID of a LeasedQueue and the offset of a record.
type LeaseKey struct {
	Queue  uint64
	Offset message.Offset
}

// LeasedQueues is the table of leased queues of all groups.
type LeasedQueues struct{ table[OffsetKey, LeasedQueue] }

// Leases is the table of leases of all groups and queues.
type Leases struct {
	table[LeaseKey, Lease]
	queues *LeasedQueues
}

type leaseRow = row[LeaseKey, Lease]

const (
	leasedQueueForm = 5 * 8
	leaseForm       = 4*8 + 2*4 + 1
)

func newLeasedQueues() LeasedQueues {
	return LeasedQueues{newTable(rowCodec[OffsetKey, LeasedQueue]{
		kind: 'L', key: appendOffsetKey,
		value: func(q *LeasedQueue) []byte {
			b := make([]byte, 0, leasedQueueForm)
			for _, v := range [...]uint64{q.ID, uint64(q.Next), uint64(q.Acquired), q.Attempt, q.Holder} {
				b = binary.LittleEndian.AppendUint64(b, v)
			}
			return b
		},
		parse: func(key, value []byte) (k OffsetKey, q LeasedQueue, err error) {
			if k, err = parseOffsetKey(key); err != nil || len(value) != leasedQueueForm {
				return k, q, ErrRecord
			}
			v := func(i int) uint64 { return binary.LittleEndian.Uint64(value[8*i:]) }
			return k, LeasedQueue{ID: v(0), Next: message.Offset(v(1)), Acquired: int64(v(2)), Attempt: v(3),
				Holder: v(4)}, nil
		},
		describe: func(k OffsetKey, q *LeasedQueue) Description {
			return Description{Name: "leased-queue",
				Fields: append(append([]Field{{"group", k.Group}}, queueFields(k.Queue)...),
					Field{"id", q.ID}, Field{"next", int64(q.Next)}, Field{"acquired", q.Acquired},
					Field{"attempt", q.Attempt}, Field{"holder", q.Holder})}
		},
	})}
}

func newLeases() Leases {
	return Leases{table: newTable(rowCodec[LeaseKey, Lease]{
		kind: 'l',
		key: func(b []byte, k LeaseKey) []byte {
			return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, k.Queue), uint64(k.Offset))
		},
		value: func(l *Lease) []byte {
			b := make([]byte, 0, leaseForm)
			for _, v := range [...]uint64{uint64(l.Until), uint64(l.Since), l.Holder, l.Attempt} {
				b = binary.LittleEndian.AppendUint64(b, v)
			}
			b = binary.LittleEndian.AppendUint32(b, l.Count)
			return append(binary.LittleEndian.AppendUint32(b, uint32(l.Key)), flag(l.Rejected))
		},
		parse: func(key, value []byte) (k LeaseKey, l Lease, err error) {
			if len(key) != 16 || len(value) != leaseForm || value[leaseForm-1] > 1 {
				return k, l, ErrRecord
			}
			k = LeaseKey{binary.BigEndian.Uint64(key), message.Offset(binary.BigEndian.Uint64(key[8:]))}
			le := binary.LittleEndian
			return k, Lease{
				Until: int64(le.Uint64(value)), Since: int64(le.Uint64(value[8:])), Holder: le.Uint64(value[16:]),
				Attempt: le.Uint64(value[24:]),
				Count:   le.Uint32(value[32:]), Key: OrderKey(le.Uint32(value[36:])), Rejected: value[leaseForm-1] == 1,
			}, nil
		},
		describe: func(k LeaseKey, l *Lease) Description {
			return Description{Name: "lease",
				Fields: []Field{{"leased-queue", k.Queue}, {"offset", int64(k.Offset)}, {"until", l.Until},
					{"since", l.Since}, {"holder", l.Holder}, {"attempt", l.Attempt}, {"count", l.Count},
					{"order-key", uint32(l.Key)}, {"rejected", l.Rejected}}}
		},
	})}
}

// restored links the leases to their queues.
func (t *Leases) restored() {
	queues := make(map[uint64]*LeasedQueue, t.queues.Len())
	for _, q := range t.queues.all() {
		queues[q.ID] = q
	}
	for _, k := range slices.SortedFunc(t.keys(), func(a, b LeaseKey) int {
		return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Offset, b.Offset))
	}) {
		if q := queues[k.Queue]; q != nil {
			t.enter(q, t.row(k))
		}
	}
}

// enter links a lease to its queue. Its offset must be the highest in the queue.
func (t *Leases) enter(q *LeasedQueue, r *leaseRow) {
	t.link(&q.leases, r)
	heap.Push(dueHeap{t, q}, r.id)
}

// set creates or updates the lease of a record.
func (t *Leases) set(q *LeasedQueue, at message.Offset, l Lease) {
	r := t.row(LeaseKey{q.ID, at})
	if r == nil {
		t.enter(q, t.add(LeaseKey{q.ID, at}, l))
		return
	}
	t.touch(r)
	l.rank = r.value.rank
	r.value = l
	heap.Fix(dueHeap{t, q}, int(l.rank))
}

// acknowledge removes a lease permanently.
func (t *Leases) acknowledge(q *LeasedQueue, r *leaseRow) {
	heap.Remove(dueHeap{t, q}, int(r.value.rank))
	t.unlink(&q.leases, r)
	t.remove(r.key)
}

// acknowledgeBelow removes the leases of all records below an offset and returns their number.
func (t *Leases) acknowledgeBelow(q *LeasedQueue, offset message.Offset) (n int) {
	all := offset >= q.Next
	if all {
		q.due = nil
	}
	for r := t.first(&q.leases); r != nil && r.key.Offset < offset; r = t.first(&q.leases) {
		if !all {
			heap.Remove(dueHeap{t, q}, int(r.value.rank))
		}
		t.unlink(&q.leases, r)
		t.remove(r.key)
		n++
	}
	return n
}

// Get returns a leased queue for reading, or nil if the group has never acquired records there.
func (t *LeasedQueues) Get(k OffsetKey) *LeasedQueue { return t.get(k) }

// Get returns the lease of a record for reading, or nil if it has none.
func (t *Leases) Get(q *LeasedQueue, at message.Offset) *Lease { return t.get(LeaseKey{q.ID, at}) }

// All yields the leased queues in no particular order.
func (t *LeasedQueues) All() iter.Seq2[OffsetKey, *LeasedQueue] { return t.all() }

// Of yields the leases in a queue, in order of offsets.
func (t *Leases) Of(q *LeasedQueue) iter.Seq2[message.Offset, *Lease] {
	return func(yield func(message.Offset, *Lease) bool) {
		for r := t.first(&q.leases); r != nil && yield(r.key.Offset, &r.value); r = t.next(r) {
		}
	}
}

// Acknowledged returns the offset below which the group has acknowledged all records of a queue: its committed offset.
func (t *Leases) Acknowledged(q *LeasedQueue) message.Offset {
	if r := t.first(&q.leases); r != nil {
		return r.key.Offset
	}
	return q.Next
}

// Count is the number of leases in a queue.
func (t *Leases) Count(q *LeasedQueue) int { return len(q.due) }

// Earliest returns the earliest lease expiry in a queue, or false if it has no leases.
func (t *Leases) Earliest(q *LeasedQueue) (int64, bool) {
	if len(q.due) == 0 {
		return 0, false
	}
	return dueHeap{t, q}.lease(0).Until, true
}

// FreeAgain lists up to limit records of a queue that are available again at a given time, in offset order. The record
// that has waited longest is always included.
func (t *Leases) FreeAgain(q *LeasedQueue, now int64, limit int) []message.Offset {
	var free []message.Offset
	h := dueHeap{t, q}
	for next := []int{0}; len(next) > 0 && len(free) < limit; {
		i := next[0]
		next = next[1:]
		if i < len(q.due) && h.lease(i).Free(now) {
			free = append(free, t.at(q.due[i]).key.Offset)
			next = append(next, 2*i+1, 2*i+2)
		}
	}
	slices.Sort(free)
	return free
}

// dueHeap orders the leases of a queue by expiry.
type dueHeap struct {
	leases *Leases
	queue  *LeasedQueue
}

func (h dueHeap) lease(i int) *Lease { return &h.leases.at(h.queue.due[i]).value }

// Len implements heap.Interface.
func (h dueHeap) Len() int { return len(h.queue.due) }

// Less compares two leases by expiry.
func (h dueHeap) Less(i, j int) bool { return h.lease(i).Until < h.lease(j).Until }

// Swap exchanges two leases and updates their ranks.
func (h dueHeap) Swap(i, j int) {
	due := h.queue.due
	due[i], due[j] = due[j], due[i]
	h.lease(i).rank, h.lease(j).rank = uint32(i), uint32(j)
}

// Push adds a lease by its row ID.
func (h dueHeap) Push(rowID any) {
	h.queue.due = append(h.queue.due, rowID.(uint32))
	h.lease(len(h.queue.due) - 1).rank = uint32(len(h.queue.due) - 1)
}

// Pop removes the last lease and returns its row ID.
func (h dueHeap) Pop() any {
	last := len(h.queue.due) - 1
	rowID := h.queue.due[last]
	h.queue.due = h.queue.due[:last]
	return rowID
}

// deleteLeases removes the leases in deleted queues.
func (s *applyContext) deleteLeases(queues []message.Queue) {
	if s.LeasedQueues.Len() == 0 {
		return
	}
	gone := make(map[message.Queue]bool, len(queues))
	for _, q := range queues {
		gone[q] = true
	}
	for k, q := range s.LeasedQueues.all() {
		if gone[k.Queue] {
			s.forgetLeases(k, q)
		}
	}
}

func (s *applyContext) forgetLeases(k OffsetKey, q *LeasedQueue) {
	s.Leases.acknowledgeBelow(q, max(q.Next, 0))
	s.LeasedQueues.remove(k)
}
