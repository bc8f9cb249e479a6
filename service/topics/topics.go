// Package topics creates the topics that operations need: on their first use by a client of any protocol, and for
// retries, dead letters and traces. It also keeps messages in order when a topic grows.
package topics

import (
	"context"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// ReplySuffix follows the cluster's name in the name of the topic in which replies are stored (MixAll.getReplyTopic).
const ReplySuffix = "_REPLY_TOPIC"

// OnDemand reports whether a resource is a missing system topic that is created on first use, even if auto-creation is
// disabled.
func OnDemand(r *route.Router, res route.Resource) bool {
	o := r.Options()
	return res.Topic == nil && (res.Name == route.TraceTopic && o.TraceTopic || res.Name == o.ClusterName+ReplySuffix)
}

// Template describes the topic that a send creates.
type Template struct {
	Topic  string // route.TemplateTopic, or the name of the cluster or a broker
	Queues int32  // per broker, if positive and below the template's
	// DefaultPartitions gives the topic num.partitions partitions in total, as when a Kafka client creates it.
	DefaultPartitions bool `json:",omitempty"`
}

// AutoCreate creates the topic of a send if allowed: system and built-in topics always, and other topics if the client
// names a valid template.
func AutoCreate(ctx context.Context, r *route.Router, c *route.Caller, res route.Resource, t Template) (err error) {
	img := r.Image()
	if OnDemand(r, res) {
		_, err = EnsureInternal(ctx, r, res.Name, 1)
		return err
	}
	if n, ok := r.Builtin(img, res.Name); ok {
		_, err = EnsureInternal(ctx, r, n.Store, n.Queues)
		return err
	}
	n, ok := route.BuiltinTopic{Queues: r.Options().DefaultQueues}, true
	if t.Topic != route.TemplateTopic {
		n, ok = r.Builtin(img, t.Topic)
	}
	if !r.Options().AutoCreate || !ok || image.GroupTopic(res.Name) || res.Name == route.TemplateTopic {
		_, err = r.Topic(c, img, res.Name)
		return err
	}
	if t.Queues > 0 {
		n.Queues = min(n.Queues, t.Queues)
	}
	if t.DefaultPartitions {
		n.Broker, n.Queues = "", max(r.Options().DefaultPartitions, 1)
	} else if n.Broker == "" || !controller.PerBroker(img) || img.ShardCount() == 1 {
		n.Broker, n.Queues = "", PerBroker(img, n.Queues)
	}
	return ensure(ctx, r, controller.NewTopic{Name: res.Name, Queues: n.Queues, Broker: n.Broker}, image.ByRocketMQ)
}

// AwaitQueues waits until the queues of a topic that exists in the metadata are open.
func AwaitQueues(ctx context.Context, r *route.Router, t *image.Topic) error {
	return ensure(ctx, r, controller.NewTopic{Name: t.Name, Queues: int32(len(t.Queues)), Internal: t.Internal},
		t.Origin)
}

func ensure(ctx context.Context, r *route.Router, t controller.NewTopic, by image.Origin) error {
	ctx, cancel := r.WithMetadataWait(ctx)
	defer cancel()
	t.Replicas = -1
	_, err := controller.EnsureTopic(ctx, r.Node, t, by)
	return err
}

// PerBroker converts RocketMQ's queue count per broker to the total that gives a topic that many queues on every shard.
func PerBroker(img *image.Image, queues int32) int32 {
	return queues * int32(max(img.OpenShardCount(), 1))
}

// missingQueues returns how many queues a topic needs to reach the given count on every shard. Shards may have been
// added after the topic was created.
func missingQueues(img *image.Image, t *image.Topic, queues int32) (n int32) {
	for s := range img.OpenShards() {
		n += max(queues-int32(len(t.OnBroker(s.ID))), 0)
	}
	return n
}

// Lacks reports whether Grow would add queues.
func Lacks(img *image.Image, t *image.Topic, queues int32, broker string) bool {
	if s, ok := img.ShardByName(broker); ok {
		return int(queues) > len(t.OnBroker(s.ID))
	}
	return missingQueues(img, t, queues) > 0
}

// Grow adds a topic's missing queues on one broker, or on every broker if broker is "".
func Grow(
	ctx context.Context, r *route.Router, img *image.Image, t *image.Topic, queues int32, broker string,
) (*image.Topic, error) {
	if !Lacks(img, t, queues, broker) {
		return t, nil
	}
	if _, ok := img.ShardByName(broker); ok {
		return controller.GrowTopic(ctx, r.Node, controller.Growth{Name: t.Name, Queues: queues, Broker: broker})
	}
	n := missingQueues(img, t, queues)
	return controller.GrowTopic(ctx, r.Node, controller.Growth{Name: t.Name, Queues: int32(len(t.Queues)) + n})
}

// EnsureOnShard adds a queue to a topic if all of those that a shard had have moved away.
func EnsureOnShard(ctx context.Context, r *route.Router, t *image.Topic, s *image.Shard) (*image.Topic, error) {
	if len(t.OnShard(s.ID)) > 0 || len(t.OnBroker(s.ID)) == 0 {
		return t, nil
	}
	ctx, cancel := r.WithMetadataWait(ctx)
	defer cancel()
	return Grow(ctx, r, r.Image(), t, int32(len(t.OnBroker(s.ID))+1), s.Name)
}

// EnsureInternal creates a group's topic with the given number of queues per broker, or adds missing queues. A failed
// message is stored on the broker where it failed, so the topic is also recreated on a broker where tools deleted it.
func EnsureInternal(ctx context.Context, r *route.Router, name string, queues int32) (*image.Topic, error) {
	ctx, cancel := r.WithMetadataWait(ctx)
	defer cancel()
	img := r.Image()
	queues = max(queues, 1)
	t, ok := img.Topic(name)
	if !ok {
		return controller.EnsureTopic(ctx, r.Node, controller.NewTopic{Name: name, Queues: PerBroker(img, queues),
			Replicas: -1, Internal: true}, image.ByRocketMQ)
	}
	t, err := Grow(ctx, r, img, t, queues, "")
	if err != nil {
		return nil, err
	}
	ops := append(BrokerOverrides(img, t.Configs, controller.ReadQueues),
		BrokerOverrides(img, t.Configs, controller.WriteQueues)...)
	if len(ops) == 0 {
		return t, nil
	}
	if err := controller.AlterTopic(ctx, r.Node, controller.ConfigChange{Name: name, Ops: ops}); err != nil {
		return nil, err
	}
	t, ok = r.Image().Topic(name)
	if !ok {
		return nil, fault.New(fault.UnknownTopic, "topic %q was deleted concurrently", name)
	}
	return t, nil
}

// BrokerOverrides returns the operations that delete all per-broker overrides of a config.
func BrokerOverrides(img *image.Image, configs map[string]string, name string) (ops []controller.ConfigOp) {
	for s := range img.Shards() {
		own := controller.OnBroker(name, s.Name)
		if _, set := configs[own]; set {
			ops = append(ops, controller.ConfigOp{Name: own, Op: controller.OpDelete})
		}
	}
	return ops
}
