package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// FromEnd is the subscription user data of a RocketMQ consumer that starts at the end of partitions without a committed
// offset. Kafka consumers send no equivalent.
const FromEnd = "from the end"

// Subscribed returns the topics in a group member's join metadata, and whether its user data is [FromEnd].
func Subscribed(protocolType string, metadata []byte) (topics []string, fromEnd bool) {
	var m kmsg.ConsumerMemberMetadata
	if protocolType != "consumer" && protocolType != "" || len(metadata) == 0 || m.ReadFrom(metadata) != nil {
		return nil, false
	}
	return m.Topics, string(m.UserData) == FromEnd
}

// Assigned returns a consumer group member's partitions by topic, or false if the group assigns something other than
// partitions. For an orderly RocketMQ consumer, these are the partitions it has locked.
func Assigned(protocolType string, assignment []byte) (partitions map[string][]int32, ok bool) {
	var a kmsg.ConsumerMemberAssignment
	if protocolType != "consumer" && protocolType != "" || len(assignment) == 0 || a.ReadFrom(assignment) != nil {
		return nil, false
	}
	partitions = map[string][]int32{}
	for _, t := range a.Topics {
		partitions[t.Topic] = t.Partitions
	}
	return partitions, true
}
