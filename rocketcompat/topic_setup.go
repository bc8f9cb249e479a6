package rocketcompat

import (
	"context"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// Tools create and change topics and groups broker by broker: to do it in the whole cluster, they send the request to each broker. So a request holds
// for the broker that gets it, and a topic is gone when the last broker has deleted it.

// createTopic serves UPDATE_AND_CREATE_TOPIC (class AdminBrokerProcessor): it creates a topic, or changes it.
func createTopic(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	setup := topicSetup{
		Name:       fields.String("topic"),
		ReadQueues: fields.Int32("readQueueNums"), WriteQueues: fields.Int32("writeQueueNums"),
		Perm: fields.OptionalInt32("perm", remoting.PermRead|remoting.PermWrite), Order: fields.OptionalBool("order", false),
		Attributes: map[string]string{},
	}
	for _, change := range splitNames(fields.OptionalString("attributes"), ",") {
		name, value, _ := strings.Cut(change, "=")
		setup.Attributes[name] = value
	}
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	return r.done(r.front.setTopic(ctx, r.via(), setup))
}

// createTopics serves UPDATE_AND_CREATE_TOPIC_LIST. It stops at the first that is refused.
func createTopics(ctx context.Context, r *request) *remoting.Command {
	var list remoting.TopicConfigList
	if err := remoting.DecodeBody(r.Body, &list); err != nil {
		return r.failure(err)
	}
	for _, t := range list.Topics {
		setup := topicSetup{
			Name: t.Name, ReadQueues: int32(t.ReadQueues), WriteQueues: int32(t.WriteQueues), Perm: int32(t.Perm), Order: t.Order,
			Attributes: t.Attributes,
		}
		if err := r.front.setTopic(ctx, r.via(), setup); err != nil {
			return r.failure(err)
		}
	}
	return r.ok()
}

// topicSetup is what a request says of a topic.
type topicSetup struct {
	Name                    string
	ReadQueues, WriteQueues int32
	Perm                    int32
	Order                   bool
	// Attributes are changes: "+name=value" sets, "-name" removes (class AttributeParser). They hold for the topic as a whole.
	Attributes map[string]string
}

// addressed returns the broker that a tool sends a request to, which is the one whose port it uses; nil if the port is no broker's own.
func (f *Front) addressed(img *image.Image, via Endpoint) *image.Shard {
	s, ok := img.Shard(via.Shard)
	if !ok || img.ShardCount() == 1 {
		return nil
	}
	return s
}

// perBrokerServed says whether all nodes of the cluster can keep what is set on one broker alone.
func (f *Front) perBrokerServed() bool { return controller.PerBroker(f.cluster.Image()) }

// addressedName is the name of that broker, "" where brokers can't differ yet because older nodes run.
func (f *Front) addressedName(img *image.Image, via Endpoint) string {
	if s := f.addressed(img, via); s != nil && controller.PerBroker(img) {
		return s.Name
	}
	return ""
}

// perBroker turns a number of queues per broker, which is how RocketMQ counts, into the number that a topic needs to have
// so many on every shard.
func perBroker(img *image.Image, queues int32) int32 { return queues * int32(max(img.ShardCount(), 1)) }

// lacking is how many queues a topic lacks for so many on every shard. Some may have come after it.
func lacking(img *image.Image, t *image.Topic, queues int32) (n int32) {
	for s := range img.Shards() {
		n += max(queues-int32(len(t.OnShard(s.ID))), 0)
	}
	return n
}

// setTopic creates a topic or changes it, on the broker that gets the request. Queues are added where there are too few; where
// there are more, only so many are shown.
func (f *Front) setTopic(ctx context.Context, via Endpoint, t topicSetup) error {
	if err := t.check(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	ops, configs, err := attributeChanges(t.Attributes)
	if err != nil {
		return err
	}
	img := f.cluster.Image()
	broker, queues := f.addressedName(img, via), max(t.ReadQueues, t.WriteQueues)
	have, ok := img.Resolve(t.Name)
	if !ok && image.GroupTopic(t.Name) { // operators make these before the group first needs them; every broker has to have them
		_, group, _ := strings.Cut(t.Name[1:], "%")
		if err := checkGroup(group); err != nil {
			return err
		}
		if have, err = controller.EnsureTopic(ctx, f.cluster, controller.NewTopic{Name: t.Name, Queues: perBroker(img, 1), Replicas: -1, Internal: true}, image.ByRocketMQ); err != nil {
			return err
		}
		ok = true
	}
	if ok && have.Name == image.OffsetsTopic {
		return refuse(remoting.InvalidParameter, "topic %q is a system topic and can't be changed", t.Name)
	}
	if !ok {
		wanted := controller.NewTopic{Name: t.Name, Queues: queues, Replicas: -1, Broker: broker, Configs: append(configs, newConfigs(t.shapeConfigs(queues))...)}
		if broker == "" {
			wanted.Queues = perBroker(img, queues)
		}
		if have, err = controller.EnsureTopic(ctx, f.cluster, wanted, image.ByRocketMQ); err != nil {
			return err
		}
		ops = nil // and go on: at the same moment somebody may have created it on another broker
	}
	if have, err = f.grow(ctx, img, have, queues, broker); err != nil {
		return err
	}
	if len(ops) > 0 {
		if err := controller.AlterTopic(ctx, f.cluster, controller.ConfigChange{Name: have.Name, Ops: ops}); err != nil {
			return err
		}
	}
	if ops = t.shapeOps(img, have, broker); len(ops) == 0 {
		return nil
	}
	return controller.AlterTopic(ctx, f.cluster, controller.ConfigChange{Name: have.Name, Ops: ops, Broker: broker})
}

func (t *topicSetup) check() error {
	const most = controller.MaxQueuesPerCommand
	if t.WriteQueues < 0 || t.WriteQueues > most || t.ReadQueues < 0 || t.ReadQueues > most || t.ReadQueues+t.WriteQueues == 0 {
		return refuse(remoting.InvalidParameter, "topic %q: %d read and %d write queues, there can be 0 to %d, and not 0 of both",
			clip(t.Name), t.ReadQueues, t.WriteQueues, most)
	}
	if t.Perm < 0 || t.Perm > remoting.PermRead|remoting.PermWrite|remoting.PermInherit {
		return refuse(remoting.InvalidParameter, "topic %q: there is no permission %d, only 4 (read), 2 (write) and 6 (both)", clip(t.Name), t.Perm)
	}
	return nil
}

// grow adds the queues that a topic lacks on a broker, or on each if that is "".
func (f *Front) grow(ctx context.Context, img *image.Image, t *image.Topic, queues int32, broker string) (*image.Topic, error) {
	if s, ok := img.ShardByName(broker); ok {
		if int(queues) <= len(t.OnShard(s.ID)) {
			return t, nil
		}
		return controller.GrowTopic(ctx, f.cluster, controller.Growth{Name: t.Name, Queues: queues, Broker: broker})
	}
	n := lacking(img, t, queues)
	if n == 0 {
		return t, nil
	}
	return controller.GrowTopic(ctx, f.cluster, controller.Growth{Name: t.Name, Queues: int32(len(t.Queues)) + n})
}
