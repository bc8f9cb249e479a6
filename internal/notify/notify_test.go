package notify

import "testing"

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestSignalKeepsOneNotification(t *testing.T) {
	s := NewSignal()
	if closed(s) {
		t.Error("a new signal has a notification")
	}
	s.Notify()
	s.Notify()
	if !closed(s) || closed(s) {
		t.Error("two notifications in a row are to be received as one")
	}
}

func TestBroadcastWakesAllWaiters(t *testing.T) {
	var b Broadcast
	b.Notify() // no waiters yet
	first, second := b.Next(), b.Next()
	if closed(first) || closed(second) {
		t.Fatal("a notification from before woke a waiter")
	}
	b.Notify()
	if !closed(first) || !closed(second) {
		t.Error("a waiter was not woken")
	}
	if closed(b.Next()) {
		t.Error("a new waiter got an old notification")
	}
}
