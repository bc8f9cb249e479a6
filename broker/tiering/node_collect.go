package tiering

import (
	"context"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/rpc"
)

// The leader of the cluster's first shard runs the collector and the scheduled backups.

// LeaderTasks returns the tasks of a shard's leader.
func (n *Node) LeaderTasks(id image.ShardID, store *rocketcore.Store) []func(context.Context) {
	for first := range n.metadata().Image().Shards() {
		if n.store != nil && first.ID == id {
			return []func(context.Context){
				func(ctx context.Context) { n.collect(ctx, store) },
				func(ctx context.Context) { n.backups.RunSchedule(ctx, store) },
			}
		}
		break
	}
	return nil
}

// AwaitHistory waits until the cluster has a history and this node has the cluster's store, and reports whether ctx is
// still not done.
func (n *Node) AwaitHistory(ctx context.Context) bool {
	for !n.shared.Load() && ctx.Err() == nil {
		sleep(ctx, bindingPoll)
	}
	return ctx.Err() == nil
}

// sweepRetry is the longest delay after a failed sweep.
const sweepRetry = 10 * time.Second

// collect sweeps the store until ctx is done. clock provides the cluster's time.
func (n *Node) collect(ctx context.Context, clock *rocketcore.Store) {
	if !n.AwaitHistory(ctx) {
		return
	}
	defer n.swept.Store(nil)
	defer n.sweepError.Store(nil)
	c := &Collector{
		Store: n.store, Cluster: n, Histories: n.metadata().Image().Histories(), Delay: n.opts.Remote.DeleteDelay,
	}
	for failures := 0; ; {
		err := n.sweep(ctx, c, time.UnixMilli(clock.Now()))
		pause := c.Delay
		failures++
		if err == nil {
			failures = 0
		} else {
			pause = min(pause, sweepRetry<<min(failures-1, 10))
			if failures == 1 {
				err = nil // usually another shard has no leader yet
			} else if ctx.Err() == nil {
				n.log.Warn("sweep of the object store failed, will retry", "err", err)
			}
		}
		n.sweepError.Store(&err)
		if !sleep(ctx, pause) {
			return
		}
	}
}

func (n *Node) sweep(ctx context.Context, c *Collector, now time.Time) error {
	o := n.now().Remote
	eraseDelay := n.opts.Storage.EraseDelay
	claimFor := time.Duration(0)
	if controller.RewritesObjects(n.metadata().Image()) {
		claimFor = o.BackupRetention
	}
	swept, err := c.Sweep(ctx, SweepOptions{
		ReadOnly: o.ReadOnly, EraseDelay: eraseDelay, ClaimFor: claimFor,
		Now: now, Schedule: n.backups.Schedule(), Sole: o.SoleHistory == c.Histories[0],
	})
	if err != nil {
		return err
	}
	n.deleted.Add(float64(swept.Deleted))
	if swept.Split != nil {
		n.log.Error("needed objects are in the store of another node", "err", swept.Split)
	}
	if last := n.swept.Swap(&swept); len(swept.InUse) > 0 && (last == nil || !slices.Equal(last.InUse, swept.InUse)) {
		n.log.Info("keeping the objects of earlier histories until the heartbeats of their clusters have stopped",
			"histories", swept.InUse)
	}
	return nil
}

type objectsRequest struct {
	After string `json:"after"`
	Limit int    `json:"limit"`
}

// replica returns this node's replica of a shard for a request of the collector.
func (n *Node) replica(id image.ShardID) (*rocketcore.Store, error) {
	if !n.serving() { // the shards may not be open yet
		return nil, rocketcore.ErrNotLeader
	}
	store, ok := n.local(id)
	if !ok {
		return nil, rocketcore.ErrNotLeader
	}
	return store, nil
}

func (n *Node) serveObjects(ctx context.Context, from rpc.Origin, request *objectsRequest) (Page, error) {
	store, err := n.replica(from.Shard)
	if err != nil {
		return Page{}, err
	}
	names, adoptions, err := store.Tiers().Objects(ctx)
	page := PageOf(names, adoptions, request.After, max(request.Limit, 0))
	if len(page.Names) > 0 {
		uses := store.Tiers().ObjectUses()
		for _, name := range page.Names {
			page.Uses = append(page.Uses, Use(uses[name]))
		}
	}
	return page, err
}

func (n *Node) serveRepairs(_ context.Context, from rpc.Origin, request *Repairs) (struct{}, error) {
	store, err := n.replica(from.Shard)
	if err != nil || n.store == nil {
		return struct{}{}, err
	}
	return struct{}{}, store.Tiers().RepairObjects(request.Suspects, request.Wasteful)
}

// clusterCallTimeout bounds a request of the collector to the metadata quorum or to a shard.
const clusterCallTimeout = 10 * time.Second

// Shards implements Cluster.
func (n *Node) Shards(ctx context.Context) (ids []int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, clusterCallTimeout)
	defer cancel()
	err = n.metadata().Barrier(ctx)
	for shard := range n.metadata().Image().Shards() {
		ids = append(ids, int32(shard.ID))
	}
	return ids, err
}

// Objects implements Cluster.
func (n *Node) Objects(ctx context.Context, shard int32, after string, limit int) (Page, error) {
	return n.objects.CallAny(ctx, image.ShardID(shard), clusterCallTimeout, &objectsRequest{after, limit})
}

// Repair implements Cluster.
func (n *Node) Repair(ctx context.Context, shard int32, request *Repairs) error {
	_, err := n.repairs.CallAny(ctx, image.ShardID(shard), clusterCallTimeout, request)
	return err
}
