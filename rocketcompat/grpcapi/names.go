package grpcapi

import (
	"cmp"
	"context"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Apache RocketMQ's proxy ignores the namespace of a resource, and clients rely on that: the Node.js client sets it in
// some calls only. A namespace therefore applies only if the topic "namespace%name" exists. A group follows its topic,
// so that it keeps its offsets there.
//
// Each handler first resolves the resources of its request in place. Afterwards, nameOf returns their stored names.

// applyNamespace sets the namespace of a topic and of an optional group to the one that applies, which may be none.
func (c *client) applyNamespace(ctx context.Context, topic, group *v2.Resource) {
	namespace := cmp.Or(topic.GetResourceNamespace(), header(ctx, "x-mq-namespace"))
	if namespace != "" && c.ref(namespace+"%"+topic.GetName(), "", 0).Topic.Topic == nil {
		namespace = ""
	}
	if topic != nil {
		topic.ResourceNamespace = namespace
	}
	if group != nil {
		group.ResourceNamespace = namespace
	}
}

// resolveTopic validates and resolves a topic. Unlike the proxy (class GrpcValidator), it accepts Kafka's topic names.
func (c *client) resolveTopic(ctx context.Context, topic *v2.Resource) error {
	if name := topic.GetName(); !image.RocketMQLegal(name) && !image.KafkaLegal(name) {
		return reject(v2.Code_ILLEGAL_TOPIC, "invalid topic name %q: use 1 to %d letters, digits, %%, |, _ and -",
			fault.Clip(name), image.MaxRocketMQName)
	}
	c.applyNamespace(ctx, topic, nil)
	return nil
}

// resolveSubscription validates and resolves a topic and the group that consumes it.
func (c *client) resolveSubscription(ctx context.Context, topic, group *v2.Resource) error {
	if err := c.resolveTopic(ctx, topic); err != nil {
		return err
	}
	if err := route.CheckGroup(group.GetName()); err != nil {
		return reject(v2.Code_ILLEGAL_CONSUMER_GROUP, "%v", err)
	}
	group.ResourceNamespace = topic.ResourceNamespace
	return nil
}

// resolveReceive resolves the names of a receive call and limits its batch size. As in the proxy, any broker of the
// topic serves a call that names no known broker.
func (c *client) resolveReceive(ctx context.Context, r *v2.ReceiveMessageRequest) error {
	q, s := r.GetMessageQueue(), c.server.service
	if err := c.resolveSubscription(ctx, q.GetTopic(), r.GetGroup()); err != nil {
		return err
	}
	r.BatchSize = min(r.BatchSize, receiveBatch)
	if _, known := s.Image().ShardByName(q.GetBroker().GetName()); !known {
		// the pop reports any error
		if found, _ := s.Router.Route(s.Image(), &c.caller, c.queue(q).Topic); len(found.Brokers) > 0 {
			q.Broker = &v2.Broker{Name: found.Brokers[0].Name}
		}
	}
	return nil
}

// resolveSettings resolves the names in a client's settings. The group has a namespace if one of its topics has.
func (c *client) resolveSettings(ctx context.Context, settings *v2.Settings) {
	for _, topic := range settings.GetPublishing().GetTopics() {
		c.applyNamespace(ctx, topic, nil)
	}
	namespace := ""
	for _, entry := range settings.GetSubscription().GetSubscriptions() {
		c.applyNamespace(ctx, entry.GetTopic(), nil)
		namespace = cmp.Or(namespace, entry.GetTopic().GetResourceNamespace())
	}
	if group := settings.GetSubscription().GetGroup(); group != nil {
		group.ResourceNamespace = namespace
	}
}
