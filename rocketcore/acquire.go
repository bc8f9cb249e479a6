package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Acquisition asks for records of a queue for a member of a group. The member has them for a while; unless it settles them by then (Settle), others
// may get them. What members were lent and have not settled is state of the queue's shard.
type Acquisition struct {
	Group string
	Queue message.Queue
	// Begin is where the group begins if it was lent nothing of the queue before.
	Begin message.Offset
	// Holder is who settles the records. Each acquisition has another one, which is not 0.
	Holder uint64
	// Member is the holder's name for operators; see Store.LeaseHolders.
	Member string
	For    time.Duration
	// Attempt, if it is not 0, names the acquisition. If one in order, or else the latest one of the queue, is made again by its name, it returns the
	// same records, since its answer may have been lost.
	Attempt uint64
	// Ordered lends nothing while others have records of the queue, and otherwise those that come next.
	Ordered bool
	// ByMessageGroup, with Ordered, holds back only the records whose message group others have, and lends those behind them.
	ByMessageGroup bool
	// Records is how many are wanted at most. With Whole there may be more: the rest of a batch of which some are wanted.
	Records int
	Whole   bool
	// Times is how often a record may be lent, at least once. Then it is among Acquired.Spent or, with Drop, settled.
	Times int
	Drop  bool
	// Limit is how many records the group may have or wait for in the queue.
	Limit int
	// Uncommitted lends all records, whatever becomes of their transactions.
	Uncommitted bool
	// Batches says that Take needs Found.Batch.
	Batches bool
	// Want is that of ReadOptions.
	Want func(tagHash int64, known bool) bool
	// Take is shown each record that may be lent, in order of offsets, with how often it was lent before; it is valid until Take returns. Whether it is
	// lent says Acquired. What is passed over the group does not get any more.
	Take func(f *Found, r *message.Record, attributes *message.Attributes, at message.Offset, times int) Choice
	// Try returns ErrBusy rather than to wait for another acquisition of the group in this queue.
	Try bool
}

// orderedWindow bounds the records of a queue that are out or wait for their message group. Each acquisition in order looks through them all.
const orderedWindow = 4096

// limit is how many leases the group may have in the queue.
func (a *Acquisition) limit() int {
	if a.ByMessageGroup {
		return min(a.Limit, orderedWindow)
	}
	return a.Limit
}

// waitsForAll says that an acquisition in order can get no record while these keys are held.
func (a *Acquisition) waitsForAll(held *state.Held) bool {
	return held.All() || held.Any() && !a.ByMessageGroup
}

// Choice says what becomes of a record that may be lent.
type Choice uint8

// What may become of it.
const (
	Take     Choice = iota // it is wanted
	PassOver               // it is not
	Full                   // there is no room for it, nor for others
)

// Acquired is the outcome of an Acquisition.
type Acquired struct {
	Records []state.LentRecord // that the member has now
	Until   int64              // when they come back, by Store.Now
	// Settled is how far the group has settled all: its committed offset in the queue.
	Settled message.Offset
	// Spent were lent as often as may be, or were rejected. They are to be moved away (MoveLent), or settled.
	Spent []SpentRecord
	// Left is about how many records there are behind those that were looked at.
	Left int64
}

// SpentRecord is one that nobody is to get again.
type SpentRecord struct {
	Offset   message.Offset
	Times    int // it was lent
	Rejected bool
}

// Acquiring is an acquisition on its way. No other one of the group in the queue begins before Wait has returned.
type Acquiring struct {
	ticket  *raftlog.Ticket // nil: there is nothing to be lent
	out     Acquired
	release func()
	store   *Store
	name    holderName
}

// Acquire begins to lend records. Errors: ErrBusy, those of Read, and ctx's; Wait has those of the log.
func (s *Store) Acquire(ctx context.Context, a *Acquisition) (*Acquiring, error) {
	release, err := s.acquiring.enter(ctx, state.OffsetKey{Group: a.Group, Queue: a.Queue}, a.Try)
	if err != nil {
		return nil, err
	}
	g := gathering{store: s, ctx: ctx, Acquisition: a, cmd: state.Acquire{
		Group: a.Group, Queue: a.Queue, Holder: a.Holder, For: a.For.Milliseconds(), Attempt: a.Attempt, Ordered: a.Ordered,
		Times: uint32(min(max(a.Times, 1), math.MaxInt32)), Limit: uint32(a.limit()),
	}}
	if err := g.gather(); err != nil {
		release()
		return nil, fmt.Errorf("lend records of queue %s: %w", a.Queue, err)
	}
	if g.cmd.To == g.cmd.From && len(g.cmd.Again) == 0 && len(g.cmd.Gone) == 0 {
		release()
		return &Acquiring{out: g.out}, nil
	}
	name := holderName{key: state.OffsetKey{Group: a.Group, Queue: a.Queue}, holder: a.Holder, member: a.Member}
	return &Acquiring{ticket: s.propose(state.Propose(&g.cmd)), out: g.out, release: release, store: s, name: name}, nil
}

// Proposed says that there is something to be lent, or passed over. Else Wait returns at once.
func (p *Acquiring) Proposed() bool { return p.ticket != nil }

// Wait returns the outcome. It must be called. If ctx ends first, the records may be lent, and come back in time.
func (p *Acquiring) Wait(ctx context.Context) (Acquired, error) {
	if p.ticket == nil {
		return p.out, nil
	}
	defer p.release()
	answer, err := p.ticket.Wait(ctx)
	if err != nil {
		return Acquired{}, fromLog(err)
	}
	lent, ok := answer.(*state.Acquired)
	if !ok {
		return Acquired{}, fmt.Errorf("result %T: %w", answer, ErrFailed)
	}
	p.out.Records, p.out.Until, p.out.Settled = lent.Records, lent.Until, lent.Settled
	if p.name.records = lent.Records; len(lent.Records) > 0 {
		p.store.nameHolder(p.name)
	}
	return p.out, nil
}

// gathering finds the records for an acquisition.
type gathering struct {
	*Acquisition
	store *Store
	ctx   context.Context
	cmd   state.Acquire
	out   Acquired
	held  state.Held // nothing, unless it is in order
	taken int
	full  bool
}

// Bounds of what one acquisition reads: at a time, and in all if nothing of it is wanted.
const (
	acquireStepBytes = 128 << 10
	acquireScanBytes = 4 << 20
)

// lentBefore is a record that was lent and may be lent again.
type lentBefore struct {
	at       message.Offset
	times    int
	spent    bool
	rejected bool
}

func (g *gathering) gather() error {
	again, fresh := g.lentBefore()
	for _, l := range again {
		if g.full {
			break
		}
		if err := g.look(l); err != nil {
			return err
		}
	}
	if !fresh || g.full || g.taken >= g.Records {
		return nil
	}
	return g.goOn()
}

// lentBefore lists what may be lent again, and says whether there may be more than that. It sets the first offset that was never lent.
func (g *gathering) lentBefore() (again []lentBefore, fresh bool) {
	m := g.store.machine
	m.mu.RLock()
	defer m.mu.RUnlock()
	g.cmd.From, g.cmd.To = g.Begin, g.Begin
	q := m.state.LeasedQueues.Get(state.OffsetKey{Group: g.Group, Queue: g.Queue})
	if q == nil {
		return nil, true
	}
	now, leases := g.store.Now(), &m.state.Leases
	g.cmd.From, g.cmd.To, g.out.Settled = q.Next, q.Next, leases.Settled(q)
	add := func(at message.Offset, l *state.Lease) {
		again = append(again, lentBefore{at, int(l.Count), l.Free(now) && (l.Rejected || l.Count >= g.cmd.Times), l.Rejected})
	}
	if g.Attempt != 0 && (g.Ordered || g.Attempt == q.Attempt) {
		for at, l := range leases.Of(q) {
			if l.LentBy(g.Attempt, now) {
				again = append(again, lentBefore{at: at, times: int(l.Count) - 1}) // it is the same loan
			}
		}
		if len(again) > 0 {
			return again, false
		}
	}
	if g.Ordered {
		if g.held = leases.Held(q, now); g.waitsForAll(&g.held) {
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

// look reads a record that was lent before.
func (g *gathering) look(l lentBefore) error {
	got, err := g.store.Read(g.Queue, l.at, ReadOptions{MaxBytes: acquireStepBytes, MinOne: true, MaxRecords: 1, Records: !g.Batches, Isolation: g.isolation()})
	defer got.Release()
	if err != nil && !errors.Is(err, ErrOffsetOutOfRange) {
		return err
	}
	found := false
	for i := range got.Batches {
		f := &got.Batches[i]
		err := g.store.EachMessage(g.ctx, f, l.at, func(r *message.Record, attributes *message.Attributes) bool {
			if f.offset(r) != l.at {
				return false
			}
			if found = true; l.spent {
				g.spent(l)
				return false
			}
			switch g.Take(f, r, attributes, l.at, l.times) {
			case Take:
				g.cmd.Again = state.AppendOffset(g.cmd.Again, l.at)
				g.took()
			case PassOver:
				g.cmd.Gone = state.AppendOffset(g.cmd.Gone, l.at)
			case Full:
				g.full = true
			}
			return false
		})
		if err != nil && !errors.Is(err, ErrUndecodableBatch) {
			return err
		}
	}
	if !found { // compaction or retention has taken it, or nobody can decode it
		g.cmd.Gone = state.AppendOffset(g.cmd.Gone, l.at)
	}
	return nil
}

func (g *gathering) spent(l lentBefore) {
	if g.Drop {
		g.cmd.Gone = state.AppendOffset(g.cmd.Gone, l.at)
		return
	}
	g.out.Spent = append(g.out.Spent, SpentRecord{l.at, l.times, l.rejected})
}

func (g *gathering) took() {
	g.taken++
	g.full = g.taken >= state.MaxAcquired || g.taken >= g.Records && !g.Whole
}

// isolation is what is read.
func (a *Acquisition) isolation() Isolation {
	if a.Uncommitted {
		return ReadUncommitted
	}
	return ReadMessages
}

// goOn reads behind what was lent.
func (g *gathering) goOn() error {
	b, err := g.store.Bounds(g.Queue)
	if err != nil {
		return err
	}
	g.cmd.From = max(g.cmd.From, b.Start)
	room := g.limit() - g.store.leases(g.Group, g.Queue)
	end := b.Stable
	if g.Uncommitted {
		end = b.End
	}
	at, scanned := g.cmd.From, 0
	for at < end && !g.full && scanned < acquireScanBytes {
		got, err := g.store.Read(g.Queue, at, ReadOptions{
			MaxBytes: acquireStepBytes, MinOne: true, MaxRecords: g.Records - g.taken, Want: g.Want, Records: !g.Batches, Isolation: g.isolation(),
		})
		if err != nil && g.taken == 0 {
			return err
		}
		if err != nil || got.Next == at {
			break
		}
		at, err = g.takeNew(&got, at, &room)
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

// takeNew takes what is wanted of some batches, and returns where to go on.
func (g *gathering) takeNew(got *ReadResult, from message.Offset, room *int) (next message.Offset, err error) {
	next = got.Next
	for i := range got.Batches {
		f := &got.Batches[i]
		if f.IsControl() {
			continue
		}
		err := g.store.EachMessage(g.ctx, f, from, func(r *message.Record, attributes *message.Attributes) bool {
			at := f.offset(r)
			if *room <= 0 {
				next, g.full = at, true
				return false
			}
			key := g.orderKey(r)
			if g.held.Has(key) {
				g.addNew(at, state.NewKey{Key: key, Waits: true})
				*room--
				if g.full = key == 0; g.full { // nothing overtakes a record without a message group
					next = at + 1
				}
				return !g.full
			}
			switch g.Take(f, r, attributes, at, 0) {
			case Take:
				g.addNew(at, state.NewKey{Key: key})
				*room--
				if g.took(); g.full {
					next = at + 1
				}
			case Full:
				next, g.full = at, true
			}
			return !g.full
		})
		if err != nil && !errors.Is(err, ErrUndecodableBatch) {
			return from, err
		}
		if g.full = g.full || g.taken >= g.Records; g.full {
			return min(next, f.End()), nil
		}
	}
	return next, nil
}

func (g *gathering) orderKey(r *message.Record) state.OrderKey {
	if !g.ByMessageGroup {
		return 0
	}
	group := r.MessageGroup()
	if len(group) == 0 {
		return 0
	}
	return state.OrderKey(max(crc32c.Sum(group), 1))
}

func (g *gathering) addNew(at message.Offset, key state.NewKey) {
	g.cmd.New = state.AppendOffset(g.cmd.New, at)
	if g.ByMessageGroup {
		g.cmd.Keys = append(g.cmd.Keys, key)
	}
}

// leases is how many leases a group has in a queue.
func (s *Store) leases(group string, queue message.Queue) int {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	if q := s.machine.state.LeasedQueues.Get(state.OffsetKey{Group: group, Queue: queue}); q != nil {
		return s.machine.state.Leases.Count(q)
	}
	return 0
}
