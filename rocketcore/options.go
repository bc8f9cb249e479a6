package rocketcore

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
)

// Options holds a store's limits and intervals. A zero field selects the default.
type Options struct {
	// Log holds the options of the shard's log. Its CommandBytes limits the size of an append.
	Log raftlog.Options

	// AppendWait is how long Append may block when the log's proposal budget is exhausted, before it fails with
	// ErrBusy. Default 20 s, below the 30 s request timeout of Kafka producers.
	AppendWait time.Duration
	// IndexCacheBytes is the size of the cache of sidecar blocks. Default 32 MiB.
	IndexCacheBytes int64
	// IndexFiles is the maximum number of open sidecars. Default 128.
	IndexFiles int
	// KeyTableBytes limits the in-memory key index of open segments when it cannot be written to disk. Keys that do not
	// fit are still found, by scanning the log. Default 8 MiB.
	KeyTableBytes int64
	// KeyCacheBytes is the size of the cache of key index blocks. Default 8 MiB.
	KeyCacheBytes int64
	// KeyFiles is the maximum number of open key index files. Default 256.
	KeyFiles int
	// DecodeCacheBytes is the size of the cache of decoded batches that Records uses. Default 16 MiB.
	DecodeCacheBytes int64
	// DecodeBytes limits the total size of batches being decoded concurrently. Batches larger than a quarter of
	// DecodeCacheBytes do not count: they are decoded one at a time. Default 64 MiB.
	DecodeBytes int64
	// ReadBytes limits the result of one Read, regardless of its options. Default 64 MiB.
	ReadBytes int
	// ReadAheadBytes limits one disk read that fetches several batches, including the gaps between them. Default 1 MiB.
	ReadAheadBytes int
	// RetentionInterval is the time between a leader's retention rounds. Default 5 minutes (Kafka's
	// log.retention.check.interval.ms). If negative, retention runs only on request.
	RetentionInterval time.Duration
	// EraseDelay is the time within which deleted records leave the disk. If it is not positive, they stay until their
	// space is worth freeing.
	EraseDelay time.Duration
	// ProducerExpiry is the idle time after which an idempotent producer expires. Default 24 h (Kafka's
	// producer.id.expiration.ms).
	ProducerExpiry time.Duration
	// ProducerInterval is the time between checks for expired producers. Default 10 minutes.
	ProducerInterval time.Duration
	// CommitInterval is the maximum time that CommitLater buffers a commit. Default 1 s.
	CommitInterval time.Duration
	// MaxDelay is the maximum delay of an append. Default 40 days.
	MaxDelay time.Duration
	// TimerWheel is the number of upcoming timers held in memory. Default 65,536.
	TimerWheel int
	// TimerWindow is how far ahead timers are loaded into memory. Default 5 minutes.
	TimerWindow time.Duration
	// MaxPrepared is the maximum number of undecided transactional messages; each takes about 200 bytes of memory.
	// Default 100,000.
	MaxPrepared int
	// MetadataBytes bounds the metadata of one committed offset. Default 4096 (Kafka's offset.metadata.max.bytes).
	MetadataBytes int
}

// WithDefaults returns o with every zero field set to its default.
func (o Options) WithDefaults() Options {
	o.Log = o.Log.WithDefaults()
	o.AppendWait = cmp.Or(o.AppendWait, 20*time.Second)
	o.IndexCacheBytes = cmp.Or(o.IndexCacheBytes, 32<<20)
	o.IndexFiles = cmp.Or(o.IndexFiles, 128)
	o.KeyTableBytes = cmp.Or(o.KeyTableBytes, 8<<20)
	o.KeyCacheBytes = cmp.Or(o.KeyCacheBytes, 8<<20)
	o.KeyFiles = cmp.Or(o.KeyFiles, 256)
	o.DecodeCacheBytes = cmp.Or(o.DecodeCacheBytes, 16<<20)
	o.DecodeBytes = cmp.Or(o.DecodeBytes, 64<<20)
	o.ReadBytes = cmp.Or(o.ReadBytes, 64<<20)
	o.ReadAheadBytes = cmp.Or(o.ReadAheadBytes, 1<<20)
	o.RetentionInterval = cmp.Or(o.RetentionInterval, 5*time.Minute)
	o.ProducerExpiry = cmp.Or(o.ProducerExpiry, 24*time.Hour)
	o.ProducerInterval = cmp.Or(o.ProducerInterval, 10*time.Minute)
	o.CommitInterval = cmp.Or(o.CommitInterval, time.Second)
	o.MaxDelay = cmp.Or(o.MaxDelay, 40*24*time.Hour)
	o.TimerWheel = cmp.Or(o.TimerWheel, 1<<16)
	o.TimerWindow = cmp.Or(o.TimerWindow, 5*time.Minute)
	o.MaxPrepared = cmp.Or(o.MaxPrepared, 100_000)
	o.MetadataBytes = cmp.Or(o.MetadataBytes, 4096)
	return o
}

// Validate checks options to which WithDefaults has been applied.
func (o Options) Validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	errs = append(errs, o.Log.Validate())
	check(o.Log.CommandBytes <= maxCommandBytes, "command bytes are %d, the index supports at most %d",
		o.Log.CommandBytes, maxCommandBytes)
	check(o.Log.SegmentBytes <= maxSegmentBytes, "segment bytes are %d, the index supports at most %d",
		o.Log.SegmentBytes, int64(maxSegmentBytes))
	check(o.AppendWait > 0, "append wait is %v, must be positive", o.AppendWait)
	check(o.IndexFiles > 0, "index files are %d, must be positive", o.IndexFiles)
	check(o.KeyTableBytes > 0 && o.KeyFiles > 0, "key table bytes %d and key files %d must be positive",
		o.KeyTableBytes, o.KeyFiles)
	check(o.DecodeCacheBytes > 0 && o.DecodeBytes > 0, "decode cache bytes %d and decode bytes %d must be positive",
		o.DecodeCacheBytes, o.DecodeBytes)
	check(o.ReadBytes > 0 && o.ReadAheadBytes > 0, "read bytes %d and read-ahead bytes %d must be positive",
		o.ReadBytes, o.ReadAheadBytes)
	check(o.ProducerExpiry > 0 && o.ProducerInterval > 0, "producer expiry %v and interval %v must be positive",
		o.ProducerExpiry, o.ProducerInterval)
	check(o.CommitInterval > 0, "commit interval is %v, must be positive", o.CommitInterval)
	check(o.MaxDelay > 0 && o.TimerWheel > 0 && o.TimerWindow > 0,
		"max delay %v, timer wheel %d and timer window %v must be positive",
		o.MaxDelay, o.TimerWheel, o.TimerWindow)
	check(o.MaxPrepared > 0 && o.MaxPrepared <= math.MaxInt32, "max prepared messages are %d, must lie in 1..%d",
		o.MaxPrepared, math.MaxInt32)
	check(o.MetadataBytes > 0 && o.MetadataBytes <= maxMetadataBytes, "metadata bytes are %d, must lie in 1..%d",
		o.MetadataBytes, maxMetadataBytes)
	return errors.Join(errs...)
}

// Limits imposed by the fixed layouts of commands and index entries.
const (
	maxCommandBytes  = 1<<26 - 1
	maxSegmentBytes  = 1<<32 - 1
	maxMetadataBytes = 1<<16 - 1
	maxGroupBytes    = 1<<15 - 1
)

// Limits are the options that can change while a store is open. Limits on writes are carried inside commands or checked
// before proposing, so a change does not affect entries already in the log.
type Limits struct {
	MaxDelay          time.Duration // Options.MaxDelay
	MaxPrepared       int           // Options.MaxPrepared
	MetadataBytes     int           // Options.MetadataBytes
	RetentionInterval time.Duration // Options.RetentionInterval
	Log               raftlog.Live  // of Options.Log
}

// limits extracts the Limits from the options.
func (o *Options) limits() *Limits {
	return &Limits{
		MaxDelay: o.MaxDelay, MaxPrepared: o.MaxPrepared, MetadataBytes: o.MetadataBytes,
		RetentionInterval: o.RetentionInterval,
		Log:               o.Log.Live(),
	}
}

// With returns a copy of the options with the given limits.
func (o Options) With(l Limits) Options {
	o.MaxDelay = l.MaxDelay
	o.MaxPrepared = l.MaxPrepared
	o.MetadataBytes = l.MetadataBytes
	o.RetentionInterval = l.RetentionInterval
	o.Log = o.Log.With(l.Log)
	return o
}

// SetLimits changes limits; a zero field means its default.
func (s *Store) SetLimits(l Limits) error {
	o := s.options.With(l).WithDefaults()
	if err := o.Validate(); err != nil {
		return err
	}
	s.limits.Store(o.limits())
	s.limitsChanged.Notify()
	return s.log.Configure(s.limits.Load().Log)
}

// InjectedFaults are deliberate faults that a simulation must detect. Only the tests in test/sim set them.
type InjectedFaults = state.Faults
