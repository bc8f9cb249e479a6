package raftlog

import (
	"context"
	"math"
	"runtime"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/worktime"
)

// inbox holds the input from other goroutines to the host. It is guarded by mu; the host drains it all at once.
type inbox struct {
	mu            sync.Mutex
	proposals     []*Ticket
	urgent        []*Ticket    // proposed before proposals
	queued        atomic.Int64 // total cost of proposals
	added         uint64       // number of proposals ever added
	taken         uint64       // number of those that the host has taken
	alone         uint64       // number of consecutive proposals that found the log idle
	flushNeeded   atomic.Bool  // a proposal is not lazy, or a caller is waiting for a lazy one
	hostIdle      atomic.Bool  // the host is waiting for proposals; otherwise it checks when the current round ends
	bytes         int64        // cost of all unresolved tickets, including taken ones
	window        int64        // lowers the proposal budget while disk space is low
	messages      []*incoming
	msgBytes      int
	responses     []*raftpb.Message // from the storage goroutines to this replica
	written       int               // completed append work items
	calls         []func()
	closed        error
	capacityFreed notify.Broadcast // notified when bytes falls below the budget
	wake          notify.Signal
	overlap       int64 // Options.OverlapBytes: this many queued bytes always wake the host
}

func newInbox(overlap int) *inbox {
	return &inbox{wake: notify.NewSignal(), overlap: int64(overlap), window: math.MaxInt64}
}

// maxUrgent limits the queued urgent proposals; further ones are treated as normal.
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
		in.wake.Notify() // if a round is in progress, the host checks again when it ends
		return nil
	}
	t.inline = in.admitsInline() && t.command.Inline
	queued := in.queued.Add(t.cost())
	in.proposals = append(in.proposals, t)
	in.added++
	if t.command.Lazy && queued < in.overlap {
		t.number = in.added
		return nil
	}
	in.flushNeeded.Store(true)
	if !t.inline && (in.hostIdle.Load() || queued >= in.overlap) {
		in.wake.Notify()
	}
	return nil
}

// flushLazy requests a round for a lazy proposal, unless the host has already taken it.
func (in *inbox) flushLazy(number uint64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if number <= in.taken || len(in.proposals) == 0 || in.flushNeeded.Load() {
		return
	}
	in.flushNeeded.Store(true)
	if in.hostIdle.Load() {
		in.wake.Notify()
	}
}

// setHostIdle sets whether new proposals wake the host. If proposals are already queued and the host can take them, it
// is woken immediately.
func (in *inbox) setHostIdle(idle, canTake bool) {
	in.hostIdle.Store(idle)
	if idle && canTake && in.flushNeeded.Load() {
		in.wake.Notify()
	}
}

// release returns the cost of resolved tickets to the budget.
func (in *inbox) release(bytes, budget int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	full := in.full(budget)
	in.bytes -= bytes
	if full && !in.full(budget) && in.closed == nil {
		in.capacityFreed.Notify()
	}
}

// full reports whether the proposal budget is exhausted. The caller must hold mu.
func (in *inbox) full(budget int64) bool { return in.bytes >= min(budget, in.window) }

func (in *inbox) setWindow(window, budget int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	full := in.full(budget)
	in.window = window
	if full && !in.full(budget) {
		in.capacityFreed.Notify()
	}
}

func (in *inbox) waitCapacity(ctx context.Context, budget int64) error {
	for {
		in.mu.Lock()
		freed := in.capacityFreed.Next()
		full := in.full(budget)
		closed := in.closed
		in.mu.Unlock()
		if closed != nil {
			return closed
		}
		if !full {
			return nil
		}
		idle := worktime.Pause(ctx)
		select {
		case <-freed:
			idle.Resume()
		case <-ctx.Done():
			idle.Resume()
			return context.Cause(ctx)
		}
	}
}

// addMessage queues a peer's message of size bytes, or drops it if the queue would exceed limit bytes.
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

// addWritten reports completed append work items and the responses that they release. The caller must cause a turn of
// the host.
func (in *inbox) addWritten(items int, responses []*raftpb.Message) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.written += items
	in.responses = append(in.responses, responses...)
}

// call runs f in a turn of the host. It returns false if the host has stopped.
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

// batch is the result of one take.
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
	in.messages = nil
	in.responses = nil
	in.written = 0
	in.calls = nil
	in.msgBytes = 0
	return b
}

// linger waits for more proposals. Callers that just got their results are runnable and about to propose again, so it
// yields the CPU, up to a few times, while that brings more. A round costs a sync; a yield costs almost nothing.
func (in *inbox) linger() {
	const yields = 10
	for have, i := 0, 0; i < yields && in.flushNeeded.Load(); i++ {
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

// gather takes the queued proposals, unless all of them are lazy.
func (in *inbox) gather() []*Ticket {
	if !in.flushNeeded.Load() {
		return nil
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	p := in.proposals
	in.proposals = nil
	if len(p) > 0 {
		in.proposals = make([]*Ticket, 0, len(p)) // expect a next round of similar size
	}
	in.queued.Store(0)
	in.taken = in.added
	in.flushNeeded.Store(false)
	return p
}

// takeUrgent takes the urgent proposals.
func (in *inbox) takeUrgent() []*Ticket {
	in.mu.Lock()
	defer in.mu.Unlock()
	p := in.urgent
	in.urgent = nil
	return p
}

// close rejects all further input and returns the proposals still queued.
func (in *inbox) close(err error) []*Ticket {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed == nil {
		in.closed = err
		in.capacityFreed.Notify()
	}
	p := append(in.urgent, in.proposals...)
	in.proposals, in.urgent = nil, nil
	in.queued.Store(0)
	in.wake.Notify()
	return p
}
