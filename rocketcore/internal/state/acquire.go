package state

import (
	"encoding/binary"
	"slices"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// Acquire leases records of a queue to a group member for a limited time. Its result is an *Acquired.
//
// The proposer selects the records. Apply ensures that no other member holds them, and counts the deliveries.
type Acquire struct {
	storesNothing
	Group  string
	Queue  message.Queue
	Holder uint64 // lease holder; unique per acquisition
	For    int64  // lease duration, ms
	// Attempt identifies the acquisition, so that it can be retried if its response was lost. 0 means that it cannot be
	// retried.
	Attempt       uint64
	Ordered       bool   // acquire nothing if any record's key is held; see Held
	MaxDeliveries uint32 // delivery limit
	Limit         uint32 // maximum leases of the group in the queue
	// Again lists the records to redeliver. Gone lists previously delivered records that no longer exist, which count
	// as acknowledged.
	Again, Gone []OffsetRun
	// From and To are the scanned range of undelivered records, and New lists those to acquire. The others are skipped
	// permanently.
	From, To message.Offset
	New      []OffsetRun
	// Keys has one element per offset in New. If it is empty, no record has a key and none waits.
	Keys []NewKey
}

// NewKey is the order key of a record that was never delivered.
type NewKey struct {
	Key   OrderKey
	Waits bool // the key is held or the record is withheld: it gets a free lease, so later records can proceed
}

// OffsetRun is a run of offsets.
type OffsetRun struct {
	First message.Offset
	Count uint32
}

// AppendOffset adds an offset to runs, extending the last run if the offset is consecutive.
func AppendOffset(runs []OffsetRun, at message.Offset) []OffsetRun {
	if n := len(runs); n > 0 && runs[n-1].First+message.Offset(runs[n-1].Count) == at {
		runs[n-1].Count++
		return runs
	}
	return append(runs, OffsetRun{at, 1})
}

// MaxAcquired bounds the records of one Acquire.
const MaxAcquired = 1 << 16

// Acquired is the result of Acquire.
type Acquired struct {
	Records      []LeasedRecord // in order of offsets
	Until        int64          // lease expiry in log time, ms
	Acknowledged message.Offset
}

// LeasedRecord is an acquired record. Count is its delivery count, including this delivery.
type LeasedRecord struct {
	Offset message.Offset
	Count  uint32
}

const (
	flagOrdered    = 1 << 0
	flagKeys       = 1 << 1
	offsetRunBytes = 8 + 4
	newKeyBytes    = 4 + 1
)

// Kind returns the command's kind.
func (*Acquire) Kind() uint8 { return KindAcquire }

// encode writes the length of the group name (2), the name, queue (20), holder (8), duration (8), attempt (8), flags
// (4; bit 0: ordered, bit 1: with keys), delivery limit (4), lease limit (4), from (8), to (8), and three lists of
// runs: again, gone, new. A list is a count (4), then the first offset (8) and count (4) of each run. With keys, a
// count (4) follows, and for each new record its key (4) and whether it waits (1).
func (c *Acquire) encode() (head, body []byte) {
	le := binary.LittleEndian
	b := appendQueue(fields.AppendText(nil, c.Group), c.Queue)
	b = le.AppendUint64(b, c.Holder)
	b = le.AppendUint64(b, uint64(c.For))
	b = le.AppendUint64(b, c.Attempt)
	b = le.AppendUint32(b, uint32(flag(c.Ordered))*flagOrdered|uint32(flag(len(c.Keys) > 0))*flagKeys)
	b = le.AppendUint32(b, c.MaxDeliveries)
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
	c.Group = r.Text()
	c.Queue = r.queue()
	c.Holder = r.U64()
	c.For = r.I64()
	c.Attempt = r.U64()
	flags := r.U32()
	c.Ordered = flags&flagOrdered != 0
	c.MaxDeliveries = r.U32()
	c.Limit = r.U32()
	c.From = message.Offset(r.I64())
	c.To = message.Offset(r.I64())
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
			key := r.U32()
			waits := r.U8()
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

func (c *Acquire) apply(s *applyContext) any {
	queue := s.Queues.Get(c.Queue)
	if queue == nil {
		return ErrUnknownQueue
	}
	if err := s.settled(c.Queue); err != nil {
		return err
	}
	q := s.leasedQueue(OffsetKey{c.Group, c.Queue}, c.From)
	if q.Next < queue.Start { // skip records that retention has deleted
		q.Next = queue.Start
	}
	s.Leases.acknowledgeBelow(q, queue.Start)
	a := &Acquired{Until: s.time + c.For}
	if !c.Ordered || !c.overtakes(s, q) {
		c.acquireAgain(s, q, a)
		c.acquireNew(s, q, a)
	}
	if len(a.Records) > 0 {
		q.Acquired = s.time
		q.Attempt = c.Attempt
		q.Holder = c.Holder
	}
	a.Acknowledged = s.Leases.Acknowledged(q)
	s.mix(q.ID, uint64(q.Next), uint64(a.Acknowledged), c.Holder, uint64(a.Until), uint64(s.Leases.Count(q)))
	for _, r := range a.Records {
		s.mix(uint64(r.Offset), uint64(r.Count))
	}
	s.effects.Acquired += len(a.Records)
	return a
}

// overtakes reports whether a record would be acquired while another with the same key is in flight. The proposer
// checked this too, but time and state may have changed since.
func (c *Acquire) overtakes(s *applyContext, q *LeasedQueue) (does bool) {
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

// acquireAgain acquires available records again, and returns records of the same attempt without counting another
// delivery.
func (c *Acquire) acquireAgain(s *applyContext, q *LeasedQueue, a *Acquired) {
	each(c.Gone, func(at message.Offset) {
		if r := s.Leases.row(LeaseKey{q.ID, at}); r != nil && r.value.Free(s.time) {
			s.Leases.acknowledge(q, r)
		}
	})
	each(c.Again, func(at message.Offset) {
		l := s.Leases.get(LeaseKey{q.ID, at})
		if l == nil || l.Rejected {
			return
		}
		count := l.Count
		if l.Free(s.time) {
			count++
			if count > c.MaxDeliveries {
				return
			}
			if s.faults.DropLapsed {
				s.Leases.acknowledge(q, s.Leases.row(LeaseKey{q.ID, at}))
				return
			}
			if s.faults.Uncounted {
				count = l.Count
			}
			if l.Count > 0 {
				s.effects.Redelivered++
			}
		} else if !l.HeldBy(c.Attempt, s.time) {
			return
		}
		s.Leases.set(q, at, s.lease(c, a.Until, count, l.Key))
		a.Records = append(a.Records, LeasedRecord{at, count})
	})
}

// acquireNew acquires undelivered records, unless another acquisition has advanced the queue since the proposal.
func (c *Acquire) acquireNew(s *applyContext, q *LeasedQueue, a *Acquired) {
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
		a.Records = append(a.Records, LeasedRecord{at, 1})
	})
	q.Next = c.To
}

func (s *applyContext) lease(c *Acquire, until int64, count uint32, key OrderKey) Lease {
	if s.faults.LeaseTwice {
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

// leasedQueue returns a group's lease state in a queue for modification. A new one starts at offset begin.
func (s *applyContext) leasedQueue(k OffsetKey, begin message.Offset) *LeasedQueue {
	if q := s.LeasedQueues.change(k); q != nil {
		return q
	}
	r := s.LeasedQueues.add(k, LeasedQueue{ID: s.NextQueue, Next: begin})
	s.NextQueue++
	return &r.value
}

func (c *Acquire) describe(d *Description, _ []byte, _ bool) {
	d.Fields = append(append(append(d.Fields, Field{"group", c.Group}), queueFields(c.Queue)...),
		Field{"holder", c.Holder}, Field{"for", c.For},
		Field{"attempt", c.Attempt}, Field{"ordered", c.Ordered}, Field{"times", c.MaxDeliveries},
		Field{"limit", c.Limit}, Field{"from", int64(c.From)}, Field{"to", int64(c.To)})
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
