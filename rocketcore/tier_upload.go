package rocketcore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	// objectsPerRound bounds a round, so that a long backlog is evicted as it is uploaded and delays no other queue.
	objectsPerRound = 8
	// firstUploadRetry is the delay after a failed round. It doubles up to TierOptions.Interval.
	firstUploadRetry = time.Second
	// Planning takes at most about 1/planningShare of the time.
	planningShare = 20
)

// runUploads uploads and evicts during one leader term, until ctx is done.
func (s *Store) runUploads(ctx context.Context, _ uint64) {
	t, interval := &s.tiering, s.cfg.Tier.options.Interval
	defer t.report(0, nil)
	pause, retry := newPulse(interval), firstUploadRetry
	defer pause.stop()
	for wake := t.wake; ; {
		select {
		case <-ctx.Done():
			return
		case <-pause.c:
		case <-wake:
			t.pace(ctx)
		}
		err := s.Tiers().Offload(ctx)
		if err == nil || ctx.Err() != nil {
			wake, retry = t.wake, firstUploadRetry
			pause.next()
			continue
		}
		if !errors.Is(err, ErrNotLeader) {
			s.cfg.Tier.failures.Inc()
			s.logger.Warn("upload to the object store failed, will retry", "err", err)
		}
		pause.timer.Reset(min(retry, interval))
		wake, retry = nil, min(2*retry, interval) // new records do not shorten the backoff
	}
}

// pace delays a round that appends have triggered, because planning visits every queue of the shard.
func (t *tiering) pace(ctx context.Context) {
	t.mu.Lock()
	wait := t.planning * planningShare
	t.mu.Unlock()
	if wait < burst {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(wait):
	}
}

func (t *tiering) report(due int64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.due, t.failure = due, ""
	if err != nil {
		t.failure = err.Error()
	}
}

// Offload uploads the records that are due, and applies local retention. It also runs automatically on the leader.
// Errors: ErrNotLeader, and those of the object store and of reads.
func (x *Tiers) Offload(ctx context.Context) error {
	s := x.store
	t := &s.tiering
	t.round.Lock()
	defer t.round.Unlock()
	term, leads := s.Leadership()
	if !leads {
		return ErrNotLeader
	}
	if s.cfg.Tier.Tier == nil || s.cfg.Retention == nil {
		return nil
	}
	for {
		began := time.Now()
		plan, failed := s.planUploads(ctx)
		t.mu.Lock()
		t.due, t.planning = plan.due, time.Since(began)
		t.mu.Unlock()
		u := uploadRound{store: s, ctx: ctx, term: term, prefix: s.cfg.Tier.Prefix(), now: plan.now}
		err := errors.Join(u.run(plan.classes), s.discardRemote(ctx))
		more := u.objects >= objectsPerRound
		if u.prefix != "" { // otherwise the objects may be in a store that the other replicas cannot read
			backlog, evictErr := s.evict(ctx)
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
	store  *Store
	ctx    context.Context
	term   uint64
	prefix string
	now    int64

	objects    int
	last       chan error  // receives the result of the last object and all earlier ones; nil before the first
	failed     atomic.Bool // an upload has failed, so later objects cannot be recorded
	unreadable error       // of the first queue that was left out
}

func (u *uploadRound) run(classes [][]pendingRange) (err error) {
	for _, ranges := range classes {
		for err == nil && u.prefix != "" && u.objects < objectsPerRound && !u.failed.Load() &&
			u.worthUploading(ranges) {
			ranges, err = u.upload(ranges)
		}
	}
	if u.last != nil {
		err = cmp.Or(<-u.last, err)
	}
	return err
}

// worthUploading reports whether the ranges fill an object, or the first one is due.
func (u *uploadRound) worthUploading(ranges []pendingRange) bool {
	bytes := int64(0)
	for i := 0; i < len(ranges) && bytes < u.store.cfg.Tier.options.ObjectBytes; i++ {
		bytes += ranges[i].bytes
	}
	return bytes >= u.store.cfg.Tier.options.ObjectBytes || len(ranges) > 0 && ranges[0].due <= u.now
}

// upload builds one object from the first ranges, starts its upload, and returns the remaining ranges.
func (u *uploadRound) upload(ranges []pendingRange) ([]pendingRange, error) {
	s, tier := u.store, u.store.cfg.Tier.Tier
	if err := tier.uploads.Acquire(u.ctx, 1); err != nil {
		return nil, err
	}
	buffer, _ := tier.buffers.Get().(*[]byte)
	if buffer == nil {
		buffer = new([]byte)
	}
	size := int64(0)
	for i := range ranges {
		size += ranges[i].bytes + ranges[i].bytes/8 + 512
	}
	*buffer = slices.Grow((*buffer)[:0], int(min(size, tier.options.ObjectBytes+tier.options.ObjectBytes/16)))

	name := objectName(u.prefix, u.term)
	b := objectBuilder{
		store: s, writer: tiered.NewWriter(name, *buffer, tier.blockBytes()), maxRanges: s.rangesPerCommand(len(name)),
	}
	for len(ranges) > 0 && !b.full() {
		p := &ranges[0]
		err := b.add(u.ctx, p)
		if err != nil && !errors.Is(err, ErrUnknownQueue) && !errors.Is(err, ErrOffsetOutOfRange) {
			u.unreadable = cmp.Or(u.unreadable, fmt.Errorf("read queue %s for upload: %w", p.key, err))
		}
		if err != nil || p.from >= p.to {
			ranges = ranges[1:]
		}
	}
	data, placed := b.writer.Finish()
	if len(placed) == 0 {
		tier.uploads.Release(1)
		return ranges, nil
	}
	command := &state.RecordObject{Term: u.term}
	for i := range placed {
		placed[i].LastTime = min(placed[i].LastTime, s.Now()) // a mirrored time in the future must not prevent expiry
		command.Ranges = append(command.Ranges, state.UploadedRange{QueueID: b.queues[i], Placed: placed[i]})
	}
	previous, done := u.last, make(chan error, 1)
	u.last, u.objects = done, u.objects+1
	s.tiering.track(name, u.term)
	go func() { // run waits for it
		err := tier.options.Store.Put(u.ctx, name, data)
		*buffer = data
		if err == nil {
			tier.buffers.Put(buffer)
		} else {
			u.failed.Store(true)
		}
		tier.uploads.Release(1)
		if previous != nil {
			err = cmp.Or(<-previous, err)
		}
		if err = s.recordObject(u.ctx, name, command, err); err == nil {
			tier.uploaded.Inc()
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
func (s *Store) recordObject(ctx context.Context, name string, command state.Command, failure error) error {
	if failure == nil {
		if _, err := s.commitLog.run(ctx, command); err != nil { // the command may still be applied, so the name stays tracked
			return fmt.Errorf("record object %s: %w", name, err)
		}
	}
	s.tiering.mu.Lock()
	defer s.tiering.mu.Unlock()
	delete(s.tiering.uploading, name)
	return failure
}

func (t *tiering) track(name string, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.uploading[name] = term
}

// objectBuilder copies records from the log into one object.
type objectBuilder struct {
	store     *Store
	writer    *tiered.Writer
	maxRanges int
	queues    []uint64 // ID of each range's queue
}

func (b *objectBuilder) full() bool {
	return int64(b.writer.Bytes()) >= b.store.cfg.Tier.options.ObjectBytes || b.writer.Ranges() >= b.maxRanges
}

// add writes one range from the start of p, and advances p past it.
func (b *objectBuilder) add(ctx context.Context, p *pendingRange) (err error) {
	s := b.store
	before, err := s.sizeBelow(ctx, p, p.from)
	if err != nil {
		return err
	}
	next := p.from
	open := false
	size := int64(0)
	for more := true; more && next < p.to; {
		var got ReadResult
		var ends []index.Ending
		got, ends, err = s.readWithEndings(ctx, p.key, next)
		if err != nil || got.Next <= next {
			err = cmp.Or(err, fmt.Errorf("no progress at offset %d: %w", next, ErrCorrupt))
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
			batch := tieredBatch(f, ends)
			batch.DropBelow(p.from)
			b.writer.Add(&batch, f.keyless)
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
	if until, err := s.sizeBelow(ctx, p, next); err == nil { // more than the batches if some were compacted away
		size = max(until-before, 0)
	}
	b.writer.End(next, before, size)
	b.queues = append(b.queues, p.id)
	p.from = next
	p.bytes -= size
	return err
}

// sizeBelow returns the size of all batches ever appended to a pending range's queue below an offset.
func (s *Store) sizeBelow(ctx context.Context, p *pendingRange, offset message.Offset) (bytes int64, err error) {
	err = s.withView(p.key, func(v *view) (err error) {
		if v.id != p.id || offset < v.start {
			return ErrOffsetOutOfRange
		}
		bytes, err = s.bytesBefore(ctx, v, offset)
		return err
	})
	return bytes, err
}

// readWithEndings reads stable batches of a queue's local part, and the endings of their transactions.
func (s *Store) readWithEndings(
	ctx context.Context, q message.Queue, from message.Offset,
) (got ReadResult, ends []index.Ending, err error) {
	v, err := s.machine.view(q)
	if err != nil {
		return got, nil, err
	}
	v.end = v.stable
	if from < v.local().start {
		return got, nil, ErrOffsetOutOfRange
	}
	err = s.readView(ctx, v, from, ReadOptions{MaxBytes: s.cfg.Tier.blockBytes(), MinOne: true}, &got)
	// Compacted files have no aborted batches.
	if first := firstTransactional(got.Batches); err == nil && first < len(got.Batches) && got.Batches[0].left == 0 {
		ends, err = s.endings(&v, got.Batches[first:])
	}
	if err != nil {
		got.Release()
		if s.machine.moved(&v, from) {
			err = ErrOffsetOutOfRange // the next round plans again
		}
	}
	return got, ends, err
}

// tieredBatch converts a batch to its form in an object. ends holds the endings of its read, in offset order.
func tieredBatch(f *Found, ends []index.Ending) tiered.Batch {
	b := tiered.Batch{
		Base: f.BaseOffset, Count: f.Count, Position: f.Position, Time: f.Time, Size: f.Size, Tag: int32(f.TagHash),
		HasTag: f.HasTagHash, Origin: cmp.Or(f.Prepared, f.scheduled), Due: f.Due, Prepared: f.Prepared != 0,
		OriginalQueue: f.OriginalQueue, Attributes: f.Attributes, Batch: f.Batch,
	}
	if f.origin != nil {
		b.Mirrored, b.Epoch = true, f.origin.Epoch
	}
	if producer, transactional := f.producer(); transactional && !f.IsControl() {
		own := func(e index.Ending) bool { return e.Producer == producer && e.Last > int64(f.BaseOffset) }
		if i := slices.IndexFunc(ends, own); i >= 0 && ends[i].Aborted {
			b.Aborted, b.Transaction = true, message.Offset(ends[i].First)
		}
	}
	return b
}
