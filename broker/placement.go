package broker

import (
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// withPlacement adds this node's replica placement policy and disk usage to the quorum's configuration.
func (b *Broker) withPlacement(c kraft.Config) kraft.Config {
	c.Policy = func() kraft.Policy {
		o := b.now()
		return kraft.Policy{
			ReplicationFactor: o.Placement.ReplicationFactor, Balance: !o.Placement.NoBalancer,
			Interval: o.Placement.BalancerInterval,
		}
	}
	c.Usage = b.usage
	moves := b.metrics.Counters("duolog_shard_moves_total", "Shard moves started by this node, by reason.", "reason")
	for _, reason := range placement.MoveReasons {
		moves.With(string(reason)) // initialize to zero, or a rate would miss the first move
	}
	c.Moved = func(reason placement.Reason) { moves.With(string(reason)).Inc() }
	gauge := func(name, help string, read func(*image.Image) int) {
		b.metrics.GaugeFunc(name, help, func() float64 {
			if meta := b.metadata.Load(); meta != nil {
				return float64(read(meta.Image()))
			}
			return 0
		})
	}
	gauge("duolog_shards_moving", "Shards of the cluster whose replicas are being reassigned.",
		func(img *image.Image) (n int) {
			for s := range img.Shards() {
				if s.Moving() {
					n++
				}
			}
			return n
		})
	gauge("duolog_partitions_moving", "Partitions of the cluster that are moving to another shard.",
		func(img *image.Image) (n int) {
			for t := range img.TopicsWithMoves() {
				n += len(t.Moves)
			}
			return n
		})
	gauge("duolog_shards_rack_violations", "Shards of the cluster that could be spread more evenly across racks.",
		func(img *image.Image) int { return len(placement.RackViolations(placement.FromImage(img))) })
	gauge("duolog_replica_skew", "Difference between the highest and lowest number of shard replicas per node.",
		func(img *image.Image) int { skew, _ := placement.Skew(placement.FromImage(img)); return skew })
	gauge("duolog_leader_skew", "Difference between the highest and lowest number of preferred leaderships per node.",
		func(img *image.Image) int { _, skew := placement.Skew(placement.FromImage(img)); return skew })
	return c
}

// usage reports the free space of the directory that the next replica would get.
func (b *Broker) usage() kraft.Usage {
	u := kraft.Usage{Free: b.dirs.Room(), Shards: map[image.ShardID]int64{}}
	u.NoPartitionBalancer = b.now().Placement.NoPartitionBalancer
	if f := b.serving.Load(); f != nil {
		u.Routes = f.clients.CachedRoutes()
		for id, store := range b.shards.Stores() {
			u.Shards[id] = store.Space().DiskBytes()
		}
		u.Loads = b.shards.Loads(4 * b.now().Placement.BalancerInterval)
		for _, p := range f.service.Moves.Progress() {
			u.Moves = append(u.Moves, kraft.MoveProgress(p))
		}
	}
	return u
}
