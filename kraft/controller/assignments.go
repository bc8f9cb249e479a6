package controller

import (
	"fmt"
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// Assignment lists the nodes for a partition's replicas, with the preferred leader first. Some shard must already have
// replicas on those nodes, because a queue shares its shard's replicas.
type Assignment struct {
	Partition int32
	Replicas  []image.NodeID
}

// Encodings of a manual partition assignment in a command.
const (
	notAssigned  = 0
	onlyAssigned = 1 // version 1 stored only that an assignment was requested
	assignments  = 2 // the assignments follow; since version 2
	onOneBroker  = 3 // a broker name follows; since version 3
)

func assignmentFields(e *enc.Codec, assigned *bool, list *[]Assignment, broker *string) {
	form := notAssigned
	switch {
	case *broker != "":
		form = onOneBroker
	case len(*list) > 0:
		form = assignments
	case *assigned:
		form = onlyAssigned
	}
	enc.UintUpTo(e, &form, onOneBroker)
	switch form {
	case onOneBroker:
		enc.String(e, broker, maxTextBytes)
	case assignments:
		enc.List(e, list, math.MaxInt32, func(a *Assignment) {
			enc.Int(e, &a.Partition)
			enc.List(e, &a.Replicas, math.MaxInt32, func(node *image.NodeID) { enc.Int(e, node) })
		})
	}
	if e.Decoding() {
		*assigned = form == onlyAssigned || form == assignments
	}
}

// checkAssignments validates the assignments of partitions first, first+1, … of a topic, and returns them sorted.
func checkAssignments(img *image.Image, topic string, list []Assignment, first int32) ([]Assignment, error) {
	bad := func(format string, args ...any) error {
		return reject(ErrInvalidAssignment, "topic %q: %s", topic, fmt.Sprintf(format, args...))
	}
	list = slices.SortedFunc(slices.Values(list), func(a, b Assignment) int {
		return int(a.Partition) - int(b.Partition)
	})
	for i, a := range list {
		if a.Partition != first+int32(i) {
			return nil, bad("partitions %d to %d must each be assigned exactly once", first, int(first)+len(list)-1)
		}
		if len(a.Replicas) == 0 {
			return nil, bad("partition %d has no replicas", a.Partition)
		}
		if len(a.Replicas) > image.MaxReplicas {
			return nil, bad("partition %d is assigned to %d nodes, but a shard can have at most %d replicas",
				a.Partition, len(a.Replicas), image.MaxReplicas)
		}
		if len(a.Replicas) != len(list[0].Replicas) {
			return nil, bad("partition %d is assigned to %d nodes, but partition %d to %d", a.Partition,
				len(a.Replicas), first, len(list[0].Replicas))
		}
		for n, node := range a.Replicas {
			if slices.Contains(a.Replicas[:n], node) {
				return nil, bad("partition %d is assigned to node %d twice", a.Partition, node)
			}
			if _, ok := img.Node(node); !ok {
				return nil, bad("partition %d is assigned to node %d, which is not registered", a.Partition, node)
			}
		}
	}
	return list, nil
}

// assigned appends placements on shards that have the requested replicas.
func (p *placement) assigned(
	img *image.Image, topic string, placements []image.Placement, list []Assignment,
) ([]image.Placement, error) {
	for _, a := range list {
		shard := p.shardFor(img, a.Replicas)
		if shard == image.NoShard {
			return nil, reject(ErrInvalidAssignment, "topic %q: no shard has replicas on nodes %v, as requested for "+
				"partition %d; all partitions of a shard share its replicas", topic, a.Replicas, a.Partition)
		}
		placed := p.addQueue(shard)
		placed.Pinned = MovesPartitions(img)
		placements = append(placements, placed)
	}
	return placements, nil
}

// shardFor returns the best-fitting shard, and among equals the one with the fewest queues of the topic. A shard may
// have more replicas than requested, just as a topic may get more than its replication factor.
func (p *placement) shardFor(img *image.Image, nodes []image.NodeID) image.ShardID {
	best, bestFit := image.NoShard, 0
	for _, id := range p.shards {
		shard, _ := img.Shard(id)
		if fit := fitScore(shard, nodes); fit > bestFit || fit == bestFit && fit > 0 && p.have[id] < p.have[best] {
			best, bestFit = id, fit
		}
	}
	return best
}

// fitScore rates how well a shard's replicas match the requested nodes: 0 if one is missing. Having no extra replicas
// counts more than having the requested leader.
func fitScore(shard *image.Shard, nodes []image.NodeID) int {
	for _, node := range nodes {
		if !slices.ContainsFunc(shard.Replicas, func(r image.Replica) bool { return r.Node == node }) {
			return 0
		}
	}
	fit := 1
	if shard.Replicas[0].Node == nodes[0] {
		fit++
	}
	if len(shard.Replicas) == len(nodes) {
		fit += 2
	}
	return fit
}
