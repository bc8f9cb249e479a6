package broker

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/rpc"
)

// remote is the node's connection to the object store of tiered storage.
type remote struct {
	b         *Broker
	store     objectstore.Store // nil if tiered storage is disabled
	unguarded objectstore.Store // the store without its tiering.Guard
	tier      *rocketcore.Tier  // likewise
	bucket    *s3.Store         // nil unless the store is a bucket
	objects   *rpc.Method[objectsRequest, tiering.Page]
	repairs   *rpc.Method[tiering.Repairs, struct{}]
	exists    *rpc.Method[existsRequest, bool]

	// shared is set while the store is known to be the cluster's. Records in any other store would be lost to the other
	// nodes, so nothing is uploaded until then.
	shared     atomic.Bool
	probed     atomic.Pointer[error]         // result of the last probe
	swept      atomic.Pointer[tiering.Swept] // while this node runs the collector
	sweepError atomic.Pointer[error]
	deleted    metrics.Counter
}

// openRemote opens the object store without contacting it, so that a node also starts during an outage.
func openRemote(b *Broker) (*remote, error) {
	r, o := &remote{b: b}, &b.opts.Remote
	r.objects = rpc.Provide(b.calls, "tiering.objects", r.serveObjects).Bulk()
	r.repairs = rpc.Provide(b.calls, "tiering.repairs", r.serveRepairs).Bulk()
	r.exists = rpc.Provide(b.calls, "tiering.exists", r.serveExists)
	b.metrics.Rows(r.report)
	b.metrics.Rows(r.reportErasure)
	if !o.Enable || !b.opts.IsBroker() {
		return r, nil
	}
	store, location := o.Store, b.opts.RemoteLocation()
	if store == nil && strings.HasPrefix(location, s3.Scheme) {
		var err error
		if r.bucket, err = s3.Open(o.S3); err != nil {
			return nil, fmt.Errorf("remote.log.storage.url: %w", err)
		}
		store = r.bucket
	} else if store == nil {
		store = objectstore.Directory(b.opts.FS, location)
	}
	r.unguarded = objectstore.Limit(store, o.Timeout, b.metrics)
	r.store = &tiering.Guard{
		Store: r.unguarded, Marker: func() string { return r.binding().marker },
		ReadOnly: func() bool { return b.now().Remote.ReadOnly },
	}
	r.tier = rocketcore.NewTier(rocketcore.TierOptions{
		Store: r.store, ObjectBytes: o.ObjectBytes, Uploads: o.Uploads, CacheBytes: o.CacheBytes, Interval: o.Interval,
		MaxWait: o.UploadWait, ScrubInterval: o.ScrubInterval, Metrics: b.metrics,
	})
	r.deleted = b.metrics.Counter("duolog_remote_deleted_objects_total",
		"Objects that this node deleted because no partition or backup needs them.")
	return r, nil
}

func (r *remote) close() {
	if r.tier != nil {
		r.tier.Close()
	}
	if r.bucket != nil {
		r.bucket.Close()
	}
}

// Store returns nil if tiered storage is disabled.
func (r *remote) Store() objectstore.Store { return r.store }

// Bucket returns nil unless the store is a bucket.
func (r *remote) Bucket() *s3.Store { return r.bucket }

// Shared reports whether the store is known to be the cluster's.
func (r *remote) Shared() bool { return r.shared.Load() }

// History returns the cluster's history, or "" if it has none yet.
func (r *remote) History() string {
	if all := r.b.meta.Image().Histories(); len(all) > 0 {
		return all[0]
	}
	return ""
}

// shardConfig connects a shard to the store.
func (r *remote) shardConfig(id image.ShardID) rocketcore.TierConfig {
	return rocketcore.TierConfig{
		Tier: r.tier, Confirm: r.b.meta.Barrier, Describe: r.describe,
		Rewrites: func() bool { return controller.RewritesObjects(r.b.meta.Image()) },
		Prefix: func() string {
			if b := r.binding(); b.marker == "" || b.readOnly || !r.shared.Load() {
				return ""
			}
			return tiering.ShardPrefix(r.History(), int32(id))
		},
	}
}

// describe names a queue in errors.
func (r *remote) describe(q message.Queue) string {
	if topic, ok := r.b.meta.Image().TopicByID(image.UUID(q.Topic)); ok {
		return fmt.Sprintf("topic %q, partition %d", topic.Name, q.Number)
	}
	return "queue " + q.String()
}

// tierPolicy converts a topic's configs. total is its retention policy.
func tierPolicy(t image.Tiering, total *rocketcore.RetentionPolicy) (p rocketcore.TierPolicy) {
	if !t.Enabled {
		return rocketcore.TierPolicy{Mode: rocketcore.TierOff}
	}
	if t.CopyDisabled {
		return rocketcore.TierPolicy{Mode: rocketcore.TierReadOnly}
	}
	p.Mode = rocketcore.TierOn
	if t.LocalMs >= 0 {
		p.LocalAge = max(retentionTime(t.LocalMs), time.Millisecond)
	}
	p.LocalBytes = max(t.LocalBytes, 0)
	if t.LocalBytes == 0 {
		p.LocalAge = time.Millisecond
	}
	if t.CopyLagMs == 0 || t.CopyLagBytes == 0 {
		return p
	}
	p.CopyLag, p.CopyLagBytes = retentionTime(t.CopyLagMs), t.CopyLagBytes
	if t.CopyLagBytes < 0 {
		p.CopyLagBytes = cmp.Or(p.LocalBytes, total.MaxBytes)
	}
	if t.CopyLagMs < 0 {
		p.CopyLag = cmp.Or(p.LocalAge, total.MaxAge)
	}
	return p
}

// start gives the cluster a history, at once if its feature level allows, and starts the probes.
func (r *remote) start(ctx context.Context) {
	r.b.run(r.logProblems)
	if r.store == nil {
		return
	}
	r.beginHistory(ctx)
	r.b.run(func(ctx context.Context) {
		for r.History() == "" {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
				r.beginHistory(ctx)
			}
		}
		r.probe(ctx)
	})
}

func (r *remote) beginHistory(ctx context.Context) {
	if meta := r.b.meta; r.History() == "" && controller.Tiers(meta.Image()) {
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		_, _ = meta.Propose(ctx, &controller.BeginHistory{ID: meta.NewID()}) // the caller repeats it
	}
}

// sleep waits, and reports whether ctx is still not done.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
	return ctx.Err() == nil
}
