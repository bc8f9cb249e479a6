package objectstore

import (
	"context"
	"sync"
	"time"
)

const (
	// silentRate is the slowest transfer, in bytes per second, that succeeds without reports of progress.
	silentRate = 1 << 20
	// Bytes that a connection has accepted wait in the buffers of sockets and proxies, where their progress is not
	// visible. Up to maxBuffered of them are given the time to drain at drainRate bytes per second.
	maxBuffered = 4 << 20
	drainRate   = 64 << 10
)

// deadline cancels a request that has stopped making progress.
type deadline struct {
	idle time.Duration

	mu    sync.Mutex
	at    time.Time
	timer *time.Timer // nil once the request has ended
}

type deadlineKey struct{}

// withDeadline returns the context of a request that transfers the given number of bytes.
func withDeadline(ctx context.Context, idle time.Duration, bytes int) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	timeout := idle + time.Duration(bytes/silentRate)*time.Second
	d := &deadline{idle: idle, at: time.Now().Add(timeout)}
	d.timer = time.AfterFunc(timeout, func() { cancel(ErrTimeout) })
	return context.WithValue(ctx, deadlineKey{}, d), func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.timer.Stop()
		d.timer = nil
		cancel(nil)
	}
}

// Progress postpones the deadline that Limit has given the request with this context. A store calls it whenever it has
// sent or received data. unacknowledged is the number of bytes that it has sent without a response so far.
func Progress(ctx context.Context, unacknowledged int64) {
	d, ok := ctx.Value(deadlineKey{}).(*deadline)
	if !ok {
		return
	}
	timeout := d.idle + time.Duration(min(unacknowledged, maxBuffered))*time.Second/drainRate
	d.mu.Lock()
	defer d.mu.Unlock()
	if at := time.Now().Add(timeout); d.timer != nil && at.After(d.at) {
		d.at = at
		d.timer.Reset(timeout)
	}
}
