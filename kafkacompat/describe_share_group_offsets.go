package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/lag"
	"github.com/duolog/duolog/service/route"
)

// DescribeShareGroupOffsets, v0-v1 (KIP-932): the start offsets of share groups.
//
// v1 lag (KIP-1226). The start offset is that of the first unacknowledged record. The lag counts all records from
// there, as RocketMQ's tools and the metrics do. A partition without a committed offset has offset -1, which is not an
// error.

func (f *Front) describeShareGroupOffsets(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.DescribeShareGroupOffsetsRequest)
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	x := offsetLookup{front: f, img: f.svc.Image(), barriers: map[*group.Host]error{}}
	for i := range req.Groups {
		requested, out := &req.Groups[i], kmsg.NewDescribeShareGroupOffsetsResponseGroup()
		out.GroupID = requested.GroupID
		host, err := f.svc.Coordinators.GroupHost(requested.GroupID)
		if err == nil {
			err = x.barrier(ctx, host)
		}
		var lags map[message.Queue]*lag.Lag
		if err == nil {
			lags = x.measure(ctx, f.svc.Lag.Coordinated(x.img, requested.GroupID))
		}
		switch {
		case err != nil:
			out.ErrorCode = coordinatorCode(err)
			out.ErrorMessage = errorMessage(err)
		case requested.Topics == nil:
			out.Topics = x.allShareOffsets(lags, f.svc.Coordinators.Positions(x.img, host, requested.GroupID))
		default:
			for _, t := range requested.Topics {
				out.Topics = append(out.Topics, x.shareTopic(host, requested.GroupID, lags, &t))
			}
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp, ctx.Err()
}

func (x *offsetLookup) allShareOffsets(
	lags map[message.Queue]*lag.Lag, offsets []group.Progress,
) []kmsg.DescribeShareGroupOffsetsResponseGroupTopic {
	topics := []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{}
	for i := range offsets {
		q := offsets[i].Queue
		name, known := kafkaTopic(x.img, q.Topic)
		if !known {
			continue
		}
		if n := len(topics); n == 0 || topics[n-1].TopicID != q.Topic {
			topics = append(topics, kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: name, TopicID: q.Topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, x.shareOffset(&offsets[i], lags[q]))
	}
	return topics
}

func (x *offsetLookup) shareTopic(
	host *group.Host, group string, lags map[message.Queue]*lag.Lag,
	requested *kmsg.DescribeShareGroupOffsetsRequestGroupTopic,
) kmsg.DescribeShareGroupOffsetsResponseGroupTopic {
	out := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopic()
	out.Topic = requested.Topic
	topic, err := x.front.topicNamed(x.img, requested.Topic)
	if err == nil {
		out.TopicID = topic.ID
	}
	for _, n := range requested.Partitions {
		p := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
		p.Partition = n
		p.StartOffset = -1
		p.Lag = -1
		if err == nil && int(n) < len(topic.Queues) {
			q := message.Queue{Topic: topic.ID, Number: n}
			if stored, ok := x.front.svc.Coordinators.Position(host, group, q); ok {
				p = x.shareOffset(&stored, lags[q])
			}
		}
		out.Partitions = append(out.Partitions, p)
	}
	return out
}

// shareOffset describes one partition. l is nil if its lag is unknown.
func (x *offsetLookup) shareOffset(
	stored *group.Progress, l *lag.Lag,
) kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition {
	p := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
	p.Partition = stored.Queue.Number
	p.StartOffset = int64(stored.Offset)
	p.Lag = -1
	topic := route.ResolveID(x.img, image.UUID(stored.Queue.Topic)).Topic
	if topic == nil {
		return p
	}
	at, ok := route.PartitionOf(x.img, topic, stored.Queue.Number)
	if !ok {
		return p
	}
	p.LeaderEpoch = at.Epoch()
	if l != nil {
		p.StartOffset, p.Lag = max(p.StartOffset, int64(l.Next)), l.Behind
	}
	return p
}
