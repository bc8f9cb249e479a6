package controller

import (
	"math"

	"github.com/duolog/duolog/kraft/image"
)

// Clients cache a partition's leader epoch by topic name and ignore a leader with a lower epoch; librdkafka does so for
// its whole lifetime (rd_kafka_toppar_leader_update). A recreated topic may be placed on other shards with lower terms.
// New queues therefore start at an epoch floor above every epoch of any deleted topic. One floor serves all names.

const (
	// epochBurst is how far deletions can raise the floor at once, regardless of their rate.
	epochBurst = 1 << 20
	// maxEpochFloor leaves headroom for future terms.
	maxEpochFloor = math.MaxInt32 / 2
)

// epochBase returns the offset that a new queue on a shard adds to the shard's term.
func epochBase(img *image.Image, id image.ShardID) int32 {
	cluster, known := img.Cluster()
	shard, ok := img.Shard(id)
	if !known || !ok || cluster.EpochFloor == 0 {
		return 0
	}
	return int32(max(int64(cluster.EpochFloor)-shard.Term, 0))
}

// highestEpoch returns the highest leader epoch of a topic's partitions.
func highestEpoch(img *image.Image, t *image.Topic) (highest int32) {
	for _, p := range t.Queues {
		if shard, ok := img.Shard(p.Shard); ok {
			highest = max(highest, p.LeaderEpoch(shard.Term))
		}
	}
	return highest
}

// highestTerm returns the highest term of all shards.
func highestTerm(img *image.Image) (highest int32) {
	for shard := range img.Shards() {
		highest = max(highest, int32(shard.Term))
	}
	return highest
}

// raiseEpochFloor records the highest epoch of deleted topics. New queues start above it, so that clients of the old
// queues notice the change. Endless creation and deletion must not exhaust the epochs, so in the long run the floor
// rises by at most one per second, and beyond that only to epochs that were actually exposed. In that case a new queue
// may start with the same epoch as an old one.
func (d *draft) raiseEpochFloor(maxEpoch int32) {
	cluster, _ := d.img.Cluster()
	if cluster.FeatureLevel < epochsLevel || maxEpoch < cluster.EpochFloor {
		return
	}
	floor := maxEpoch
	if granted := epochBurst + (d.now-cluster.Created)/1000; int64(maxEpoch) < min(granted, maxEpochFloor) {
		floor++
	}
	if floor == cluster.EpochFloor {
		return
	}
	next := *cluster
	next.EpochFloor = floor
	d.put(&next)
}
