package reverse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
)

const (
	// A write starts within sendWindow of the proposal that announces it, and is abandoned sendTimeout later. A writer
	// that does not find an announced write at the source waits for settleTime before it concludes that the write
	// failed.
	sendWindow  = 5 * time.Second
	sendTimeout = 10 * time.Second
	settleTime  = sendWindow + sendTimeout + 5*time.Second

	// linger collects records for a step, because each step also writes to the shard's log.
	linger = 50 * time.Millisecond
	// idleInterval is how often a lane without new records checks the source.
	idleInterval = 5 * time.Second
	// After a failure, a lane retries after a delay that doubles between these bounds.
	minRetry = 5 * time.Millisecond
	maxRetry = 2 * time.Second
)

// errSettling means that a lane waits for the source to show the effect of a write.
var errSettling = errors.New("waits for the outcome of a write to the source")

// lane copies one partition back while this node leads its shard.
type lane struct {
	*Service
	partition
	store *rocketcore.Store
	to    source.Destination
	term  uint64        // in which this node leads the shard
	wake  notify.Signal // for a change of the metadata

	// The fields below belong to the lane's goroutine.
	ledger ledger
	saved  []byte // the ledger as stored, or empty if that is unknown; nil until it is loaded
	// acknowledged is the remote offset after the last acknowledged write, which a read may not show yet.
	acknowledged int64
	settled      time.Time // when the pending write can no longer arrive
	rejected     bool      // the pending batch must not be sent again
	shortSince   time.Time // since when the source has ended before the known records
	late         lateWindow
	// target is the local end when the queue was first seen frozen and without open transactions, or -1.
	target int64

	mu         sync.Mutex // guards the fields below
	published  *ledger    // nil until it is loaded
	drained    bool       // the source has all records up to target
	err        string
	translated map[translationKey]translation
}

func (s *Service) newLane(p partition, store *rocketcore.Store, term uint64, to source.Destination) *lane {
	return &lane{
		Service: s, partition: p, store: store, term: term, to: to, wake: notify.NewSignal(), target: -1,
		translated: map[translationKey]translation{},
	}
}

func (l *lane) run(ctx context.Context) {
	l.lanes.Store(l.queue, l)
	defer l.lanes.CompareAndDelete(l.queue, l)
	for retry := minRetry; ctx.Err() == nil; {
		copied, err := l.step(ctx)
		l.publish(err)
		switch {
		case err != nil:
			pause(ctx, retry)
			retry = min(2*retry, maxRetry)
			continue
		case copied == 0:
			l.await(ctx)
		case copied < chunkBytes/2:
			pause(ctx, max(linger, l.throttle(copied)))
		default:
			pause(ctx, l.throttle(copied))
		}
		retry = minRetry
	}
}

// throttle returns the time that some bytes take at the lane's share of the mirror's rate.
func (l *lane) throttle(bytes int) time.Duration {
	img := l.Image()
	r, t := img.Reversed(image.UUID(l.queue.Topic))
	if t == nil {
		return 0
	}
	m, ok := img.Mirror(r.Mirror)
	if !ok || m.BytesPerSecond == 0 {
		return 0
	}
	rate := float64(m.BytesPerSecond) / float64(max(len(partitionsOf(img, m, r.Topics)), 1))
	return time.Duration(float64(bytes) / rate * float64(time.Second))
}

// await waits until there may be new work.
func (l *lane) await(ctx context.Context) {
	arrived, cancel := l.store.Arrivals(l.queue, message.Offset(l.ledger.Next), rocketcore.ReadMessages)
	defer cancel()
	interval := idleInterval
	if l.state() == image.Finishing && l.target < 0 { // a rollback appends nothing
		interval = finishInterval
	}
	timer := time.NewTimer(interval)
	defer timer.Stop()
	select {
	case <-arrived:
		pause(ctx, minRetry) // also closed for a store that is closing
	case <-l.wake:
	case <-timer.C:
	case <-ctx.Done():
	}
}

func (l *lane) state() image.ReversalState {
	if _, t := l.Image().Reversed(image.UUID(l.queue.Topic)); t != nil {
		return t.State
	}
	return image.Reversing
}

// publish makes the outcome of a step visible to other goroutines.
func (l *lane) publish(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.saved != nil {
		l.published = new(l.ledger.clone())
	}
	switch {
	case err == nil:
		l.err = ""
	case !errors.Is(err, errSettling):
		l.err = text.Message(err.Error())
	}
	l.drained = err == nil && l.target >= 0 && l.ledger.Next >= l.target
}

// step compares the source with the ledger, and copies one chunk. It returns about the bytes that it has handled, or 0
// if there were no new records.
func (l *lane) step(ctx context.Context) (int, error) {
	if err := l.load(ctx); err != nil {
		return 0, err
	}
	state := l.state()
	bounds, err := l.freeze(ctx, state != image.Reversing)
	if err != nil {
		return 0, err
	}
	if state == image.Finished && l.ledger.Pending == nil && l.ledger.Next >= int64(bounds.Stable) {
		return 0, l.save(ctx)
	}
	if err := l.Budget.Acquire(ctx, chunkBytes); err != nil {
		return 0, err
	}
	defer l.Budget.Release(chunkBytes)

	// The scan follows the bounds, so it sees the original of every late message that the chunk has.
	before := l.ledger.Next
	if err := l.scan(ctx, state == image.Finished); err != nil {
		return 0, err
	}
	copied := 0
	switch w := l.to.(type) {
	case source.BatchWriter:
		copied, err = l.copyBatch(ctx, w, bounds)
	case source.MessageWriter:
		copied, err = l.copyMessages(ctx, w, bounds, state == image.Finished)
	}
	if err != nil {
		return 0, err
	}
	if copied == 0 && l.ledger.Next == before {
		return 0, l.save(ctx)
	}
	l.bytes.With(l.mirror).Add(float64(copied))
	return max(copied, 1), nil
}

// load reads the ledger once.
func (l *lane) load(ctx context.Context) error {
	if l.saved != nil {
		return nil
	}
	// This change has no effect, but follows any that an earlier lane left in flight.
	if err := l.change(ctx, func(c *rocketcore.Change) { c.Delete(records.MirrorLedger) }); err != nil {
		return err
	}
	l.ledger = newLedger(l.base)
	if stored, ok := l.store.Records().Get(l.key); ok {
		var err error
		if l.ledger, err = decodeLedger(stored); err != nil {
			return err
		}
	}
	l.saved, l.settled = []byte{}, time.Now().Add(settleTime)
	return nil
}

// save stores the ledger if it has changed.
func (l *lane) save(ctx context.Context) error {
	if bytes.Equal(l.ledger.encode(), l.saved) {
		return nil
	}
	return l.announce(ctx)
}

// announce stores the ledger. It succeeds only while this node leads the shard, so it precedes every write.
func (l *lane) announce(ctx context.Context) error {
	encoded := l.ledger.encode()
	if err := l.change(ctx, func(c *rocketcore.Change) { c.Put(l.key, encoded) }); err != nil {
		l.saved = []byte{} // the outcome is unknown
		return err
	}
	l.saved = encoded
	return nil
}

func (l *lane) change(ctx context.Context, build func(*rocketcore.Change)) error {
	term, leads := l.store.Leadership()
	if !leads || term != l.term {
		return rocketcore.ErrNotLeader
	}
	c := rocketcore.NewChange(l.store.Slots().View().Epoch(term))
	build(c)
	return l.store.Records().Write(ctx, c)
}

// freeze makes the queue read-only or writable, and returns its bounds.
func (l *lane) freeze(ctx context.Context, frozen bool) (rocketcore.Bounds, error) {
	if l.store.Mirrors().IsFrozen(l.queue) != frozen {
		// A new leader's image may be outdated, and must not thaw a queue.
		if err := l.Barrier(ctx); err != nil {
			return rocketcore.Bounds{}, err
		}
		frozen = l.state() != image.Reversing
		// The stored ledger is the reason to thaw the queue when the reversal is removed.
		if err := l.announce(ctx); err != nil {
			return rocketcore.Bounds{}, err
		}
		if err := l.store.Mirrors().SetFrozen(ctx, l.queue, frozen); err != nil {
			return rocketcore.Bounds{}, err
		}
	}
	decided := frozen && l.target < 0 && len(l.store.HalfMessages().InQueue(l.queue)) == 0
	bounds, err := l.store.Bounds(l.queue)
	switch {
	case !frozen:
		l.target = -1
	case err == nil && decided && bounds.Stable == bounds.End:
		l.target = int64(bounds.End)
	}
	return bounds, err
}

// skipDeleted accounts for the offsets that retention has deleted before they were copied.
func (l *lane) skipDeleted(ctx context.Context, bounds rocketcore.Bounds) error {
	start := int64(bounds.Start)
	if start <= l.ledger.Next {
		return nil
	}
	l.Log.Error("records were deleted before they were copied back", "mirror", l.mirror, "topic", l.topic,
		"partition", l.queue.Number, "from", l.ledger.Next, "to", start)
	l.ledger.Lost += start - l.ledger.Next
	l.ledger.Next = start
	return l.save(ctx)
}

// read reads the next chunk, and fails if retention has overtaken it in the meantime.
func (l *lane) read(read func() (*chunk, error)) (*chunk, error) {
	c, err := read()
	if err != nil {
		return nil, err
	}
	bounds, err := l.store.Bounds(l.queue)
	if err == nil && int64(bounds.Start) > l.ledger.Next {
		err = fmt.Errorf("%w: retention has moved the start offset", errSettling)
	}
	return c, err
}
