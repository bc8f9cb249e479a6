// Package admin serves the administrative requests of the remoting protocol, which mqadmin, RocketMQ Dashboard and
// duolog's tools send. Each exported function is a handler in the request table of package rocketcompat, or returns a
// request's target broker.
package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// TopicList serves GET_ALL_TOPIC_LIST_FROM_NAMESERVER.
func TopicList(r *handler.Request) *remoting.Command {
	return r.WithBody(remoting.EncodeTopicList(topicNames(r), ""), nil)
}

// TopicsByCluster serves GET_TOPICS_BY_CLUSTER; there is one cluster.
func TopicsByCluster(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	cluster := fields.String("cluster")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	var topics []string
	if r.Node.Router.IsCluster(cluster) {
		topics = topicNames(r)
	}
	return r.WithBody(remoting.EncodeTopicList(topics, ""), nil)
}

// topicNames lists every visible topic that has a valid RocketMQ name.
func topicNames(r *handler.Request) []string {
	var names []string
	for t := range r.Node.Image().Topics() {
		if name, ok := t.RocketMQName(); ok && !route.IsBuiltinStore(t) {
			names = append(names, name)
		}
	}
	return slices.DeleteFunc(names, r.View().HidesTopic)
}

// SystemTopics serves GET_SYSTEM_TOPIC_LIST_FROM_NS. Tools then query the broker whose address is in the response.
func SystemTopics(r *handler.Request) *remoting.Command {
	address := ""
	if brokers := brokers(r.Node, r.Caller.Endpoint).Brokers; len(brokers) > 0 {
		address = brokers[0].Addresses[0]
	}
	return r.WithBody(remoting.EncodeTopicList(systemTopicNames(r.Node, true), address), nil)
}

// BrokerSystemTopics serves GET_SYSTEM_TOPIC_LIST_FROM_BROKER.
func BrokerSystemTopics(r *handler.Request) *remoting.Command {
	return r.WithBody(remoting.EncodeTopicList(systemTopicNames(r.Node, false), ""), nil)
}

// systemTopicNames lists the broker's system topics. For a name server it adds the names of the cluster and its
// brokers, which are topics in Apache RocketMQ.
func systemTopicNames(f *handler.Node, withNames bool) []string {
	img := f.Image()
	names := []string{route.TemplateTopic}
	for t := range img.Topics() {
		if name, ok := t.RocketMQName(); ok && controller.Reserved(name) && !image.GroupTopic(name) {
			names = append(names, name)
		}
	}
	if withNames {
		names = append(names, f.Options().ClusterNames()...)
		for s := range img.Shards() {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ShowTopicConfig serves GET_TOPIC_CONFIG: a topic's configuration on the target broker.
func ShowTopicConfig(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	name := fields.String("topic")
	img := r.Node.Image()
	t, unknown := r.Topic(img, name)
	s, err := r.Node.Router.Shard(img, r.Caller.Endpoint, "")
	if err := cmp.Or(fields.Err(), unknown, err); err != nil {
		return r.Fail(err)
	}
	if !controller.ServedOn(t, s) {
		return r.Fail(fault.New(fault.UnknownTopic, "topic %q is not on broker %q", t.Name, s.Name))
	}
	return r.WithBody(remoting.EncodeBody(topicConfig(t, s, name)), nil)
}

// TopicConfigs serves GET_ALL_TOPIC_CONFIG: every topic that has queues on the target broker. The response is never
// paged, so the paging field is omitted.
func TopicConfigs(ctx context.Context, r *handler.Request) *remoting.Command {
	return topicConfigs(ctx, r, r.View())
}

func topicConfigs(_ context.Context, r *handler.Request, view *access.View) *remoting.Command {
	img := r.Node.Image()
	s, err := r.Node.Router.Shard(img, r.Caller.Endpoint, "")
	if err != nil {
		return r.Fail(err)
	}
	table := remoting.TopicConfigTable{Version: dataVersion(r.Node, img), Topics: map[string]remoting.TopicConfig{}}
	for t := range img.Topics() {
		if name, ok := t.RocketMQName(); ok && controller.ServedOn(t, s) && !route.IsBuiltinStore(t) &&
			view.AllowsTopic(image.DescribeConfigs, name) {
			table.Topics[name] = topicConfig(t, s, name)
			if _, wanted := r.Fields.Get(remoting.EffectiveConfigsField); wanted {
				addLimits(table.Topics[name].Attributes, r.Node.Router.SettingsOf(t))
			}
		}
	}
	return r.WithBody(remoting.EncodeBody(table), nil)
}

// topicConfig returns a topic's configuration on a broker.
func topicConfig(t *image.Topic, s *image.Shard, name string) remoting.TopicConfig {
	shape := route.ShapeOf(t, s)
	return remoting.TopicConfig{
		Attributes: shownAttributes(t),
		Order:      shape.Order, Perm: shape.Perm, ReadQueues: shape.Read, WriteQueues: shape.Write,
		Filter: "SINGLE_TAG", Name: name,
	}
}

// ForgetRoute serves DELETE_TOPIC_IN_NAMESRV as a no-op. Apache RocketMQ's name server drops the route until a broker
// registers the topic again; duolog derives routes from the metadata.
func ForgetRoute(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	fields.String("topic")
	return r.Done(fields.Err())
}
