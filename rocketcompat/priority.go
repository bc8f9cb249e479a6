package rocketcompat

import (
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/message"
)

// Properties of clients since 5.4 and 5.5 (class MessageConst).
const (
	propertyPriority  = "_SYS_MSG_PRIORITY_"
	propertyLiteTopic = "__LITE_TOPIC"
)

// NoLiteTopics is why what concerns lite topics is refused.
const NoLiteTopics = noLiteTopics

// takePriority notes a message's priority, which chooses its queue (SendMessageProcessor.sendMessage): 0 the first one, and so on. A message that is also
// delayed, ordered or transactional has none. A message for a lite topic is refused: it would be stored, and nobody who wants it would get it.
func (s *Send) takePriority() error {
	if s.Batch || s.FromKafka || len(s.Items) != 1 {
		return nil
	}
	encoded := s.Items[0].Properties
	if !strings.Contains(encoded, propertyPriority) && !strings.Contains(encoded, propertyLiteTopic) {
		return nil
	}
	priority, plain := -1, true
	for name, value := range remoting.Properties(encoded) {
		switch {
		case name == propertyLiteTopic && value != "":
			return refuse(remoting.MessageIllegal, "the message is for lite topic %q: %s", clip(value), noLiteTopics)
		case name == propertyPriority:
			if n, err := strconv.ParseInt(value, 10, 32); err == nil {
				priority = int(n)
			}
		case name == message.PropertyShardingKey, name == propertyPrepared && strings.EqualFold(value, "true"), message.Delays(name):
			plain = false
		}
	}
	switch {
	case priority < 0:
	case plain:
		s.priority = priority + 1
	default:
		s.Items[0].Properties = withoutProperty([]byte(encoded), propertyPriority)
	}
	return nil
}

// byPriority says that a pop looks through the queues from the last to the first, which is from the highest priority to the lowest (class
// PopMessageProcessor).
func (p *popper) byPriority() bool {
	return !p.Ordered && p.queues[0].topic.Configs[image.MessageType] == image.PriorityMessages
}
