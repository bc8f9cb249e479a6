package rocketcore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/internal/cleaner"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// compaction tracks a store's compacted queues. Each replica compacts independently: files and progress are not
// replicated state.
type compaction struct {
	cleaner *Cleaner

	round  sync.Mutex              // held during a round; guards queues
	queues map[uint64]*uncompacted // by queue ID

	now notify.Signal // starts a round

	mu          sync.Mutex
	running     bool
	pausedUntil time.Time          // disk pressure starts no round before this time
	failed      map[uint64]string  // error of the last attempt, by queue ID
	backlog     map[uint64]Backlog // by queue ID
	lastCheck   time.Time          // time of the last check, or of Open
}

func (c *compaction) init(shared *Cleaner) {
	if shared == nil {
		shared = NewCleaner(CleanerOptions{})
	}
	c.cleaner = shared
	c.failed = map[uint64]string{}
	c.lastCheck = time.Now()
	c.now = notify.NewSignal()
}

// uncompacted tracks the dirty part of a queue, which is still in the log. Its segments are virtual: they roll where
// Kafka's would, and the last one is open.
type uncompacted struct {
	from    message.Offset
	next    message.Offset // next offset to scan
	first   int64          // log time of its first record
	closed  message.Offset // where the open segment begins
	begun   int64          // log time of the first record there
	bytes   int64          // of the open segment
	newest  message.Offset // base offset of the last batch
	scanned message.Offset // the last compaction read the keys below this offset
}

// take adds the next batch.
func (u *uncompacted) take(e *index.Entry, time int64, maxBytes, maxSpan int64) {
	if u.next == u.from {
		u.first = time
	}
	if u.bytes > 0 && (u.bytes+int64(e.Size) > maxBytes || time-u.begun > maxSpan) {
		u.closed, u.bytes = message.Offset(e.Base), 0
	}
	if u.bytes == 0 {
		u.begun = time
	}
	u.bytes += int64(e.Size)
	u.newest, u.next = message.Offset(e.Base), message.Offset(e.End())
}

// compactLoop is the compaction goroutine.
func (s *Store) compactLoop() {
	for {
		o := s.compaction.cleaner.options.Load()
		pulse := newPulse(o.Backoff)
		select {
		case <-s.ctx.Done():
		case <-o.replaced:
		case <-pulse.c:
			s.pacedRound()
		case <-s.compaction.now:
			s.pacedRound()
		}
		pulse.stop()
		if s.ctx.Err() != nil {
			return
		}
	}
}

// Compact runs a round of compaction immediately. It compacts every queue that is due under its policy, highest dirty
// ratio first. Rounds also run automatically every CleanerOptions.Backoff.
func (x *Compactor) Compact(ctx context.Context) error {
	s := x.store
	c := &s.compaction
	c.round.Lock()
	defer c.round.Unlock()
	failed := s.dropFiles()
	if s.cfg.Retention == nil {
		return failed
	}
	due, err := s.compactable()
	failed = errors.Join(failed, err)
	for i := range due {
		err := s.compactQueue(ctx, &due[i])
		if ctx.Err() != nil {
			return ctx.Err()
		}
		c.mark(due[i].id, err)
		if err != nil {
			s.counters.compactionFailures.Inc()
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// note records the result of a check of all compacted queues, and clears the failures of other queues.
func (c *compaction) note(compacted map[uint64]*uncompacted, backlog map[uint64]Backlog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.backlog, c.lastCheck = backlog, time.Now()
	maps.DeleteFunc(c.failed, func(id uint64, _ string) bool { return compacted[id] == nil })
}

func (c *compaction) mark(queue uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.failed, queue)
	if err != nil {
		c.failed[queue] = err.Error()
	} else if _, ok := c.backlog[queue]; ok {
		c.backlog[queue] = Backlog{}
	}
}

// dropFiles removes the compacted files of data that is no longer retained, and records the size of the remaining
// files.
func (s *Store) dropFiles() error {
	files := s.machine.openedFiles()
	queues := files.Queues()
	if len(queues) == 0 {
		return nil
	}
	known, next := s.machine.queuesByID()
	var failed error
	var gone []uint64
	for _, id := range queues {
		if k, ok := known[id]; ok {
			failed = errors.Join(failed, s.trimFiles(k, id))
		} else if id < next { // otherwise the queue's creation is not applied yet
			gone = append(gone, id)
		}
	}
	if len(gone) > 0 {
		failed = errors.Join(failed, s.fromFiles(files.DropQueues(gone...)))
	}
	return failed
}

// trimFiles removes a queue's compacted files below its start offset, and records the size of the rest.
func (s *Store) trimFiles(k message.Queue, id uint64) error {
	err := s.withView(k, func(v *view) error {
		if v.id != id {
			return nil
		}
		if err := v.files.Drop(id, int64(v.local().start)); err != nil {
			return err
		}
		return s.noteFiles(v)
	})
	if errors.Is(err, ErrUnknownQueue) {
		return nil
	}
	return s.fromFiles(err)
}

// noteFiles reports the range and size of a queue's compacted files to the state machine.
func (s *Store) noteFiles(v *view) error {
	var now state.Compacted
	for _, p := range v.files.Parts(v.id) {
		now.Until, now.Left = message.Offset(p.To), now.Left+p.Bytes
	}
	if now.Until > v.end {
		return nil // the log must be replayed up to there first
	}
	now.Before = v.compacted.Before
	if now.Until != v.compacted.Until || now.Before == 0 {
		var err error
		if now.Before, err = s.loggedBefore(v, now.Until); err != nil {
			return err
		}
	}
	if now != v.compacted {
		s.machine.noteFiles(v, now)
	}
	return nil
}

func (m *machine) noteFiles(v *view, now state.Compacted) {
	m.mu.Lock()
	defer m.mu.Unlock()
	q := m.state.Queues.Get(v.key)
	if q == nil || q.ID != v.id || m.incarnation != v.incarnation {
		return
	}
	freed := now.Before - max(q.Compacted.Before, q.Trimmed)
	q.Compacted = now
	m.space.Freed(max(freed, 0), freed > 0)
}

// dueQueue is a queue that is to be compacted.
type dueQueue struct {
	key    message.Queue
	id     uint64
	to     message.Offset
	scanTo message.Offset // keys are read up to here; at least to
	Backlog
	policy CompactionPolicy
}

// compactable finds the queues that are to be compacted, the dirtiest first.
func (s *Store) compactable() (due []dueQueue, failed error) {
	c := &s.compaction
	seen, backlog := make(map[uint64]*uncompacted, len(c.queues)), make(map[uint64]Backlog, len(c.queues))
	now := s.log.LogTime()
	for _, k := range s.machine.queueKeys() {
		policy := s.cfg.Retention(k)
		if policy.Compact == nil {
			continue
		}
		if tiers, _ := s.Tiers().Extent(k); tiers.RemoteEnd > 0 { // tiered storage was just disabled
			continue
		}
		err := s.withView(k, func(v *view) error {
			u := c.queues[v.id]
			if u == nil {
				u = &uncompacted{from: -1}
			}
			if u.from != v.logged {
				u = &uncompacted{from: v.logged, next: v.logged, closed: v.logged, scanned: u.scanned}
			}
			seen[v.id], backlog[v.id] = u, Backlog{}
			if v.start == v.end {
				return nil
			}
			d := dueQueue{key: k, id: v.id, policy: *policy.Compact}
			ok, err := s.isDue(v, u, &policy, now, &d)
			backlog[v.id] = d.Backlog
			if ok {
				due = append(due, d)
			}
			return err
		})
		if err != nil && !errors.Is(err, ErrUnknownQueue) {
			failed = errors.Join(failed, fmt.Errorf("check queue %s for compaction: %w", k, err))
		}
	}
	c.queues = seen
	c.note(seen, backlog)
	slices.SortStableFunc(due, func(a, b dueQueue) int { return cmp.Compare(b.Ratio, a.Ratio) })
	return due, failed
}

// isDue reports whether a queue is due for compaction, and sets the range in d.
func (s *Store) isDue(v *view, u *uncompacted, p *RetentionPolicy, now int64, d *dueQueue) (bool, error) {
	if err := s.follow(v, u, p); err != nil {
		return false, err
	}
	level, limit := s.options.Log.Space.State().Level, v.stable
	if level == diskspace.Normal {
		limit = min(limit, u.closed)
	}
	if p.Compact.MinLag > 0 && limit > v.logged {
		young, _, err := s.offsetAtStoreTime(context.Background(), v, now-p.Compact.MinLag.Milliseconds()+1)
		if err != nil {
			return false, err
		}
		limit = min(limit, young)
	}
	if level > diskspace.Normal {
		if due, err := s.dueForSpace(v, u, limit, level, d); due || err != nil {
			return due, err
		}
	}
	d.to = max(min(limit, u.closed), v.logged)
	d.scanTo = d.to
	if d.to > v.logged {
		var err error
		if d.Backlog, err = s.backlog(v, d.to); err != nil {
			return false, err
		}
		if d.Ratio > p.Compact.MinDirtyRatio || p.Compact.MaxLag > 0 && u.first < now-p.Compact.MaxLag.Milliseconds() {
			return true, nil
		}
	}
	return s.hasOldTombstones(v, now, p.Compact.DeleteRetention.Milliseconds()) || s.hasTrimmedFile(v, now), nil
}

// hasTrimmedFile reports whether a compacted file must be rewritten to erase the records below the queue's start.
func (s *Store) hasTrimmedFile(v *view, now int64) bool {
	delay := s.options.EraseDelay.Milliseconds()
	return delay > 0 && v.logged > v.start && slices.ContainsFunc(v.files.Parts(v.id), func(p compacted.Part) bool {
		return p.From < int64(v.start) && int64(v.start) < p.To && p.Made <= now-delay/2
	})
}

// backlog measures the part of a queue below an offset that was never compacted.
func (s *Store) backlog(v *view, to message.Offset) (Backlog, error) {
	before, err := s.loggedBefore(v, v.logged)
	if err != nil {
		return Backlog{}, err
	}
	until, err := s.loggedBefore(v, to)
	return Backlog{Bytes: until - before, Ratio: float64(until-before) / float64(until-before+v.compacted.Left)}, err
}

// hasOldTombstones reports whether expired tombstones can be removed. A queue is rewritten for tombstones at most once
// per retention period.
func (s *Store) hasOldTombstones(v *view, now, retention int64) bool {
	return v.logged > v.start && slices.ContainsFunc(v.files.Parts(v.id), func(p compacted.Part) bool {
		return p.Horizon != 0 && p.Horizon <= now && p.Made <= now-retention
	})
}

// follow scans the batches appended since the last call.
func (s *Store) follow(v *view, u *uncompacted, p *RetentionPolicy) error {
	if u.next >= v.end {
		return nil
	}
	maxSpan := p.SegmentAge
	if lag := p.Compact.MaxLag; lag > 0 { // a record must not wait for later records to reach the maximum lag
		maxSpan = min(maxSpan, lag)
	}
	return s.machine.index.Visit(v.id, int64(u.next), nil, func(l index.Leaf, r index.Run) (bool, error) {
		at, err := l.SearchOffset(r, int64(u.next))
		if err != nil {
			return false, err
		}
		var time int64
		var until uint64
		var failed error
		err = l.EachEntry(r, at, func(e *index.Entry) bool {
			if e.Base >= int64(v.end) {
				return false
			}
			if e.Base > int64(u.next) {
				failed = fmt.Errorf("index of queue %s has no entry at offset %d: %w", v.key, u.next, ErrCorrupt)
				return false
			}
			if e.Index >= until {
				var ok bool
				time, until, ok, failed = l.TimeOf(e.Index)
				if failed != nil || !ok {
					failed = fmt.Errorf("log time of entry %d: %w", e.Index, orCorrupt(failed))
					return false
				}
			}
			u.take(e, time, p.SegmentBytes, maxSpan.Milliseconds())
			return true
		})
		return u.next < v.end, errors.Join(err, failed)
	})
}

// compactQueue compacts a queue up to an offset.
func (s *Store) compactQueue(ctx context.Context, d *dueQueue) error {
	thread, err := s.compaction.cleaner.begin(ctx)
	if err != nil {
		return err
	}
	defer thread.end()
	disk := s.options.Log.Space.Refresh()
	thread.urgent, thread.free = disk.Level >= diskspace.Full, disk.Free
	err = s.compactWithinSpace(ctx, thread, *d)
	s.releaseReplaced(ctx)
	_ = s.mayContinue(thread) // accounts for the last piece
	return err
}

// compactRange rewrites a queue from an offset up to d.to. scanned reports whether all keys were read.
func (s *Store) compactRange(
	ctx context.Context, thread *cleanerThread, v *view, d *dueQueue, from message.Offset,
) (scanned bool, err error) {
	if err := s.trimFiles(v.key, v.id); err != nil { // the output must continue the existing files without a gap
		return true, err
	}
	began, now := time.Now(), s.log.LogTime()
	last := uint64(0)
	source := func(want func(cleaner.Stub) bool, visit func(*compacted.Batch) error) error {
		return s.eachStored(v, d.scanTo, &last, want, visit)
	}
	if s.cfg.InjectedFaults.EarlyTombstones {
		d.policy.DeleteRetention = 0
	}
	round, err := cleaner.Scan(ctx, source, cleaner.Options{
		From: int64(v.start), Now: now, DeleteRetention: d.policy.DeleteRetention.Milliseconds(), Memory: thread.memory,
		FS: s.options.Log.Space.Workspace(s.cfg.FS), Temporary: path.Join(s.cfg.Dir, compactionTemporary), Pay: thread.pay,
	})
	scanned = err == nil
	if scanned {
		pieces := &outputPieces{store: s, thread: thread, view: v}
		if from == v.start {
			pieces.old = v.files.Parts(v.id)
		}
		span := compacted.Span{
			Queue: v.id, From: int64(from), To: int64(d.to), Made: now, Last: last,
			Split: pieces.split, Sealed: func() error { return pieces.sealed(ctx) },
		}
		err = v.files.Write(span, func(add func(*compacted.Batch) error) error {
			return round.Copy(source, func(b *compacted.Batch) error {
				if b.End() <= span.From || b.Base >= span.To {
					return nil
				}
				return add(b)
			})
		}, ctx.Err)
		err = errors.Join(err, round.Close())
	}
	if err != nil && !lacksSpace(err) && s.machine.moved(v, v.start) {
		d.scanTo = 0        // progress is unknown
		return scanned, nil // retention moved the start offset, or a snapshot replaced the log
	}
	if err == nil {
		err = s.noteFiles(v)
	}
	if err != nil {
		return scanned, fmt.Errorf("compact queue %s up to offset %d: %w", d.key, d.to, s.fromFiles(err))
	}
	s.counters.compacted(round, time.Since(began), s.log.LogTime())
	return true, nil
}

// compactionTemporary is the spill file for keys that do not fit in memory. A file left by a crash is overwritten.
const compactionTemporary = "compaction.tmp"

// compactionRead is the size of one read from the log.
const compactionRead = 1 << 20

// eachStored visits a queue's retained batches below an offset, as cleaner.Source specifies: first from the compacted
// files, then from the log. Aborted batches are dropped. last is raised to the newest log entry on which the result
// depends.
func (s *Store) eachStored(
	v *view, to message.Offset, last *uint64, want func(cleaner.Stub) bool, visit func(*compacted.Batch) error,
) error {
	if v.logged > v.start {
		err := v.files.Scan(context.Background(), v.id, int64(v.start), func(b *compacted.Batch) (bool, error) {
			if b.Base >= int64(v.logged) {
				return false, nil
			}
			if want != nil && !want(cleaner.Stub{Base: b.Base, Records: b.Records}) {
				return true, nil
			}
			return true, visit(b)
		})
		if err != nil {
			return err
		}
	}
	before, err := s.loggedBefore(v, v.logged)
	if err != nil {
		return err
	}
	part := *v
	part.end = to
	for from := v.logged; from < to; {
		memory := readBufferPool.Get().(*readBuffers)
		from, err = s.eachLogged(&part, from, memory, &before, last, want, visit)
		memory.release()
		if err != nil {
			return err
		}
	}
	return nil
}

// eachLogged visits some batches of the log and returns the next offset. before counts the bytes of all batches ever
// appended to the queue.
func (s *Store) eachLogged(v *view, from message.Offset, memory *readBuffers, before *int64, last *uint64,
	want func(cleaner.Stub) bool,
	visit func(*compacted.Batch) error) (message.Offset, error) {
	p := picker{
		store: s, view: *v, from: from, options: ReadOptions{MaxBytes: compactionRead, MinOne: true}, next: from,
		picked: memory.picked[:0],
	}
	if err := p.pick(); err != nil {
		return from, err
	}
	memory.picked = p.picked
	wanted, befores := p.picked[:0], memory.before[:0]
	for i := range p.picked {
		one := &p.picked[i]
		if err := s.resolve(one); err != nil {
			return from, err
		}
		forgotten := s.cfg.InjectedFaults.ForgetNewest && one.End() == int64(v.end)
		if one.Empty {
			*last = max(*last, one.Index)
		} else if !forgotten && (want == nil || want(cleaner.Stub{Base: one.Base, Records: one.Count})) {
			wanted, befores = append(wanted, *one), append(befores, *before)
		}
		*before += int64(one.Size)
	}
	memory.before = befores
	l := loader{store: s, view: v, whole: true, memory: memory}
	for len(wanted) > 0 {
		found, err := l.load(context.Background(), wanted)
		if err != nil {
			return from, err
		}
		memory.found = found
		if want == nil { // otherwise want already excludes aborted batches
			if err := s.dropUnwanted(v, found, last); err != nil {
				return from, err
			}
		}
		for i := range found {
			if err := visit(loggedBatch(&wanted[i], &found[i], befores[i])); err != nil {
				return from, err
			}
		}
		wanted, befores = wanted[len(found):], befores[len(found):]
	}
	return p.next, nil
}

// dropUnwanted clears the batches of aborted transactions and unneeded transaction markers.
func (s *Store) dropUnwanted(v *view, found []Found, last *uint64) error {
	*last = max(*last, found[len(found)-1].Position.Index())
	first := firstTransactional(found)
	if first == len(found) {
		return nil
	}
	ends, err := s.endings(v, found[first:])
	if err != nil {
		return err
	}
	for i := range ends {
		*last = max(*last, message.Position(ends[i].At).Index())
	}
	dropAborted(found[first:], ends)
	return nil
}

// loggedBatch converts a batch of the log to the form of the compacted files.
func loggedBatch(p *batchLocation, f *Found, before int64) *compacted.Batch {
	if f.Count == 0 {
		return &compacted.Batch{Base: p.Base, Count: p.Count, Records: p.Count}
	}
	maxTime := p.MaxTime
	if p.Rough {
		maxTime = f.Batch.MaxTimestamp()
	}
	return &compacted.Batch{
		Base: int64(f.BaseOffset), Count: f.Count, Records: f.Count, Position: f.Position, Term: uint64(f.Term),
		Time: f.Time, MaxTime: maxTime,
		Before: before, Due: f.Due, Prepared: f.Prepared, Append: f.command,
	}
}
