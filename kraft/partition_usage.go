package kraft

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// ShardLoad is the load of a shard, as its leader reports it. Only the heaviest partitions are listed, so that the
// report does not grow with their number.
type ShardLoad struct {
	placement.Load
	Heaviest []PartitionLoad `json:"heaviest"`
}

// PartitionLoad is the load of one partition.
type PartitionLoad struct {
	Topic     image.UUID `json:"topic"`
	Partition int32      `json:"partition"`
	placement.Load
}

// MoveProgress is the progress of a partition move, as the leader of its target reports it.
type MoveProgress struct {
	Topic image.UUID `json:"topic"`
	Move  uint64     `json:"move"`
	placement.Progress
}

type moveKey struct {
	topic image.UUID
	move  uint64
}

func (all usages) progress() map[moveKey]placement.Progress {
	progress := map[moveKey]placement.Progress{}
	for _, u := range all {
		for _, p := range u.Moves {
			progress[moveKey{p.Topic, p.Move}] = p.Progress
		}
	}
	return progress
}

// partitionBalancer reports whether all nodes that responded let the balancer move partitions.
func (all usages) partitionBalancer() bool {
	for _, u := range all {
		if u.NoBalancer || u.NoPartitionBalancer {
			return false
		}
	}
	return true
}

// loaded fills in the loads of the partitions and the free space of the shards. Partitions that are not listed share
// the rest of their shard's load evenly.
func (all usages) loaded(c placement.Partitions) placement.Partitions {
	type partition struct {
		topic  image.UUID
		number int32
	}
	loads := map[image.ShardID]ShardLoad{}
	for _, u := range all {
		for id, load := range u.Loads {
			loads[id] = load
		}
	}
	for i := range c.Shards {
		s := &c.Shards[i]
		for _, node := range s.Nodes {
			if u, ok := all[node]; ok {
				s.Free = min(s.Free, u.Free)
			}
		}
		rest, listed := loads[s.ID].Load, map[partition]placement.Load{}
		for _, p := range loads[s.ID].Heaviest {
			listed[partition{p.Topic, p.Partition}] = p.Load
			rest.Bytes, rest.Rate = rest.Bytes-p.Bytes, rest.Rate-p.Rate
		}
		others := int64(max(len(s.Partitions)-len(listed), 1))
		for j := range s.Partitions {
			p, known := &s.Partitions[j], false
			p.Load, known = listed[partition{p.Topic.ID, p.Number}]
			if !known {
				p.Load = placement.Load{Bytes: rest.Bytes / others, Rate: rest.Rate / others}
			}
		}
	}
	return c
}
