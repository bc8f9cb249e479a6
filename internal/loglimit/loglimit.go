// Package loglimit keeps what happens very often from flooding the log: it lets one line a second through and counts the others.
package loglimit

import (
	"sync"
	"time"
)

// Interval is the least time between two lines.
const Interval = time.Second

// Limit is for lines of one kind. The zero value is ready. It is safe for concurrent use.
type Limit struct {
	mu      sync.Mutex // guards what follows
	last    time.Time  // when the interval began
	written int
	skipped int
}

// Allow says whether a line may be written now, and how many were left out since the last one. After a clock was set back, the next line
// may be written.
func (l *Limit) Allow(now time.Time) (skipped int, ok bool) { return l.AllowUpTo(now, 1) }

// AllowUpTo is Allow for several lines in each interval.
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
