package wire

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// pacedFrom is the minimum size of a paced frame. Smaller frames never wait.
	pacedFrom = 256 << 10
	// paceReading is the longest that a frame holds its slot while being read. A frame that takes longer has a slow
	// client.
	paceReading = 100 * time.Millisecond
	// paceServing is the longest that a frame holds its slot after it was read. It outlasts the stalls of a busy disk,
	// during which more frames would only pile up. A shard that has lost its quorum stalls longer, and must not block
	// frames for other shards.
	paceServing = 500 * time.Millisecond
	// paceMaxWait is the longest that a frame waits for a slot.
	paceMaxWait = time.Second
)

// pacer leaves large frames in their sockets while the node has enough of them to process. If read immediately, each
// connection's next frame would only wait in memory and be evicted from the CPU caches. The pacer is not a hard limit;
// the Budget is.
type pacer struct {
	limit int64
	bytes *semaphore.Weighted
}

// newPacer returns nil if pacing is disabled.
func newPacer(limit int64) *pacer {
	if limit <= 0 {
		return nil
	}
	return &pacer{limit, semaphore.NewWeighted(limit)}
}

// admit waits until a frame may be read. It returns the frame's slot, or nil if the frame proceeds without one.
func (p *pacer) admit(ctx context.Context, size int) *pacerSlot {
	if p == nil || size < pacedFrom {
		return nil
	}
	weight := min(int64(size), p.limit/2) // so that the next frame is read while one is served
	ctx, cancel := context.WithTimeout(ctx, paceMaxWait)
	defer cancel()
	if p.bytes.Acquire(ctx, weight) != nil {
		return nil
	}
	slot := &pacerSlot{pacer: p, weight: weight}
	slot.timer = time.AfterFunc(paceReading, slot.free)
	return slot
}

// pacerSlot is a frame's share of the pacer's capacity. Its methods may be called on nil.
type pacerSlot struct {
	pacer  *pacer
	weight int64
	timer  *time.Timer
	freed  atomic.Bool
}

// markRead records that the whole frame has arrived.
func (p *pacerSlot) markRead() {
	if p != nil && p.timer.Stop() {
		p.timer.Reset(paceServing)
	}
}

// release frees the slot once the frame is served or abandoned.
func (p *pacerSlot) release() {
	if p != nil {
		p.timer.Stop()
		p.free()
	}
}

func (p *pacerSlot) free() {
	if p.freed.CompareAndSwap(false, true) {
		p.pacer.bytes.Release(p.weight)
	}
}
