package rocketcore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// TierOptions configures tiered storage on a node. A zero field selects the default.
type TierOptions struct {
	// Store is the bucket. Its requests must have deadlines; see objectstore.Limit.
	Store objectstore.Store
	// ObjectBytes is the size at which an object is complete. Default 64 MiB.
	ObjectBytes int64
	// Uploads limits the objects that all shards together build and upload at a time. Default 2.
	Uploads int
	// CacheBytes limits the memory for remote reads. Default 128 MiB.
	CacheBytes int64
	// Interval is the time between a leader's checks for records to upload and evict. Default 30 s.
	Interval time.Duration
	// MaxWait is how long records wait for an object to fill. Default 10 minutes.
	MaxWait time.Duration
	// ScrubInterval is the time in which each object is verified once. If it is not positive, there is no scrub.
	ScrubInterval time.Duration
	Metrics       *metrics.Registry // may be nil
}

// Tier holds the resources of tiered storage that the shards of a node share.
type Tier struct {
	options  TierOptions
	cache    *tiered.Cache
	uploads  *semaphore.Weighted
	rewrites *semaphore.Weighted // lets rewriting take only one of the uploads
	buffers  sync.Pool           // of *[]byte, each for one object

	uploaded, failures, damaged, rewritten metrics.Counter
}

// NewTier returns a Tier to pass to a node's shards as Config.Tier. It must be closed after them.
func NewTier(o TierOptions) *Tier {
	o.ObjectBytes = cmp.Or(o.ObjectBytes, 64<<20)
	o.Uploads = cmp.Or(o.Uploads, 2)
	o.CacheBytes = cmp.Or(o.CacheBytes, 128<<20)
	o.Interval, o.MaxWait = cmp.Or(o.Interval, 30*time.Second), cmp.Or(o.MaxWait, 10*time.Minute)
	return &Tier{
		options: o, cache: tiered.NewCache(o.Store, o.CacheBytes, o.Metrics),
		uploads:  semaphore.NewWeighted(int64(o.Uploads)),
		uploaded: o.Metrics.Counter("duolog_remote_uploads_total", "Objects that were uploaded and recorded."),
		failures: o.Metrics.Counter("duolog_remote_upload_failures_total", "Upload rounds that failed."),
		rewrites: semaphore.NewWeighted(1),
		damaged: o.Metrics.Counter("duolog_remote_damaged_objects_total",
			"Needed objects that were found missing or corrupt."),
		rewritten: o.Metrics.Counter("duolog_remote_rewritten_bytes_total",
			"Bytes that were uploaded again, to repair an object or to erase its deleted records."),
	}
}

// Close cancels running downloads.
func (t *Tier) Close() { t.cache.Close() }

// blockBytes is the unit of remote reads.
func (t *Tier) blockBytes() int { return int(min(t.options.ObjectBytes/8, 1<<20)) }

// TierConfig connects a shard to tiered storage.
type TierConfig struct {
	*Tier // nil if the node has no object store
	// Prefix returns the prefix of the names of new objects, or "" while the shard must not upload.
	Prefix func() string
	// Confirm waits until Config.Retention reflects every change that was committed before the call. It precedes the
	// deletion of remote data by TierOff, and may be nil.
	Confirm func(context.Context) error
	// Rewrites reports whether all replicas support the replacement of ranges. nil means true.
	Rewrites func() bool
	// Describe names a queue in the errors of reads. It may be nil.
	Describe func(message.Queue) string
}

// TierMode selects whether a queue uses tiered storage.
type TierMode uint8

// Values of TierMode.
const (
	TierReadOnly TierMode = iota // remote data is kept, and nothing is uploaded or evicted
	TierOff                      // remote data is discarded
	TierOn
)

// TierPolicy determines when a queue's records are uploaded, and how long they then stay on local disks. Records that
// are not uploaded stay until the queue's total retention deletes them.
type TierPolicy struct {
	Mode TierMode
	// LocalAge and LocalBytes are like RetentionPolicy's MaxAge and MaxBytes (local.retention.ms and .bytes).
	LocalAge   time.Duration
	LocalBytes int64
	// CopyLag, if positive, delays the upload of a record until it has this age, or until CopyLagBytes follow it if
	// that is positive (remote.copy.lag.ms and .bytes).
	CopyLag      time.Duration
	CopyLagBytes int64
	// Moving indicates that another shard may be adopting the queue's ranges.
	Moving bool
}

// tiering is the leader's upload state.
type tiering struct {
	wake notify.Signal // starts a round
	// round is held during a round.
	round sync.Mutex
	// verified holds the times at which objects were read back before an eviction. round guards it.
	verified map[string]time.Time

	mu sync.Mutex
	// uploading holds the objects, with their terms, that are not recorded but still may be.
	uploading map[string]uint64
	due       int64 // log time since which an upload is due, or 0
	failure   string
	planning  time.Duration // of the last round
}

// TierExtent describes where a queue's records are stored. The two parts may overlap.
type TierExtent struct {
	// Enabled indicates that the queue's policy is TierOn, or that it has remote data.
	Enabled bool
	// LocalStart is the first offset on local disks.
	LocalStart message.Offset
	// RemoteEnd is the offset after the last uploaded record, or 0 if the queue has no remote data.
	RemoteEnd               message.Offset
	LocalBytes, RemoteBytes int64
}

// Extent returns the local and remote extent of a queue. Errors: ErrUnknownQueue.
func (x *Tiers) Extent(k message.Queue) (TierExtent, error) {
	s := x.store
	m, enabled := s.machine, s.cfg.Retention != nil && s.cfg.Retention(k).Tier.Mode == TierOn
	m.mu.RLock()
	defer m.mu.RUnlock()
	q := m.state.Queues.Get(k)
	if q == nil {
		return TierExtent{}, fmt.Errorf("queue %s: %w", k, ErrUnknownQueue)
	}
	t := TierExtent{Enabled: enabled, LocalStart: q.LocalStart(), LocalBytes: q.LocalBytes()}
	if remote := m.state.Tiers.Of(q.ID); remote != nil {
		last := remote.Last()
		t.Enabled = true
		t.RemoteEnd = last.To
		t.RemoteBytes = max(last.Before+last.Bytes-q.Trimmed, 0)
	}
	return t, nil
}

// Status is the state of a shard's uploads. It is zero on a follower.
type TierStatus struct {
	// Lag is how long the most overdue record has been due for upload.
	Lag time.Duration
	// Failure is the error of the last round, or empty if it succeeded.
	Failure string
	// CheckFailures holds the errors of the tasks "evict", "verify" and "rewrite" whose last round failed.
	CheckFailures map[string]string
}

// TierStatus returns the state of the shard's uploads.
func (x *Tiers) Status() TierStatus {
	s := x.store
	s.checks.mu.Lock()
	status := TierStatus{CheckFailures: maps.Clone(s.checks.failures)}
	s.checks.mu.Unlock()
	t := &s.tiering
	t.mu.Lock()
	defer t.mu.Unlock()
	status.Failure = t.failure
	if t.due > 0 {
		status.Lag = time.Duration(max(s.Now()-t.due, 0)) * time.Millisecond
	}
	return status
}

// Objects lists, in ascending order, the objects that the shard needs or may still record. An object that existed
// before the call and is not listed will never be recorded by this shard, although the shard may adopt it; adoptions
// increases when it does. Errors: ErrNotLeader and those of Barrier.
func (x *Tiers) Objects(ctx context.Context) (names []string, adoptions uint64, err error) {
	s := x.store
	term, leads := s.Leadership()
	if !leads {
		return nil, 0, ErrNotLeader
	}
	if err := s.Barrier(ctx); err != nil { // applies the commands of earlier terms
		return nil, 0, err
	}
	t := &s.tiering
	t.mu.Lock() // before the state is read: an object leaves this set only after its command is applied
	maps.DeleteFunc(t.uploading, func(_ string, uploadTerm uint64) bool { return uploadTerm < term })
	names = slices.Collect(maps.Keys(t.uploading))
	t.mu.Unlock()
	s.machine.mu.RLock()
	names, adoptions = slices.AppendSeq(names, s.machine.state.Tiers.Objects()), s.machine.state.Tiers.Adoptions
	s.machine.mu.RUnlock()
	if now, _ := s.Leadership(); now != term {
		return nil, 0, ErrNotLeader
	}
	slices.Sort(names)
	return slices.Compact(names), adoptions, nil
}

// uploadFeed wakes the uploader when enough was appended to fill an object. machine.mu guards it.
type uploadFeed struct {
	wake         notify.Signal // nil without tiered storage
	every, bytes int64
}

func (f *uploadFeed) stored(bytes int) {
	f.bytes += int64(bytes)
	if f.bytes >= f.every && f.wake != nil {
		f.bytes = 0
		f.wake.Notify()
	}
}
