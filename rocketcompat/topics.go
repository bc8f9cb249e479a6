package rocketcompat

import (
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// topicList serves GET_ALL_TOPIC_LIST_FROM_NAMESERVER.
func topicList(r *request) *remoting.Command {
	return r.body(remoting.EncodeTopicList(r.front.topicNames(), ""), nil)
}

// topicsByCluster serves GET_TOPICS_BY_CLUSTER; there is one cluster.
func topicsByCluster(r *request) *remoting.Command {
	fields := r.Reader()
	cluster := fields.String("cluster")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	var topics []string
	if r.front.IsCluster(cluster) {
		topics = r.front.topicNames()
	}
	return r.body(remoting.EncodeTopicList(topics, ""), nil)
}

// topicNames lists every topic that has a valid RocketMQ name.
func (f *Front) topicNames() []string {
	var names []string
	for t := range f.cluster.Image().Topics() {
		if name, ok := t.RocketMQName(); ok && !isBuiltinStore(t) {
			names = append(names, name)
		}
	}
	return names
}

// systemTopics serves GET_SYSTEM_TOPIC_LIST_FROM_NS. Tools then query the broker whose address is in the response.
func systemTopics(r *request) *remoting.Command {
	address := ""
	if brokers := r.front.brokers(r.endpoint()).Brokers; len(brokers) > 0 {
		address = brokers[0].Addresses[0]
	}
	return r.body(remoting.EncodeTopicList(r.front.systemTopicNames(true), address), nil)
}

// brokerSystemTopics serves GET_SYSTEM_TOPIC_LIST_FROM_BROKER.
func brokerSystemTopics(r *request) *remoting.Command {
	return r.body(remoting.EncodeTopicList(r.front.systemTopicNames(false), ""), nil)
}

// systemTopicNames lists the broker's system topics. For a name server it adds the names of the cluster and its
// brokers, which are topics in Apache RocketMQ.
func (f *Front) systemTopicNames(withNames bool) []string {
	img := f.cluster.Image()
	names := []string{templateTopic}
	for t := range img.Topics() {
		if name, ok := t.RocketMQName(); ok && controller.Reserved(name) && !image.GroupTopic(name) {
			names = append(names, name)
		}
	}
	if withNames {
		names = append(names, f.options().clusterNames()...)
		for s := range img.Shards() {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// showTopicConfig serves GET_TOPIC_CONFIG: a topic's configuration on the target broker.
func showTopicConfig(r *request) *remoting.Command {
	fields := r.Reader()
	name := fields.String("topic")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	img := r.front.cluster.Image()
	t, err := r.front.topic(img, name)
	if err != nil {
		return r.failure(err)
	}
	s, err := r.front.shard(img, r.endpoint(), "")
	if err != nil {
		return r.failure(err)
	}
	if !controller.ServedOn(t, s) {
		return r.failure(reject(remoting.TopicNotExist, "topic %q is not on broker %q", t.Name, s.Name))
	}
	return r.body(remoting.EncodeBody(topicConfig(t, s, name)), nil)
}

// topicConfigs serves GET_ALL_TOPIC_CONFIG: every topic that has queues on the target broker. The response is never
// paged, so the paging field is omitted.
func topicConfigs(r *request) *remoting.Command {
	img := r.front.cluster.Image()
	s, err := r.front.shard(img, r.endpoint(), "")
	if err != nil {
		return r.failure(err)
	}
	table := remoting.TopicConfigTable{Version: r.front.dataVersion(img), Topics: map[string]remoting.TopicConfig{}}
	for t := range img.Topics() {
		if name, ok := t.RocketMQName(); ok && controller.ServedOn(t, s) && !isBuiltinStore(t) {
			table.Topics[name] = topicConfig(t, s, name)
		}
	}
	return r.body(remoting.EncodeBody(table), nil)
}

// topicConfig returns a topic's configuration on a broker.
func topicConfig(t *image.Topic, s *image.Shard, name string) remoting.TopicConfig {
	shape := shapeOf(t, s)
	return remoting.TopicConfig{
		Attributes: shownAttributes(t),
		Order:      shape.order, Perm: shape.perm, ReadQueues: shape.read, WriteQueues: shape.write,
		Filter: "SINGLE_TAG", Name: name,
	}
}

// forgetRoute serves DELETE_TOPIC_IN_NAMESRV as a no-op. Apache RocketMQ's name server drops the route until a broker
// registers the topic again; duolog derives routes from the metadata.
func forgetRoute(r *request) *remoting.Command {
	fields := r.Reader()
	fields.String("topic")
	return r.done(fields.Err())
}

// MessageType returns a topic's message.type, or the default for new topics if the topic does not exist.
func (f *Front) MessageType(topic string) string {
	if t, ok := f.resolve(f.cluster.Image(), topic); ok {
		return f.settingsOf(t).MessageType
	}
	return f.options().Topics.MessageType
}
