package rocketcore

import (
	"sync/atomic"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// waiter waits for a queue to change. It is linked into a ring in machine.waiters while queue is set; machine.mu guards
// the links. The code that unlinks it wakes it, by closing ready or through notify.
type waiter struct {
	key        message.Queue
	queue      uint64 // queue ID; 0 if not waiting
	from       message.Offset
	isolation  Isolation
	prev, next *waiter

	ready    chan struct{}
	notify   notify.Signal
	notified atomic.Bool
}

// signal is called with mu held, so that a waiter is never accessed after its Watch was stopped. It does not block: a
// pending notification is sufficient.
func (w *waiter) signal() {
	w.notified.Store(true)
	w.notify.Notify()
}

// Arrivals returns a channel that is closed when the queue has readable records at or after from, is deleted or is
// trimmed beyond from, or when the store closes. It starts no goroutine. cancel must be called, and may be called
// twice.
func (s *Store) Arrivals(q message.Queue, from message.Offset, i Isolation) (ready <-chan struct{}, cancel func()) {
	w := &waiter{from: from, isolation: i, ready: make(chan struct{})}
	if !s.machine.await(q, w) {
		return notify.Closed, func() {}
	}
	return w.ready, func() { s.machine.leave(w) }
}

// Waits reports whether any reader is waiting for new records in the queue.
func (s *Store) Waits(q message.Queue) bool {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	known := s.machine.state.Queues.Get(q)
	return known != nil && known.Watched
}

// Watch waits for one of many queues without allocating per wait. The zero value is idle. It must not be copied while
// it waits.
type Watch struct {
	w       waiter
	machine *machine
}

// Watch notifies changed once, on the same conditions as Arrivals. Many watches may share a signal; Watch.Notified
// identifies those that fired. A watch must be stopped or notified before it is set again.
func (s *Store) Watch(w *Watch, changed notify.Signal, q message.Queue, from message.Offset, i Isolation) {
	s.machine.watchQueue(w, changed, q, from, i)
}

func (m *machine) watchQueue(w *Watch, changed notify.Signal, q message.Queue, from message.Offset, i Isolation) {
	w.machine = m
	w.w.from = from
	w.w.isolation = i
	w.w.notify = changed
	w.w.notified.Store(false)
	if !m.await(q, &w.w) {
		w.w.signal()
	}
}

// Notified reports whether the watch has fired since it was set.
func (w *Watch) Notified() bool { return w.w.notified.Load() }

// Stop cancels the watch. No notification is sent afterwards, and the watch may be set again.
func (w *Watch) Stop() {
	if w.machine != nil {
		w.machine.leave(&w.w)
		w.machine = nil
	}
}

// await registers a waiter. It returns false if there is no need to wait.
func (m *machine) await(key message.Queue, w *waiter) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	q := m.state.Queues.Get(key)
	if q == nil || m.closed || m.arrived(q, w) {
		return false
	}
	w.key = key
	w.queue = q.ID
	q.Watched = true
	m.enter(w)
	return true
}

// enter puts a waiter into the ring of its queue. The caller holds mu.
func (m *machine) enter(w *waiter) {
	first := m.waiters[w.queue]
	if first == nil {
		w.prev, w.next = w, w
		m.waiters[w.queue] = w
		return
	}
	w.prev, w.next = first.prev, first
	w.prev.next, first.prev = w, w
}

// arrived reports whether a waiter's condition is met. The caller holds mu.
func (m *machine) arrived(q *state.Queue, w *waiter) bool {
	end := q.End
	if w.isolation != ReadUncommitted {
		end = m.stable(q)
	}
	return end > w.from || q.Start > w.from
}

func (m *machine) leave(w *waiter) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w.queue != 0 {
		m.unlink(w)
		m.watch(w.key, w.queue)
	}
}

// watch sets the queue's Watched flag to whether it has waiters, and returns the queue, or nil if it was deleted.
func (m *machine) watch(key message.Queue, id uint64) *state.Queue {
	q := m.state.Queues.Get(key)
	if q == nil || q.ID != id {
		return nil
	}
	q.Watched = m.waiters[id] != nil
	return q
}

// unlink removes a waiter from its ring. The caller holds mu.
func (m *machine) unlink(w *waiter) {
	switch {
	case w.next == w:
		delete(m.waiters, w.queue)
	case m.waiters[w.queue] == w:
		m.waiters[w.queue] = w.next
	}
	w.prev.next, w.next.prev = w.next, w.prev
	w.queue = 0
	w.prev = nil
	w.next = nil
}

// wake unlinks a queue's waiters whose condition is met, or all of them if the queue was deleted. It appends those with
// their own channel to woken. The caller holds mu.
func (m *machine) wake(id uint64, woken []*waiter) []*waiter {
	first := m.waiters[id]
	if first == nil {
		return woken
	}
	key := first.key
	q := m.watch(key, id)
	tail := first.prev
	for w, last := first, false; !last; {
		next := w.next
		last = w == tail
		if q == nil || m.arrived(q, w) {
			m.unlink(w)
			if w.notify != nil {
				w.signal()
			} else {
				woken = append(woken, w)
			}
		}
		w = next
	}
	m.watch(key, id)
	return woken
}

// wakeAll wakes all waiters when the store closes or its log is replaced. The caller holds mu.
func (m *machine) wakeAll() {
	for _, first := range m.waiters {
		for w := first; w != nil; {
			next := w.next
			if next == first {
				next = nil
			}
			w.queue = 0
			w.prev = nil
			w.next = nil
			if w.notify != nil {
				w.signal()
			} else {
				close(w.ready)
			}
			w = next
		}
	}
	clear(m.waiters)
}
