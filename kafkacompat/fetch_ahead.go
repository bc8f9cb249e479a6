package kafkacompat

import (
	"context"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// A consumer has one fetch under way, and sends the next when it has taken the answer apart. One that works off a backlog would wait for the disk
// and the checksums each time, so what it will ask for is read meanwhile. Committed records don't change: the next fetch can use them as they are.

const (
	// aheadFrom is how many bytes of a partition an answer has at least, for more to be read ahead.
	aheadFrom = 128 << 10
	// aheadKept is how long what was read ahead waits for its fetch.
	aheadKept = time.Second
)

// readsAhead holds what was read for fetches that have not come yet.
type readsAhead struct {
	used, wasted metrics.Counter // reads
	kept         time.Duration   // aheadKept
	running      sync.WaitGroup

	mu    sync.Mutex // guards what follows
	free  int        // bytes that further reads may ask for
	reads map[aheadKey]*readAhead
}

// aheadKey is what a fetch has to ask for.
type aheadKey struct {
	store     *rocketcore.Store
	queue     message.Queue
	from      message.Offset
	isolation rocketcore.Isolation
}

type readAhead struct {
	limit   int
	expires *time.Timer
	done    chan struct{} // found is there; it is empty after an error, which the fetch gets from a read of its own
	found   rocketcore.ReadResult
}

func newReadsAhead(bytes int64, r *metrics.Registry) *readsAhead {
	reads := r.Counters("duolog_kafka_reads_ahead_total", "Reads for a consumer's next fetch, by whether it used them.", "result")
	return &readsAhead{used: reads.With("used"), wasted: reads.With("wasted"), kept: aheadKept, free: int(bytes), reads: map[aheadKey]*readAhead{}}
}

// readAhead begins to read on in the partitions of which as much again is left. It follows the answer's write: before, it would take the processors from that.
func (x *fetch) readAhead() {
	for i := range x.parts {
		p := &x.parts[i]
		end := p.end
		if x.isolation != rocketcore.ReadUncommitted {
			end = p.stable
		}
		if next := p.found.Next; p.bytes >= aheadFrom && len(p.found.Batches) > 0 && p.place.groups == nil && end-next >= next-p.from {
			p.found.Release() // its memory serves the next read
			x.front.ahead.begin(aheadKey{p.place.store, p.place.queue, next, x.isolation}, min(p.max, x.maxBytes))
		}
	}
}

// begin reads up to limit bytes, if there is memory for them.
func (a *readsAhead) begin(key aheadKey, limit int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.reads == nil || a.reads[key] != nil || limit > a.free {
		return
	}
	r := &readAhead{limit: limit, done: make(chan struct{})}
	a.reads[key], a.free = r, a.free-limit
	r.expires = time.AfterFunc(a.kept, func() {
		if a.remove(key, func(there *readAhead) bool { return there == r }) != nil {
			a.waste(r)
		}
	})
	a.running.Go(func() {
		defer close(r.done)
		defer func() { _ = recover() }() // the fetch then reads for itself, where a panic is logged and ends one connection
		if found, err := key.store.Read(key.queue, key.from, rocketcore.ReadOptions{MaxBytes: limit, Isolation: key.isolation}); err == nil {
			r.found = found
		}
	})
}

// remove hands a read to its one owner; nil if there is none that fits.
func (a *readsAhead) remove(key aheadKey, fits func(*readAhead) bool) *readAhead {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.reads[key]
	if r == nil || !fits(r) {
		return nil
	}
	delete(a.reads, key)
	a.free += r.limit
	r.expires.Stop()
	return r
}

func (a *readsAhead) waste(r *readAhead) {
	<-r.done
	r.found.Release()
	a.wasted.Inc()
}

// read is Store.ReadVerified, by what was read ahead where that is possible.
func (a *readsAhead) read(ctx context.Context, key aheadKey, limit int, minOne bool) (rocketcore.ReadResult, error) {
	if r := a.remove(key, func(r *readAhead) bool { return r.limit <= limit }); r != nil {
		<-r.done
		if now, err := key.store.Bounds(key.queue); err == nil && len(r.found.Batches) > 0 && now.Start <= key.from {
			r.found.Start, r.found.End, r.found.Stable, r.found.Bytes = now.Start, now.End, now.Stable, now.Bytes
			a.used.Inc()
			return r.found, nil
		}
		a.waste(r)
	}
	return key.store.ReadVerified(ctx, key.queue, key.from, rocketcore.ReadOptions{MaxBytes: limit, MinOne: minOne, Isolation: key.isolation})
}

// close returns when no read is under way, and lets none begin.
func (a *readsAhead) close() {
	a.mu.Lock()
	for _, r := range a.reads {
		r.expires.Stop()
	}
	a.reads = nil
	a.mu.Unlock()
	a.running.Wait()
}
