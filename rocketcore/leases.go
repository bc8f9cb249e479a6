package rocketcore

import (
	"context"
	"fmt"
	"sync"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Leases hands out the records of a queue to competing members of a group, and tracks each record until it is
// acknowledged. Share groups, POP consumers and shared MQTT subscriptions use it.
type Leases struct {
	machine   *machine
	log       *commitLog
	admission *admission
	reads     *read.Reader
	decoder   *Decoder

	// The fields below are not replicated.
	acquiring acquisitions
	watches   leaseWatches
	names     holderNames
}

// Leases returns the records that group members have acquired.
func (s *Store) Leases() *Leases { return s.leases }

// LeaseProgress is a group's progress in a queue that it consumes through leases.
type LeaseProgress struct {
	Group string
	Queue message.Queue
	// Acknowledged is the offset below which all records are acknowledged, and Next is the first offset never
	// delivered. InFlight is the number of unacknowledged records between them.
	Acknowledged, Next message.Offset
	InFlight           int
	// Since is the last delivery time of the first unacknowledged record, and DeliveryCount is its delivery count; both
	// are 0 if there is none. Waiting is the number of records available for redelivery; only ListProgress sets it.
	Since         int64
	DeliveryCount int
	Waiting       int
	// Acquired is the time of the last acquisition in ms, and Holder is its holder.
	Acquired int64
	Holder   uint64
}

// Progress returns a group's progress in a queue, or false if the group has never acquired records there.
func (ls *Leases) Progress(group string, q message.Queue) (LeaseProgress, bool) {
	m, k := ls.machine, state.OffsetKey{Group: group, Queue: q}
	m.mu.RLock()
	defer m.mu.RUnlock()
	if leased := m.state.LeasedQueues.Get(k); leased != nil {
		return m.leaseProgress(k, leased), true
	}
	return LeaseProgress{}, false
}

// DeliveryCount returns the delivery count of an unacknowledged record. open is false if the group has acknowledged or
// never acquired the record.
func (ls *Leases) DeliveryCount(group string, q message.Queue, at message.Offset) (count int, open bool) {
	m := ls.machine
	m.mu.RLock()
	defer m.mu.RUnlock()
	if leased := m.state.LeasedQueues.Get(state.OffsetKey{Group: group, Queue: q}); leased != nil {
		if l := m.state.Leases.Get(leased, at); l != nil {
			return int(l.Count), true
		}
	}
	return 0, false
}

// ListProgress lists the progress of a group, or of all groups if group is "", in no particular order.
func (ls *Leases) ListProgress(group string) (all []LeaseProgress) {
	m, now := ls.machine, ls.log.now()
	m.mu.RLock()
	defer m.mu.RUnlock()
	for k, q := range m.state.LeasedQueues.All() {
		if group == "" || k.Group == group {
			leased := m.leaseProgress(k, q)
			leased.Waiting = len(m.state.Leases.FreeAgain(q, now, maxCounted))
			all = append(all, leased)
		}
	}
	return all
}

// maxCounted limits one scan of a queue's leases, because the scan blocks apply.
const maxCounted = 10_000

func (m *machine) leaseProgress(k state.OffsetKey, q *state.LeasedQueue) LeaseProgress {
	leases := &m.state.Leases
	out := LeaseProgress{
		Group: k.Group, Queue: k.Queue, Acknowledged: leases.Acknowledged(q), Next: q.Next, InFlight: leases.Count(q),
		Acquired: q.Acquired, Holder: q.Holder,
	}
	for _, l := range leases.Of(q) {
		out.Since, out.DeliveryCount = l.Since, int(l.Count)
		break
	}
	return out
}

// acquisitions serializes the acquisitions of a group in a queue, because concurrent ones would select the same
// records.
type acquisitions struct {
	mu      sync.Mutex
	running map[state.OffsetKey]*turn // guarded by mu
}

type turn struct {
	token chan struct{}
	users int // guarded by mu; the holder and the waiters
}

// enter waits for the caller's turn and returns the function that ends it.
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
		return nil, fmt.Errorf("another member of group %q is acquiring records: %w", k.Group, ErrBusy)
	}
	t.users++
	a.mu.Unlock()
	done := func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		t.users--
		if t.users == 0 {
			delete(a.running, k)
		}
	}
	defer worktime.Pause(ctx).Resume()
	select {
	case t.token <- struct{}{}:
		return func() { <-t.token; done() }, nil
	case <-ctx.Done():
		done()
		return nil, ctx.Err()
	}
}

// OpenLease is a record that a group has acquired and not acknowledged.
type OpenLease struct {
	Offset        message.Offset
	Holder        uint64 // current or last holder; 0 if released
	DeliveryCount int    // deliveries so far
}

// ListOpen lists a group's unacknowledged records in a queue from offset first to last, in order.
func (ls *Leases) ListOpen(group string, q message.Queue, first, last message.Offset) (open []OpenLease) {
	m := ls.machine
	m.mu.RLock()
	defer m.mu.RUnlock()
	leased := m.state.LeasedQueues.Get(state.OffsetKey{Group: group, Queue: q})
	if leased == nil {
		return nil
	}
	leases := &m.state.Leases
	first, last = max(first, leases.Acknowledged(leased)), min(last, leased.Next-1)
	if last-first < message.Offset(leases.Count(leased)) {
		open = make([]OpenLease, 0, max(last-first+1, 0))
		for at := first; at <= last; at++ {
			if l := leases.Get(leased, at); l != nil {
				open = append(open, OpenLease{at, l.Holder, int(l.Count)})
			}
		}
		return open
	}
	for at, l := range leases.Of(leased) {
		if at > last {
			break
		}
		if at >= first {
			open = append(open, OpenLease{at, l.Holder, int(l.Count)})
		}
	}
	return open
}
