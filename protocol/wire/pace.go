package wire

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// pacedFrom is the size from which on frames are paced. Smaller ones never wait.
	pacedFrom = 256 << 10
	// paceHold is how long a frame keeps others waiting at most. One that takes longer has a slow client or a stalled log, and no busy node.
	paceHold = 100 * time.Millisecond
	// pacePatience is how long a frame waits at most.
	pacePatience = 250 * time.Millisecond
)

// pacer leaves large frames in their sockets while the node has enough of them to work on. Read at once, each connection's next frame would only
// wait in memory, and leave the processors' caches meanwhile. It bounds nothing: that is for the Budget.
type pacer struct {
	limit int64
	bytes *semaphore.Weighted
}

// newPacer returns nil for no limit.
func newPacer(limit int64) *pacer {
	if limit <= 0 {
		return nil
	}
	return &pacer{limit, semaphore.NewWeighted(limit)}
}

// admit waits until a frame is to be read. done, unless it is nil, is to be called when the frame has been served.
func (p *pacer) admit(ctx context.Context, size int) (done func()) {
	if p == nil || size < pacedFrom {
		return nil
	}
	weight := min(int64(size), p.limit/2) // so that the next frame is read while one is served
	ctx, cancel := context.WithTimeout(ctx, pacePatience)
	defer cancel()
	if p.bytes.Acquire(ctx, weight) != nil {
		return nil
	}
	release := sync.OnceFunc(func() { p.bytes.Release(weight) })
	late := time.AfterFunc(paceHold, release)
	return func() {
		late.Stop()
		release()
	}
}
