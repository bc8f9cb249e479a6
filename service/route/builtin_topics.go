package route

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// An Apache RocketMQ broker has one topic named after itself and one named after its cluster (class
// TopicConfigManager). Tools use their routes to find brokers and to create topics, and send to them to measure
// latency. In duolog these names map to hidden topics, which always have a route and are created on the first send. A
// user topic with the same name takes precedence.

// Internal topics that store the messages sent to the cluster name and to broker names. Their names are not valid in
// Kafka.
const (
	clusterStore = "%"
	brokerStore  = "|"
)

// Queues per broker, as in Apache RocketMQ.
const (
	clusterQueues = 16
	brokerQueues  = 1
)

// IsCluster reports whether name refers to this cluster.
func (r *Router) IsCluster(name string) bool {
	return slices.Contains(r.Options().ClusterNames(), name)
}

// BuiltinTopic is a topic named after the cluster or a broker.
type BuiltinTopic struct {
	Store  string // the internal topic that stores its messages
	Queues int32  // per broker
	Broker string // the only broker that has it; "": all brokers
}

// Builtin looks up a name that belongs to the cluster or a broker, and not to a user topic.
func (r *Router) Builtin(img *image.Image, name string) (BuiltinTopic, bool) {
	if _, taken := img.Resolve(name); taken {
		return BuiltinTopic{}, false
	}
	if r.IsCluster(name) {
		return BuiltinTopic{clusterStore, clusterQueues, ""}, true
	}
	if _, ok := img.ShardByName(name); ok {
		return BuiltinTopic{brokerStore, brokerQueues, name}, true
	}
	return BuiltinTopic{}, false
}

// IsBuiltinStore reports whether a topic stores the messages of built-in topics.
func IsBuiltinStore(t *image.Topic) bool {
	return t.Internal && (t.Name == clusterStore || t.Name == brokerStore)
}

// NameOn returns the RocketMQ name of a topic on a broker, or false if it has none.
func (r *Router) NameOn(t *image.Topic, s *image.Shard) (string, bool) {
	switch {
	case IsBuiltinStore(t) && t.Name == clusterStore:
		return r.Options().ClusterName, true
	case IsBuiltinStore(t):
		return s.Name, true
	}
	return t.RocketMQName()
}
