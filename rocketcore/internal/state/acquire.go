package state

import (
	"encoding/binary"
	"slices"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// Acquire lends records of a queue to a member of a group, for a time. Its answer is an *Acquired.
//
// Its proposer knows which records there are and which of them the member wants. Apply sees to it that nobody else has them, and counts.
type Acquire struct {
	storesNothing
	Group  string
	Queue  message.Queue
	Holder uint64 // who gets them: no other acquisition has the same
	For    int64  // how long, in ms
	// Attempt names the acquisition, so that it can be made again if its answer was lost; 0: it has no name.
	Attempt uint64
	Ordered bool   // void if it would lend a record whose key is held; see Held
	Times   uint32 // how often a record may be lent
	Limit   uint32 // how many leases the group may have in the queue
	// Again are records that were lent before, and Gone those of them that don't exist any more: they count as settled.
	Again, Gone []OffsetRun
	// From and To say what was looked through of what was never lent, New which of it is lent. The rest is passed over, for good.
	From, To message.Offset
	New      []OffsetRun
	// Keys has one for each of New, or is empty: then none has a key, and none waits.
	Keys []NewKey
}

// NewKey is the key of a record that was never lent.
type NewKey struct {
	Key   OrderKey
	Waits bool // it is not lent now, because its key is held. It gets a lease that is free, so that those behind it can go on.
}

// OffsetRun is a run of offsets.
type OffsetRun struct {
	First message.Offset
	Count uint32
}

// AppendOffset adds an offset to runs. They grow by those that follow one another.
func AppendOffset(runs []OffsetRun, at message.Offset) []OffsetRun {
	if n := len(runs); n > 0 && runs[n-1].First+message.Offset(runs[n-1].Count) == at {
		runs[n-1].Count++
		return runs
	}
	return append(runs, OffsetRun{at, 1})
}

// MaxAcquired bounds the records of one Acquire.
const MaxAcquired = 1 << 16

// Acquired is what was lent.
type Acquired struct {
	Records []LentRecord // in order of offsets
	Until   int64        // log time at which they come back, ms
	Settled message.Offset
}

// LentRecord is a record that was lent, now for the Count-th time.
type LentRecord struct {
	Offset message.Offset
	Count  uint32
}

const (
	flagOrdered    = 1 << 0
	flagKeys       = 1 << 1
	offsetRunBytes = 8 + 4
	newKeyBytes    = 4 + 1
)

// Kind is the command's number.
func (*Acquire) Kind() uint8 { return KindAcquire }

// encode writes the length of the group's name (2), the name, queue (20), holder (8), how long (8), attempt (8), flags (4; bit 0: in order, bit 1:
// with keys), how often (4), how many (4), from (8), to (8), and three lists of runs: again, gone, new. A list is a count (4), then first offset (8)
// and count (4) of each. With keys, a count (4) follows, and for each new record its key (4) and whether it waits (1).
func (c *Acquire) encode() (head, body []byte) {
	le := binary.LittleEndian
	b := appendQueue(fields.AppendText(nil, c.Group), c.Queue)
	b = le.AppendUint64(b, c.Holder)
	b = le.AppendUint64(b, uint64(c.For))
	b = le.AppendUint64(b, c.Attempt)
	b = le.AppendUint32(b, uint32(flag(c.Ordered))*flagOrdered|uint32(flag(len(c.Keys) > 0))*flagKeys)
	b = le.AppendUint32(b, c.Times)
	b = le.AppendUint32(b, c.Limit)
	b = le.AppendUint64(b, uint64(c.From))
	b = le.AppendUint64(b, uint64(c.To))
	for _, runs := range [...][]OffsetRun{c.Again, c.Gone, c.New} {
		b = le.AppendUint32(b, uint32(len(runs)))
		for _, r := range runs {
			b = le.AppendUint32(le.AppendUint64(b, uint64(r.First)), r.Count)
		}
	}
	if len(c.Keys) > 0 {
		b = le.AppendUint32(b, uint32(len(c.Keys)))
		for _, k := range c.Keys {
			b = append(le.AppendUint32(b, uint32(k.Key)), flag(k.Waits))
		}
	}
	return nil, b
}

func (c *Acquire) decode(head, body []byte) error {
	r := read(head, body)
	c.Group, c.Queue = r.Text(), r.queue()
	c.Holder, c.For, c.Attempt = r.U64(), r.I64(), r.U64()
	flags := r.U32()
	c.Ordered = flags&flagOrdered != 0
	c.Times, c.Limit = r.U32(), r.U32()
	c.From, c.To = message.Offset(r.I64()), message.Offset(r.I64())
	left := uint64(MaxAcquired)
	for _, runs := range [...]*[]OffsetRun{&c.Again, &c.Gone, &c.New} {
		for range r.Count(offsetRunBytes) {
			run := OffsetRun{message.Offset(r.I64()), r.U32()}
			if run.First < 0 || run.Count == 0 || uint64(run.Count) > left {
				return ErrUndecodable
			}
			left -= uint64(run.Count)
			*runs = append(*runs, run)
		}
	}
	if flags&flagKeys != 0 {
		for range r.Count(newKeyBytes) {
			key, waits := r.U32(), r.U8()
			r.Failed = r.Failed || waits > 1
			c.Keys = append(c.Keys, NewKey{OrderKey(key), waits == 1})
		}
		r.Failed = r.Failed || len(c.Keys) == 0 || len(c.Keys) != countOf(c.New)
	}
	at := c.From
	for _, run := range c.New {
		r.Failed = r.Failed || run.First < at
		at = run.First + message.Offset(run.Count)
	}
	if flags&^(flagOrdered|flagKeys) != 0 || c.From < 0 || at > c.To || c.Holder == 0 {
		return ErrUndecodable
	}
	return r.end()
}

func (c *Acquire) apply(s *applying) any {
	queue := s.Queues.Get(c.Queue)
	if queue == nil {
		return ErrUnknownQueue
	}
	q := s.leasedQueue(OffsetKey{c.Group, c.Queue}, c.From)
	if q.Next < queue.Start { // what retention has deleted
		q.Next = queue.Start
	}
	s.Leases.settleBelow(q, queue.Start)
	a := &Acquired{Until: s.time + c.For}
	if !c.Ordered || !c.overtakes(s, q) {
		c.lendAgain(s, q, a)
		c.lendNew(s, q, a)
	}
	if len(a.Records) > 0 {
		q.Acquired, q.Attempt, q.Holder = s.time, c.Attempt, c.Holder
	}
	a.Settled = s.Leases.Settled(q)
	s.mix(q.ID, uint64(q.Next), uint64(a.Settled), c.Holder, uint64(a.Until), uint64(s.Leases.Count(q)))
	for _, r := range a.Records {
		s.mix(uint64(r.Offset), uint64(r.Count))
	}
	s.effects.Lent += len(a.Records)
	return a
}

// overtakes says that a record would be lent while another one with its key is out. The proposer has seen none, but time and state have moved on.
func (c *Acquire) overtakes(s *applying, q *LeasedQueue) (does bool) {
	held := s.Leases.Held(q, s.time)
	if !held.Any() {
		return false
	}
	each(c.Again, func(at message.Offset) {
		l := s.Leases.Get(q, at)
		does = does || l != nil && l.Free(s.time) && held.Has(l.Key)
	})
	if len(c.Keys) == 0 {
		return does || len(c.New) > 0
	}
	return does || slices.ContainsFunc(c.Keys, func(k NewKey) bool { return !k.Waits && held.Has(k.Key) })
}

// lendAgain lends what is free, and what the same acquisition has lent before: that is not counted twice.
func (c *Acquire) lendAgain(s *applying, q *LeasedQueue, a *Acquired) {
	each(c.Gone, func(at message.Offset) {
		if r := s.Leases.row(LeaseKey{q.ID, at}); r != nil && r.value.Free(s.time) {
			s.Leases.settle(q, r)
		}
	})
	each(c.Again, func(at message.Offset) {
		l := s.Leases.get(LeaseKey{q.ID, at})
		if l == nil || l.Rejected {
			return
		}
		count := l.Count
		if l.Free(s.time) {
			if count++; count > c.Times {
				return
			}
			if s.faults.DropLapsed {
				s.Leases.settle(q, s.Leases.row(LeaseKey{q.ID, at}))
				return
			}
			if s.faults.Uncounted {
				count = l.Count
			}
			if l.Count > 0 {
				s.effects.LentAgain++
			}
		} else if !l.LentBy(c.Attempt, s.time) {
			return
		}
		s.Leases.set(q, at, s.lease(c, a.Until, count, l.Key))
		a.Records = append(a.Records, LentRecord{at, count})
	})
}

// lendNew goes on behind what was lent, unless somebody else has done so since.
func (c *Acquire) lendNew(s *applying, q *LeasedQueue, a *Acquired) {
	count := countOf(c.New)
	if c.From != q.Next || s.Leases.Count(q)+count > int(c.Limit) {
		return
	}
	a.Records = slices.Grow(a.Records, count)
	keys := c.Keys
	each(c.New, func(at message.Offset) {
		var k NewKey
		if len(keys) > 0 {
			k, keys = keys[0], keys[1:]
			s.mix(uint64(k.Key))
		}
		if k.Waits {
			s.Leases.set(q, at, Lease{Until: s.time, Since: s.time, Key: k.Key})
			return
		}
		s.Leases.set(q, at, s.lease(c, a.Until, 1, k.Key))
		a.Records = append(a.Records, LentRecord{at, 1})
	})
	q.Next = c.To
}

func (s *applying) lease(c *Acquire, until int64, count uint32, key OrderKey) Lease {
	if s.faults.LendTwice {
		until = s.time
	}
	return Lease{Until: until, Since: s.time, Holder: c.Holder, Attempt: c.Attempt, Count: count, Key: key}
}

func countOf(runs []OffsetRun) (count int) {
	for _, run := range runs {
		count += int(run.Count)
	}
	return count
}

func each(runs []OffsetRun, do func(message.Offset)) {
	for _, r := range runs {
		for i := range r.Count {
			do(r.First + message.Offset(i))
		}
	}
}

// leasedQueue returns a queue to be changed. A group that was lent nothing of it begins at an offset.
func (s *applying) leasedQueue(k OffsetKey, begin message.Offset) *LeasedQueue {
	if q := s.LeasedQueues.change(k); q != nil {
		return q
	}
	r := s.LeasedQueues.add(k, LeasedQueue{ID: s.NextQueue, Next: begin})
	s.NextQueue++
	return &r.value
}

func (c *Acquire) describe(d *Description, _ []byte, _ bool) {
	d.Fields = append(append(append(d.Fields, Field{"group", c.Group}), queueFields(c.Queue)...), Field{"holder", c.Holder}, Field{"for", c.For},
		Field{"attempt", c.Attempt}, Field{"ordered", c.Ordered}, Field{"times", c.Times}, Field{"limit", c.Limit}, Field{"from", int64(c.From)}, Field{"to", int64(c.To)})
	for _, list := range [...]struct {
		name string
		runs []OffsetRun
	}{{"again", c.Again}, {"gone", c.Gone}, {"new", c.New}} {
		for _, r := range list.runs {
			d.part(list.name, Field{"first", int64(r.First)}, Field{"count", r.Count})
		}
	}
	for _, k := range c.Keys {
		d.part("key", Field{"order-key", uint32(k.Key)}, Field{"waits", k.Waits})
	}
}
