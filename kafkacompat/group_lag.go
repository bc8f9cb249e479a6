package kafkacompat

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/lag"
)

// lagQueryOf returns the extension with which duolog's tools ask about a group, or the zero value.
func lagQueryOf(req *kmsg.OffsetFetchRequest) kafka.LagQuery {
	var query kafka.LagQuery
	oneWholeGroup := req.Version >= 8 && len(req.Groups) == 1 && req.Groups[0].Topics == nil
	if _, err := kafka.Extension(&req.UnknownTags, &query); err != nil || !oneWholeGroup {
		return kafka.LagQuery{}
	}
	return query
}

// addLag replaces the offsets in a response with the group's lag. Each topic has its own extension, so that the guard
// removes it together with a hidden topic.
func (x *offsetLookup) addLag(ctx context.Context, resp *kmsg.OffsetFetchResponse) {
	out, svc := &resp.Groups[0], x.front.svc
	if out.ErrorCode != none {
		return
	}
	positions := svc.Lag.Coordinated(x.img, out.Group)
	lags := x.measure(ctx, positions)
	now := svc.Now().UnixMilli()

	out.Topics = nil
	var partitions []kafka.PartitionLag
	for i, p := range positions {
		if l := lags[p.Queue]; l != nil || p.Offset >= 0 {
			partitions = append(partitions, partitionLag(p, l, now))
		}
		if i+1 < len(positions) && positions[i+1].Topic == p.Topic {
			continue
		}
		name, _ := p.Topic.KafkaName()
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: cmp.Or(name, p.Topic.Name), TopicID: p.Queue.Topic}
		// strings and numbers always encode
		_ = kafka.SetExtension(&topic.UnknownTags, kafka.TopicLag{Topic: topic.Topic, Partitions: partitions})
		out.Topics = append(out.Topics, topic)
		partitions = nil
	}
	_ = kafka.SetExtension(&resp.UnknownTags, kafka.LagQuery{Lag: true, Incomplete: len(lags) < len(positions)})
}

// measure returns the lag in the partitions whose replicas respond in time.
func (x *offsetLookup) measure(ctx context.Context, positions []lag.Position) map[message.Queue]*lag.Lag {
	ctx, cancel := context.WithTimeout(ctx, x.front.options().RequestTimeout)
	defer cancel()
	lags, _ := x.front.svc.Lag.Measure(ctx, positions) // responses report the lag in the others as unknown
	return lags
}

// partitionLag converts the figures of one partition. l is nil if they are unknown.
func partitionLag(p lag.Position, l *lag.Lag, now int64) kafka.PartitionLag {
	out := kafka.PartitionLag{
		Partition: p.Queue.Number, Committed: max(int64(p.Offset), -1), End: -1, Metadata: p.Metadata,
	}
	if l != nil {
		out.Committed, out.End = int64(l.Offset), int64(l.End)
		out.Lag = l.Behind
		out.LagMs = lag.Age(l.Since, now)
		out.Skipped = l.Skipped
	}
	if p.IsAdded() {
		out.Committed, out.Metadata = -1, ""
	}
	return out
}
