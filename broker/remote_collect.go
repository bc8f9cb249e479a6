package broker

import (
	"context"
	"slices"
	"time"

	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/rpc"
)

// The leader of the cluster's first shard runs the collector and the scheduled backups.

// leaderTasks returns the tasks of a shard's leader.
func (r *remote) leaderTasks(id image.ShardID, store *rocketcore.Store) []func(context.Context) {
	for first := range r.b.meta.Image().Shards() {
		if r.store != nil && first.ID == id {
			return []func(context.Context){
				func(ctx context.Context) { r.collect(ctx, store) },
				func(ctx context.Context) { r.b.backups.RunSchedule(ctx, store) },
			}
		}
		break
	}
	return nil
}

// AwaitHistory waits until the cluster has a history and this node has the cluster's store, and reports whether ctx is
// still not done.
func (r *remote) AwaitHistory(ctx context.Context) bool {
	for !r.shared.Load() && ctx.Err() == nil {
		sleep(ctx, bindingPoll)
	}
	return ctx.Err() == nil
}

// sweepRetry is the longest delay after a failed sweep.
const sweepRetry = 10 * time.Second

// collect sweeps the store until ctx is done. clock provides the cluster's time.
func (r *remote) collect(ctx context.Context, clock *rocketcore.Store) {
	if !r.AwaitHistory(ctx) {
		return
	}
	defer r.swept.Store(nil)
	defer r.sweepError.Store(nil)
	c := &tiering.Collector{
		Store: r.store, Cluster: r, Histories: r.b.meta.Image().Histories(), Delay: r.b.opts.Remote.DeleteDelay,
	}
	for failures := 0; ; {
		err := r.sweep(ctx, c, time.UnixMilli(clock.Now()))
		pause := c.Delay
		failures++
		if err == nil {
			failures = 0
		} else {
			pause = min(pause, sweepRetry<<min(failures-1, 10))
			if failures == 1 {
				err = nil // usually another shard has no leader yet
			} else if ctx.Err() == nil {
				r.b.log.Warn("sweep of the object store failed, will retry", "err", err)
			}
		}
		r.sweepError.Store(&err)
		if !sleep(ctx, pause) {
			return
		}
	}
}

func (r *remote) sweep(ctx context.Context, c *tiering.Collector, now time.Time) error {
	o := r.b.now().Remote
	eraseDelay := r.b.opts.Storage.EraseDelay
	claimFor := time.Duration(0)
	if controller.RewritesObjects(r.b.meta.Image()) {
		claimFor = o.BackupRetention
	}
	swept, err := c.Sweep(ctx, tiering.SweepOptions{
		ReadOnly: o.ReadOnly, EraseDelay: eraseDelay, ClaimFor: claimFor,
		Now: now, Schedule: r.b.backups.Schedule(), Sole: o.SoleHistory == c.Histories[0],
	})
	if err != nil {
		return err
	}
	r.deleted.Add(float64(swept.Deleted))
	if swept.Split != nil {
		r.b.log.Error("needed objects are in the store of another node", "err", swept.Split)
	}
	if last := r.swept.Swap(&swept); len(swept.InUse) > 0 && (last == nil || !slices.Equal(last.InUse, swept.InUse)) {
		r.b.log.Info("keeping the objects of earlier histories until the heartbeats of their clusters have stopped",
			"histories", swept.InUse)
	}
	return nil
}

type objectsRequest struct {
	After string `json:"after"`
	Limit int    `json:"limit"`
}

// replica returns this node's replica of a shard for a request of the collector.
func (r *remote) replica(id image.ShardID) (*rocketcore.Store, error) {
	if r.b.serving.Load() == nil { // the shards may not be open yet
		return nil, rocketcore.ErrNotLeader
	}
	store, ok := r.b.shards.store(id)
	if !ok {
		return nil, rocketcore.ErrNotLeader
	}
	return store, nil
}

func (r *remote) serveObjects(ctx context.Context, from rpc.Origin, request *objectsRequest) (tiering.Page, error) {
	store, err := r.replica(from.Shard)
	if err != nil {
		return tiering.Page{}, err
	}
	names, adoptions, err := store.Tiers().Objects(ctx)
	page := tiering.PageOf(names, adoptions, request.After, max(request.Limit, 0))
	if len(page.Names) > 0 {
		uses := store.Tiers().ObjectUses()
		for _, name := range page.Names {
			page.Uses = append(page.Uses, tiering.Use(uses[name]))
		}
	}
	return page, err
}

func (r *remote) serveRepairs(_ context.Context, from rpc.Origin, request *tiering.Repairs) (struct{}, error) {
	store, err := r.replica(from.Shard)
	if err != nil || r.store == nil {
		return struct{}{}, err
	}
	return struct{}{}, store.Tiers().RepairObjects(request.Suspects, request.Wasteful)
}

// clusterCallTimeout bounds a request of the collector to the metadata quorum or to a shard.
const clusterCallTimeout = 10 * time.Second

// Shards implements tiering.Cluster.
func (r *remote) Shards(ctx context.Context) (ids []int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, clusterCallTimeout)
	defer cancel()
	err = r.b.meta.Barrier(ctx)
	for shard := range r.b.meta.Image().Shards() {
		ids = append(ids, int32(shard.ID))
	}
	return ids, err
}

// Objects implements tiering.Cluster.
func (r *remote) Objects(ctx context.Context, shard int32, after string, limit int) (tiering.Page, error) {
	return r.objects.CallAny(ctx, image.ShardID(shard), clusterCallTimeout, &objectsRequest{after, limit})
}

// Repair implements tiering.Cluster.
func (r *remote) Repair(ctx context.Context, shard int32, request *tiering.Repairs) error {
	_, err := r.repairs.CallAny(ctx, image.ShardID(shard), clusterCallTimeout, request)
	return err
}

// TieredObjects returns the objects of tiered storage that the cluster's shards need.
func (b *Broker) TieredObjects(ctx context.Context) (map[string]bool, error) {
	return tiering.Named(ctx, b.remote)
}
