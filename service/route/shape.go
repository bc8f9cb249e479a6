package route

import (
	"strconv"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// Shape is a topic's configuration on one broker as RocketMQ clients see it (class TopicConfig). Queues are never
// removed, only hidden, so that their messages can be drained and Kafka clients keep their partitions.
type Shape struct {
	Read, Write int // number of queues, from id 0, visible to consumers and to producers
	Perm        int
	Order       bool
}

// ShapeOf is a topic's shape on a shard.
func ShapeOf(t *image.Topic, s *image.Shard) Shape {
	n := len(t.OnBroker(s.ID))
	out := Shape{Read: n, Write: n, Perm: rocketfmt.PermRead | rocketfmt.PermWrite}
	if len(t.Configs) == 0 {
		return out
	}
	out.Read = shown(t, controller.ReadQueues, s, n)
	out.Write = shown(t, controller.WriteQueues, s, n)
	if perm, err := strconv.Atoi(configOn(t, controller.Perm, s.Name)); err == nil {
		out.Perm = perm
	}
	out.Order = configOn(t, controller.Order, s.Name) == "true"
	return out
}

func configOn(t *image.Topic, name, broker string) string {
	value, _ := controller.ConfigOn(t.Configs, name, broker)
	return value
}

// shown returns how many of the n queues on a shard a config leaves visible.
func shown(t *image.Topic, config string, s *image.Shard, n int) int {
	if limit, err := strconv.Atoi(configOn(t, config, s.Name)); err == nil && limit >= 0 && limit < n {
		return limit
	}
	return n
}

// named returns the number of queues that a request may address, for reading or writing.
func (s Shape) named() int { return max(s.Read, s.Write) }
