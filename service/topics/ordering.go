package topics

import (
	"context"
	"strconv"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/offsets"
)

// Ordering keeps the order of MQTT topic names and message groups when their topic grows. Nodes choose the partition of
// such a message by a hash, and consumers read partitions in parallel, so a newer message in another partition could
// overtake an older one. The hash therefore keeps the range that it had; see image.OrderingPartitions.
type Ordering struct {
	Node    env.Node
	Offsets *offsets.Service
	// StoresMQTT reports whether MQTT topic names map to a topic. The MQTT front sets it.
	StoresMQTT func(*image.Topic) bool
}

// BeforeGrowth must precede a request that adds partitions to a topic. With validateOnly, it changes nothing.
func (o *Ordering) BeforeGrowth(ctx context.Context, t *image.Topic, validateOnly bool) error {
	contents := o.orderedContents(t)
	if contents == "" {
		return nil
	}
	if err := o.Node.Barrier(ctx); err != nil { // the limit must be the count that publishers use
		return err
	}
	t, exists := o.Node.Image().TopicByID(t.ID)
	if !exists {
		return nil // the request fails
	}
	if _, limited := t.OrderingLimit(); limited || o.isUnused(ctx, t) {
		return nil
	}
	if !controller.KeepsOrder(o.Node.Image()) {
		return fault.New(fault.Invalid, "topic %q stores %s, and adding partitions without changing their order %s",
			t.Name, contents, controller.NeedsHigherLevel)
	}
	if validateOnly {
		return nil
	}
	limit := controller.ConfigOp{Name: image.OrderingPartitions, Value: new(strconv.Itoa(len(t.Queues)))}
	return controller.AlterTopic(ctx, o.Node, controller.ConfigChange{Name: t.Name, Ops: []controller.ConfigOp{limit}})
}

// orderedContents names the messages of a topic whose order depends on the node's choice of partition, or returns "".
func (o *Ordering) orderedContents(t *image.Topic) string {
	switch kind := t.Configs[image.MessageType]; {
	case o.StoresMQTT != nil && o.StoresMQTT(t):
		return "MQTT messages"
	case kind == image.FIFOMessages || kind == image.MixedMessages:
		return "message groups"
	}
	return ""
}

// isUnused reports whether a topic is known to have never had a record. RocketMQ's tools create a topic by growing it
// from broker to broker, and such a topic must use all of its partitions.
func (o *Ordering) isUnused(ctx context.Context, t *image.Topic) bool {
	queues := make([]message.Queue, len(t.Queues))
	for i := range queues {
		queues[i] = message.Queue{Topic: t.ID, Number: int32(i)}
	}
	bounds, err := o.Offsets.Bounds(ctx, queues)
	for _, b := range bounds {
		if b.End > 0 {
			return false
		}
	}
	return err == nil
}
