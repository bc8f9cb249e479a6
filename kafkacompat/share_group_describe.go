package kafkacompat

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// ShareGroupDescribe, v1 (KIP-932): share groups with their members and assignments.
//
// RocketMQ members are listed with their subscribed topics and no partitions. DescribeShareGroupOffsets returns a
// group's offsets.

func (f *Front) shareGroupDescribe(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ShareGroupDescribeRequest)
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	resp.Groups = make([]kmsg.ShareGroupDescribeResponseGroup, len(req.GroupIDs))
	img := f.svc.Image()
	for i, name := range req.GroupIDs {
		resp.Groups[i] = f.describeShareGroup(name, img)
		if req.IncludeAuthorizedOperations && resp.Groups[i].ErrorCode == none {
			resp.Groups[i].AuthorizedOperations = groupOperations
		}
	}
	return kafka.Now(resp)
}

// describeShareGroup converts a consumer group description to the share group format.
func (f *Front) describeShareGroup(name string, img *image.Image) kmsg.ShareGroupDescribeResponseGroup {
	d, out := f.describeConsumerGroup(name, shareKind, img), kmsg.NewShareGroupDescribeResponseGroup()
	out.GroupID = name
	out.ErrorCode = d.ErrorCode
	out.ErrorMessage = d.ErrorMessage
	out.GroupState = d.State
	out.GroupEpoch = d.Epoch
	out.AssignmentEpoch = d.AssignmentEpoch
	out.Assignor = d.AssignorName
	out.Members = make([]kmsg.ShareGroupDescribeResponseGroupMember, len(d.Members))
	for i := range d.Members {
		from, m := &d.Members[i], &out.Members[i]
		m.MemberID = from.MemberID
		m.RackID = from.RackID
		m.MemberEpoch = from.MemberEpoch
		m.ClientID = from.ClientID
		m.ClientHost = from.ClientHost
		m.SubscribedTopicNames = from.SubscribedTopics
		for _, t := range from.Assignment.TopicPartitions {
			m.Assignment.TopicPartitions = append(m.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition(t))
		}
	}
	return out
}
