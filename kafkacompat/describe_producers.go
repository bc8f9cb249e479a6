package kafkacompat

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// DescribeProducers, v0 (KIP-664): the idempotent producers of partitions that this node leads, with the start offsets
// of their open transactions.

func (f *Front) describeProducers(_ context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.DescribeProducersRequest)
	if err := tooManyPartitions(req.Topics, func(t *kmsg.DescribeProducersRequestTopic) int {
		return len(t.Partitions)
	}); err != nil {
		return nil, err
	}
	img := f.svc.Image()
	resp := kmsg.NewPtrDescribeProducersResponse()
	resp.Topics = make([]kmsg.DescribeProducersResponseTopic, len(req.Topics))
	requested := map[*rocketcore.Store]map[message.Queue]*kmsg.DescribeProducersResponseTopicPartition{}
	for i := range req.Topics {
		out := &resp.Topics[i]
		out.Topic, out.Partitions = req.Topics[i].Topic,
			make([]kmsg.DescribeProducersResponseTopicPartition, len(req.Topics[i].Partitions))
		topic, unknown := f.topicNamed(img, out.Topic)
		for j, number := range req.Topics[i].Partitions {
			part := &out.Partitions[j]
			part.Partition = number
			var p partition
			err := unknown
			if err == nil {
				p, err = f.partitionOf(img, topic, number)
			}
			if err == nil && requested[p.store][p.queue] != nil {
				err = faultf(invalidRequest, "duplicate partition %d in request", number)
			}
			if err != nil {
				part.ErrorCode = codeOf(err)
				part.ErrorMessage = errorMessage(err)
				continue
			}
			if requested[p.store] == nil {
				requested[p.store] = map[message.Queue]*kmsg.DescribeProducersResponseTopicPartition{}
			}
			requested[p.store][p.queue] = part
		}
	}
	for store, parts := range requested {
		fillProducers(store.Queues(), parts)
	}
	return resp, nil
}

// fillProducers scans a shard's producers once for all requested partitions.
func fillProducers(source *rocketcore.Queues, parts map[message.Queue]*kmsg.DescribeProducersResponseTopicPartition) {
	for q, producers := range source.Producers(slices.Collect(maps.Keys(parts))) {
		part := parts[q]
		for _, p := range producers {
			out := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
			out.ProducerID = p.ID
			out.ProducerEpoch = int32(p.Epoch)
			out.LastSequence = p.LastSequence
			out.LastTimestamp = p.LastTime
			out.CoordinatorEpoch, out.CurrentTxnStartOffset = p.CoordinatorEpoch, int64(p.Transaction)
			part.ActiveProducers = append(part.ActiveProducers, out)
		}
	}
}
