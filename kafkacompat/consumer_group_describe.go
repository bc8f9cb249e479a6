package kafkacompat

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// ConsumerGroupDescribe, v0-v1 (KIP-848): consumer protocol groups with their members' current and target assignments.
//
// v1 adds the member type. RocketMQ members are listed with their subscribed topics, the partitions that they have
// locked, and an unknown type. Classic groups use DescribeGroups; each API reports the other's groups as not found.

// Member types.
const (
	otherMember    = -1
	classicMember  = 0
	consumerMember = 1
)

func (f *Front) consumerGroupDescribe(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ConsumerGroupDescribeRequest)
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	resp.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(req.Groups))
	img := f.svc.Image()
	for i, name := range req.Groups {
		resp.Groups[i] = f.describeConsumerGroup(name, consumerKind, img)
		if req.IncludeAuthorizedOperations && resp.Groups[i].ErrorCode == none {
			resp.Groups[i].AuthorizedOperations = groupOperations
		}
	}
	return kafka.Now(resp)
}

// groupKind is a type of group with server-side assignment, as Kafka's error messages name it.
type groupKind string

const (
	consumerKind groupKind = "consumer"
	shareKind    groupKind = "share"
)

func (f *Front) describeConsumerGroup(
	name string, kind groupKind, img *image.Image,
) kmsg.ConsumerGroupDescribeResponseGroup {
	out := kmsg.NewConsumerGroupDescribeResponseGroup()
	out.Group, out.Members = name, []kmsg.ConsumerGroupDescribeResponseGroupMember{}
	d, err := f.lookUpGroup(name)
	switch {
	case errors.Is(err, group.ErrUnknownGroup):
		err = faultf(groupIDNotFound, "Group %s not found.", name) // Kafka's wording, as below: its tools print it
	case err == nil && (kind == consumerKind && !d.Consumer || kind == shareKind && !d.Share):
		err = faultf(groupIDNotFound, "Group %s is not a %s group.", name, kind)
	}
	if err != nil {
		out.ErrorCode = coordinatorCode(err)
		out.ErrorMessage = errorMessage(err)
		return out
	}
	out.State = d.State.String()
	out.Epoch = d.Generation
	out.AssignmentEpoch = d.Assigned
	out.AssignorName = d.Protocol
	for i := range d.Members {
		out.Members = append(out.Members, describedMember(&d.Members[i], img))
	}
	for _, n := range d.Consumers {
		m := kmsg.NewConsumerGroupDescribeResponseGroupMember()
		m.MemberID = n.ID
		m.ClientID = n.ID
		m.ClientHost = "/" + n.Host
		m.SubscribedTopics = n.Topics
		m.MemberType = otherMember
		m.Assignment = assignmentOf(n.Locked, img)
		out.Members = append(out.Members, m)
	}
	return out
}

func describedMember(from *group.DescribedMember, img *image.Image) kmsg.ConsumerGroupDescribeResponseGroupMember {
	m := kmsg.NewConsumerGroupDescribeResponseGroupMember()
	m.MemberID = from.ID
	m.InstanceID = orNull(from.Instance)
	m.RackID = orNull(from.Rack)
	m.MemberEpoch = from.Epoch
	m.ClientID = from.ClientID
	m.ClientHost = from.ClientHost
	m.SubscribedTopics = from.Topics
	m.MemberType = consumerMember
	m.SubscribedTopicRegex = &from.Regex
	m.Assignment = assignmentOf(from.Has, img)
	m.TargetAssignment = assignmentOf(from.Target, img)
	if from.Classic {
		m.MemberType = classicMember
	}
	return m
}

// assignmentOf converts queues to an assignment, omitting deleted topics.
func assignmentOf(queues []message.Queue, img *image.Image) kmsg.Assignment {
	a := kmsg.NewAssignment()
	a.TopicPartitions = []kmsg.AssignmentTopicPartition{}
	known := false
	for i, q := range queues {
		if i == 0 || q.Topic != queues[i-1].Topic {
			name := ""
			name, known = kafkaTopic(img, q.Topic)
			if known {
				a.TopicPartitions = append(a.TopicPartitions,
					kmsg.AssignmentTopicPartition{TopicID: q.Topic, Topic: name})
			}
		}
		if known {
			last := &a.TopicPartitions[len(a.TopicPartitions)-1]
			last.Partitions = append(last.Partitions, q.Number)
		}
	}
	return a
}
