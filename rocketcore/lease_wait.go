package rocketcore

import (
	"math"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/internal/state"
)

// LeaseWaiter waits until a group member can acquire records from any of several queues. It serves a single wait of one
// goroutine.
type LeaseWaiter struct {
	changed  notify.Signal
	watches  []*leaseWatch
	expiries []*time.Timer
}

// NewLeaseWaiter returns a LeaseWaiter without queues.
func NewLeaseWaiter() *LeaseWaiter { return &LeaseWaiter{changed: notify.NewSignal()} }

// acquirePause is the retry delay when a record is available but a concurrent acquisition took it first.
const acquirePause = 20 * time.Millisecond

// Watch adds the queue of an acquisition that returned no records. It reads Group, Queue, Begin, Ordered,
// ByMessageGroup, Limit and Uncommitted.
func (w *LeaseWaiter) Watch(ls *Leases, a *Acquisition) {
	watch := &leaseWatch{}
	w.watches = append(w.watches, watch)
	if due := ls.watch(watch, w.changed, a); due > 0 {
		left := time.Duration(due-ls.log.now()) * time.Millisecond
		if left <= 0 {
			left = acquirePause
		}
		w.expiries = append(w.expiries, time.AfterFunc(left, w.changed.Notify))
	}
}

// Ready receives a value when a retry may find records.
func (w *LeaseWaiter) Ready() <-chan struct{} { return w.changed }

// Stop ends the wait. It must be called.
func (w *LeaseWaiter) Stop() {
	for _, watch := range w.watches {
		watch.arrivals.Stop()
		watch.watches.remove(watch)
	}
	for _, lapse := range w.expiries {
		lapse.Stop()
	}
}

// leaseWatch waits until members of a group can acquire records of a queue.
type leaseWatch struct {
	arrivals Watch
	key      state.OffsetKey
	signal   notify.Signal
	blocked  bool // waiting for an acknowledgement; guarded by watches.mu
	watches  *leaseWatches
}

// leaseWatches holds the lease watches of a store.
type leaseWatches struct {
	mu  sync.Mutex
	all map[state.OffsetKey]map[*leaseWatch]struct{} // guarded by mu
}

// watch notifies changed when a retry of an empty acquisition may find records. due is the earliest lease expiry
// by Store.Now, or 0 if there is none.
func (ls *Leases) watch(w *leaseWatch, changed notify.Signal, a *Acquisition) (due int64) {
	w.key = state.OffsetKey{Group: a.Group, Queue: a.Queue}
	w.signal = changed
	w.watches = &ls.watches
	ls.watches.add(w)
	next := a.Begin
	closed := false // no new records can be acquired
	waits := false  // an acknowledgement may unblock records
	m, now := ls.machine, ls.log.now()
	m.mu.RLock()
	if q := m.state.LeasedQueues.Get(w.key); q != nil {
		leases := &m.state.Leases
		next = q.Next
		due, _ = leases.Earliest(q)
		closed = leases.Count(q) >= a.limit()
		if a.Ordered {
			if held := leases.Held(q, now); held.Any() {
				due, waits = a.dueInOrder(leases, q, &held, now), true
				closed = closed || a.waitsForAll(&held)
			}
		}
	}
	m.mu.RUnlock()
	if !closed {
		if !waits {
			ls.watches.unblock(w)
		}
		ls.machine.watchQueue(&w.arrivals, changed, a.Queue, next, a.isolation())
	}
	return due
}

// dueInOrder returns the earliest expiry among in-flight records and available records whose key is not held.
func (a *Acquisition) dueInOrder(leases *state.Leases, q *state.LeasedQueue, held *state.Held, now int64) int64 {
	due := int64(math.MaxInt64)
	for _, l := range leases.Of(q) {
		blocked := l.Free(now) && (a.waitsForAll(held) || held.Has(l.Key))
		if !blocked {
			due = min(due, l.Until)
		}
	}
	return due
}

// add registers a watch. It receives every notification until unblock is called.
func (l *leaseWatches) add(w *leaseWatch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.blocked = true
	if l.all == nil {
		l.all = map[state.OffsetKey]map[*leaseWatch]struct{}{}
	}
	if l.all[w.key] == nil {
		l.all[w.key] = map[*leaseWatch]struct{}{}
	}
	l.all[w.key][w] = struct{}{}
}

func (l *leaseWatches) unblock(w *leaseWatch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.blocked = false
}

func (l *leaseWatches) remove(w *leaseWatch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.all[w.key], w)
	if len(l.all[w.key]) == 0 {
		delete(l.all, w.key)
	}
}

// notify wakes the blocked watches of a queue after an acknowledgement, or all its watches if records were released
// (back).
func (l *leaseWatches) notify(k state.OffsetKey, back bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for w := range l.all[k] {
		if back || w.blocked {
			w.signal.Notify()
		}
	}
}
