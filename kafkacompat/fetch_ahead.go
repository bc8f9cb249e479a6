package kafkacompat

import (
	"context"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// A consumer has one fetch in flight and sends the next after parsing the response. With a backlog, every fetch would
// wait for the disk and for checksums, so the next range is read ahead in the meantime. Committed records are
// immutable, so the next fetch can use the result as is.

const (
	// readAheadMinBytes is the minimum size of a partition's response that triggers a read-ahead.
	readAheadMinBytes = 128 << 10
	// readAheadTTL is how long a read-ahead result waits for its fetch.
	readAheadTTL = time.Second
)

// readAheadCache holds the results of reads for fetches that have not arrived yet.
type readAheadCache struct {
	used, wasted metrics.Counter // counts of reads
	ttl          time.Duration   // readAheadTTL
	running      sync.WaitGroup

	mu    sync.Mutex // guards the fields below
	free  int        // bytes available for further reads
	reads map[aheadKey]*readAhead
}

// aheadKey identifies the fetch that can use a read-ahead result.
type aheadKey struct {
	store     *rocketcore.Store
	queue     message.Queue
	from      message.Offset
	isolation rocketcore.Isolation
}

type readAhead struct {
	limit   int
	expires *time.Timer
	// closed when found is set; found is empty after an error, and the fetch then repeats the read
	done  chan struct{}
	found rocketcore.ReadResult
}

func newReadAheadCache(bytes int64, r *metrics.Registry) *readAheadCache {
	reads := r.Counters("duolog_kafka_reads_ahead_total",
		"Read-aheads for a consumer's next fetch, by whether the fetch used them.", "result")
	return &readAheadCache{
		used: reads.With("used"), wasted: reads.With("wasted"), ttl: readAheadTTL, free: int(bytes),
		reads: map[aheadKey]*readAhead{},
	}
}

// readAhead starts reading the next range of each partition that has at least as many records left as were just
// returned. It runs after the response is written, so that it does not compete with the write for CPU.
func (x *fetch) readAhead() {
	if x.budget.Available() < x.bytes {
		return // the quota would not let the next fetch use the result
	}
	for i := range x.parts {
		p := &x.parts[i]
		end := p.end
		if x.isolation != rocketcore.ReadUncommitted {
			end = p.stable
		}
		if next := p.found.Next; p.bytes >= readAheadMinBytes && len(p.found.Batches) > 0 &&
			p.partition.groups == nil && end-next >= next-p.from {
			p.found.Release() // the next read reuses its memory
			x.front.ahead.begin(aheadKey{p.partition.store, p.partition.queue, next, x.isolation},
				min(p.max, x.maxBytes))
		}
	}
}

// begin starts a read of up to limit bytes, if the memory is available.
func (a *readAheadCache) begin(key aheadKey, limit int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.reads == nil || a.reads[key] != nil || limit > a.free {
		return
	}
	r := &readAhead{limit: limit, done: make(chan struct{})}
	a.reads[key], a.free = r, a.free-limit
	r.expires = time.AfterFunc(a.ttl, func() {
		if a.remove(key, func(there *readAhead) bool { return there == r }) != nil {
			a.waste(r)
		}
	})
	a.running.Go(func() {
		defer close(r.done)
		// the fetch then repeats the read, where a panic is logged and closes one connection
		defer func() { _ = recover() }()
		if found, err := key.store.Read(context.Background(), key.queue, key.from,
			rocketcore.ReadOptions{MaxBytes: limit, Isolation: key.isolation, Loaded: rocketcore.NoWait}); err == nil {
			r.found = found
		}
	})
}

// remove transfers ownership of a read to the caller. It returns nil if no read fits.
func (a *readAheadCache) remove(key aheadKey, fits func(*readAhead) bool) *readAhead {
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

func (a *readAheadCache) waste(r *readAhead) {
	<-r.done
	r.found.Release()
	a.wasted.Inc()
}

// read is Store.ReadVerified, using a read-ahead result where possible.
func (a *readAheadCache) read(
	ctx context.Context, key aheadKey, limit int, minOne bool, loaded notify.Signal,
) (rocketcore.ReadResult, error) {
	if r := a.remove(key, func(r *readAhead) bool { return r.limit <= limit }); r != nil {
		<-r.done
		if now, err := key.store.Bounds(key.queue); err == nil && len(r.found.Batches) > 0 && now.Start <= key.from {
			r.found.Start = now.Start
			r.found.End = now.End
			r.found.Stable = now.Stable
			r.found.Bytes = now.Bytes
			a.used.Inc()
			return r.found, nil
		}
		a.waste(r)
	}
	return key.store.ReadVerified(ctx, key.queue, key.from,
		rocketcore.ReadOptions{MaxBytes: limit, MinOne: minOne, Isolation: key.isolation, Loaded: loaded})
}

// close prevents new reads and waits for running ones.
func (a *readAheadCache) close() {
	a.mu.Lock()
	for _, r := range a.reads {
		r.expires.Stop()
	}
	a.reads = nil
	a.mu.Unlock()
	a.running.Wait()
}
