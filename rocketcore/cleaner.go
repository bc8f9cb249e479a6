package rocketcore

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

// CleanerOptions bound what compaction takes of a node. A zero field means its default.
type CleanerOptions struct {
	// Threads is how many queues are compacted at a time (log.cleaner.threads). Default 1.
	Threads int
	// Memory bounds what is known of keys at a time, by all threads together (log.cleaner.dedupe.buffer.size). Default 8 MiB. What has no
	// room there goes to a temporary file.
	Memory int64
	// BytesPerSecond bounds what is read and written, by all threads together (log.cleaner.io.max.bytes.per.second). 0: no bound.
	BytesPerSecond int64
	// Backoff is the time between two looks for queues that are to be compacted (log.cleaner.backoff.ms). Default 15 s; negative: none but
	// those that are asked for.
	Backoff time.Duration
	// IdleProcessors says how many processors had nothing to do since it was called last. Compaction takes what others leave, less a reserve:
	// clients come first. While they leave nothing, a thread works a sixteenth of its time, twice as much with each minute that its queue
	// takes. Nil: it takes what it gets.
	IdleProcessors func() float64
}

func (o CleanerOptions) withDefaults() CleanerOptions {
	o.Threads = cmp.Or(o.Threads, 1)
	o.Memory = cmp.Or(o.Memory, 8<<20)
	o.Backoff = cmp.Or(o.Backoff, 15*time.Second)
	return o
}

// Cleaner is what the shards of a node share to compact their queues.
type Cleaner struct {
	options atomic.Pointer[cleanerOptions]
	threads *semaphore.Weighted
	reserve float64 // see idleReserve

	mu      sync.Mutex
	paid    time.Time     // when all that was read and written is paid for, at the bound
	running int           // threads
	debt    int64         // disk space that compaction has taken and not returned; see Store.mayContinue
	looked  time.Time     // at the idle processors
	worked  time.Duration // by all threads, since then
	share   float64       // of its time in which a thread works
}

type cleanerOptions struct {
	CleanerOptions
	replaced chan struct{} // closed when there are others
}

// allThreads is what the threads share; how many there may be can change.
const allThreads = 1 << 20

// NewCleaner makes what the shards of a node are given as Config.Cleaner.
func NewCleaner(o CleanerOptions) *Cleaner {
	c := &Cleaner{threads: semaphore.NewWeighted(allThreads), share: leastShare, reserve: idleReserve(runtime.GOMAXPROCS(0))}
	c.options.Store(&cleanerOptions{o.withDefaults(), make(chan struct{})})
	return c
}

// Configure changes the options. Threads and Memory hold for what begins from now on.
func (c *Cleaner) Configure(o CleanerOptions) {
	before := c.options.Swap(&cleanerOptions{o.withDefaults(), make(chan struct{})})
	close(before.replaced)
}

// cleanerThread is one of CleanerOptions.Threads at work.
type cleanerThread struct {
	cleaner *Cleaner
	memory  int64 // its part
	weight  int64
	urgent  bool  // the disk is full: it does not yield the processors to clients
	free    int64 // disk space at the last call of Store.mayContinue
	began   time.Time
	resumed time.Time
	owed    time.Duration // rest that it did not take yet
}

// begin waits for a thread. Who gets it has to end it.
func (c *Cleaner) begin(ctx context.Context) (*cleanerThread, error) {
	o := c.options.Load()
	t := &cleanerThread{cleaner: c, memory: o.Memory / int64(o.Threads), weight: int64(max(allThreads/o.Threads, 1))}
	if err := c.threads.Acquire(ctx, t.weight); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running++
	t.began = time.Now()
	t.resumed = t.began
	return t, nil
}

func (t *cleanerThread) end() {
	t.cleaner.mu.Lock()
	t.cleaner.running--
	t.cleaner.mu.Unlock()
	t.cleaner.threads.Release(t.weight)
}

// burst is how much may be read or written before it is waited for: timers are not exact.
const burst = 10 * time.Millisecond

// pay takes note of bytes that were read or written, and waits if that was too much, or took too much of the processors' time.
func (t *cleanerThread) pay(ctx context.Context, bytes int) error {
	runtime.Gosched()
	now := time.Now()
	worked := now.Sub(t.resumed)
	wait, share := t.cleaner.charge(now, worked, bytes)
	share = max(share, leastShare*math.Exp2(float64(min(now.Sub(t.began)/time.Minute, 4))))
	if !t.urgent {
		t.owed += time.Duration(float64(worked) * (1/share - 1))
	}
	t.resumed = now
	if wait = max(wait, t.owed); wait < burst {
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
	lookAtIdle = 250 * time.Millisecond
	leastShare = 1. / 16
)

// idleReserve is how many of the processors stay idle. Two of them may share a core: one that is busy slows the other down.
func idleReserve(processors int) float64 {
	if processors == 1 {
		return .25
	}
	return 1
}

// charge returns how long to wait for bytes to be paid for, and the share of its time in which a thread works.
func (c *Cleaner) charge(now time.Time, worked time.Duration, bytes int) (wait time.Duration, share float64) {
	o := c.options.Load()
	c.mu.Lock()
	defer c.mu.Unlock()
	if rate := o.BytesPerSecond; rate > 0 {
		if c.paid.Before(now) {
			c.paid = now
		}
		c.paid = c.paid.Add(time.Duration(float64(bytes) / float64(rate) * float64(time.Second)))
		wait = c.paid.Sub(now)
	}
	if o.IdleProcessors == nil {
		return wait, 1
	}
	c.worked += worked
	if passed := now.Sub(c.looked); passed >= lookAtIdle {
		// Without compaction there would be that much idle time more.
		left := o.IdleProcessors() + c.worked.Seconds()/passed.Seconds()
		if !c.looked.IsZero() { // else nobody knows since when
			c.share = max(min((left-c.reserve)/float64(c.running), 2*c.share, 1), leastShare)
		}
		c.looked, c.worked = now, 0
	}
	return wait, c.share
}
