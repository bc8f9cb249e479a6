package kafkacompat

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/service/route"
)

// AlterPartitionReassignments, v0-v1, and ListPartitionReassignments, v0 (KIP-455): move partitions to other replicas.
//
// v1 may forbid changing the replication factor (KIP-860). A partition has the replicas of its shard, so it moves to a
// shard that has the requested ones, or together with its shard; see reassignment_plan.go. A reassignment is listed
// until it is complete; until then it can be canceled or replaced.
func (f *Front) alterPartitionReassignments(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.AlterPartitionAssignmentsRequest)
	if err := tooManyPartitions(req.Topics, func(t *kmsg.AlterPartitionAssignmentsRequestTopic) int {
		return len(t.Partitions)
	}); err != nil {
		return nil, err
	}
	img := f.svc.Image()
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	ctx, cancel := context.WithTimeout(ctx, time.Duration(max(req.TimeoutMillis, 1))*time.Millisecond)
	defer cancel()
	if served, err := f.servePlacement(ctx, r, &req.UnknownTags, &resp.UnknownTags, true); served {
		resp.ErrorCode = codeOf(err)
		resp.ErrorMessage = errorMessage(err)
		return resp, nil
	}
	// The moves begin after all partitions are checked, because a later one may conflict with an earlier one.
	keepsFactor := req.Version >= 1 && !req.AllowReplicationFactorChange
	var planned []*reassignment
	for _, t := range req.Topics {
		topic, unknown := f.topicNamed(img, t.Topic)
		for _, p := range t.Partitions {
			r := &reassignment{topic: topic, partition: p.Partition, nodes: convertIDs[image.NodeID](p.Replicas)}
			if r.err = unknown; r.err == nil {
				r.err = checkReassignment(img, topic, &p, keepsFactor)
			}
			if r.err == nil {
				at, _ := route.PartitionOf(img, topic, p.Partition)
				r.shard = at.Shard
			}
			planned = append(planned, r)
		}
	}
	reassign(ctx, f.svc, img, planned)
	for _, t := range req.Topics {
		out := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic}
		for i, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{
				Partition: p.Partition, ErrorCode: codeOf(planned[i].err), ErrorMessage: errorMessage(planned[i].err),
			})
		}
		resp.Topics, planned = append(resp.Topics, out), planned[len(t.Partitions):]
	}
	return resp, nil
}

// checkReassignment validates a partition's target replicas, or the cancellation of its reassignment.
func checkReassignment(
	img *image.Image, topic *image.Topic, requested *kmsg.AlterPartitionAssignmentsRequestTopicPartition,
	keepsFactor bool,
) error {
	name, _ := topic.KafkaName()
	p, ok := route.PartitionOf(img, topic, requested.Partition)
	if !ok {
		return noPartition(topic, requested.Partition, unknownTopicOrPartition)
	}
	shard := p.Shard
	if requested.Replicas == nil {
		if before, _ := reassignmentOf(img, topic, requested.Partition); before == nil {
			return faultf(noReassignmentInProgress, "partition %d of %q has no reassignment in progress",
				requested.Partition, name)
		}
		return nil
	}
	if len(requested.Replicas) == 0 {
		return faultf(invalidReplicaAssignment, "partition %d of %q: replica list is empty", requested.Partition, name)
	}
	nodes := seen[int32]{}
	for _, node := range requested.Replicas {
		if _, known := img.Node(image.NodeID(node)); !known || nodes.repeated(node) {
			return faultf(invalidReplicaAssignment, "partition %d of %q: node %d is unknown or listed twice",
				requested.Partition, name, node)
		}
	}
	if keepsFactor && len(requested.Replicas) != len(shard.Replicas) {
		return faultf(invalidReplicationFactor,
			"partition %d of %q has %d replicas, and the request forbids changing the replication factor",
			requested.Partition, name, len(shard.Replicas))
	}
	return nil
}

// missing returns the nodes of the first list that are not in the second.
func missing(from, in []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(from), func(node int32) bool { return slices.Contains(in, node) })
}

// convertIDs converts node ids between the protocol's type and the metadata's.
func convertIDs[To, From ~int32](nodes []From) (list []To) {
	for _, node := range nodes {
		list = append(list, To(node))
	}
	return list
}

// listPartitionReassignments reflects everything that the metadata quorum has committed, as Kafka's controller does: an
// operator who sees no reassignment may remove a node permanently.
func (f *Front) listPartitionReassignments(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.ListPartitionReassignmentsRequest)
	ctx, cancel := context.WithTimeout(ctx, time.Duration(max(req.TimeoutMillis, 1))*time.Millisecond)
	defer cancel()
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	served, err := f.servePlacement(ctx, r, &req.UnknownTags, &resp.UnknownTags, false)
	if !served {
		err = f.svc.Barrier(ctx)
	}
	if served || err != nil {
		resp.ErrorCode = codeOf(err)
		resp.ErrorMessage = errorMessage(err)
		return resp, nil
	}
	img := f.svc.Image()
	list := func(topic *image.Topic, wanted func(int32) bool) {
		out := kmsg.NewListPartitionReassignmentsResponseTopic()
		out.Topic, _ = topic.KafkaName()
		for number := range int32(len(topic.Queues)) {
			from, to := reassignmentOf(img, topic, number)
			if from == nil || !wanted(number) {
				continue
			}
			nodes := convertIDs[int32](to)
			before := convertIDs[int32](from)
			removing := missing(before, nodes)
			out.Partitions = append(out.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
				Partition: number, Replicas: slices.Concat(nodes, removing),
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
	var topics []*image.Topic // each once, because list visits all partitions
	wanted := map[*image.Topic][]bool{}
	for _, t := range req.Topics {
		topic, err := f.topicNamed(img, t.Topic)
		if err != nil {
			continue
		}
		if wanted[topic] == nil {
			topics, wanted[topic] = append(topics, topic), make([]bool, len(topic.Queues))
		}
		for _, number := range t.Partitions {
			if number >= 0 && int(number) < len(topic.Queues) {
				wanted[topic][number] = true
			}
		}
	}
	for _, topic := range topics {
		list(topic, func(number int32) bool { return wanted[topic][number] })
	}
	return resp, nil
}
