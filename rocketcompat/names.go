package rocketcompat

import (
	"strings"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// templateTopic is the topic whose route lists the brokers that auto-create topics. It has a route but no queues.
const templateTopic = "TBW102"

// maxGroup is the longest group name (class Validators).
const maxGroup = 120

// closedTopics are the system topics to which clients cannot send (TopicValidator.isNotAllowedSendTopic), plus Kafka's
// offsets topic.
var closedTopics = map[string]bool{
	"SCHEDULE_TOPIC_XXXX":         true,
	"RMQ_SYS_TRANS_HALF_TOPIC":    true,
	"RMQ_SYS_TRANS_OP_HALF_TOPIC": true,
	"TRANS_CHECK_MAX_TIME_TOPIC":  true,
	"SELF_TEST_TOPIC":             true,
	"OFFSET_MOVED_EVENT":          true,
	image.OffsetsTopic:            true,
}

// retryTopic returns the topic from which a group's failed messages are redelivered.
func retryTopic(group string) string { return image.RetryPrefix + group }

// retryGroup returns the group of a retry topic.
func retryGroup(topic string) (string, bool) { return strings.CutPrefix(topic, image.RetryPrefix) }

func checkGroup(group string) error {
	switch {
	case group == "":
		return reject(remoting.InvalidParameter, "the group name is missing")
	case len(group) > maxGroup:
		return reject(remoting.InvalidParameter, "group name of %d bytes, the limit is %d", len(group), maxGroup)
	case !image.RocketMQLegal(group):
		return reject(remoting.InvalidParameter, "group name %q may contain only letters, digits, %%, |, _ and -",
			group)
	}
	return nil
}

// clip truncates client input for use in an error message.
func clip(s string) string { return text.Short(s, text.MaxName) }
