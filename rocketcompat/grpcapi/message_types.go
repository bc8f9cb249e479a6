package grpcapi

import (
	"slices"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/route"
)

// singleTypes maps the values of the topic config message.type, other than MIXED, to the type that they accept.
var singleTypes = map[string]v2.MessageType{
	image.NormalMessages: v2.MessageType_NORMAL, image.FIFOMessages: v2.MessageType_FIFO,
	image.DelayMessages: v2.MessageType_DELAY, image.TransactionMessages: v2.MessageType_TRANSACTION,
	image.PriorityMessages: priorityMessage,
}

// advertisedTypes returns the message types in the route of a topic with the given message.type. A MIXED topic does not
// list PRIORITY, because Java clients before 5.2 fail on a route with a type that they do not know.
func advertisedTypes(config string) []v2.MessageType {
	if kind, ok := singleTypes[config]; ok {
		return []v2.MessageType{kind}
	}
	return []v2.MessageType{
		v2.MessageType_NORMAL, v2.MessageType_FIFO, v2.MessageType_DELAY, v2.MessageType_TRANSACTION,
	}
}

// validatesTypes reports whether a producer of these topics should check its messages against the routes. If it may
// use a MIXED topic, the check would reject priorities, so it is left to checkType. A topic that it may not
// describe counts as MIXED, which keeps its type hidden.
func (c *client) validatesTypes(topics []*v2.Resource) bool {
	return len(topics) > 0 && !slices.ContainsFunc(topics, func(topic *v2.Resource) bool {
		res := c.ref(nameOf(topic), "", 0).Topic
		_, single := singleTypes[c.server.service.Router.MessageType(res)]
		return !single || !c.server.service.Guard.Allows(&c.caller, access.OnTopic(image.DescribeOp, res))
	})
}

// typeOf derives a message's type from its fields, which determine how it is delivered (class TopicMessageType). The
// declared type matters only for a transaction.
func typeOf(p *v2.SystemProperties) v2.MessageType {
	_, hasPriority := priorityOf(p)
	switch {
	case p.GetMessageType() == v2.MessageType_TRANSACTION:
		return v2.MessageType_TRANSACTION
	case p.GetDeliveryTimestamp() != nil:
		return v2.MessageType_DELAY
	case p.GetMessageGroup() != "":
		return v2.MessageType_FIFO
	case hasPriority:
		return priorityMessage
	}
	return v2.MessageType_NORMAL
}

// typeDescriptions name the field that gives a message its type.
var typeDescriptions = map[v2.MessageType]string{
	v2.MessageType_NORMAL:      "NORMAL (it has no message group, delivery time or priority)",
	v2.MessageType_FIFO:        "FIFO (it has a message group)",
	v2.MessageType_DELAY:       "DELAY (it has a delivery time)",
	v2.MessageType_TRANSACTION: "TRANSACTION",
	priorityMessage:            "PRIORITY (it has a priority)",
}

// checkType rejects a message that the message.type of its topic excludes. Retry and dead-letter topics accept all.
func checkType(p *v2.SystemProperties, topic route.Resource, config string) error {
	if accepted, ok := singleTypes[config]; ok && accepted != typeOf(p) && !image.GroupTopic(topic.Name) {
		return reject(v2.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE,
			"topic %q accepts messages of type %s (message.type), but this message has type %s", topic.Name, config,
			typeDescriptions[typeOf(p)])
	}
	return nil
}
