package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// DescribeShareGroupOffsets, v0-v1 (KIP-932): the start offsets of share groups.
//
// v1 lag (KIP-1226). The start offset is that of the first unacknowledged record. The lag counts all records from
// there, as RocketMQ's tools and the metrics do. A partition without a committed offset has offset -1, which is not an
// error.

func (f *Front) describeShareGroupOffsets(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.DescribeShareGroupOffsetsRequest)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
		x := offsetFetching{front: f, img: f.node.Image(), settled: map[*group.Host]error{}}
		for i := range req.Groups {
			asked, out := &req.Groups[i], kmsg.NewDescribeShareGroupOffsetsResponseGroup()
			out.GroupID = asked.GroupID
			host, err := f.coordinator(asked.GroupID)
			if err == nil {
				err = x.settle(ctx, host)
			}
			switch {
			case err != nil:
				out.ErrorCode, out.ErrorMessage = coordinatorCode(err), sentence(err)
			case asked.Topics == nil:
				out.Topics = f.allShared(x.img, asked.GroupID, host.Keeper().GroupOffsets(asked.GroupID))
			default:
				for _, t := range asked.Topics {
					out.Topics = append(out.Topics, f.sharedTopic(x.img, host, asked.GroupID, &t))
				}
			}
			resp.Groups = append(resp.Groups, out)
		}
		return resp, ctx.Err()
	})
}

func (f *Front) allShared(img *image.Image, group string, offsets []group.Progress) []kmsg.DescribeShareGroupOffsetsResponseGroupTopic {
	topics := []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{}
	for i := range offsets {
		q := offsets[i].Queue
		name, known := kafkaTopic(img, q.Topic)
		if !known {
			continue
		}
		if n := len(topics); n == 0 || topics[n-1].TopicID != q.Topic {
			topics = append(topics, kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: name, TopicID: q.Topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, f.sharedOffset(img, group, &offsets[i]))
	}
	return topics
}

func (f *Front) sharedTopic(
	img *image.Image, host *group.Host, group string, asked *kmsg.DescribeShareGroupOffsetsRequestGroupTopic,
) kmsg.DescribeShareGroupOffsetsResponseGroupTopic {
	out := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopic()
	out.Topic = asked.Topic
	topic, err := f.topicNamed(img, asked.Topic)
	if err == nil {
		out.TopicID = topic.ID
	}
	for _, n := range asked.Partitions {
		p := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
		p.Partition, p.StartOffset, p.Lag = n, -1, -1
		if err == nil {
			if had, ok := host.Keeper().Progress(group, message.Queue{Topic: topic.ID, Number: n}); ok {
				p = f.sharedOffset(img, group, &had)
			}
		}
		out.Partitions = append(out.Partitions, p)
	}
	return out
}

// describeShareOffset describes one partition. The lag is known only if this node has a replica of it.
func (f *Front) sharedOffset(img *image.Image, group string, had *group.Progress) kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition {
	p := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
	p.Partition, p.StartOffset, p.Lag = had.Queue.Number, int64(had.Offset), -1
	topic, ok := img.TopicByID(image.UUID(had.Queue.Topic))
	if !ok || int(had.Queue.Number) >= len(topic.Queues) {
		return p
	}
	home := topic.Queues[had.Queue.Number]
	if shard, ok := img.Shard(home.Shard); ok {
		p.LeaderEpoch = home.LeaderEpoch(shard.Term)
	}
	store, ok := f.node.Store(home.Shard)
	if !ok {
		return p
	}
	b, err := store.Bounds(had.Queue)
	if err != nil {
		return p
	}
	if lent, ok := store.LentQueue(group, had.Queue); ok && had.Metadata == rocketcore.LentMetadata {
		p.StartOffset = max(p.StartOffset, int64(lent.Settled)) // the committed offset catches up within a second
	}
	p.StartOffset = max(p.StartOffset, int64(b.Start))
	p.Lag = max(int64(b.End)-p.StartOffset, 0)
	return p
}
