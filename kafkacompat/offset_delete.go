package kafkacompat

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// OffsetDelete, v0 (KIP-496): deletes a group's offsets for the given partitions. A consumer group may have members
// that are subscribed to other topics; any other group must be empty.

func (f *Front) offsetDelete(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.OffsetDeleteRequest)
	resp := kmsg.NewPtrOffsetDeleteResponse()
	host, err := f.svc.Coordinators.GroupHost(req.Group)
	if req.Group == "" {
		err = group.ErrInvalidGroup
	}
	if err != nil {
		resp.ErrorCode = coordinatorCode(err)
		return kafka.Now(resp)
	}
	img := f.svc.Image()
	deletes := make([]group.OffsetDelete, len(req.Topics))
	resp.Topics = make([]kmsg.OffsetDeleteResponseTopic, len(req.Topics))
	for i := range req.Topics {
		deletes[i].Topic = req.Topics[i].Topic
		deletes[i].Queues = f.queuesToDelete(img, &req.Topics[i], &resp.Topics[i])
	}
	future := host.DeleteOffsets(req.Group, deletes)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		deleted, ok := future.Wait(ctx, nil)
		if !ok {
			deleted.Err = ctx.Err()
		}
		if deleted.Err != nil {
			resp.ErrorCode, resp.Topics = coordinatorCode(deleted.Err), nil
			return resp, nil
		}
		for i := range resp.Topics {
			for n := range resp.Topics[i].Partitions {
				p := &resp.Topics[i].Partitions[n]
				p.ErrorCode = cmp.Or(p.ErrorCode, coordinatorCode(deleted.Topics[i]))
			}
		}
		return resp, nil
	})
}

// queuesToDelete resolves the requested partitions, and sets an error for those that do not exist.
func (f *Front) queuesToDelete(
	img *image.Image, requested *kmsg.OffsetDeleteRequestTopic, out *kmsg.OffsetDeleteResponseTopic,
) (queues []message.Queue) {
	topic, err := f.topicNamed(img, requested.Topic)
	out.Topic = requested.Topic
	out.Partitions = make([]kmsg.OffsetDeleteResponseTopicPartition, len(requested.Partitions))
	for i, p := range requested.Partitions {
		out.Partitions[i].Partition = p.Partition
		out.Partitions[i].ErrorCode = partitionCode(topic, err, p.Partition)
		if out.Partitions[i].ErrorCode == none {
			queues = append(queues, message.Queue{Topic: topic.ID, Number: p.Partition})
		}
	}
	return queues
}
