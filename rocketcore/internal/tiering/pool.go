package tiering

import (
	"cmp"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
)

// PoolOptions configures tiered storage on a node. A zero field selects the default.
type PoolOptions struct {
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

// Pool holds the resources of tiered storage that the shards of a node share.
type Pool struct {
	// Cache serves the reads of evicted records.
	Cache *tiered.Cache

	options  PoolOptions
	uploads  *semaphore.Weighted
	rewrites *semaphore.Weighted // lets rewriting take only one of the uploads
	buffers  sync.Pool           // of *[]byte, each for one object

	uploaded, failures, damaged, rewritten metrics.Counter
}

// NewPool returns a Pool for the shards of a node. It must be closed after them.
func NewPool(o PoolOptions) *Pool {
	o.ObjectBytes = cmp.Or(o.ObjectBytes, 64<<20)
	o.Uploads = cmp.Or(o.Uploads, 2)
	o.CacheBytes = cmp.Or(o.CacheBytes, 128<<20)
	o.Interval, o.MaxWait = cmp.Or(o.Interval, 30*time.Second), cmp.Or(o.MaxWait, 10*time.Minute)
	return &Pool{
		options: o, Cache: tiered.NewCache(o.Store, o.CacheBytes, o.Metrics),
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
func (p *Pool) Close() { p.Cache.Close() }

// blockBytes is the unit of remote reads.
func (p *Pool) blockBytes() int { return int(min(p.options.ObjectBytes/8, 1<<20)) }
