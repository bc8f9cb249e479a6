package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

// After a failure, the copier starts a new session after a delay that doubles between these bounds.
const (
	minRetry = 100 * time.Millisecond
	maxRetry = 5 * time.Second
)

// copier does the work of one mirror in one shard, while this node leads the shard.
type copier struct {
	*Service
	mirror   *image.Mirror
	shard    image.ShardID
	store    *rocketcore.Store
	assigned []*partition
	key      string // changes with the work
	throttle throttle
	source   source.Source
}

// job is the work that a partition needs.
type job int

const (
	none     job = iota
	copying      // copy records with their offsets
	stopping     // make the queue writable
	trailing     // append the messages that a RocketMQ source delivers after the promotion
)

func jobOf(m *image.Mirror, t *image.MirrorTopic) job {
	takesLateMessages := m.Source.Protocol == image.ByRocketMQ && m.State != image.Paused && !t.Detached
	switch {
	case t.State == image.Mirroring, t.State == image.Promoting:
		return copying
	case t.State == image.Switching:
		return stopping
	case t.State == image.Promoted && takesLateMessages:
		return trailing
	}
	return none
}

func queueOf(t *image.MirrorTopic, p *image.MirrorPartition) message.Queue {
	return message.Queue{Topic: message.TopicID(t.TopicID), Number: p.Partition}
}

func (s *Service) newCopier(img *image.Image, m *image.Mirror, shard image.ShardID, store *rocketcore.Store) *copier {
	c := &copier{Service: s, mirror: m, shard: shard, store: store}
	var key strings.Builder
	reading, readingHere := int64(0), int64(0) // the shard gets its partitions' share of the mirror's rate
	for t := range img.MirrorTopics(m.Name) {
		job := jobOf(m, t)
		if hasReturned(img, t) {
			job = none
		}
		for i := 0; i < len(t.Partitions) && job != none; i++ {
			p := &partition{
				copier: c, job: job, topic: t, placed: &t.Partitions[i], queue: queueOf(t, &t.Partitions[i]),
			}
			at, exists := route.Locate(img, p.queue)
			if exists && job != stopping {
				reading++
			}
			if !exists || at.Shard.ID != shard {
				continue
			}
			c.assigned = append(c.assigned, p)
			if job != stopping {
				readingHere++
			}
			fmt.Fprintf(&key, "%s:%d ", p.queue, job)
		}
	}
	if m.BytesPerSecond > 0 && readingHere > 0 {
		c.throttle.rate = max(float64(m.BytesPerSecond)*float64(readingHere)/float64(reading), 1)
	}
	c.key = fmt.Sprint(sourceKey(m), c.throttle.rate, key.String())
	return c
}

func (c *copier) run(ctx context.Context) {
	for _, p := range c.assigned {
		p.sourceEnd = -1
		c.readers.Store(p.queue, p)
		defer c.readers.CompareAndDelete(p.queue, p)
	}
	defer func() {
		if c.source != nil {
			c.source.Close()
		}
	}()
	for retry := minRetry; ctx.Err() == nil; retry = min(2*retry, maxRetry) {
		began := time.Now()
		if err := c.session(ctx, retry); err != nil && ctx.Err() == nil {
			for _, p := range c.assigned {
				if err != errReplaced {
					p.setError(err)
				}
			}
			pause(ctx, retry)
		}
		if time.Since(began) > 4*maxRetry {
			retry = minRetry / 2
		}
	}
}

// errReplaced means that the metadata has changed the copier's work, so another copier is about to replace it.
var errReplaced = errors.New("the mirror is being reconfigured")

// session works from the replicated state until a partition fails. The others continue for the retry delay, so that a
// partition that stays unavailable does not hold them up.
func (c *copier) session(ctx context.Context, retry time.Duration) error {
	if err := c.synchronize(ctx); err != nil {
		return err
	}
	if err := c.stopPartitions(ctx); err != nil {
		return err
	}
	cursors, byCursor := []*source.Cursor{}, map[*source.Cursor]*partition{}
	for _, p := range c.assigned {
		if p.job == stopping {
			continue
		}
		if err := p.begin(ctx); err != nil {
			return err
		}
		cursors = append(cursors, &p.cursor)
		byCursor[&p.cursor] = p
	}
	if len(cursors) == 0 {
		<-ctx.Done()
		return nil
	}
	lanes, err := c.lanes(ctx, cursors)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failed := make(chan struct{})
	fail := sync.OnceFunc(func() { close(failed) })
	var running sync.WaitGroup
	for _, lane := range lanes {
		running.Go(func() { c.readLane(ctx, lane, byCursor, fail) })
	}
	for _, cursor := range cursors {
		if cursor.Err != nil {
			byCursor[cursor].fail(ctx, cursor.Err)
			fail()
		}
	}
	select {
	case <-failed:
		pause(ctx, retry)
	case <-ctx.Done():
	}
	cancel()
	running.Wait()
	return nil
}

// synchronize waits until the metadata and the shard reflect everything that earlier sessions, on any node, have done.
// In particular, no copier continues a partition that another has reported as stopped.
func (c *copier) synchronize(ctx context.Context) error {
	ctx, cancel := c.WithMetadataWait(ctx)
	defer cancel()
	if err := c.Barrier(ctx); err != nil {
		return err
	}
	img := c.Image()
	if m, ok := img.Mirror(c.mirror.Name); !ok || c.newCopier(img, m, c.shard, c.store).key != c.key {
		return errReplaced
	}
	// The command for the first queue changes nothing, but follows the commands that an earlier session left in flight.
	var queues []message.Queue
	for i, p := range c.assigned {
		_, begun := c.store.Mirrors().State(p.queue)
		mustBegin := !begun && p.job != trailing
		if i == 0 || mustBegin {
			queues = append(queues, p.queue)
		}
	}
	_, err := c.store.Mirrors().Begin(ctx, Generation, queues)
	return err
}

func (c *copier) lanes(ctx context.Context, cursors []*source.Cursor) ([]source.Lane, error) {
	if c.source == nil {
		opened, err := c.open(c.mirror)
		if err != nil {
			return nil, err
		}
		c.source = opened
	}
	ctx, cancel := context.WithTimeout(ctx, source.RequestTimeout)
	defer cancel()
	lanes, err := c.source.Lanes(ctx, cursors)
	if err != nil {
		return nil, fmt.Errorf("the source is unavailable: %w", err)
	}
	return lanes, nil
}

// stopPartitions makes the queues of switching topics writable. It first records where they end and which transactions
// it is about to abort, so that the report survives a crash.
func (c *copier) stopPartitions(ctx context.Context) error {
	var writers []*rocketcore.MirrorWriter
	var reports []controller.MirrorReport
	for _, p := range c.assigned {
		if state, _ := c.store.Mirrors().State(p.queue); p.job != stopping || !state.Active {
			continue
		}
		w, err := c.store.Mirrors().Writer(p.queue, Generation)
		if err != nil {
			return err
		}
		stopped := image.MirrorPartition{Partition: p.queue.Number, End: int64(w.End())}
		open := w.Transactions()
		for _, t := range open[:min(len(open), image.MaxMirrorTransactions)] {
			stopped.Aborted = append(stopped.Aborted, image.MirrorTransaction{
				Producer: t.Producer, First: int64(t.First),
			})
		}
		if n := len(reports); n == 0 || reports[n-1].TopicID != p.topic.TopicID {
			reports = append(reports, controller.MirrorReport{TopicID: p.topic.TopicID})
		}
		r := &reports[len(reports)-1]
		r.Stopped = append(r.Stopped, stopped)
		writers = append(writers, w)
	}
	if len(writers) == 0 {
		return nil
	}
	if err := c.propose(ctx, &controller.ReportMirror{Reports: reports}); err != nil {
		return err
	}
	for _, w := range writers {
		w.AbortTransactions()
		w.Promote(false)
	}
	for _, w := range writers {
		if err := w.Wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

// propose runs a metadata command that has no result.
func (s *Service) propose(ctx context.Context, cmd controller.Command) error {
	ctx, cancel := s.WithMetadataWait(ctx)
	defer cancel()
	_, err := s.Propose(ctx, cmd)
	return err
}

const (
	// idleDivisor reduces the read size of a lane that has caught up, so that long polls take little of the budget.
	idleDivisor = 16
	// trimInterval is how often a lane follows the start offsets of the source.
	trimInterval = 5 * time.Second
)

// readLane copies until ctx is done or all partitions of the lane have failed. The next read overlaps the commit of the
// previous one.
func (c *copier) readLane(ctx context.Context, lane source.Lane, byCursor map[*source.Cursor]*partition, fail func()) {
	cursors := slices.Clone(lane.Cursors)
	check := func(p *partition, err error) {
		if err != nil && ctx.Err() == nil {
			p.fail(ctx, err)
			cursors = slices.DeleteFunc(cursors, func(c *source.Cursor) bool { return c == &p.cursor })
			fail()
		}
	}
	var written []*partition
	var trimmed time.Time
	for busy := true; len(cursors) > 0; {
		size := lane.Bytes
		if !busy {
			size /= idleDivisor
		}
		size = c.throttle.limit(size)
		if ctx.Err() != nil || c.budget.Acquire(ctx, int64(size)) != nil {
			return
		}
		chunks, err := lane.Read(ctx, cursors, size)
		for _, p := range written {
			check(p, p.writer.Wait(ctx))
		}
		written = written[:0]
		if err != nil {
			for _, cursor := range slices.Clone(cursors) {
				check(byCursor[cursor], err)
			}
		}
		if time.Since(trimmed) > trimInterval && c.trim(ctx, cursors, byCursor) {
			trimmed = time.Now()
		}
		bytes := 0
		busy = false
		for i := 0; i < len(chunks) && ctx.Err() == nil; i++ {
			chunk, p := &chunks[i], byCursor[chunks[i].Cursor]
			if p.dropped {
				continue
			}
			n, err := p.take(ctx, chunk)
			check(p, err)
			if p.writer != nil && !p.dropped {
				written = append(written, p)
			}
			bytes += n
			busy = busy || p.cursor.Offset < chunk.End
		}
		c.budget.Release(int64(size))
		c.counters.bytes.With(c.mirror.Name).Add(float64(bytes))
		c.throttle.wait(ctx, bytes)
		if bytes == 0 {
			pause(ctx, time.Millisecond) // in case that the source does not hold an empty read
		}
	}
}

// trim follows the start offsets of the source, and reports whether any has moved. All writes must be complete.
func (c *copier) trim(ctx context.Context, cursors []*source.Cursor, byCursor map[*source.Cursor]*partition) bool {
	var wanted []rocketcore.TrimRequest
	var owners []*partition
	for _, cursor := range cursors {
		if p := byCursor[cursor]; p.writer != nil && min(p.sourceStart, cursor.Offset) > p.start {
			to := message.Offset(min(p.sourceStart, cursor.Offset))
			wanted = append(wanted, rocketcore.TrimRequest{Queue: p.queue, To: to})
			owners = append(owners, p)
		}
	}
	for i, result := range c.store.Queues().TrimAll(ctx, wanted) {
		if result.Err == nil { // otherwise the next round repeats it
			owners[i].start = int64(result.Start)
		}
	}
	return len(wanted) > 0
}

// throttle limits the bytes per second of a copier's lanes.
type throttle struct {
	rate float64 // 0 means unlimited

	mu   sync.Mutex
	paid time.Time // when the bytes read so far are within the rate
}

// limit reduces a read size to the bytes of a quarter of a second.
func (t *throttle) limit(size int) int {
	if t.rate == 0 {
		return size
	}
	return max(int(min(float64(size), t.rate/4)), 1)
}

// wait accounts for bytes, and waits until all bytes so far are within the rate.
func (t *throttle) wait(ctx context.Context, bytes int) {
	if t.rate == 0 {
		return
	}
	t.mu.Lock()
	if earliest := time.Now().Add(-time.Second / 4); t.paid.Before(earliest) {
		t.paid = earliest
	}
	t.paid = t.paid.Add(time.Duration(float64(bytes) / t.rate * float64(time.Second)))
	until := t.paid
	t.mu.Unlock()
	pause(ctx, time.Until(until))
}
