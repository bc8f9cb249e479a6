package tiering

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/rpc"
)

// Config is a Node's access to the rest of its node.
type Config struct {
	Options  *config.Options        // as at startup
	Current  func() *config.Options // with the dynamic settings
	Metadata func() *kraft.Node     // returns nil until the metadata log is open
	// Serving reports whether the node has opened its shards and its fronts.
	Serving func() bool
	// Replica returns the local replica of a shard. It is called only after Start, or if Serving is true.
	Replica func(image.ShardID) (*rocketcore.Store, bool)
	Backups Backups
	Calls   *rpc.Registry
	Metrics *metrics.Registry
	Run     func(task func(context.Context)) // starts a goroutine that the node cancels and waits for when it stops
}

// Backups takes the scheduled backups, which share the store with tiered storage.
type Backups interface {
	// RunSchedule takes and deletes them until ctx is done. clock provides the cluster's time.
	RunSchedule(ctx context.Context, clock *rocketcore.Store)
	// Schedule tells the collector which of them exist.
	Schedule() Schedule
	// ScheduleStatus returns nil unless this node runs the schedule.
	ScheduleStatus() *ScheduleStatus
}

// ScheduleStatus is the state of the scheduled backups.
type ScheduleStatus struct {
	Last time.Time // of the newest backup; zero if there is none
	Err  error     // of the last attempt
}

// Node is a node's connection to the object store of tiered storage.
type Node struct {
	opts     *config.Options
	now      func() *config.Options
	metadata func() *kraft.Node
	serving  func() bool
	local    func(image.ShardID) (*rocketcore.Store, bool)
	backups  Backups
	run      func(task func(context.Context))
	log      *slog.Logger

	store     objectstore.Store // nil if tiered storage is disabled
	unguarded objectstore.Store // the store without its Guard
	tier      *rocketcore.Tier  // likewise
	bucket    *s3.Store         // nil unless the store is a bucket
	objects   *rpc.Method[objectsRequest, Page]
	repairs   *rpc.Method[Repairs, struct{}]
	exists    *rpc.Method[existsRequest, bool]

	// shared is set while the store is known to be the cluster's. Records in any other store would be lost to the other
	// nodes, so nothing is uploaded until then.
	shared     atomic.Bool
	probed     atomic.Pointer[error] // result of the last probe
	swept      atomic.Pointer[Swept] // while this node runs the collector
	sweepError atomic.Pointer[error]
	deleted    metrics.Counter
}

// Open opens the object store without contacting it, so that a node also starts during an outage.
func Open(c Config) (*Node, error) {
	n := &Node{
		opts: c.Options, now: c.Current, metadata: c.Metadata, serving: c.Serving, local: c.Replica, backups: c.Backups,
		run: c.Run, log: c.Options.Logger,
	}
	o := &n.opts.Remote
	n.objects = rpc.Provide(c.Calls, "tiering.objects", n.serveObjects).Bulk()
	n.repairs = rpc.Provide(c.Calls, "tiering.repairs", n.serveRepairs).Bulk()
	n.exists = rpc.Provide(c.Calls, "tiering.exists", n.serveExists)
	c.Metrics.Rows(n.report)
	c.Metrics.Rows(n.reportErasure)
	if !o.Enable || !n.opts.IsBroker() {
		return n, nil
	}
	store, location := o.Store, n.opts.RemoteLocation()
	if store == nil && strings.HasPrefix(location, s3.Scheme) {
		var err error
		if n.bucket, err = s3.Open(o.S3); err != nil {
			return nil, fmt.Errorf("remote.log.storage.url: %w", err)
		}
		store = n.bucket
	} else if store == nil {
		store = objectstore.Directory(n.opts.FS, location)
	}
	n.unguarded = objectstore.Limit(store, o.Timeout, c.Metrics)
	n.store = &Guard{
		Store: n.unguarded, Marker: func() string { return n.binding().marker },
		ReadOnly: func() bool { return n.now().Remote.ReadOnly },
	}
	n.tier = rocketcore.NewTier(rocketcore.TierOptions{
		Store: n.store, ObjectBytes: o.ObjectBytes, Uploads: o.Uploads, CacheBytes: o.CacheBytes, Interval: o.Interval,
		MaxWait: o.UploadWait, ScrubInterval: o.ScrubInterval, Metrics: c.Metrics,
	})
	n.deleted = c.Metrics.Counter("duolog_remote_deleted_objects_total",
		"Objects that this node deleted because no partition or backup needs them.")
	return n, nil
}

func (n *Node) id() image.NodeID { return image.NodeID(n.opts.NodeID) }

// Close releases the store. The shards must already be closed.
func (n *Node) Close() {
	if n.tier != nil {
		n.tier.Close()
	}
	if n.bucket != nil {
		n.bucket.Close()
	}
}

// Store returns nil if tiered storage is disabled.
func (n *Node) Store() objectstore.Store { return n.store }

// Bucket returns nil unless the store is a bucket.
func (n *Node) Bucket() *s3.Store { return n.bucket }

// Shared reports whether the store is known to be the cluster's.
func (n *Node) Shared() bool { return n.shared.Load() }

// History returns the cluster's history, or "" if it has none yet.
func (n *Node) History() string {
	if all := n.metadata().Image().Histories(); len(all) > 0 {
		return all[0]
	}
	return ""
}

// ShardConfig connects a shard to the store.
func (n *Node) ShardConfig(id image.ShardID) rocketcore.TierConfig {
	return rocketcore.TierConfig{
		Tier: n.tier, Confirm: n.metadata().Barrier, Describe: n.describe,
		Rewrites: func() bool { return controller.RewritesObjects(n.metadata().Image()) },
		Prefix: func() string {
			if b := n.binding(); b.marker == "" || b.readOnly || !n.shared.Load() {
				return ""
			}
			return ShardPrefix(n.History(), int32(id))
		},
	}
}

// describe names a queue in errors.
func (n *Node) describe(q message.Queue) string {
	if topic, ok := n.metadata().Image().TopicByID(image.UUID(q.Topic)); ok {
		return fmt.Sprintf("topic %q, partition %d", topic.Name, q.Number)
	}
	return "queue " + q.String()
}

// Start gives the cluster a history, at once if its feature level allows, and starts the probes.
func (n *Node) Start(ctx context.Context) {
	n.run(n.logProblems)
	if n.store == nil {
		return
	}
	n.beginHistory(ctx)
	n.run(func(ctx context.Context) {
		for n.History() == "" {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
				n.beginHistory(ctx)
			}
		}
		n.probe(ctx)
	})
}

func (n *Node) beginHistory(ctx context.Context) {
	if meta := n.metadata(); n.History() == "" && controller.Tiers(meta.Image()) {
		ctx, cancel := context.WithTimeout(ctx, clusterCallTimeout)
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
