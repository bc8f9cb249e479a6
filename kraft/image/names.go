package image

import "strings"

// Maximum name lengths in bytes. Kafka's comes from org.apache.kafka.common.internals.Topic. RocketMQ's come from
// TopicValidator and from its broker's limit of 255 for retry and dead-letter topics.
const (
	MaxKafkaName            = 249
	MaxRocketMQName         = 127
	MaxRocketMQInternalName = 255
)

// Prefixes of the Kafka names of retry and dead-letter topics.
const (
	retryAlias      = "retry."
	deadLetterAlias = "dlq."
)

// OffsetsTopic is the topic in which Kafka clients expect group metadata and offsets.
const OffsetsTopic = "__consumer_offsets"

// KafkaLegal reports whether name is a legal Kafka topic name: 1 to 249 letters, digits, ".", "_" or "-", and neither
// "." nor "..".
func KafkaLegal(name string) bool {
	return name != "" && len(name) <= MaxKafkaName && name != "." && name != ".." && only(name, "._-")
}

// RocketMQLegal reports whether name is a legal RocketMQ topic name: 1 to 127 letters, digits, "%", "|", "_" or "-", or
// up to 255 for retry and dead-letter topics.
func RocketMQLegal(name string) bool {
	limit := MaxRocketMQName
	if GroupTopic(name) {
		limit = MaxRocketMQInternalName
	}
	return name != "" && len(name) <= limit && only(name, "%|_-")
}

// Collapse replaces "." with "_". Kafka rejects two topics whose collapsed names are equal, because their metric names
// would collide.
func Collapse(name string) string { return strings.ReplaceAll(name, ".", "_") }

// DefaultAlias returns a topic's name in the protocol in which its own name is illegal. It is "" if the name is legal
// in both, or if the result would be illegal.
//
//	orders.v1        → orders_v1 for RocketMQ
//	%RETRY%billing   → retry.billing for Kafka
//	%DLQ%billing     → dlq.billing for Kafka
//	tenant%orders    → tenant.orders for Kafka
func DefaultAlias(name string) string {
	kafka := KafkaLegal(name)
	rocket := RocketMQLegal(name)
	switch {
	case kafka == rocket:
		return ""
	case kafka:
		return legalOrNone(Collapse(name), RocketMQLegal)
	}
	bare := name
	if group, ok := strings.CutPrefix(name, RetryPrefix); ok {
		bare = retryAlias + group
	} else if group, ok := strings.CutPrefix(name, DeadLetterPrefix); ok {
		bare = deadLetterAlias + group
	}
	return legalOrNone(strings.NewReplacer("%", ".", "|", ".").Replace(bare), KafkaLegal)
}

func legalOrNone(name string, legal func(string) bool) string {
	if !legal(name) {
		return ""
	}
	return name
}

// only reports whether name consists only of ASCII letters, digits and the bytes of extra.
func only(name, extra string) bool {
	for i := range len(name) {
		c := name[i]
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte(extra, c) >= 0 {
			continue
		}
		return false
	}
	return true
}
