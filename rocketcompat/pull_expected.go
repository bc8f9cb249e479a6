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
	// expectedWithin is how soon a consumer must send its next pull to qualify for read-ahead. Slower consumers would
	// not benefit.
	expectedWithin = 100 * time.Millisecond
	// maxExpected limits the expected pulls. More consumers than that keep the node busy without read-ahead.
	maxExpected = 32
)

// pullKey holds the group and every input that determines the messages of a response.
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
		group: p.Group, topic: p.Topic, store: p.store, queue: p.queue, queueID: p.QueueID, offset: offset,
		limit: p.limit, bytes: p.bytes,
		expression: p.filter.Expression(), byTag: p.filter.ByTag(), host: p.body.host, options: p.front.options(),
	}
}

// expectedPulls tracks the next pulls of consumers that have a backlog.
type expectedPulls struct {
	low chan *backlog // backlogs waiting for a reader

	mu     sync.Mutex // guards what follows
	within time.Duration
	pulls  map[pullKey]expectedPull
	// arrived pulls that reserve a slot for the next one; losing the slot would discard the buffered responses
	here int
}

type expectedPull struct {
	since   time.Time
	backlog *backlog // nil until the consumer has pulled again in time once
}

func newExpectedPulls() *expectedPulls {
	return &expectedPulls{
		low: make(chan *backlog, maxExpected), within: expectedWithin, pulls: map[pullKey]expectedPull{},
	}
}

// startReaders starts read-ahead goroutines for half of the processors, until ctx is done. The other half stays
// available to read requests and send responses.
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

// fill queues a backlog for a reader, unless the queue is full.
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

// add registers an expected pull. It returns false if the limit is reached or another consumer has the same key. A
// consumer that arrived in time keeps its slot.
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

// arrived removes a pull from the expected pulls. If it arrived in time, the caller must call leave.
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

// expire removes the pulls that did not arrive in time.
func (e *expectedPulls) expire(now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.dropLate(now)
}

// dropLate removes late pulls and leaves their responses to the garbage collector. The caller must hold mu.
func (e *expectedPulls) dropLate(now time.Time) {
	maps.DeleteFunc(e.pulls, func(_ pullKey, p expectedPull) bool { return e.isLate(p, now) })
}

func (e *expectedPulls) isLate(p expectedPull, now time.Time) bool {
	return now.Sub(p.since).Abs() > e.within
}
