package kafkacompat

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// AlterPartitionReassignments, v0-v1, and ListPartitionReassignments, v0: moves partitions to other replicas (KIP-455).
//
// v1 may forbid that the number of replicas changes (KIP-860). A partition has the replicas of its shard, so all partitions of a
// shard move together, those of other topics too: to ask for different nodes for two of them is refused in a sentence. What is on
// its way is listed until the shard does without the old replicas; until then it can be called back, or sent elsewhere.

func (f *Front) alterPartitionReassignments(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.AlterPartitionAssignmentsRequest)
	if err := tooManyPartitions(req.Topics, func(t *kmsg.AlterPartitionAssignmentsRequestTopic) int { return len(t.Partitions) }); err != nil {
		return kafka.Close(err)
	}
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		img := f.node.Image()
		resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
		resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
		ctx, cancel := context.WithTimeout(ctx, time.Duration(max(req.TimeoutMillis, 1))*time.Millisecond)
		defer cancel()
		if served, err := f.servePlacement(ctx, &req.UnknownTags, &resp.UnknownTags, true); served {
			resp.ErrorCode, resp.ErrorMessage = codeOf(err), sentence(err)
			return resp, nil
		}
		moves := moves{}
		for i := range req.Topics {
			topic, unknown := f.topicNamed(img, req.Topics[i].Topic)
			for j := range req.Topics[i].Partitions {
				if asked := &req.Topics[i].Partitions[j]; unknown == nil && reassign(img, topic, asked, req.Version >= 1 && !req.AllowReplicationFactorChange) == nil {
					moves.add(topic.Queues[asked.Partition].Shard, asked.Replicas)
				}
			}
		}
		moves.begin(ctx, f.node, img)
		for i := range req.Topics {
			out := kmsg.NewAlterPartitionAssignmentsResponseTopic()
			out.Topic = req.Topics[i].Topic
			topic, unknown := f.topicNamed(img, out.Topic)
			for j := range req.Topics[i].Partitions {
				asked := &req.Topics[i].Partitions[j]
				err := unknown
				if err == nil {
					err = reassign(img, topic, asked, req.Version >= 1 && !req.AllowReplicationFactorChange)
				}
				if err == nil {
					err = moves[topic.Queues[asked.Partition].Shard].err
				}
				out.Partitions = append(out.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{
					Partition: asked.Partition, ErrorCode: codeOf(err), ErrorMessage: sentence(err),
				})
			}
			resp.Topics = append(resp.Topics, out)
		}
		return resp, nil
	})
}

// moves are the shards that a request wants on other nodes.
type moves map[image.ShardID]*move

type move struct {
	nodes []int32 // nil: those that it had
	err   error
}

func (m moves) add(shard image.ShardID, nodes []int32) {
	had := m[shard]
	switch {
	case had == nil:
		m[shard] = &move{nodes: nodes}
	case !slices.Equal(had.nodes, nodes):
		had.err = faultf(invalidReplicaAssignment, "partitions of one shard are asked to go to the nodes %v and to %v; they move together", had.nodes, nodes)
	}
}

// begin has the shards move that are not there yet. Those that are there are pinned as well, or the balancer would
// move them to make up for the others.
func (m moves) begin(ctx context.Context, node Node, img *image.Image) {
	for id, move := range m {
		shard, ok := img.Shard(id)
		if !ok || move.err != nil || slices.Equal(nodesOf(shard), move.nodes) && (shard.Pinned || !controller.Balances(img)) {
			continue
		}
		nodes := make([]image.NodeID, len(move.nodes))
		for i, n := range move.nodes {
			nodes[i] = image.NodeID(n)
		}
		_, move.err = node.Propose(ctx, &controller.PlaceReplicas{Shard: id, Nodes: nodes})
	}
}

// reassign says why a partition can't get these replicas, or those that it had before it began to move.
func reassign(img *image.Image, topic *image.Topic, asked *kmsg.AlterPartitionAssignmentsRequestTopicPartition, keepsFactor bool) error {
	name, _ := topic.KafkaName()
	if asked.Partition < 0 || int(asked.Partition) >= len(topic.Queues) {
		return faultf(unknownTopicOrPartition, "topic %q has %d partitions, there is no number %d", name, len(topic.Queues), asked.Partition)
	}
	shard, ok := img.Shard(topic.Queues[asked.Partition].Shard)
	if !ok {
		return faultf(unknownTopicOrPartition, "partition %d of %q has no shard", asked.Partition, name)
	}
	if asked.Replicas == nil {
		if shard.Before == nil {
			return faultf(noReassignmentInProgress, "partition %d of %q is not being moved", asked.Partition, name)
		}
		return nil
	}
	if len(asked.Replicas) == 0 {
		return faultf(invalidReplicaAssignment, "partition %d of %q: no replicas are named", asked.Partition, name)
	}
	seen := map[int32]bool{}
	for _, node := range asked.Replicas {
		if _, known := img.Node(image.NodeID(node)); !known || seen[node] {
			return faultf(invalidReplicaAssignment, "partition %d of %q: node %d does not exist, or is named twice", asked.Partition, name, node)
		}
		seen[node] = true
	}
	if keepsFactor && len(asked.Replicas) != len(shard.Replicas) {
		return faultf(invalidReplicationFactor, "partition %d of %q has %d replicas, and their number is not to change",
			asked.Partition, name, len(shard.Replicas))
	}
	return nil
}

// nodesOf are the nodes that hold a shard's replicas.
func nodesOf(shard *image.Shard) []int32 {
	nodes := make([]int32, len(shard.Replicas))
	for i, r := range shard.Replicas {
		nodes[i] = int32(r.Node)
	}
	return nodes
}

// missing are the nodes of one list that another does not have.
func missing(from, in []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(from), func(node int32) bool { return slices.Contains(in, node) })
}

func numbers(nodes []image.NodeID) []int32 {
	list := make([]int32, len(nodes))
	for i, node := range nodes {
		list[i] = int32(node)
	}
	return list
}

// listPartitionReassignments answers by all that the metadata quorum has committed, as Kafka's controller does: whoever is told that nothing moves
// any more may stop a node for good.
func (f *Front) listPartitionReassignments(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ListPartitionReassignmentsRequest)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Duration(max(req.TimeoutMillis, 1))*time.Millisecond)
		defer cancel()
		resp := kmsg.NewPtrListPartitionReassignmentsResponse()
		served, err := f.servePlacement(ctx, &req.UnknownTags, &resp.UnknownTags, false)
		if !served {
			err = f.node.Barrier(ctx)
		}
		if served || err != nil {
			resp.ErrorCode, resp.ErrorMessage = codeOf(err), sentence(err)
			return resp, nil
		}
		return f.reassignments(req), nil
	})
}

func (f *Front) reassignments(req *kmsg.ListPartitionReassignmentsRequest) kafka.Response {
	img := f.node.Image()
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	list := func(topic *image.Topic, wanted func(int32) bool) {
		out := kmsg.NewListPartitionReassignmentsResponseTopic()
		out.Topic, _ = topic.KafkaName()
		for number, home := range topic.Queues {
			shard, ok := img.Shard(home.Shard)
			if !ok || shard.Before == nil || !wanted(int32(number)) {
				continue
			}
			nodes, before := nodesOf(shard), numbers(shard.Before)
			removing := missing(before, nodes)
			out.Partitions = append(out.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
				Partition: int32(number), Replicas: slices.Concat(nodes, removing),
				AddingReplicas: missing(nodes, before), RemovingReplicas: removing,
			})
		}
		if len(out.Partitions) > 0 && out.Topic != "" {
			resp.Topics = append(resp.Topics, out)
		}
	}
	if req.Topics == nil {
		for topic := range img.Topics() {
			list(topic, func(int32) bool { return true })
		}
	}
	for i := range req.Topics {
		if topic, err := f.topicNamed(img, req.Topics[i].Topic); err == nil {
			list(topic, func(number int32) bool { return slices.Contains(req.Topics[i].Partitions, number) })
		}
	}
	return resp
}
