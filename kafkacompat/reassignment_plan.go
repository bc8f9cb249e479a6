package kafkacompat

import (
	"context"
	"maps"
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/route"
)

// reassignment is one partition of an AlterPartitionReassignments request.
type reassignment struct {
	topic     *image.Topic
	partition int32
	shard     *image.Shard
	nodes     []image.NodeID // nil: cancel the reassignment
	err       error
}

// reassign starts the valid reassignments, and sets their errors. Shards move first, so that other partitions can join
// them on their new nodes.
func reassign(ctx context.Context, node controller.Proposer, img *image.Image, all []*reassignment) {
	byShard := map[image.ShardID][]*reassignment{}
	for _, r := range all {
		if r.err == nil {
			byShard[r.shard.ID] = append(byShard[r.shard.ID], r)
		}
	}
	var single []*reassignment
	for _, id := range slices.Sorted(maps.Keys(byShard)) {
		whole, rest := splitByShard(img, byShard[id])
		placeShard(ctx, node, img, whole)
		single = append(single, rest...)
		for _, r := range whole { // the shard's move replaces one of the partition
			if _, moving := r.topic.MoveOf(r.partition); moving && r.err == nil && r.nodes != nil {
				single = append(single, r)
			}
		}
	}
	for part := range slices.Chunk(single, controller.MaxQueuesPerCommand) {
		var moves []controller.PartitionMove
		for _, r := range part {
			moves = append(moves,
				controller.PartitionMove{Topic: r.topic.ID, Partition: r.partition, To: image.NoShard, Nodes: r.nodes})
		}
		errs, err := controller.ProposeMoves(ctx, node, img, image.MoveByOperator, moves)
		for i, r := range part {
			if r.err = err; err == nil {
				r.err = errs[i]
			}
		}
	}
}

// splitByShard divides the reassignments of one shard's partitions into those that move the whole shard, and those that
// move only their partition. The shard moves, which copies less and adds no hop for RocketMQ, if the request sends all
// of its partitions to the same nodes. It also follows its partitions of internal topics, which cannot leave it.
func splitByShard(img *image.Image, all []*reassignment) (whole, rest []*reassignment) {
	if !controller.MovesPartitions(img) {
		return all, nil
	}
	shard, named := all[0].shard, map[queueOf]bool{}
	var leading *reassignment
	for _, r := range all {
		if r.topic.Internal && r.nodes != nil && leading == nil {
			leading = r
		}
		if r.nodes != nil && slices.Equal(r.nodes, all[0].nodes) {
			named[queueOf{r.topic, r.partition}] = true
		}
	}
	if leading == nil && len(named) == img.QueuesOn(shard.ID) {
		leading = all[0]
	}
	for _, r := range all {
		_, moving := r.topic.MoveOf(r.partition)
		switch {
		case r.nodes == nil && !moving, r.nodes != nil && r.topic.Internal,
			leading != nil && slices.Equal(r.nodes, leading.nodes):
			whole = append(whole, r)
		default:
			rest = append(rest, r)
		}
	}
	return whole, rest
}

type queueOf struct {
	topic     *image.Topic
	partition int32
}

// placeShard starts or cancels the move of a whole shard. A shard that is already on its nodes is pinned as well, or
// the balancer would move it to make up for the others.
func placeShard(ctx context.Context, node controller.Proposer, img *image.Image, all []*reassignment) {
	if len(all) == 0 {
		return
	}
	shard, nodes := all[0].shard, all[0].nodes
	var err error
	if i := slices.IndexFunc(all, func(r *reassignment) bool { return !slices.Equal(r.nodes, nodes) }); i >= 0 {
		err = faultf(invalidReplicaAssignment,
			"these partitions can only move together with shard %q, but were assigned to nodes %v and %v", shard.Name,
			nodes, all[i].nodes)
	} else if !slices.Equal(shard.Nodes(), nodes) || !shard.Pinned && controller.Balances(img) {
		_, err = node.Propose(ctx, &controller.PlaceReplicas{Shard: shard.ID, Nodes: nodes})
	}
	for _, r := range all {
		r.err = err
	}
}

// reassignmentOf returns a partition's nodes before and after its reassignment. before is nil if it has none.
func reassignmentOf(img *image.Image, topic *image.Topic, number int32) (before, after []image.NodeID) {
	p, ok := route.PartitionOf(img, topic, number)
	if !ok {
		return nil, nil
	}
	if target, moving := route.MoveTarget(img, topic, number); moving {
		return p.Shard.Nodes(), target.Nodes()
	}
	return p.Shard.Before, p.Shard.Nodes()
}
