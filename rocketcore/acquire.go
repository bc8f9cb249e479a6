package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Acquisition is a request to lease records of a queue to a group member. Unless the member acknowledges them
// (Acknowledge) before the lease expires, other members can acquire them. Unacknowledged leases are part of the state
// of the queue's shard.
type Acquisition struct {
	Group string
	Queue message.Queue
	// Begin is the group's start offset if it has never acquired records of the queue.
	Begin message.Offset
	// Holder identifies the lease holder in acknowledgements. It is nonzero and unique per acquisition.
	Holder uint64
	// Member is the holder's name as shown to operators; see Leases.Holders.
	Member string
	For    time.Duration
	// Attempt, if nonzero, identifies the acquisition. A retry with the same Attempt returns the same records, because
	// the response may have been lost. This holds for any ordered acquisition, and otherwise only for the queue's
	// latest one.
	Attempt uint64
	// Ordered acquires the next records in offset order, and none while other members hold records of the queue.
	Ordered bool
	// ByMessageGroup, with Ordered, blocks only records whose message group is in flight; later records can be
	// acquired.
	ByMessageGroup bool
	// Records is the maximum number of records. With Whole, the limit may be exceeded to complete a batch.
	Records int
	Whole   bool
	// MaxDeliveries is the delivery limit, at least 1. A record that reaches it is reported in Acquired.Exhausted or,
	// with Drop, acknowledged.
	MaxDeliveries int
	Drop          bool
	// Limit is the maximum number of the group's in-flight or waiting records in the queue.
	Limit int
	// Uncommitted acquires all records, regardless of the outcome of their transactions.
	Uncommitted bool
	// Batches indicates that Take needs Found.Batch.
	Batches bool
	// Want is the tag filter; see ReadOptions.Want.
	Want func(tagHash int64, known bool) bool
	// Take is called for each available record, in offset order, with its previous delivery count. The arguments are
	// valid until Take returns. Acquired reports which records were actually leased. Skipped records are never
	// delivered to the group again.
	Take func(f *Found, r *message.Record, attributes *message.Attributes, at message.Offset, times int) Choice
	// Try returns ErrBusy instead of waiting for another acquisition of the group in this queue.
	Try bool
	// Loaded, if not nil, keeps the acquisition from waiting for the object store; see Acquired.Loading.
	Loaded notify.Signal
}

// orderedWindow limits a queue's records that are in flight or waiting for their message group. Every ordered
// acquisition scans all of them.
const orderedWindow = 4096

// limit returns the maximum number of leases of the group in the queue.
func (a *Acquisition) limit() int {
	if a.ByMessageGroup {
		return min(a.Limit, orderedWindow)
	}
	return a.Limit
}

// waitsForAll reports whether the held keys block every record for an ordered acquisition.
func (a *Acquisition) waitsForAll(held *state.Held) bool {
	return held.All() || held.Any() && !a.ByMessageGroup
}

// Choice is the caller's decision about an available record.
type Choice uint8

// Values of Choice.
const (
	Take Choice = iota // acquire the record
	Skip               // skip the record
	Full               // the response is full: stop
	// Withhold leaves the record to other members, and counts no delivery. An ordered acquisition stops at it.
	Withhold
)

// Acquired is the result of an Acquisition.
type Acquired struct {
	Records []state.LeasedRecord // leased to the member
	Until   int64                // lease expiry, by Store.Now
	// Acknowledged is the offset below which all records are acknowledged: the group's committed offset in the queue.
	Acknowledged message.Offset
	// Exhausted lists records that reached the delivery limit or were rejected. The caller must move (Leases.Move) or
	// acknowledge them.
	Exhausted []ExhaustedRecord
	// Left is the approximate number of records after those that were scanned.
	Left int64
	// Withheld is set if Take has withheld a record. The record stays available, so a LeaseWaiter would not block.
	Withheld bool
	// Loading is set if the next records are being downloaded. Acquisition.Loaded is then notified.
	Loading bool
}

// ExhaustedRecord is a record that must not be delivered again.
type ExhaustedRecord struct {
	Offset        message.Offset
	DeliveryCount int // deliveries so far
	Rejected      bool
}

// PendingAcquisition is an acquisition in progress. No other acquisition of the group in the queue starts until Wait
// has returned.
type PendingAcquisition struct {
	ticket  *raftlog.Ticket // nil if there is nothing to acquire
	out     Acquired
	release func()
	leases  *Leases
	name    holderName
}

// Acquire starts an acquisition. Errors: ErrBusy, the errors of Read, and ctx's error; Wait returns the log's errors.
func (ls *Leases) Acquire(ctx context.Context, a *Acquisition) (*PendingAcquisition, error) {
	release, err := ls.acquiring.enter(ctx, state.OffsetKey{Group: a.Group, Queue: a.Queue}, a.Try)
	if err != nil {
		return nil, err
	}
	g := collector{leases: ls, ctx: ctx, Acquisition: a, cmd: state.Acquire{
		Group: a.Group, Queue: a.Queue, Holder: a.Holder, For: a.For.Milliseconds(), Attempt: a.Attempt,
		Ordered:       a.Ordered,
		MaxDeliveries: uint32(min(max(a.MaxDeliveries, 1), math.MaxInt32)), Limit: uint32(a.limit()),
	}}
	if err := g.gather(); err != nil {
		release()
		return nil, fmt.Errorf("acquire records of queue %s: %w", a.Queue, err)
	}
	unchanged := g.cmd.To == g.cmd.From && len(g.cmd.Again) == 0 && len(g.cmd.Gone) == 0
	if unchanged {
		release()
		return &PendingAcquisition{out: g.out}, nil
	}
	name := holderName{key: state.OffsetKey{Group: a.Group, Queue: a.Queue}, holder: a.Holder, member: a.Member}
	ticket := ls.log.propose(state.Propose(&g.cmd))
	return &PendingAcquisition{ticket: ticket, out: g.out, release: release, leases: ls, name: name}, nil
}

// Proposed reports whether any records are to be acquired or skipped. If not, Wait returns immediately.
func (p *PendingAcquisition) Proposed() bool { return p.ticket != nil }

// Wait returns the result and must be called. If ctx is done first, the records may still be leased until the leases
// expire.
func (p *PendingAcquisition) Wait(ctx context.Context) (Acquired, error) {
	if p.ticket == nil {
		return p.out, nil
	}
	defer p.release()
	acquired, err := await[*state.Acquired](ctx, p.ticket)
	if err != nil {
		return Acquired{}, err
	}
	p.out.Records = acquired.Records
	p.out.Until = acquired.Until
	p.out.Acknowledged = acquired.Acknowledged
	p.name.records = acquired.Records
	if len(acquired.Records) > 0 {
		p.leases.nameHolder(p.name)
	}
	return p.out, nil
}

// collector selects the records for an acquisition.
type collector struct {
	*Acquisition
	leases *Leases
	ctx    context.Context
	cmd    state.Acquire
	out    Acquired
	held   state.Held // empty unless the acquisition is ordered
	taken  int
	full   bool

	added    int // offsets in cmd.New
	withheld int // those of them that Take has withheld
}

// Read limits of one acquisition: per read, and in total if no record matches.
const (
	acquireStepBytes = 128 << 10
	acquireScanBytes = 4 << 20
)

// maxWithheld limits the new records that one acquisition withholds.
const maxWithheld = 1024

// redelivery is a previously delivered record that is available again.
type redelivery struct {
	at            message.Offset
	deliveryCount int
	exhausted     bool
	rejected      bool
}

func (g *collector) gather() error {
	again, fresh := g.redeliveries()
	var unreadable error // a remote record that cannot be redelivered does not hold up the local ones
	for _, l := range again {
		if g.full {
			break
		}
		if err := g.readAgain(l); errors.Is(err, ErrRemote) && !g.Ordered {
			unreadable = err
		} else if err != nil {
			return err
		}
	}
	if fresh && !g.full && g.taken < g.Records {
		if err := g.readNew(); err != nil {
			return err
		}
	}
	if g.taken > 0 {
		return nil
	}
	return unreadable
}

// redeliveries lists the records that are available again, and reports whether new records may be acquired too. It also
// sets the first offset that was never delivered.
func (g *collector) redeliveries() (again []redelivery, fresh bool) {
	m := g.leases.machine
	m.mu.RLock()
	defer m.mu.RUnlock()
	g.cmd.From, g.cmd.To = g.Begin, g.Begin
	q := m.state.LeasedQueues.Get(state.OffsetKey{Group: g.Group, Queue: g.Queue})
	if q == nil {
		return nil, true
	}
	now, leases := g.leases.log.now(), &m.state.Leases
	g.cmd.From = q.Next
	g.cmd.To = q.Next
	g.out.Acknowledged = leases.Acknowledged(q)
	add := func(at message.Offset, l *state.Lease) {
		exhausted := l.Free(now) && (l.Rejected || l.Count >= g.cmd.MaxDeliveries)
		again = append(again, redelivery{at, int(l.Count), exhausted, l.Rejected})
	}
	mayBeRetry := g.Attempt != 0 && (g.Ordered || g.Attempt == q.Attempt)
	if mayBeRetry {
		for at, l := range leases.Of(q) {
			if l.HeldBy(g.Attempt, now) {
				// a retry is not a new delivery
				again = append(again, redelivery{at: at, deliveryCount: int(l.Count) - 1})
			}
		}
		if len(again) > 0 {
			return again, false
		}
	}
	if g.Ordered {
		g.held = leases.Held(q, now)
		if g.waitsForAll(&g.held) {
			return nil, false
		}
		for at, l := range leases.Of(q) {
			if g.held.Has(l.Key) {
				continue
			}
			if len(again) == g.Records {
				return again, false
			}
			add(at, l)
		}
		return again, leases.Count(q) < g.limit()
	}
	for _, at := range leases.FreeAgain(q, now, g.Records) {
		add(at, leases.Get(q, at))
	}
	return again, leases.Count(q) < g.Limit
}

// readAgain reads a previously delivered record.
func (g *collector) readAgain(l redelivery) error {
	got, err := g.leases.reads.Read(g.ctx, g.Queue, l.at, ReadOptions{
		MaxBytes: acquireStepBytes, MinOne: true, MaxRecords: 1, Records: !g.Batches, Isolation: g.isolation(),
		Loaded: g.Loaded,
	})
	defer got.Release()
	if errors.Is(err, ErrLoading) {
		g.out.Loading, g.full = true, g.Ordered
		return nil
	}
	if err != nil && !errors.Is(err, ErrOffsetOutOfRange) {
		return err
	}
	found := false
	for i := range got.Batches {
		f := &got.Batches[i]
		err := g.leases.decoder.EachMessage(g.ctx, f, l.at,
			func(r *message.Record, attributes *message.Attributes) bool {
				if f.OffsetOf(r) != l.at {
					return false
				}
				found = true
				if l.exhausted {
					g.addExhausted(l)
					return false
				}
				switch g.Take(f, r, attributes, l.at, l.deliveryCount) {
				case Take:
					g.cmd.Again = state.AppendOffset(g.cmd.Again, l.at)
					g.countTaken()
				case Skip:
					g.cmd.Gone = state.AppendOffset(g.cmd.Gone, l.at)
				case Full:
					g.full = true
				case Withhold:
					g.out.Withheld, g.full = true, g.Ordered
				}
				return false
			})
		if err != nil && !errors.Is(err, ErrUndecodableBatch) {
			return err
		}
	}
	if !found { // removed by compaction or retention, or undecodable
		g.cmd.Gone = state.AppendOffset(g.cmd.Gone, l.at)
	}
	return nil
}

func (g *collector) addExhausted(l redelivery) {
	if g.Drop {
		g.cmd.Gone = state.AppendOffset(g.cmd.Gone, l.at)
		return
	}
	g.out.Exhausted = append(g.out.Exhausted, ExhaustedRecord{l.at, l.deliveryCount, l.rejected})
}

func (g *collector) countTaken() {
	g.taken++
	commandFull := g.taken+g.withheld >= state.MaxAcquired
	enough := g.taken >= g.Records && !g.Whole
	g.full = commandFull || enough
}

// isolation returns the isolation level for reads.
func (a *Acquisition) isolation() Isolation {
	if a.Uncommitted {
		return ReadUncommitted
	}
	return ReadMessages
}

// readNew reads records that were never delivered.
func (g *collector) readNew() error {
	b, err := g.leases.machine.View(g.Queue)
	if err != nil {
		return err
	}
	g.cmd.From = max(g.cmd.From, b.Start)
	capacity := g.limit() - g.leases.count(g.Group, g.Queue)
	end := b.Stable
	if g.Uncommitted {
		end = b.End
	}
	at, scanned := g.cmd.From, 0
	for at < end && !g.full && scanned < acquireScanBytes {
		got, err := g.leases.reads.Read(g.ctx, g.Queue, at, ReadOptions{
			MaxBytes: acquireStepBytes, MinOne: true, MaxRecords: g.Records - g.taken, Want: g.Want,
			Records: !g.Batches, Isolation: g.isolation(), Loaded: g.Loaded,
		})
		if errors.Is(err, ErrLoading) {
			g.out.Loading = true
		} else if err != nil && g.taken == 0 {
			return err
		}
		if err != nil || got.Next == at {
			break
		}
		at, err = g.takeNew(&got, at, &capacity)
		for i := range got.Batches {
			scanned += got.Batches[i].Size
		}
		got.Release()
		if err != nil {
			return err
		}
	}
	g.cmd.To, g.out.Left = at, max(int64(end-at), 0)
	return nil
}

// takeNew takes the matching records of some batches and returns the next offset to read.
func (g *collector) takeNew(got *ReadResult, from message.Offset, capacity *int) (next message.Offset, err error) {
	next = got.Next
	for i := range got.Batches {
		f := &got.Batches[i]
		if f.IsControl() {
			continue
		}
		err := g.leases.decoder.EachMessage(g.ctx, f, from,
			func(r *message.Record, attributes *message.Attributes) bool {
				at := f.OffsetOf(r)
				if *capacity <= 0 {
					next, g.full = at, true
					return false
				}
				key := g.orderKey(r)
				if g.held.Has(key) {
					g.addNew(at, state.NewKey{Key: key, Waits: true})
					*capacity--
					g.full = key == 0
					if g.full { // nothing overtakes a record without a message group
						next = at + 1
					}
					return !g.full
				}
				switch g.Take(f, r, attributes, at, 0) {
				case Take:
					g.addNew(at, state.NewKey{Key: key})
					*capacity--
					g.countTaken()
					if g.full {
						next = at + 1
					}
				case Full:
					next, g.full = at, true
				case Withhold:
					g.out.Withheld = true
					atLimit := g.withheld == maxWithheld || g.taken+g.withheld+1 >= state.MaxAcquired
					if g.Ordered || atLimit {
						next, g.full = at, true
						return false
					}
					g.addNew(at, state.NewKey{Waits: true})
					*capacity--
					g.withheld++
				}
				return !g.full
			})
		if err != nil && !errors.Is(err, ErrUndecodableBatch) {
			return from, err
		}
		g.full = g.full || g.taken >= g.Records
		if g.full {
			return min(next, f.End()), nil
		}
	}
	return next, nil
}

func (g *collector) orderKey(r *message.Record) state.OrderKey {
	if !g.ByMessageGroup {
		return 0
	}
	group := r.MessageGroup()
	if len(group) == 0 {
		return 0
	}
	return state.OrderKey(max(crc32c.Sum(group), 1))
}

func (g *collector) addNew(at message.Offset, key state.NewKey) {
	g.cmd.New = state.AppendOffset(g.cmd.New, at)
	if g.ByMessageGroup || g.withheld > 0 || key.Waits { // the command has a key for every offset, or none
		g.cmd.Keys = append(g.cmd.Keys, make([]state.NewKey, g.added-len(g.cmd.Keys))...)
		g.cmd.Keys = append(g.cmd.Keys, key)
	}
	g.added++
}

// count returns the number of a group's leases in a queue.
func (ls *Leases) count(group string, queue message.Queue) int {
	ls.machine.mu.RLock()
	defer ls.machine.mu.RUnlock()
	if q := ls.machine.state.LeasedQueues.Get(state.OffsetKey{Group: group, Queue: queue}); q != nil {
		return ls.machine.state.Leases.Count(q)
	}
	return 0
}
