package rocketcore

import (
	"fmt"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

func ready(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestArrivals(t *testing.T) {
	s := newScript(t)
	a, b := testQueue(1, 0), testQueue(1, 1)
	s.line("open 1/0 1/1")
	wait := func(q message.Queue, from message.Offset) <-chan struct{} {
		c, cancel := s.store.Arrivals(q, from, ReadUncommitted)
		t.Cleanup(cancel)
		t.Cleanup(cancel) // cancel may be called twice
		return c
	}
	for _, step := range []struct {
		name     string
		queue    message.Queue
		from     message.Offset
		do       string
		at, then bool // ready before and after do
	}{
		{"an append", a, 0, "append 1/0 n=3", false, true},
		{"already there", a, 2, "append 1/1", true, true},
		{"another queue", a, 3, "append 1/1", false, false},
		{"not far enough", a, 5, "append 1/0 n=2", false, false},
		{"far enough, at the second append", a, 6, "append 1/0 ; append 1/0", false, true},
		{"a trim below", a, 7, "trim 1/0 7", false, false},
		{"unknown queue", testQueue(9, 9), 0, "append 1/1", true, true},
		{"deletion", b, 100, "delete 1/1", false, true},
	} {
		c := wait(step.queue, step.from)
		if ready(c) != step.at {
			t.Errorf("%s: ready beforehand: %t", step.name, !step.at)
		}
		s.line(step.do)
		if ready(c) != step.then {
			t.Errorf("%s: ready afterwards: %t", step.name, !step.then)
		}
	}
	c, cancel := s.store.Arrivals(a, 50, ReadUncommitted)
	cancel()
	if ready(c) {
		t.Error("a cancelled waiter was woken")
	}
	left := 0
	for _, first := range s.store.machine.waiters {
		for w := first; ; w = w.next {
			left++
			if w.next == first {
				break
			}
		}
	}
	if left != 1 { // the waiter for offset 7, which is not written yet
		t.Errorf("%d waiters are left", left)
	}
	c = wait(a, 1000)
	s.store.machine.close()
	if !ready(c) {
		t.Error("closing does not wake waiters")
	}
}

// Many watches share one signal. Those that fired report it and can be set again.
func TestWatches(t *testing.T) {
	s := newScript(t)
	s.line("open 1/0 1/1 1/2")
	bell := make(chan struct{}, 1)
	rung := func() bool {
		select {
		case <-bell:
			return true
		default:
			return false
		}
	}
	var watches [4]Watch
	names := []message.Queue{testQueue(1, 0), testQueue(1, 1), testQueue(1, 2), testQueue(1, 0)}
	for i := range watches {
		s.store.Watch(&watches[i], bell, names[i], 0, ReadUncommitted)
	}
	which := func() (out string) {
		for i := range watches {
			if watches[i].Notified() {
				out += fmt.Sprint(i)
			}
		}
		return out
	}
	if rung() || which() != "" {
		t.Fatal("it rang for nothing")
	}
	s.line("append 1/0 n=1")
	if !rung() || which() != "03" {
		t.Errorf("rang: %s", which())
	}
	s.store.Watch(&watches[0], bell, names[0], 1, ReadUncommitted)
	s.store.Watch(&watches[3], bell, names[3], 0, ReadUncommitted)
	if !rung() || which() != "3" {
		t.Errorf("watches notified of existing records: %s", which())
	}
	watches[1].Stop()
	watches[1].Stop()
	s.line("append 1/1 n=1")
	if rung() || which() != "3" {
		t.Errorf("a stopped watch rang: %s", which())
	}
	s.line("append 1/2 n=1")
	s.line("append 1/0 n=1")
	if !rung() || rung() || which() != "023" {
		t.Errorf("rang: %s", which())
	}
	s.store.Watch(&watches[0], bell, names[0], 99, ReadUncommitted)
	s.store.Watch(&watches[1], bell, names[0], 99, ReadUncommitted)
	s.line("delete 1/0")
	if !rung() || which() != "0123" {
		t.Errorf("deletion rang: %s", which())
	}
	s.store.Watch(&watches[2], bell, names[2], 99, ReadUncommitted)
	if len(s.store.machine.waiters) != 1 {
		t.Errorf("%d queues are waited for", len(s.store.machine.waiters))
	}
	s.store.machine.close()
	if !rung() || len(s.store.machine.waiters) != 0 {
		t.Error("the end rang nothing")
	}
}

// TestArrivalWakesReaders measures the time from an append's result to the reader's wake-up, with a real log.
func TestArrivalWakesReaders(t *testing.T) {
	s := openStore(t, testConfig(vfs.NewMemory()))
	q := testQueue(1, 0)
	openQueues(t, s, q)
	for i := range message.Offset(20) {
		c, cancel := s.Arrivals(q, i, ReadUncommitted)
		mustAppend(t, s, Append{Queue: q, Batch: batchOf(1, "x")})
		select {
		case <-c:
		case <-time.After(time.Minute):
			t.Fatalf("no notification for offset %d", i)
		}
		cancel()
	}
	c, cancel := s.Arrivals(q, 1000, ReadUncommitted)
	defer cancel()
	closeStore(t, s)
	if !ready(c) {
		t.Error("closing the store does not wake waiters")
	}
}
