package clients

import (
	"context"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// maxGroupsPerClient bounds the groups that one heartbeat may name; real clients name a handful.
const maxGroupsPerClient = 1000

// Heartbeat registers a client's groups and subscriptions (code 34), notifies the members of changed groups, and
// creates the consumers' retry topics, even if topic auto-creation is disabled. Failure to create a retry topic is only
// logged; the next heartbeat tries again.
//
// It returns whether the client must send its subscriptions in the next heartbeat. That is the case if a version 2
// client omitted them as unchanged, but this node does not have them.
func (f *Registry) Heartbeat(
	ctx context.Context, s Session, info Info, beat *remoting.Heartbeat,
) (again bool, err error) {
	if err := checkHeartbeat(beat); err != nil {
		return false, err
	}
	img := f.service.Image()
	beat.Consumers = slices.DeleteFunc(beat.Consumers, func(c remoting.ConsumerData) bool {
		return !f.service.Router.GroupServed(img, c.Group)
	})
	info.ID = beat.ClientID
	if err := f.CheckClientID(s, info.ID, info.Principal); err != nil {
		return false, err
	}
	changes, again := f.heartbeat(s, info, beat)
	f.notifyChanges(changes)
	f.awaitCoordinators(ctx, beat.Consumers)
	ctx, cancel := f.service.WithMetadataWait(ctx)
	defer cancel()
	for _, consumer := range beat.Consumers {
		settings := route.GroupSettings(f.service.Image(), consumer.Group, f.brokerOf(s))
		if _, err := topics.EnsureInternal(ctx, f.service.Router, route.RetryTopic(consumer.Group),
			settings.RetryQueues); err != nil {
			f.service.Log.Warn("failed to create retry topic", "group", consumer.Group, "reason", err)
		}
	}
	return again, nil
}

// coordinatorWait limits a heartbeat's wait for coordinators. Clients time out after three seconds.
const coordinatorWait = time.Second

// awaitCoordinators waits until the groups' coordinators know this node's members. A consumer whose heartbeat has
// succeeded is then described as a member, and keeps its group from being reset or deleted.
func (f *Registry) awaitCoordinators(ctx context.Context, consumers []remoting.ConsumerData) {
	ctx, cancel := context.WithTimeout(ctx, coordinatorWait)
	defer cancel()
	for _, consumer := range consumers {
		shard, _ := f.slots.shardsOf(consumer.Group)
		f.lists.of(shard).AwaitFollower(ctx)
	}
}

// notifyChanges notifies the members of groups that changed.
func (f *Registry) notifyChanges(changes []groupChange) {
	for _, t := range changes {
		f.notices.notify(t)
	}
}

// notify notifies a group's members, except on brokers where notifications are disabled.
func (f *Registry) notify(t groupChange) {
	configs := route.GroupConfigs(f.service.Image(), t.group)
	t.members = slices.DeleteFunc(t.members, func(s Session) bool {
		notify, _ := controller.ConfigOn(configs, controller.MembersNotify, f.brokerOf(s))
		return notify == "false"
	})
	notifyMembers([]groupChange{t})
}

// brokerOf returns the name of the broker to which a client is connected, or "" if its port is not dedicated to a
// broker.
func (f *Registry) brokerOf(s Session) string {
	shard, ok := f.service.Image().Shard(f.shardOf(s.ListenerName()))
	if !ok {
		return ""
	}
	return shard.Name
}

// Unregister removes a client from a producer group and a consumer group (code 35). Empty names are ignored.
func (f *Registry) Unregister(s Session, producers, consumers string) {
	f.notifyChanges(f.leave(s, producers, consumers))
}

// MaxClientID limits the length of a client id, which consists of address, instance and unit.
const MaxClientID = 1024

// maxHeartbeatBytes limits the state stored per client: names, topics and expressions.
const maxHeartbeatBytes = 256 << 10

func checkHeartbeat(beat *remoting.Heartbeat) error {
	switch {
	case beat.ClientID == "" || len(beat.ClientID) > MaxClientID:
		return fault.New(fault.Invalid, "heartbeat with a client id of %d bytes", len(beat.ClientID))
	case len(beat.Producers) > maxGroupsPerClient || len(beat.Consumers) > maxGroupsPerClient:
		return fault.New(fault.Invalid,
			"heartbeat of %q names %d producer and %d consumer groups, the limit is %d",
			beat.ClientID, len(beat.Producers), len(beat.Consumers), maxGroupsPerClient)
	}
	size := 0
	for _, producer := range beat.Producers {
		size += len(producer.Group)
	}
	for _, consumer := range beat.Consumers {
		if err := route.CheckGroup(consumer.Group); err != nil {
			return err
		}
		for _, sub := range consumer.Subscriptions {
			size += len(sub.Topic) + len(sub.Expression) + len(sub.ExpressionType)
		}
	}
	if size > maxHeartbeatBytes {
		return fault.New(fault.Invalid,
			"heartbeat of %q names groups and subscriptions of %d bytes, the limit is %d",
			beat.ClientID, size, maxHeartbeatBytes)
	}
	return nil
}

// ToRegister returns the requirements of a heartbeat: its consumers' groups and topics.
func (f *Registry) ToRegister(beat *remoting.Heartbeat) (needed []access.Requirement) {
	img := f.service.Image()
	for _, c := range beat.Consumers {
		needed = append(needed, access.OnGroup(image.Read, c.Group))
		for _, s := range c.Subscriptions {
			needed = append(needed, access.OnTopic(image.Read, f.service.Router.Resolve(img, s.Topic)))
		}
	}
	return needed
}
