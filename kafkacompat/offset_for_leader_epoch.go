package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// OffsetForLeaderEpoch, v0-v4 (KIP-320): the greatest leader epoch at or below the requested one, and its end offset.
//
// v1 the epoch in the response; v2 throttle time, the client's current leader epoch; v3 replica id; v4 flexible. For
// epoch -1 or a future epoch, the response has epoch and offset -1 and no error.

// offsetForLeaderEpoch is deferred because it waits for a quorum and may read an index from disk.
func (f *Front) offsetForLeaderEpoch(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req, img := r.Body.(*kmsg.OffsetForLeaderEpochRequest), f.svc.Image()
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	barriers := barriers{ctx: ctx}
	for i := range req.Topics {
		topic, topicErr := f.topicNamed(img, req.Topics[i].Topic)
		out := kmsg.NewOffsetForLeaderEpochResponseTopic()
		out.Topic = req.Topics[i].Topic
		for j := range req.Topics[i].Partitions {
			requested := &req.Topics[i].Partitions[j]
			part := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			part.Partition = requested.Partition
			part.LeaderEpoch = -1
			part.EndOffset = -1
			err := topicErr
			if err == nil {
				err = f.fillEndOfEpoch(ctx, img, topic, requested, &part, &barriers)
			}
			part.ErrorCode = readCode(err)
			out.Partitions = append(out.Partitions, part)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp, nil
}

func (f *Front) fillEndOfEpoch(ctx context.Context, img *image.Image, topic *image.Topic,
	requested *kmsg.OffsetForLeaderEpochRequestTopicPartition,
	out *kmsg.OffsetForLeaderEpochResponseTopicPartition, b *barriers) error {
	p, err := f.partitionOf(img, topic, requested.Partition)
	if err != nil {
		return err
	}
	if err := p.checkEpoch(requested.CurrentLeaderEpoch); err != nil {
		return err
	}
	if requested.LeaderEpoch == -1 {
		return nil
	}
	if err := b.pass(&p); err != nil { // clients interpret a stale end offset as log truncation
		return err
	}
	if requested.LeaderEpoch > p.newestEpoch() {
		return nil
	}
	if p.groups != nil { // offsets of __consumer_offsets are valid in every epoch
		out.LeaderEpoch, out.EndOffset = requested.LeaderEpoch, maxGroupLogOffset(&p)
		return nil
	}
	epoch, end, err := p.endOfEpoch(ctx, requested.LeaderEpoch)
	if err != nil {
		return err
	}
	out.LeaderEpoch, out.EndOffset = epoch, int64(end)
	return nil
}
