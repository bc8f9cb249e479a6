package cleaner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Policy determines when a queue is compacted and how long its tombstones are retained. All times are log
// time.
type Policy struct {
	// MinLag is the minimum age at which a record is compacted (min.compaction.lag.ms).
	MinLag time.Duration
	// MaxLag forces compaction, regardless of the dirty ratio, when an uncompacted record exceeds this age
	// (max.compaction.lag.ms); 0 or less means unlimited.
	MaxLag time.Duration
	// DeleteRetention is how long a tombstone is retained after its first compaction, so that a consumer reading from
	// the start sees the deletion (delete.retention.ms).
	DeleteRetention time.Duration
	// MinDirtyRatio is the fraction of uncompacted bytes, from 0 to 1, above which a queue is compacted
	// (min.cleanable.dirty.ratio).
	MinDirtyRatio float64
}

// QueuePolicy is the part of a queue's configuration that compaction needs.
type QueuePolicy struct {
	Compact *Policy // nil if the queue is not compacted
	// SegmentBytes and SegmentAge bound the queue's newest segment, which is not compacted (segment.bytes, segment.ms).
	SegmentBytes int64
	SegmentAge   time.Duration
}

// Shard is the applied state of a replica; see read.Shard.
type Shard interface {
	View(q message.Queue) (read.View, error)
	// QueueKeys lists the queues, in no order.
	QueueKeys() []message.Queue
	QueuesByID() (byID map[uint64]message.Queue, next uint64)
	CompactedFiles() *compacted.Set
	// SetCompacted records the range and size of a queue's compacted files, unless the view's queue was replaced.
	SetCompacted(v *read.View, now state.Compacted)
}

// Log is the part of raftlog.Log that compaction needs.
type Log interface {
	LogTime() int64
	Pinned() bool
}

// Config holds the shard's components and settings.
type Config struct {
	Pool   *Pool // nil selects a pool with default options
	Shard  Shard
	Reader *read.Reader
	Log    Log
	// Policy returns a queue's policy. If it is nil, no queue is compacted.
	Policy func(message.Queue) QueuePolicy
	// Uploaded reports whether a queue has data in the object store.
	Uploaded func(message.Queue) bool
	// Reclaim frees a bounded part of the log that is no longer needed. more reports that another call would free more.
	Reclaim func(context.Context) (more bool, err error)
	// FS and Dir locate the temporary file, and Disk, which may be nil, monitors its disk.
	FS   vfs.FS
	Dir  string
	Disk *diskspace.Monitor
	// EraseDelay, if positive, is the time within which deleted records leave the compacted files.
	EraseDelay time.Duration
	Faults     state.Faults
	Metrics    *metrics.Registry // may be nil
	Logger     *slog.Logger
}

// Compactor compacts the queues of one replica. Each replica compacts independently: files and progress are not
// replicated state. All methods are safe for concurrent use.
type Compactor struct {
	cfg      Config
	counters counters

	round  sync.Mutex              // held during a round; guards queues
	queues map[uint64]*uncompacted // by queue ID

	now notify.Signal // starts a round

	mu          sync.Mutex
	running     bool
	pausedUntil time.Time          // disk pressure starts no round before this time
	failed      map[uint64]string  // error of the last attempt, by queue ID
	backlog     map[uint64]Backlog // by queue ID
	lastCheck   time.Time          // time of the last check, or of NewCompactor
}

// NewCompactor returns the Compactor of a replica.
func NewCompactor(cfg Config) *Compactor {
	if cfg.Pool == nil {
		cfg.Pool = NewPool(PoolOptions{})
	}
	return &Compactor{
		cfg: cfg, counters: newCounters(cfg.Metrics), now: notify.NewSignal(), failed: map[uint64]string{},
		lastCheck: time.Now(),
	}
}

// Run runs rounds of compaction until ctx is done.
func (c *Compactor) Run(ctx context.Context) {
	for ctx.Err() == nil {
		o := c.cfg.Pool.options.Load()
		pulse := ticks.NewPulse(o.Backoff)
		select {
		case <-ctx.Done():
		case <-o.replaced:
		case <-pulse.C:
			c.pacedRound(ctx)
		case <-c.now:
			c.pacedRound(ctx)
		}
		pulse.Stop()
	}
}

// Compact runs a round of compaction immediately. It compacts every queue that is due under its policy, highest dirty
// ratio first. Rounds also run automatically every PoolOptions.Backoff.
func (c *Compactor) Compact(ctx context.Context) error {
	c.round.Lock()
	defer c.round.Unlock()
	failed := c.DropFiles()
	if c.cfg.Policy == nil {
		return failed
	}
	due, err := c.compactable()
	failed = errors.Join(failed, err)
	for i := range due {
		err := c.compactQueue(ctx, &due[i])
		if ctx.Err() != nil {
			return ctx.Err()
		}
		c.mark(due[i].id, err)
		if err != nil {
			c.counters.failures.Inc()
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// note records the result of a check of all compacted queues, and clears the failures of other queues.
func (c *Compactor) note(compacted map[uint64]*uncompacted, backlog map[uint64]Backlog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.backlog, c.lastCheck = backlog, time.Now()
	maps.DeleteFunc(c.failed, func(id uint64, _ string) bool { return compacted[id] == nil })
}

func (c *Compactor) mark(queue uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.failed, queue)
	if err != nil {
		c.failed[queue] = err.Error()
	} else if _, ok := c.backlog[queue]; ok {
		c.backlog[queue] = Backlog{}
	}
}

// DropFiles removes the compacted files of data that is no longer retained, and records the size of the remaining
// files.
func (c *Compactor) DropFiles() error {
	files := c.cfg.Shard.CompactedFiles()
	queues := files.Queues()
	if len(queues) == 0 {
		return nil
	}
	known, next := c.cfg.Shard.QueuesByID()
	var failed error
	var gone []uint64
	for _, id := range queues {
		if k, ok := known[id]; ok {
			failed = errors.Join(failed, c.trimFiles(k, id))
		} else if id < next { // otherwise the queue's creation is not applied yet
			gone = append(gone, id)
		}
	}
	if len(gone) > 0 {
		failed = errors.Join(failed, c.cfg.Reader.FromFiles(files.DropQueues(gone...)))
	}
	return failed
}

// trimFiles removes a queue's compacted files below its start offset, and records the size of the rest.
func (c *Compactor) trimFiles(k message.Queue, id uint64) error {
	err := c.cfg.Reader.WithView(k, func(v *read.View) error {
		if v.ID != id {
			return nil
		}
		if err := v.Files.Drop(id, int64(v.Local().Start)); err != nil {
			return err
		}
		return c.noteFiles(v)
	})
	if errors.Is(err, state.ErrUnknownQueue) {
		return nil
	}
	return c.cfg.Reader.FromFiles(err)
}

// noteFiles reports the range and size of a queue's compacted files to the state machine.
func (c *Compactor) noteFiles(v *read.View) error {
	var now state.Compacted
	for _, p := range v.Files.Parts(v.ID) {
		now.Until, now.Left = message.Offset(p.To), now.Left+p.Bytes
	}
	if now.Until > v.End {
		return nil // the log must be replayed up to there first
	}
	now.Before = v.Compacted.Before
	if now.Until != v.Compacted.Until || now.Before == 0 {
		var err error
		if now.Before, err = c.cfg.Reader.LoggedBefore(v, now.Until); err != nil {
			return err
		}
	}
	if now != v.Compacted {
		c.cfg.Shard.SetCompacted(v, now)
	}
	return nil
}

// compactQueue compacts a queue up to an offset.
func (c *Compactor) compactQueue(ctx context.Context, d *dueQueue) error {
	thread, err := c.cfg.Pool.begin(ctx)
	if err != nil {
		return err
	}
	defer thread.end()
	disk := c.cfg.Disk.Refresh()
	thread.urgent, thread.free = disk.Level >= diskspace.Full, disk.Free
	err = c.compactWithinSpace(ctx, thread, *d)
	c.releaseReplaced(ctx)
	_ = c.mayContinue(thread) // accounts for the last piece
	return err
}

// compactRange rewrites a queue from an offset up to d.to. scanned reports whether all keys were read.
func (c *Compactor) compactRange(
	ctx context.Context, thread *thread, v *read.View, d *dueQueue, from message.Offset,
) (scanned bool, err error) {
	if err := c.trimFiles(v.Key, v.ID); err != nil { // the output must continue the existing files without a gap
		return true, err
	}
	began, now := time.Now(), c.cfg.Log.LogTime()
	scan := c.cfg.Reader.NewScan(v, d.scanTo)
	source := func(want func(Stub) bool, visit func(*compacted.Batch) error) error {
		if want == nil {
			return scan.Each(nil, visit)
		}
		return scan.Each(func(base int64, records int) bool { return want(Stub{Base: base, Records: records}) }, visit)
	}
	if c.cfg.Faults.EarlyTombstones {
		d.policy.DeleteRetention = 0
	}
	round, err := Scan(ctx, source, Options{
		From: int64(v.Start), Now: now, DeleteRetention: d.policy.DeleteRetention.Milliseconds(), Memory: thread.memory,
		FS: c.cfg.Disk.Workspace(c.cfg.FS), Temporary: path.Join(c.cfg.Dir, compactionTemporary), Pay: thread.pay,
	})
	scanned = err == nil
	if scanned {
		pieces := &outputPieces{compactor: c, thread: thread, view: v}
		if from == v.Start {
			pieces.old = v.Files.Parts(v.ID)
		}
		span := compacted.Span{
			Queue: v.ID, From: int64(from), To: int64(d.to), Made: now, Last: scan.Last(),
			Split: pieces.split, Sealed: func() error { return pieces.sealed(ctx) },
		}
		err = v.Files.Write(span, func(add func(*compacted.Batch) error) error {
			return round.Copy(source, func(b *compacted.Batch) error {
				if b.End() <= span.From || b.Base >= span.To {
					return nil
				}
				return add(b)
			})
		}, ctx.Err)
		err = errors.Join(err, round.Close())
	}
	if err != nil && !lacksSpace(err) && c.cfg.Reader.Moved(v, v.Start) {
		d.scanTo = 0        // progress is unknown
		return scanned, nil // retention moved the start offset, or a snapshot replaced the log
	}
	if err == nil {
		err = c.noteFiles(v)
	}
	if err != nil {
		return scanned, fmt.Errorf("compact queue %s up to offset %d: %w", d.key, d.to, c.cfg.Reader.FromFiles(err))
	}
	c.counters.compacted(round, time.Since(began), c.cfg.Log.LogTime())
	return true, nil
}

// compactionTemporary is the spill file for keys that do not fit in memory. A file left by a crash is overwritten.
const compactionTemporary = "compaction.tmp"
