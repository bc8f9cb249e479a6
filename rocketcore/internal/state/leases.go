package state

import (
	"cmp"
	"container/heap"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// LeasedQueue is how a group stands in a queue whose records are lent to its members one by one. What lies below Next was lent or passed
// over, and is settled unless it has a Lease. So memory follows what is not settled, however far that reaches.
type LeasedQueue struct {
	ID       uint64 // its number, which no other has, nor any queue
	Next     message.Offset
	Acquired int64 // log time at which records were lent last, ms
	// Attempt is the name of the latest acquisition, if it has one, and Holder who has its records.
	Attempt, Holder uint64

	// What follows comes from the leases.
	leases chain    // in order of offsets
	due    []uint32 // their places in the table, a heap by Until
}

// Lease is a record that a group has not settled: a member has it, or it waits to be lent again, or it waits for its message group.
type Lease struct {
	Until    int64  // log time from which it may be lent again, ms
	Since    int64  // log time at which it was lent last
	Holder   uint64 // who has it, or had it last; 0: who has given it back
	Attempt  uint64 // the name of the acquisition that lent it last, or 0
	Count    uint32 // how often it was lent
	Key      OrderKey
	Rejected bool   // it is not lent again
	rank     uint32 // in the heap
}

// Free says that the record may be lent at a log time, or is to become a dead letter.
func (l *Lease) Free(now int64) bool { return l.Until <= now }

// LentBy says that a member has the record by the acquisition of that name. That one is made again if its answer was lost.
func (l *Lease) LentBy(attempt uint64, now int64) bool {
	return attempt != 0 && l.Attempt == attempt && l.Holder != 0 && !l.Free(now)
}

// LeaseKey has the number of a LeasedQueue, and the offset of the record.
type LeaseKey struct {
	Queue  uint64
	Offset message.Offset
}

// LeasedQueues are those of all groups.
type LeasedQueues struct{ table[OffsetKey, LeasedQueue] }

// Leases are those of all groups and queues.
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
	return LeasedQueues{newTable(form[OffsetKey, LeasedQueue]{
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
			return k, LeasedQueue{ID: v(0), Next: message.Offset(v(1)), Acquired: int64(v(2)), Attempt: v(3), Holder: v(4)}, nil
		},
		describe: func(k OffsetKey, q *LeasedQueue) Description {
			return Description{Name: "leased-queue", Fields: append(append([]Field{{"group", k.Group}}, queueFields(k.Queue)...),
				Field{"id", q.ID}, Field{"next", int64(q.Next)}, Field{"acquired", q.Acquired}, Field{"attempt", q.Attempt}, Field{"holder", q.Holder})}
		},
	})}
}

func newLeases() Leases {
	return Leases{table: newTable(form[LeaseKey, Lease]{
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
				Until: int64(le.Uint64(value)), Since: int64(le.Uint64(value[8:])), Holder: le.Uint64(value[16:]), Attempt: le.Uint64(value[24:]),
				Count: le.Uint32(value[32:]), Key: OrderKey(le.Uint32(value[36:])), Rejected: value[leaseForm-1] == 1,
			}, nil
		},
		describe: func(k LeaseKey, l *Lease) Description {
			return Description{Name: "lease", Fields: []Field{{"leased-queue", k.Queue}, {"offset", int64(k.Offset)}, {"until", l.Until},
				{"since", l.Since}, {"holder", l.Holder}, {"attempt", l.Attempt}, {"count", l.Count}, {"order-key", uint32(l.Key)}, {"rejected", l.Rejected}}}
		},
	})}
}

// restored finds out which leases a queue has.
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

// enter adds a lease to those of its queue. Its offset is the highest of them.
func (t *Leases) enter(q *LeasedQueue, r *leaseRow) {
	t.link(&q.leases, r)
	heap.Push(dueHeap{t, q}, r.place)
}

// set gives a record a lease, or changes the one that it has.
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

// settle ends a lease for good.
func (t *Leases) settle(q *LeasedQueue, r *leaseRow) {
	heap.Remove(dueHeap{t, q}, int(r.value.rank))
	t.unlink(&q.leases, r)
	t.remove(r.key)
}

// settleBelow ends the leases of all records below an offset, and says how many there were.
func (t *Leases) settleBelow(q *LeasedQueue, offset message.Offset) (n int) {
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

// Get returns a queue, to look at; nil if the group was lent nothing of it.
func (t *LeasedQueues) Get(k OffsetKey) *LeasedQueue { return t.get(k) }

// Get returns the lease of a record, to look at; nil if it has none.
func (t *Leases) Get(q *LeasedQueue, at message.Offset) *Lease { return t.get(LeaseKey{q.ID, at}) }

// All yields them in no order.
func (t *LeasedQueues) All() iter.Seq2[OffsetKey, *LeasedQueue] { return t.all() }

// Of yields the leases in a queue, in order of offsets.
func (t *Leases) Of(q *LeasedQueue) iter.Seq2[message.Offset, *Lease] {
	return func(yield func(message.Offset, *Lease) bool) {
		for r := t.first(&q.leases); r != nil && yield(r.key.Offset, &r.value); r = t.next(r) {
		}
	}
}

// Settled is the offset up to which a group has settled all of a queue: what its committed offset is.
func (t *Leases) Settled(q *LeasedQueue) message.Offset {
	if r := t.first(&q.leases); r != nil {
		return r.key.Offset
	}
	return q.Next
}

// Count is the number of leases in a queue.
func (t *Leases) Count(q *LeasedQueue) int { return len(q.due) }

// Earliest is when the next record of a queue may be lent again; false if none has a lease.
func (t *Leases) Earliest(q *LeasedQueue) (int64, bool) {
	if len(q.due) == 0 {
		return 0, false
	}
	return dueHeap{t, q}.lease(0).Until, true
}

// FreeAgain lists up to so many records of a queue that may be lent again at a time, in order of offsets. That which has waited longest is
// always among them.
func (t *Leases) FreeAgain(q *LeasedQueue, now int64, limit int) []message.Offset {
	var free []message.Offset
	h := dueHeap{t, q}
	for next := []int{0}; len(next) > 0 && len(free) < limit; {
		i := next[0]
		if next = next[1:]; i < len(q.due) && h.lease(i).Free(now) {
			free = append(free, t.at(q.due[i]).key.Offset)
			next = append(next, 2*i+1, 2*i+2)
		}
	}
	slices.Sort(free)
	return free
}

// dueHeap has the leases of a queue by when they end.
type dueHeap struct {
	leases *Leases
	queue  *LeasedQueue
}

func (h dueHeap) lease(i int) *Lease { return &h.leases.at(h.queue.due[i]).value }

// Len is that of heap.Interface, as are the others.
func (h dueHeap) Len() int { return len(h.queue.due) }

// Less compares when two end.
func (h dueHeap) Less(i, j int) bool { return h.lease(i).Until < h.lease(j).Until }

// Swap exchanges two.
func (h dueHeap) Swap(i, j int) {
	due := h.queue.due
	due[i], due[j] = due[j], due[i]
	h.lease(i).rank, h.lease(j).rank = uint32(i), uint32(j)
}

// Push adds one by its place.
func (h dueHeap) Push(place any) {
	h.queue.due = append(h.queue.due, place.(uint32))
	h.lease(len(h.queue.due) - 1).rank = uint32(len(h.queue.due) - 1)
}

// Pop takes the last one.
func (h dueHeap) Pop() any {
	last := len(h.queue.due) - 1
	place := h.queue.due[last]
	h.queue.due = h.queue.due[:last]
	return place
}

// deleteLeases forgets the leases in queues that are deleted.
func (s *applying) deleteLeases(queues []message.Queue) {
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

func (s *applying) forgetLeases(k OffsetKey, q *LeasedQueue) {
	s.Leases.settleBelow(q, max(q.Next, 0))
	s.LeasedQueues.remove(k)
}
