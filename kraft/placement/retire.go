package placement

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// Surplus returns the shard to retire from a cluster that needs the given number of shards, or image.NoShard. It is the
// closing shard, or else the one with the fewest partitions among those that the balancer may empty. Pinned shards are
// not counted against the needed ones, because reassignments create them; they are retired only when they are empty.
func Surplus(c Partitions, needed int) image.ShardID {
	if len(c.Shards) <= needed {
		return image.NoShard
	}
	excess := Excess(c, needed)
	var best *PartitionShard
	for i := range c.Shards {
		s := &c.Shards[i]
		switch {
		case s.ID == 0 || s.held():
		case s.Closing:
			return s.ID
		case s.Pinned && s.UserPartitions() > 0, !s.Pinned && excess == 0:
		case best == nil || s.UserPartitions() <= best.UserPartitions():
			best = s
		}
	}
	if best == nil {
		return image.NoShard
	}
	return best.ID
}

// Excess is the number of unpinned shards above the needed number.
func Excess(c Partitions, needed int) int {
	for i := range c.Shards {
		if !c.Shards[i].Pinned {
			needed--
		}
	}
	return max(-needed, 0)
}

// held reports whether the shard has a partition or a RocketMQ address that the balancer may not take away.
func (s *PartitionShard) held() bool {
	return s.Addresses > 0 || slices.ContainsFunc(s.Partitions, func(p Partition) bool { return p.Blocked || p.Pinned })
}

// UserPartitions is the number of the shard's partitions, without those of internal topics.
func (s *PartitionShard) UserPartitions() (n int) {
	for i := range s.Partitions {
		if !s.Partitions[i].Topic.OnEveryShard() {
			n++
		}
	}
	return n
}
