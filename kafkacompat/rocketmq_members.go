package kafkacompat

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
)

// subscription encodes a RocketMQ member's subscription in Kafka's consumer protocol format.
func subscription(n *group.Consumer) []byte {
	if len(n.Topics) == 0 {
		return []byte{}
	}
	m := kmsg.NewConsumerMemberMetadata()
	m.Topics = n.Topics
	if n.FromEnd {
		m.UserData = []byte(kafka.FromEnd)
	}
	return m.AppendTo(nil)
}

// lockedAssignment encodes the partitions that an orderly RocketMQ consumer has locked as a Kafka assignment.
func lockedAssignment(n *group.Consumer, img *image.Image) []byte {
	if len(n.Locked) == 0 {
		return []byte{}
	}
	m := kmsg.NewConsumerMemberAssignment()
	for _, t := range assignmentOf(n.Locked, img).TopicPartitions {
		topic := kmsg.NewConsumerMemberAssignmentTopic()
		topic.Topic, topic.Partitions = t.Topic, t.Partitions
		m.Topics = append(m.Topics, topic)
	}
	return m.AppendTo(nil)
}
