package rocketcore

import (
	"context"
	"fmt"
	"sync"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// LentQueue is how a group stands in a queue whose records are lent to its members.
type LentQueue struct {
	Group string
	Queue message.Queue
	// Settled is how far the group has settled all, and Next the first record that was never lent. Out is how many between them are not settled.
	Settled, Next message.Offset
	Out           int
	// Since is when the first of those was lent last, and Times how often; 0: there is none. Waiting is how many may be lent again now, told by
	// LentQueues.
	Since   int64
	Times   int
	Waiting int
	// Acquired is when records were lent last, ms, and Holder to whom.
	Acquired int64
	Holder   uint64
}

// LentQueue returns how a group stands in a queue; false if its members were lent nothing there.
func (s *Store) LentQueue(group string, q message.Queue) (LentQueue, bool) {
	m, k := s.machine, state.OffsetKey{Group: group, Queue: q}
	m.mu.RLock()
	defer m.mu.RUnlock()
	if lent := m.state.LeasedQueues.Get(k); lent != nil {
		return m.lentQueue(k, lent), true
	}
	return LentQueue{}, false
}

// LentTimes says how often a record was lent to members of a group that has not settled it; false if it has, or was never lent it.
func (s *Store) LentTimes(group string, q message.Queue, at message.Offset) (times int, open bool) {
	m := s.machine
	m.mu.RLock()
	defer m.mu.RUnlock()
	if lent := m.state.LeasedQueues.Get(state.OffsetKey{Group: group, Queue: q}); lent != nil {
		if l := m.state.Leases.Get(lent, at); l != nil {
			return int(l.Count), true
		}
	}
	return 0, false
}

// LentQueues lists those of a group or, if that is "", of all, in no order.
func (s *Store) LentQueues(group string) (all []LentQueue) {
	m, now := s.machine, s.Now()
	m.mu.RLock()
	defer m.mu.RUnlock()
	for k, q := range m.state.LeasedQueues.All() {
		if group == "" || k.Group == group {
			lent := m.lentQueue(k, q)
			lent.Waiting = len(m.state.Leases.FreeAgain(q, now, maxCounted))
			all = append(all, lent)
		}
	}
	return all
}

// maxCounted bounds what one look at a queue's leases holds up apply for.
const maxCounted = 10_000

func (m *machine) lentQueue(k state.OffsetKey, q *state.LeasedQueue) LentQueue {
	leases := &m.state.Leases
	out := LentQueue{
		Group: k.Group, Queue: k.Queue, Settled: leases.Settled(q), Next: q.Next, Out: leases.Count(q), Acquired: q.Acquired, Holder: q.Holder,
	}
	for _, l := range leases.Of(q) {
		out.Since, out.Times = l.Since, int(l.Count)
		break
	}
	return out
}

// acquisitions lets one acquisition after the other look for records of a queue for a group: those that look at the same time find the same.
type acquisitions struct {
	mu      sync.Mutex
	running map[state.OffsetKey]*turn // guarded by mu
}

type turn struct {
	token chan struct{}
	users int // guarded by mu: who has it, or waits for it
}

// enter waits for its turn, and returns what ends it.
func (a *acquisitions) enter(ctx context.Context, k state.OffsetKey, try bool) (leave func(), err error) {
	a.mu.Lock()
	t := a.running[k]
	switch {
	case t == nil:
		if a.running == nil {
			a.running = map[state.OffsetKey]*turn{}
		}
		t = &turn{token: make(chan struct{}, 1)}
		a.running[k] = t
	case try:
		a.mu.Unlock()
		return nil, fmt.Errorf("another member of group %q acquires records: %w", k.Group, ErrBusy)
	}
	t.users++
	a.mu.Unlock()
	done := func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if t.users--; t.users == 0 {
			delete(a.running, k)
		}
	}
	select {
	case t.token <- struct{}{}:
		return func() { <-t.token; done() }, nil
	case <-ctx.Done():
		done()
		return nil, ctx.Err()
	}
}

// OpenLease is a record that a group was lent and has not settled.
type OpenLease struct {
	Offset message.Offset
	Holder uint64 // who has it, or had it last; 0: who has given it back
	Times  int    // it was lent
}

// OpenLeases lists what a group has not settled of a queue, from one offset to another, in order.
func (s *Store) OpenLeases(group string, q message.Queue, first, last message.Offset) (open []OpenLease) {
	m := s.machine
	m.mu.RLock()
	defer m.mu.RUnlock()
	lent := m.state.LeasedQueues.Get(state.OffsetKey{Group: group, Queue: q})
	if lent == nil {
		return nil
	}
	leases := &m.state.Leases
	first, last = max(first, leases.Settled(lent)), min(last, lent.Next-1)
	if last-first < message.Offset(leases.Count(lent)) {
		open = make([]OpenLease, 0, max(last-first+1, 0))
		for at := first; at <= last; at++ {
			if l := leases.Get(lent, at); l != nil {
				open = append(open, OpenLease{at, l.Holder, int(l.Count)})
			}
		}
		return open
	}
	for at, l := range leases.Of(lent) {
		if at > last {
			break
		}
		if at >= first {
			open = append(open, OpenLease{at, l.Holder, int(l.Count)})
		}
	}
	return open
}
