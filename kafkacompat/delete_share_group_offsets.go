package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// DeleteShareGroupOffsets, v0 (KIP-932): deletes an empty share group's offsets for the given topics.

func (f *Front) deleteShareGroupOffsets(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req, resp := r.Body.(*kmsg.DeleteShareGroupOffsetsRequest), kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	host, d, err := f.emptyShareGroup(ctx, req.GroupID)
	switch {
	case err != nil:
	case d == nil:
		err = faultf(groupIDNotFound, "Group %s not found.", req.GroupID)
	case !d.Share && d.ProtocolType != "":
		// a group that AlterShareGroupOffsets created has offsets but no protocol type
		err = faultf(groupIDNotFound, "Group %s is not a share group.", req.GroupID)
	}
	if err != nil {
		resp.ErrorCode = coordinatorCode(err)
		resp.ErrorMessage = errorMessage(err)
		return resp, ctx.Err()
	}
	img, queues := f.svc.Image(), map[image.UUID][]message.Queue{}
	for _, stored := range host.Storage().GroupOffsets(req.GroupID) {
		queues[stored.Queue.Topic] = append(queues[stored.Queue.Topic], stored.Queue)
	}
	topics := seen[image.UUID]{}
	var deletes []group.OffsetDelete
	for _, t := range req.Topics {
		out := kmsg.NewDeleteShareGroupOffsetsResponseTopic()
		out.Topic = t.Topic
		topic, err := f.topicNamed(img, t.Topic)
		if err == nil {
			out.TopicID = topic.ID
			if !topics.repeated(topic.ID) { // each repetition would cost as much as all of the topic's partitions
				deletes = append(deletes, group.OffsetDelete{Topic: t.Topic, Queues: queues[topic.ID]})
			}
			if len(queues[topic.ID]) == 0 {
				err = faultf(unknownTopicOrPartition, "There is no offset information to delete.")
			}
		}
		out.ErrorCode = codeOf(err)
		out.ErrorMessage = errorMessage(err)
		resp.Topics = append(resp.Topics, out)
	}
	future := host.DeleteOffsets(req.GroupID, deletes)
	deleted, ok := future.Wait(ctx, nil)
	if !ok {
		deleted.Err = ctx.Err()
	}
	if deleted.Err != nil {
		resp.ErrorCode = coordinatorCode(deleted.Err)
		resp.ErrorMessage = errorMessage(deleted.Err)
		resp.Topics = nil
	}
	return resp, nil
}
