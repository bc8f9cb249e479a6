package admin

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// Tools create and change topics and groups one broker at a time; for a cluster-wide change they send the request to
// every broker. A request therefore applies to the broker that receives it, and a topic is deleted when the last broker
// deletes it.

// CreateTopic serves UPDATE_AND_CREATE_TOPIC (class AdminBrokerProcessor): it creates a topic, or changes it.
func CreateTopic(ctx context.Context, r *handler.Request) error {
	fields := r.Reader()
	setup := topicSetup{
		Name:       fields.String("topic"),
		ReadQueues: fields.Int32("readQueueNums"), WriteQueues: fields.Int32("writeQueueNums"),
		Perm:       fields.OptionalInt32("perm", rocketfmt.PermRead|rocketfmt.PermWrite),
		Order:      fields.OptionalBool("order", false),
		Attributes: ParseAttributes(fields.OptionalString("attributes")),
	}
	if err := fields.Err(); err != nil {
		return err
	}
	return setTopic(ctx, r.Node, r.Caller.Endpoint, setup)
}

// CreateTopics serves UPDATE_AND_CREATE_TOPIC_LIST. It stops at the first topic that is rejected.
func CreateTopics(ctx context.Context, r *handler.Request) error {
	var list remoting.TopicConfigList
	if err := remoting.DecodeBody(r.Body, &list); err != nil {
		return err
	}
	for _, t := range list.Topics {
		setup := topicSetup{
			Name: t.Name, ReadQueues: int32(t.ReadQueues), WriteQueues: int32(t.WriteQueues), Perm: int32(t.Perm),
			Order:      t.Order,
			Attributes: t.Attributes,
		}
		if err := setTopic(ctx, r.Node, r.Caller.Endpoint, setup); err != nil {
			return err
		}
	}
	return nil
}

// topicSetup is the topic configuration in a request.
type topicSetup struct {
	Name                    string
	ReadQueues, WriteQueues int32
	Perm                    int32
	Order                   bool
	// Attributes are changes: "+name=value" sets and "-name" removes (class AttributeParser). They apply to the topic
	// on all brokers.
	Attributes map[string]string
}

// addressed returns the broker whose port a tool connected to, or nil if the port is not dedicated to a broker.
func addressed(f *handler.Node, img *image.Image, endpoint route.Endpoint) *image.Shard {
	s, ok := img.Shard(endpoint.Shard)
	if !ok || img.ShardCount() == 1 {
		return nil
	}
	return s
}

// addressedName returns the name of the addressed broker, or "" if there is none or older nodes do not support
// per-broker settings.
func addressedName(f *handler.Node, img *image.Image, endpoint route.Endpoint) string {
	if s := addressed(f, img, endpoint); s != nil && controller.PerBroker(img) {
		return s.Name
	}
	return ""
}

// setTopic creates or updates a topic on the target broker. Missing queues are added, and surplus queues are hidden.
func setTopic(ctx context.Context, f *handler.Node, endpoint route.Endpoint, t topicSetup) error {
	if err := t.check(); err != nil {
		return err
	}
	ctx, cancel := f.WithMetadataWait(ctx)
	defer cancel()
	ops, configs, err := attributeChanges(t.Attributes)
	if err != nil {
		return err
	}
	img := f.Image()
	broker, queues := addressedName(f, img, endpoint), max(t.ReadQueues, t.WriteQueues)
	have, ok := img.Resolve(t.Name)
	if !ok && image.GroupTopic(t.Name) {
		// operators may create group topics in advance; they must exist on every broker
		_, group, _ := strings.Cut(t.Name[1:], "%")
		if err := route.CheckGroup(group); err != nil {
			return err
		}
		if have, err = controller.EnsureTopic(ctx, f.Node, controller.NewTopic{Name: t.Name,
			Queues: topics.PerBroker(img, 1), Replicas: -1, Internal: true}, image.ByRocketMQ); err != nil {
			return err
		}
		ok = true
	}
	if ok && have.Name == image.OffsetsTopic {
		return fault.New(fault.Invalid, "topic %q is a system topic and cannot be changed", t.Name)
	}
	if !ok {
		wanted := controller.NewTopic{
			Name: t.Name, Queues: queues, Replicas: -1, Broker: broker,
			Configs: append(configs, newConfigs(t.shapeConfigs(queues))...),
		}
		if broker == "" {
			wanted.Queues = topics.PerBroker(img, queues)
		}
		if have, err = controller.EnsureTopic(ctx, f.Node, wanted, image.ByRocketMQ); err != nil {
			return err
		}
		ops = nil // continue: it may have been created concurrently on another broker
	}
	if topics.Lacks(img, have, queues, broker) {
		if err := f.Ordering.BeforeGrowth(ctx, have, false); err != nil {
			return err
		}
	}
	if have, err = topics.Grow(ctx, f.Router, img, have, queues, broker); err != nil {
		return err
	}
	f.Router.NoteRocketMQ(have)
	if len(ops) > 0 {
		if err := controller.AlterTopic(ctx, f.Node,
			controller.ConfigChange{Name: have.Name, Ops: ops}); err != nil {
			return err
		}
	}
	ops = t.shapeOps(img, have, broker)
	if len(ops) == 0 {
		return nil
	}
	return controller.AlterTopic(ctx, f.Node, controller.ConfigChange{Name: have.Name, Ops: ops, Broker: broker})
}

func (t *topicSetup) check() error {
	const limit = controller.MaxQueuesPerCommand
	if t.WriteQueues < 0 || t.WriteQueues > limit || t.ReadQueues < 0 || t.ReadQueues > limit ||
		t.ReadQueues+t.WriteQueues == 0 {
		return fault.New(fault.Invalid, "topic %q: invalid queue counts (%d read, %d write); each must be 0 "+
			"to %d, and at least one must be positive",
			fault.Clip(t.Name), t.ReadQueues, t.WriteQueues, limit)
	}
	if t.Perm < 0 || t.Perm > rocketfmt.PermRead|rocketfmt.PermWrite|rocketfmt.PermInherit {
		return fault.New(fault.Invalid, "topic %q: invalid permission %d; use 4 (read), 2 (write) or 6 (both)",
			fault.Clip(t.Name), t.Perm)
	}
	return nil
}

// shapeConfigs returns the topic configs for this setup, on brokers with the given number of queues. Default values are
// omitted.
func (t *topicSetup) shapeConfigs(queues int32) map[string]string {
	configs := map[string]string{}
	if t.ReadQueues < queues {
		configs[controller.ReadQueues] = strconv.Itoa(int(t.ReadQueues))
	}
	if t.WriteQueues < queues {
		configs[controller.WriteQueues] = strconv.Itoa(int(t.WriteQueues))
	}
	if perm := t.Perm & (rocketfmt.PermRead | rocketfmt.PermWrite); perm != rocketfmt.PermRead|rocketfmt.PermWrite {
		configs[controller.Perm] = strconv.Itoa(int(perm))
	}
	if t.Order {
		configs[controller.Order] = "true"
	}
	return configs
}

// shapeOps returns the config changes that apply this setup on one broker, or on all if broker is "".
func (t *topicSetup) shapeOps(img *image.Image, have *image.Topic, broker string) (ops []controller.ConfigOp) {
	queues := int32((len(have.Queues) + img.ShardCount() - 1) / max(img.ShardCount(), 1))
	if s, ok := img.ShardByName(broker); ok {
		queues = int32(len(have.OnBroker(s.ID)))
	}
	configs := t.shapeConfigs(queues)
	for _, name := range []string{controller.ReadQueues, controller.WriteQueues, controller.Perm, controller.Order} {
		value, wanted := configs[name]
		before, set := controller.ConfigOn(have.Configs, name, broker)
		if !wanted && broker != "" { // override the value that is set for all brokers
			def, _ := controller.TopicConfig(name)
			value, wanted = def.Default, set
		}
		switch {
		case wanted && value != before:
			ops = append(ops, setConfig(name, value))
		case !wanted && set:
			ops = append(ops, controller.ConfigOp{Name: name, Op: controller.OpDelete})
		}
		if broker == "" {
			ops = append(ops, topics.BrokerOverrides(img, have.Configs, name)...)
		}
	}
	return ops
}

// newConfigs converts configs to the sorted list used to create a topic.
func newConfigs(configs map[string]string) (list []controller.Config) {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		list = append(list, controller.Config{Name: name, Value: new(configs[name])})
	}
	return list
}
