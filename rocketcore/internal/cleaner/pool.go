package cleaner

import (
	"cmp"
	"context"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// PoolOptions limits the resources that compaction uses on a node. A zero field selects the default.
type PoolOptions struct {
	// Threads is the number of queues compacted concurrently (log.cleaner.threads). Default 1.
	Threads int
	// Memory limits the key maps of all threads together (log.cleaner.dedupe.buffer.size). Default 8 MiB. Keys that do
	// not fit spill to a temporary file.
	Memory int64
	// BytesPerSecond limits the reads and writes of all threads together (log.cleaner.io.max.bytes.per.second). 0 means
	// unlimited.
	BytesPerSecond int64
	// Backoff is the interval between checks for queues to compact (log.cleaner.backoff.ms). Default 15 s. If negative,
	// compaction runs only on request.
	Backoff time.Duration
	// IdleProcessors returns the number of processors that were idle since its last call. Clients have priority:
	// compaction uses the idle capacity, minus a reserve. Without idle capacity, a thread works a sixteenth of the
	// time, doubling with each minute spent on its queue. If nil, compaction is not throttled by CPU.
	IdleProcessors func() float64
}

func (o PoolOptions) withDefaults() PoolOptions {
	o.Threads = cmp.Or(o.Threads, 1)
	o.Memory = cmp.Or(o.Memory, 8<<20)
	o.Backoff = cmp.Or(o.Backoff, 15*time.Second)
	return o
}

// Pool holds the compaction resources that the shards of a node share.
type Pool struct {
	options atomic.Pointer[poolOptions]
	threads *semaphore.Weighted
	reserve float64 // see idleReserve

	mu         sync.Mutex
	paid       time.Time     // when the I/O so far is paid off at the rate limit
	running    int           // threads
	debt       int64         // disk space that compaction has taken and not returned; see Compactor.mayContinue
	lastSample time.Time     // last call of IdleProcessors
	worked     time.Duration // by all threads, since then
	share      float64       // duty cycle of a thread
}

type poolOptions struct {
	PoolOptions
	replaced chan struct{} // closed when the options change
}

// allThreads is the semaphore's total weight. The threads divide it, because their number can change.
const allThreads = 1 << 20

// NewPool returns a Pool for the shards of a node.
func NewPool(o PoolOptions) *Pool {
	p := &Pool{
		threads: semaphore.NewWeighted(allThreads), share: minShare, reserve: idleReserve(runtime.GOMAXPROCS(0)),
	}
	p.options.Store(&poolOptions{o.withDefaults(), make(chan struct{})})
	return p
}

// Configure changes the options. Threads and Memory apply only to compactions that start afterwards.
func (p *Pool) Configure(o PoolOptions) {
	before := p.options.Swap(&poolOptions{o.withDefaults(), make(chan struct{})})
	close(before.replaced)
}

// thread is a running compaction thread; see PoolOptions.Threads.
type thread struct {
	pool    *Pool
	memory  int64 // share of PoolOptions.Memory
	weight  int64
	urgent  bool  // the disk is full: it does not yield the processors to clients
	free    int64 // disk space at the last call of Compactor.mayContinue
	began   time.Time
	resumed time.Time
	owed    time.Duration // accumulated throttle time
}

// begin waits for a free thread. The caller must call end on it.
func (p *Pool) begin(ctx context.Context) (*thread, error) {
	o := p.options.Load()
	t := &thread{pool: p, memory: o.Memory / int64(o.Threads), weight: int64(max(allThreads/o.Threads, 1))}
	if err := p.threads.Acquire(ctx, t.weight); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running++
	t.began = time.Now()
	t.resumed = t.began
	return t, nil
}

func (t *thread) end() {
	t.pool.mu.Lock()
	t.pool.running--
	t.pool.mu.Unlock()
	t.pool.threads.Release(t.weight)
}

// burst is the shortest throttle delay, because timers are not exact.
const burst = 10 * time.Millisecond

// pay accounts for bytes read or written, and sleeps if the I/O rate or the CPU share was exceeded.
func (t *thread) pay(ctx context.Context, bytes int) error {
	runtime.Gosched()
	now := time.Now()
	worked := now.Sub(t.resumed)
	wait, share := t.pool.charge(now, worked, bytes)
	share = max(share, minShare*math.Exp2(float64(min(now.Sub(t.began)/time.Minute, 4))))
	if !t.urgent {
		t.owed += time.Duration(float64(worked) * (1/share - 1))
	}
	t.resumed = now
	wait = max(wait, t.owed)
	if wait < burst {
		return ctx.Err()
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		t.resumed, t.owed = time.Now(), 0
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

const (
	idleSampleInterval = 250 * time.Millisecond
	minShare           = 1. / 16
)

// idleReserve returns the number of processors to keep idle. Two may share a core, so a busy one slows the other down.
func idleReserve(processors int) float64 {
	if processors == 1 {
		return .25
	}
	return 1
}

// charge accounts for bytes, and returns the throttle delay and the duty cycle of a thread.
func (p *Pool) charge(now time.Time, worked time.Duration, bytes int) (wait time.Duration, share float64) {
	o := p.options.Load()
	p.mu.Lock()
	defer p.mu.Unlock()
	if rate := o.BytesPerSecond; rate > 0 {
		if p.paid.Before(now) {
			p.paid = now
		}
		p.paid = p.paid.Add(time.Duration(float64(bytes) / float64(rate) * float64(time.Second)))
		wait = p.paid.Sub(now)
	}
	if o.IdleProcessors == nil {
		return wait, 1
	}
	p.worked += worked
	if passed := now.Sub(p.lastSample); passed >= idleSampleInterval {
		// Count the time used by compaction itself as idle.
		left := o.IdleProcessors() + p.worked.Seconds()/passed.Seconds()
		if !p.lastSample.IsZero() { // the first sample covers an unknown interval
			p.share = max(min((left-p.reserve)/float64(p.running), 2*p.share, 1), minShare)
		}
		p.lastSample, p.worked = now, 0
	}
	return wait, p.share
}
