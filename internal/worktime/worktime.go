// Package worktime measures the time that a request spends working: its elapsed time, less the time that it waits for
// the log, for other nodes or for new records. Go has no CPU clock per goroutine, so blocking code reports its waits:
//
//	defer worktime.Pause(ctx).Resume()
//
// A wait that is not reported counts as work.
package worktime

import (
	"context"
	"sync"
	"time"
)

// Timer accumulates the work time of one request. Its methods accept a nil receiver.
type Timer struct {
	mu     sync.Mutex // guards all fields
	pauses int        // waits in progress; they may nest or overlap
	since  time.Time  // start of the current period of work
	total  time.Duration
}

type key struct{}

// Measure calls f and returns its work time.
func Measure(ctx context.Context, f func(context.Context)) time.Duration {
	t := &Timer{since: time.Now()}
	f(context.WithValue(ctx, key{}, t))
	return t.pause()
}

// Pause stops the timer of ctx, if it has one, until Resume is called.
func Pause(ctx context.Context) *Timer {
	t, _ := ctx.Value(key{}).(*Timer)
	if t != nil {
		t.pause()
	}
	return t
}

func (t *Timer) pause() (total time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pauses++
	if t.pauses == 1 {
		t.total += time.Since(t.since)
	}
	return t.total
}

// Resume ends a Pause.
func (t *Timer) Resume() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pauses--
	if t.pauses == 0 {
		t.since = time.Now()
	}
}
