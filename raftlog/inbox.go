package raftlog

import (
	"context"
	"math"
	"runtime"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/internal/notify"
)

// inbox is what other goroutines hand to the host goroutine. It is guarded by mu; the host takes everything at once.
type inbox struct {
	mu        sync.Mutex
	proposals []*Ticket
	urgent    []*Ticket    // go before them
	queued    atomic.Int64 // cost of proposals
	added     uint64       // proposals that ever came
	taken     uint64       // those of them that the host has
	pressing  atomic.Bool  // some of proposals are not lazy, or somebody waits for them
	hungry    atomic.Bool  // the host waits for proposals; else it looks when the round that is under way ends
	bytes     int64        // cost of all tickets that are not done, taken ones included
	window    int64        // lowers the budget for them while disk space is short
	messages  []*incoming
	msgBytes  int
	responses []*raftpb.Message // of the storage goroutines, to this replica
	written   int               // append works that are done
	calls     []func()
	closed    error
	room      notify.Broadcast // bytes have fallen below the budget
	wake      notify.Signal
	overlap   int64 // Options.OverlapBytes: this much wakes the host in any case
}

func newInbox(overlap int) *inbox {
	return &inbox{wake: notify.NewSignal(), overlap: int64(overlap), window: math.MaxInt64}
}

// maxUrgent is how many urgent proposals may wait; more are like others.
const maxUrgent = 64

func (in *inbox) addProposal(t *Ticket, budget int64) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed != nil {
		return in.closed
	}
	urgent := t.command.Urgent && len(in.urgent) < maxUrgent
	if in.full(budget) && !urgent && !t.command.Lazy {
		return ErrFull
	}
	in.bytes += t.cost()
	if urgent {
		in.urgent = append(in.urgent, t)
		in.wake.Notify() // where a round is under way, its end brings the host here again
		return nil
	}
	queued := in.queued.Add(t.cost())
	in.proposals = append(in.proposals, t)
	in.added++
	if t.command.Lazy && queued < in.overlap {
		t.number = in.added
		return nil
	}
	in.pressing.Store(true)
	if in.hungry.Load() || queued >= in.overlap {
		in.wake.Notify()
	}
	return nil
}

// press says that somebody waits for a lazy proposal, if the host does not have it yet.
func (in *inbox) press(number uint64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if number <= in.taken || len(in.proposals) == 0 || in.pressing.Load() {
		return
	}
	in.pressing.Store(true)
	if in.hungry.Load() {
		in.wake.Notify()
	}
}

// expect says whether proposals shall wake the host. A proposal that has arrived before wakes it now, if the host can take it.
func (in *inbox) expect(hungry, canTake bool) {
	in.hungry.Store(hungry)
	if hungry && canTake && in.pressing.Load() {
		in.wake.Notify()
	}
}

// release gives back the cost of tickets that are done.
func (in *inbox) release(bytes, budget int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	full := in.full(budget)
	in.bytes -= bytes
	if full && !in.full(budget) && in.closed == nil {
		in.room.Notify()
	}
}

// full needs mu.
func (in *inbox) full(budget int64) bool { return in.bytes >= min(budget, in.window) }

func (in *inbox) setWindow(window, budget int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	full := in.full(budget)
	if in.window = window; full && !in.full(budget) {
		in.room.Notify()
	}
}

func (in *inbox) waitRoom(ctx context.Context, budget int64) error {
	for {
		in.mu.Lock()
		room, full, closed := in.room.Next(), in.full(budget), in.closed
		in.mu.Unlock()
		if closed != nil {
			return closed
		}
		if !full {
			return nil
		}
		select {
		case <-room:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// addMessage queues a peer's message of size bytes; it drops it when the queue holds more than limit bytes.
func (in *inbox) addMessage(m *incoming, size, limit int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed != nil || in.msgBytes+size > limit && len(in.messages) > 0 {
		return
	}
	in.msgBytes += size
	in.messages = append(in.messages, m)
	in.wake.Notify()
}

// addWritten reports append works that are done, with the responses that they allow.
func (in *inbox) addWritten(works int, responses []*raftpb.Message) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.written += works
	in.responses = append(in.responses, responses...)
	in.wake.Notify()
}

// call runs f on the host goroutine. It returns false if that has ended.
func (in *inbox) call(f func()) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed != nil {
		return false
	}
	in.calls = append(in.calls, f)
	in.wake.Notify()
	return true
}

// batch is what one take returns.
type batch struct {
	messages  []*incoming
	responses []*raftpb.Message
	written   int
	calls     []func()
}

func (in *inbox) take() batch {
	in.mu.Lock()
	defer in.mu.Unlock()
	b := batch{messages: in.messages, responses: in.responses, written: in.written, calls: in.calls}
	in.messages, in.responses, in.written, in.calls, in.msgBytes = nil, nil, 0, nil, 0
	return b
}

// linger lets more proposals come. Callers that were just answered are runnable and about to propose again: as long as
// yielding the processor brings more, it yields, a few times at most. A round costs a sync, a yield next to nothing.
func (in *inbox) linger() {
	const yields = 10
	for have, i := 0, 0; i < yields && in.pressing.Load(); i++ {
		in.mu.Lock()
		n := len(in.proposals)
		in.mu.Unlock()
		if n == have {
			return
		}
		have = n
		runtime.Gosched()
	}
}

// gather takes the proposals. Lazy proposals alone are left where they are.
func (in *inbox) gather() []*Ticket {
	if !in.pressing.Load() {
		return nil
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	p := in.proposals
	in.proposals = nil
	if len(p) > 0 {
		in.proposals = make([]*Ticket, 0, len(p)) // the next round will be like this one
	}
	in.queued.Store(0)
	in.taken = in.added
	in.pressing.Store(false)
	return p
}

// takeUrgent takes the proposals that go before all others.
func (in *inbox) takeUrgent() []*Ticket {
	in.mu.Lock()
	defer in.mu.Unlock()
	p := in.urgent
	in.urgent = nil
	return p
}

// close refuses everything from now on and returns the proposals that nobody will take.
func (in *inbox) close(err error) []*Ticket {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed == nil {
		in.closed = err
		in.room.Notify()
	}
	p := append(in.urgent, in.proposals...)
	in.proposals, in.urgent = nil, nil
	in.queued.Store(0)
	in.wake.Notify()
	return p
}
