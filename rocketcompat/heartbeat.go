package rocketcompat

import (
	"context"
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/remoting"
)

// maxGroupsPerClient bounds the groups that one heartbeat may name; real clients name a handful.
const maxGroupsPerClient = 1000

// heartbeat serves HEART_BEAT (class ClientManageProcessor). Clients record the version in the response header as the
// broker's version. The response fields advertise version 2 heartbeats, in which a client omits its subscriptions until
// a response requests them.
func heartbeat(ctx context.Context, r *request) *remoting.Command {
	beat, err := remoting.DecodeHeartbeat(r.Body)
	if err != nil {
		return r.failure(err)
	}
	info := ClientInfo{Language: r.Language.String(), Version: r.Version, Principal: r.principal}
	s := r.front.session(r.conn)
	again, err := r.front.Heartbeat(ctx, s, info, &beat)
	if err != nil {
		return r.failure(err)
	}
	return r.ok().BoolField("IS_SUPPORT_HEART_BEAT_V2", true).BoolField("IS_SUB_CHANGE", again)
}

// Heartbeat registers a client's groups and subscriptions (code 34), notifies the members of changed groups, and
// creates the consumers' retry topics, even if topic auto-creation is disabled. Failure to create a retry topic is only
// logged; the next heartbeat tries again.
//
// It returns whether the client must send its subscriptions in the next heartbeat. That is the case if a version 2
// client omitted them as unchanged, but this node does not have them.
func (f *Front) Heartbeat(
	ctx context.Context, s Session, info ClientInfo, beat *remoting.Heartbeat,
) (again bool, err error) {
	if err := checkHeartbeat(beat); err != nil {
		return false, err
	}
	img := f.cluster.Image()
	beat.Consumers = slices.DeleteFunc(beat.Consumers, func(c remoting.ConsumerData) bool {
		return !f.groupServed(img, c.Group)
	})
	info.ID = beat.ClientID
	changes, again := f.clients.heartbeat(s, info, beat)
	f.notifyChanges(changes)
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	for _, consumer := range beat.Consumers {
		settings := groupSettings(f.cluster.Image(), consumer.Group, f.brokerOf(s))
		if _, err := f.ensureGroupTopic(ctx, retryTopic(consumer.Group), settings.RetryQueues); err != nil {
			f.log.Warn("failed to create retry topic", "group", consumer.Group, "reason", err)
		}
	}
	return again, nil
}

// notifyChanges notifies the members of groups that changed.
func (f *Front) notifyChanges(changes []groupChange) {
	for _, t := range changes {
		f.notices.notify(t)
	}
}

// notify notifies a group's members, except on brokers where notifications are disabled.
func (f *Front) notify(t groupChange) {
	configs := groupConfigs(f.cluster.Image(), t.group)
	t.members = slices.DeleteFunc(t.members, func(s Session) bool {
		notify, _ := controller.ConfigOn(configs, controller.MembersNotify, f.brokerOf(s))
		return notify == "false"
	})
	notifyMembers([]groupChange{t})
}

// brokerOf returns the name of the broker to which a client is connected, or "" if its port is not dedicated to a
// broker.
func (f *Front) brokerOf(s Session) string {
	shard, ok := f.cluster.Image().Shard(f.shardOf(s.ListenerName()))
	if !ok {
		return ""
	}
	return shard.Name
}

// maxClientID limits the length of a client id, which consists of address, instance and unit.
const maxClientID = 1024

// maxHeartbeatBytes limits the state stored per client: names, topics and expressions.
const maxHeartbeatBytes = 256 << 10

func checkHeartbeat(beat *remoting.Heartbeat) error {
	switch {
	case beat.ClientID == "" || len(beat.ClientID) > maxClientID:
		return reject(remoting.InvalidParameter, "heartbeat with a client id of %d bytes", len(beat.ClientID))
	case len(beat.Producers) > maxGroupsPerClient || len(beat.Consumers) > maxGroupsPerClient:
		return reject(remoting.InvalidParameter,
			"heartbeat of %q names %d producer and %d consumer groups, the limit is %d",
			beat.ClientID, len(beat.Producers), len(beat.Consumers), maxGroupsPerClient)
	}
	size := 0
	for _, producer := range beat.Producers {
		size += len(producer.Group)
	}
	for _, consumer := range beat.Consumers {
		if err := checkGroup(consumer.Group); err != nil {
			return err
		}
		for _, sub := range consumer.Subscriptions {
			size += len(sub.Topic) + len(sub.Expression) + len(sub.ExpressionType)
		}
	}
	if size > maxHeartbeatBytes {
		return reject(remoting.InvalidParameter,
			"heartbeat of %q names groups and subscriptions of %d bytes, the limit is %d",
			beat.ClientID, size, maxHeartbeatBytes)
	}
	return nil
}

// unregister serves UNREGISTER_CLIENT.
func unregister(r *request) *remoting.Command {
	fields := r.Reader()
	producers, consumers := fields.OptionalString("producerGroup"), fields.OptionalString("consumerGroup")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	s := r.front.session(r.conn)
	r.front.Unregister(s, producers, consumers)
	return r.ok()
}

// Unregister removes a client from a producer group and a consumer group (code 35). Empty names are ignored.
func (f *Front) Unregister(s Session, producers, consumers string) {
	f.notifyChanges(f.clients.leave(s, producers, consumers))
}

// Disconnected removes a client whose connection has closed, and immediately notifies the members of its groups.
func (f *Front) Disconnected(s Session) { f.notifyChanges(f.clients.removeSession(s)) }
