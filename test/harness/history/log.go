package history

import (
	"bufio"
	"io"
	"sync"
	"time"
)

// Log writes events in chronological order. It is safe for concurrent use.
//
// Log order implies happens-before, so log a request before sending it and a response after receiving it.
type Log struct {
	began time.Time // times follow its monotonic clock

	mu   sync.Mutex // guards the rest
	w    *bufio.Writer
	line []byte
	err  error // first write error
}

// NewLog returns a log that is written to w.
func NewLog(w io.Writer) *Log { return &Log{began: time.Now(), w: bufio.NewWriterSize(w, 64<<10)} }

// Add logs an event with the current time and returns that time.
func (l *Log) Add(e Event) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.Time = l.Now()
	l.line = e.append(l.line[:0])
	if _, err := l.w.Write(l.line); err != nil && l.err == nil {
		l.err = err
	}
	return e.Time
}

// Now returns the log's monotonic time.
func (l *Log) Now() int64 { return l.began.UnixNano() + int64(time.Since(l.began)) }

// Flush writes buffered events. It returns the first error of any write.
func (l *Log) Flush() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.w.Flush(); err != nil && l.err == nil {
		l.err = err
	}
	return l.err
}
