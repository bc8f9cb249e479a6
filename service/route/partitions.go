package route

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// Partition is the location of a queue that is addressed by its number within the topic, as in Kafka.
type Partition struct {
	Shard     *image.Shard
	placement image.Placement
}

// PartitionOf locates a topic's partition. It returns false if the partition or its shard does not exist.
func PartitionOf(img *image.Image, t *image.Topic, number int32) (p Partition, ok bool) {
	if number < 0 || int(number) >= len(t.Queues) {
		return p, false
	}
	p.placement = t.Queues[number]
	p.Shard, ok = img.Shard(p.placement.Shard)
	return p, ok
}

// Epoch returns the partition's leader epoch according to the metadata.
func (p *Partition) Epoch() int32 { return p.EpochAt(p.Shard.Term) }

// EpochAt returns the partition's leader epoch in a term of its shard.
func (p *Partition) EpochAt(term int64) int32 { return p.placement.LeaderEpoch(term) }

// TermOf returns the shard's term in a leader epoch, or false if the epoch belongs to a deleted topic of the same name.
func (p *Partition) TermOf(epoch int32) (int64, bool) {
	return int64(epoch - p.placement.EpochBase), epoch >= p.placement.EpochBase
}

// EpochOf returns the leader epoch of a batch. A mirrored batch keeps the epoch that it had at its source.
func (p *Partition) EpochOf(f *rocketcore.Found) int32 {
	if epoch, ok := f.SourceEpoch(); ok {
		return epoch
	}
	return p.EpochAt(int64(f.Term))
}
