package rocketcompat

import (
	"context"
	"maps"
	"net/netip"
	"runtime"
	"sync"
	"time"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	// expectedWithin is how soon a consumer has to come back to be read ahead for. A slower one would gain nothing.
	expectedWithin = 100 * time.Millisecond
	// maxExpected bounds the pulls that are expected. More consumers keep the node busy by themselves.
	maxExpected = 32
)

// pullKey is all that the messages of an answer depend on, and the group that wants them.
type pullKey struct {
	group, topic string
	store        *rocketcore.Store
	queue        message.Queue
	queueID      int32
	offset       int64
	limit, bytes int
	expression   string
	byTag        bool
	host         netip.AddrPort
	options      *Options
}

func (p *puller) key(offset int64) pullKey {
	return pullKey{
		group: p.Group, topic: p.Topic, store: p.store, queue: p.queue, queueID: p.QueueID, offset: offset, limit: p.limit, bytes: p.bytes,
		expression: p.filter.Expression(), byTag: p.filter.ByTag(), host: p.body.host, options: p.front.options(),
	}
}

// expectedPulls are the next pulls of consumers that have a backlog.
type expectedPulls struct {
	low chan *backlog // that wait for a reader

	mu     sync.Mutex // guards what follows
	within time.Duration
	pulls  map[pullKey]expectedPull
	here   int // pulls that have arrived and keep their places for the next ones: a consumer who lost its place would lose its answers
}

type expectedPull struct {
	since   time.Time
	backlog *backlog // nil until the consumer has come back in time once
}

func newExpectedPulls() *expectedPulls {
	return &expectedPulls{low: make(chan *backlog, maxExpected), within: expectedWithin, pulls: map[pullKey]expectedPull{}}
}

// startReaders has half of the processors read ahead, until ctx ends. Were all at it, none would be left to take requests and send answers.
func (e *expectedPulls) startReaders(ctx context.Context, running *sync.WaitGroup) {
	for range max(runtime.GOMAXPROCS(0)/2, 1) {
		running.Go(func() {
			for {
				select {
				case b := <-e.low:
					b.fill(ctx)
				case <-ctx.Done():
					return
				}
			}
		})
	}
}

// fill has a reader fill a backlog, unless too many wait for one.
func (e *expectedPulls) fill(b *backlog) {
	if b.queued.Swap(true) {
		return
	}
	select {
	case e.low <- b:
	default:
		b.queued.Store(false)
	}
}

// add expects a pull; false if there is no room, or another consumer's is the same. A consumer that came in time has its place still.
func (e *expectedPulls) add(k pullKey, b *backlog, now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	full := func() bool { return b == nil && len(e.pulls)+e.here >= maxExpected }
	if full() {
		e.dropLate(now)
	}
	if _, known := e.pulls[k]; known || full() {
		return false
	}
	e.pulls[k] = expectedPull{now, b}
	return true
}

// arrived takes a pull out of the expected ones. If it came in time, leave has to follow.
func (e *expectedPulls) arrived(k pullKey, now time.Time) (b *backlog, inTime bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p, ok := e.pulls[k]
	if !ok {
		return nil, false
	}
	if delete(e.pulls, k); e.isLate(p, now) {
		return nil, false
	}
	e.here++
	return p.backlog, true
}

func (e *expectedPulls) leave() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.here--
}

// expire forgets the pulls that did not come.
func (e *expectedPulls) expire(now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.dropLate(now)
}

// dropLate needs mu. The garbage collector gets their answers.
func (e *expectedPulls) dropLate(now time.Time) {
	maps.DeleteFunc(e.pulls, func(_ pullKey, p expectedPull) bool { return e.isLate(p, now) })
}

func (e *expectedPulls) isLate(p expectedPull, now time.Time) bool {
	return now.Sub(p.since).Abs() > e.within
}
