// Package loglimit rate-limits log messages: it allows one line per second and counts the suppressed ones.
package loglimit

import (
	"sync"
	"time"
)

// Interval is the minimum time between two lines.
const Interval = time.Second

// Limit rate-limits one kind of message. The zero value is ready to use. It is safe for concurrent use.
type Limit struct {
	mu      sync.Mutex // guards the fields below
	last    time.Time  // start of the current interval
	written int
	skipped int
}

// Allow reports whether a line may be written now, and how many were suppressed since the last one. If the clock moved
// backward, the line is allowed.
func (l *Limit) Allow(now time.Time) (skipped int, ok bool) { return l.AllowUpTo(now, 1) }

// AllowUpTo is like Allow but permits several lines per interval.
func (l *Limit) AllowUpTo(now time.Time, lines int) (skipped int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if passed := now.Sub(l.last); passed < 0 || passed >= Interval {
		l.last, l.written = now, 0
	}
	if l.written >= lines {
		l.skipped++
		return 0, false
	}
	skipped = l.skipped
	l.written, l.skipped = l.written+1, 0
	return skipped, true
}
