package admin

import (
	"context"
	"maps"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/lag"
)

// ConsumerConnections serves GET_CONSUMER_CONNECTION_LIST (class AdminBrokerProcessor): the members of a consumer
// group, of both protocols.
func ConsumerConnections(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	group := fields.String("consumerGroup")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	shown, ok := r.Node.Clients.ConsumerConnections(group)
	if !ok {
		shown = remoting.ConsumerConnection{
			From: "CONSUME_FROM_FIRST_OFFSET", Type: remoting.ConsumeActively, Model: remoting.Clustering,
			Subscriptions: map[string]remoting.SubscriptionInfo{},
		}
	}
	// The RocketMQ members are known even while the group has no coordinator.
	if members, err := r.Node.Lag.Members(ctx, group); err == nil {
		addKafkaMembers(&shown, r.Node.Image(), members)
	}
	if len(shown.Connections) == 0 {
		return r.Fail(translate.Reject(remoting.ConsumerNotOnline, "group %q has no members online", fault.Clip(group)))
	}
	view := r.View()
	maps.DeleteFunc(shown.Subscriptions, func(topic string, _ remoting.SubscriptionInfo) bool {
		return view.HidesTopic(topic)
	})
	return r.WithBody(remoting.EncodeBody(shown), nil)
}

// addKafkaMembers adds a group's Kafka members and their topics.
func addKafkaMembers(shown *remoting.ConsumerConnection, img *image.Image, members lag.Membership) {
	if len(members.Kafka) == 0 {
		return
	}
	for _, m := range members.Kafka {
		shown.Connections = append(shown.Connections,
			remoting.Connection{Address: strings.TrimPrefix(m.Host, "/"), ClientID: m.ID, Language: "OTHER"})
	}
	for topic := range members.Topics {
		t, ok := img.Resolve(topic)
		if !ok {
			continue
		}
		name, ok := t.RocketMQName()
		if _, listed := shown.Subscriptions[name]; ok && !listed {
			shown.Subscriptions[name] = remoting.SubscriptionInfo{
				Topic: name, ExpressionType: "TAG", Expression: "*", Codes: []int32{}, Tags: []string{},
			}
		}
	}
}

// namesHiddenTopic reports whether a producer group has the name of a hidden topic. gRPC producers form one group per
// topic.
func namesHiddenTopic(r *handler.Request, group string) bool {
	return r.Resolve(group).Topic != nil && r.View().HidesTopic(group)
}

// ProducerConnections serves GET_PRODUCER_CONNECTION_LIST: the clients of a producer group.
func ProducerConnections(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	group := fields.String("producerGroup")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	if namesHiddenTopic(r, group) {
		return r.Fail(r.Node.Guard.AuthorizeFound(&r.Caller, image.DescribeOp, group))
	}
	shown, ok := r.Node.Clients.ProducerConnections(group)
	if !ok {
		return r.Fail(fault.New(fault.Internal, "producer group %q has no clients online", fault.Clip(group)))
	}
	return r.WithBody(remoting.EncodeBody(shown), nil)
}

// Producers serves GET_ALL_PRODUCER_INFO: the clients of every producer group.
func Producers(r *handler.Request) *remoting.Command {
	groups := r.Node.Clients.ProducerInfos()
	maps.DeleteFunc(groups, func(group string, _ []remoting.ProducerInfo) bool { return namesHiddenTopic(r, group) })
	return r.WithBody(remoting.EncodeBody(remoting.ProducerTable{Groups: groups}), nil)
}

// SubscriptionOf serves QUERY_SUBSCRIPTION_BY_CONSUMER.
func SubscriptionOf(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	shown := remoting.GroupSubscription{Group: fields.String("group"), Topic: fields.OptionalString("topic")}
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	if info, ok := subscription(r.Node, shown.Group, shown.Topic); ok {
		shown.Subscription = &info
	}
	return r.WithBody(remoting.EncodeBody(shown), nil)
}

// subscription returns the subscription of a group's members to a topic; false if none has one.
func subscription(f *handler.Node, group, topic string) (remoting.SubscriptionInfo, bool) {
	shown, ok := f.Clients.ConsumerConnections(group)
	if !ok {
		return remoting.SubscriptionInfo{}, false
	}
	info, ok := shown.Subscriptions[topic]
	return info, ok
}
