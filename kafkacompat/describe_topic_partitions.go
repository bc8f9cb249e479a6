package kafkacompat

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// DescribeTopicPartitions, v0 (KIP-966): topics and their partitions, ordered by name and paginated. An empty topic
// list means all topics.
//
// A page holds as many partitions as the request allows, at most 2000. Its cursor names the first topic and partition
// of the next page. A topic that was deleted between pages is skipped.

// maxPagePartitions limits the size of a page (max.request.partition.size.limit).
const maxPagePartitions = 2000

func (f *Front) describeTopicPartitions(_ context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.DescribeTopicPartitionsRequest)
	img := f.svc.Image()
	resp := kmsg.NewPtrDescribeTopicPartitionsResponse()
	names := namesToDescribe(img, req)
	if err := checkCursor(req); err != nil {
		for _, name := range names {
			resp.Topics = append(resp.Topics, notDescribed(name, err))
		}
		return resp, nil
	}
	p := page{
		build:     metadataBuilder{front: f, img: img, listener: r.Conn.Listener(), version: 12},
		remaining: min(max(int(req.ResponsePartitionLimit), 1), maxPagePartitions), resp: resp,
	}
	from := int32(0)
	if req.Cursor != nil {
		at, found := slices.BinarySearch(names, req.Cursor.Topic)
		names = names[at:]
		if found {
			from = req.Cursor.Partition
		}
	}
	for _, name := range names {
		if full := p.add(name, from); full {
			break
		}
		from = 0
	}
	return resp, nil
}

// namesToDescribe returns the requested topic names, sorted and deduplicated, or all Kafka topic names if the request
// has none.
func namesToDescribe(img *image.Image, req *kmsg.DescribeTopicPartitionsRequest) []string {
	var names []string
	for i := range req.Topics {
		names = append(names, req.Topics[i].Topic)
	}
	if len(req.Topics) == 0 {
		for name := range kafkaTopics(img) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func checkCursor(req *kmsg.DescribeTopicPartitionsRequest) error {
	if req.Cursor == nil {
		return nil
	}
	if req.Cursor.Partition < 0 {
		return faultf(invalidRequest, "invalid cursor partition %d", req.Cursor.Partition)
	}
	if len(req.Topics) > 0 && !namesCursor(req) {
		return faultf(invalidRequest, "cursor topic %.100q is not among the requested topics", req.Cursor.Topic)
	}
	return nil
}

// page builds one response.
type page struct {
	build     metadataBuilder
	remaining int // partitions that still fit in the page
	resp      *kmsg.DescribeTopicPartitionsResponse
}

// add appends a topic's partitions, starting at from. It reports whether the page is full, in which case it has set the
// cursor.
func (p *page) add(name string, from int32) (full bool) {
	topic, err := p.build.front.topicToDescribe(nil, p.build.img, name)
	if err != nil {
		p.resp.Topics = append(p.resp.Topics, notDescribed(name, err))
		return false
	}
	if p.remaining == 0 {
		p.next(name, from)
		return true
	}
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic = &name
	out.TopicID = topic.ID
	out.IsInternal = topic.Internal
	out.AuthorizedOperations = topicOperations
	number := from
	for ; int(number) < len(topic.Queues) && p.remaining > 0; number++ {
		out.Partitions = append(out.Partitions, p.partition(topic, number))
		p.remaining--
	}
	p.resp.Topics = append(p.resp.Topics, out)
	if int(number) < len(topic.Queues) {
		p.next(name, number)
		return true
	}
	return false
}

func (p *page) next(name string, partition int32) {
	p.resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: partition}
}

// partition describes a partition as Metadata does. Replicas outside the ISR are never eligible leaders.
func (p *page) partition(topic *image.Topic, number int32) kmsg.DescribeTopicPartitionsResponseTopicPartition {
	var m kmsg.MetadataResponseTopicPartition
	p.build.partition(&m, topic, number)
	out := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
	out.ErrorCode = m.ErrorCode
	out.Partition = m.Partition
	out.LeaderID = m.Leader
	out.LeaderEpoch = m.LeaderEpoch
	out.Replicas = m.Replicas
	out.ISR = m.ISR
	out.OfflineReplicas = m.OfflineReplicas
	out.EligibleLeaderReplicas, out.LastKnownELR = []int32{}, []int32{}
	return out
}

func notDescribed(name string, err error) kmsg.DescribeTopicPartitionsResponseTopic {
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic, out.ErrorCode = &name, codeOf(err)
	return out
}
