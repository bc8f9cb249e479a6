package wire

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// pacedFrom is the size from which on frames are paced. Smaller ones never wait.
	pacedFrom = 256 << 10
	// paceReading is how long a frame that is being read keeps others waiting at most. One that takes longer has a slow client.
	paceReading = 100 * time.Millisecond
	// paceServing is the same for one that has been read. It outlasts the stalls of a busy disk, in which more frames would only pile up. A shard that
	// has lost its majority stalls for longer, and the frames for other shards have to get past it.
	paceServing = 500 * time.Millisecond
	// pacePatience is how long a frame waits at most.
	pacePatience = time.Second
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

// admit waits until a frame is to be read, and returns its place, or nil if it has none.
func (p *pacer) admit(ctx context.Context, size int) *place {
	if p == nil || size < pacedFrom {
		return nil
	}
	weight := min(int64(size), p.limit/2) // so that the next frame is read while one is served
	ctx, cancel := context.WithTimeout(ctx, pacePatience)
	defer cancel()
	if p.bytes.Acquire(ctx, weight) != nil {
		return nil
	}
	taken := &place{pacer: p, weight: weight}
	taken.late = time.AfterFunc(paceReading, taken.free)
	return taken
}

// place is a frame's share of what a pacer lets in. Its methods may be called on nil.
type place struct {
	pacer  *pacer
	weight int64
	late   *time.Timer
	freed  atomic.Bool
}

// read says that the whole frame has come.
func (p *place) read() {
	if p != nil && p.late.Stop() {
		p.late.Reset(paceServing)
	}
}

// leave says that the frame has been served, or never will be.
func (p *place) leave() {
	if p != nil {
		p.late.Stop()
		p.free()
	}
}

func (p *place) free() {
	if p.freed.CompareAndSwap(false, true) {
		p.pacer.bytes.Release(p.weight)
	}
}
