package tiering

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	// objectsPerRound bounds a round, so that a long backlog is evicted as it is uploaded and delays no other queue.
	objectsPerRound = 8
	// firstUploadRetry is the delay after a failed round. It doubles up to PoolOptions.Interval.
	firstUploadRetry = time.Second
	// Planning takes at most about 1/planningShare of the time.
	planningShare = 20
	// minPace is the shortest delay of a round, because timers are not exact.
	minPace = 10 * time.Millisecond
)

// RunUploads uploads and evicts during one leader term, until ctx is done. It requires a Pool.
func (m *Manager) RunUploads(ctx context.Context, _ uint64) {
	t, interval := &m.uploads, m.cfg.Pool.options.Interval
	defer t.report(0, nil)
	pause, retry := ticks.NewPulse(interval), firstUploadRetry
	defer pause.Stop()
	for wake := t.wake; ; {
		select {
		case <-ctx.Done():
			return
		case <-pause.C:
		case <-wake:
			t.pace(ctx)
		}
		err := m.Offload(ctx)
		if err == nil || ctx.Err() != nil {
			wake, retry = t.wake, firstUploadRetry
			pause.Next()
			continue
		}
		if !errors.Is(err, state.ErrNotLeader) {
			m.cfg.Pool.failures.Inc()
			m.cfg.Logger.Warn("upload to the object store failed, will retry", "err", err)
		}
		pause.Reset(min(retry, interval))
		wake, retry = nil, min(2*retry, interval) // new records do not shorten the backoff
	}
}

// pace delays a round that appends have triggered, because planning visits every queue of the shard.
func (t *uploadState) pace(ctx context.Context) {
	t.mu.Lock()
	wait := t.planning * planningShare
	t.mu.Unlock()
	if wait < minPace {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(wait):
	}
}

func (t *uploadState) report(due int64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.due, t.failure = due, ""
	if err != nil {
		t.failure = err.Error()
	}
}

// Offload uploads the records that are due, and applies local retention. It also runs automatically on the leader.
// Errors: ErrNotLeader, and those of the object store and of reads.
func (m *Manager) Offload(ctx context.Context) error {
	t := &m.uploads
	t.round.Lock()
	defer t.round.Unlock()
	term, leads := m.cfg.Log.Leadership()
	if !leads {
		return state.ErrNotLeader
	}
	if m.cfg.Pool == nil || m.cfg.Policy == nil {
		return nil
	}
	for {
		began := time.Now()
		plan, failed := m.planUploads(ctx)
		t.mu.Lock()
		t.due, t.planning = plan.due, time.Since(began)
		t.mu.Unlock()
		u := uploadRound{manager: m, ctx: ctx, term: term, prefix: m.cfg.Prefix(), now: plan.now}
		err := errors.Join(u.run(plan.classes), m.DiscardRemote(ctx))
		more := u.objects >= objectsPerRound
		if u.prefix != "" { // otherwise the objects may be in a store that the other replicas cannot read
			backlog, evictErr := m.evict(ctx)
			more, err = more || backlog, errors.Join(err, evictErr)
		}
		failed = cmp.Or(failed, u.unreadable)
		if err != nil || !more {
			if err = errors.Join(err, failed); err == nil && u.prefix != "" {
				plan.due = 0
			}
			t.report(plan.due, err)
			return err
		}
	}
}

// uploadRound builds objects one after another, uploads them concurrently, and records them in order.
type uploadRound struct {
	manager *Manager
	ctx     context.Context
	term    uint64
	prefix  string
	now     int64

	objects    int
	last       chan error  // receives the result of the last object and all earlier ones; nil before the first
	failed     atomic.Bool // an upload has failed, so later objects cannot be recorded
	unreadable error       // of the first queue that was left out
}

func (u *uploadRound) run(classes [][]pendingRange) (err error) {
	for _, ranges := range classes {
		for err == nil && u.mayUpload() && u.worthUploading(ranges) {
			ranges, err = u.upload(ranges)
		}
	}
	if u.last != nil {
		err = cmp.Or(<-u.last, err)
	}
	return err
}

// mayUpload reports whether the round may start another object.
func (u *uploadRound) mayUpload() bool {
	return u.prefix != "" && u.objects < objectsPerRound && !u.failed.Load()
}

// worthUploading reports whether the ranges fill an object, or the first one is due.
func (u *uploadRound) worthUploading(ranges []pendingRange) bool {
	bytes := int64(0)
	for i := 0; i < len(ranges) && bytes < u.manager.cfg.Pool.options.ObjectBytes; i++ {
		bytes += ranges[i].bytes
	}
	return bytes >= u.manager.cfg.Pool.options.ObjectBytes || len(ranges) > 0 && ranges[0].due <= u.now
}

// upload builds one object from the first ranges, starts its upload, and returns the remaining ranges.
func (u *uploadRound) upload(ranges []pendingRange) ([]pendingRange, error) {
	m, pool := u.manager, u.manager.cfg.Pool
	if err := pool.uploads.Acquire(u.ctx, 1); err != nil {
		return nil, err
	}
	buffer, _ := pool.buffers.Get().(*[]byte)
	if buffer == nil {
		buffer = new([]byte)
	}
	size := int64(0)
	for i := range ranges {
		size += ranges[i].bytes + ranges[i].bytes/8 + 512
	}
	*buffer = slices.Grow((*buffer)[:0], int(min(size, pool.options.ObjectBytes+pool.options.ObjectBytes/16)))

	name := objectName(u.prefix, u.term)
	b := objectBuilder{
		manager: m, writer: tiered.NewWriter(name, *buffer, pool.blockBytes()),
		maxRanges: m.rangesPerCommand(len(name)),
	}
	for len(ranges) > 0 && !b.full() {
		p := &ranges[0]
		err := b.add(u.ctx, p)
		if err != nil && !errors.Is(err, state.ErrUnknownQueue) && !errors.Is(err, state.ErrOffsetOutOfRange) {
			u.unreadable = cmp.Or(u.unreadable, fmt.Errorf("read queue %s for upload: %w", p.key, err))
		}
		if err != nil || p.from >= p.to {
			ranges = ranges[1:]
		}
	}
	data, placed := b.writer.Finish()
	if len(placed) == 0 {
		pool.uploads.Release(1)
		return ranges, nil
	}
	command := &state.RecordObject{Term: u.term}
	for i := range placed {
		// A mirrored time in the future must not prevent expiry.
		placed[i].LastTime = min(placed[i].LastTime, m.cfg.Log.Now())
		command.Ranges = append(command.Ranges, state.UploadedRange{QueueID: b.queues[i], Placed: placed[i]})
	}
	previous, done := u.last, make(chan error, 1)
	u.last, u.objects = done, u.objects+1
	m.uploads.track(name, u.term)
	go func() { // run waits for it
		err := pool.options.Store.Put(u.ctx, name, data)
		*buffer = data
		if err == nil {
			pool.buffers.Put(buffer)
		} else {
			u.failed.Store(true)
		}
		pool.uploads.Release(1)
		if previous != nil {
			err = cmp.Or(<-previous, err)
		}
		if err = m.recordObject(u.ctx, name, command, err); err == nil {
			pool.uploaded.Inc()
		} else {
			u.failed.Store(true)
		}
		done <- err
	}()
	return ranges, nil
}

// objectName returns a name that was never used.
func objectName(prefix string, term uint64) string {
	var random [8]byte
	_, _ = rand.Read(random[:]) // cannot fail
	return fmt.Sprintf("%s%08x-%x", prefix, term, random)
}

// recordObject proposes the command of a tracked object unless its upload, or an earlier one, has failed.
func (m *Manager) recordObject(ctx context.Context, name string, command state.Command, failure error) error {
	if failure == nil {
		// The command may still be applied, so the name stays tracked.
		if err := m.cfg.Log.Run(ctx, command); err != nil {
			return fmt.Errorf("record object %s: %w", name, err)
		}
	}
	m.uploads.mu.Lock()
	defer m.uploads.mu.Unlock()
	delete(m.uploads.uploading, name)
	return failure
}

func (t *uploadState) track(name string, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.uploading[name] = term
}

// objectBuilder copies records from the log into one object.
type objectBuilder struct {
	manager   *Manager
	writer    *tiered.Writer
	maxRanges int
	queues    []uint64 // ID of each range's queue
}

func (b *objectBuilder) full() bool {
	return int64(b.writer.Bytes()) >= b.manager.cfg.Pool.options.ObjectBytes || b.writer.Ranges() >= b.maxRanges
}

// add writes one range from the start of p, and advances p past it.
func (b *objectBuilder) add(ctx context.Context, p *pendingRange) (err error) {
	m := b.manager
	before, err := m.sizeBelow(ctx, p, p.from)
	if err != nil {
		return err
	}
	next := p.from
	open := false
	size := int64(0)
	for more := true; more && next < p.to; {
		var got read.Upload
		got, err = m.readLocal(ctx, p.key, next)
		if err != nil || got.Next <= next {
			err = cmp.Or(err, fmt.Errorf("no progress at offset %d: %w", next, raftlog.ErrCorrupt))
			break
		}
		for i := 0; i < len(got.Batches) && more; i++ {
			f := &got.Batches[i]
			more = f.BaseOffset < p.to && (!open || !b.full() && b.writer.Fits(f.Count, uint64(f.Term)))
			if !more {
				break
			}
			if !open {
				b.writer.Begin(p.key, p.from, uint64(f.Term))
			}
			batch, keyless := got.ObjectBatch(f)
			batch.DropBelow(p.from)
			b.writer.Add(&batch, keyless)
			next = f.End()
			open = true
			size += int64(f.Size)
		}
		if more {
			next = max(next, min(got.Next, p.to))
		}
		got.Release()
	}
	if !open { // only a gap is left
		p.from = p.to
		return err
	}
	if until, err := m.sizeBelow(ctx, p, next); err == nil { // more than the batches if some were compacted away
		size = max(until-before, 0)
	}
	b.writer.End(next, before, size)
	b.queues = append(b.queues, p.id)
	p.from = next
	p.bytes -= size
	return err
}

// sizeBelow returns the size of all batches ever appended to a pending range's queue below an offset.
func (m *Manager) sizeBelow(ctx context.Context, p *pendingRange, offset message.Offset) (bytes int64, err error) {
	err = m.cfg.Reader.WithView(p.key, func(v *read.View) (err error) {
		if v.ID != p.id || offset < v.Start {
			return state.ErrOffsetOutOfRange
		}
		bytes, err = m.cfg.Reader.BytesBefore(ctx, v, offset)
		return err
	})
	return bytes, err
}

// readLocal reads about one block of a queue's local part. After ErrOffsetOutOfRange, the next round plans again.
func (m *Manager) readLocal(ctx context.Context, q message.Queue, from message.Offset) (read.Upload, error) {
	return m.cfg.Reader.ReadUpload(ctx, q, from, m.cfg.Pool.blockBytes())
}
