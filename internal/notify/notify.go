// Package notify wakes goroutines that wait for a state change. Notifications carry no data.
package notify

import "sync"

// Signal wakes one receiving goroutine. At most one notification is buffered while no goroutine is receiving.
type Signal chan struct{}

// NewSignal returns a Signal with no pending notification.
func NewSignal() Signal { return make(Signal, 1) }

// Notify sends a notification. It never blocks.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Closed is a closed channel, returned to callers that have nothing left to wait for.
var Closed = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Broadcast wakes all waiting goroutines. The zero value is ready to use.
//
// To avoid missing a notification, a waiter calls Next first, then checks the state, and then waits.
type Broadcast struct {
	mu   sync.Mutex
	next chan struct{} // guarded by mu; nil if there are no waiters
}

// Next returns a channel that the next call of Notify closes.
func (b *Broadcast) Next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = make(chan struct{})
	}
	return b.next
}

// Notify wakes all earlier callers of Next. It never blocks.
func (b *Broadcast) Notify() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next != nil {
		close(b.next)
		b.next = nil
	}
}
