package rocketcompat

import (
	"context"
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/remoting"
)

// maxGroupsPerClient bounds the groups that one heartbeat may name; real clients name a handful.
const maxGroupsPerClient = 1000

// heartbeat serves HEART_BEAT (class ClientManageProcessor). The version in the answer's header is what clients remember
// of the broker. The fields announce heartbeats of version 2, in which a client leaves its subscriptions out as long as the
// answer does not ask for them.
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

// Heartbeat takes in a client's groups and subscriptions (code 34), tells the members of groups that changed, and creates
// the retry topics that consumers are about to look for, whether or not clients may create topics. That a retry topic
// could not be created is logged and no failure: the next heartbeat tries again.
//
// It returns whether the client should send its subscriptions with the next heartbeat: it left them out of this one, as
// clients of version 2 do while nothing changes, but here they are not known.
func (f *Front) Heartbeat(ctx context.Context, s Session, info ClientInfo, beat *remoting.Heartbeat) (again bool, err error) {
	if err := checkHeartbeat(beat); err != nil {
		return false, err
	}
	img := f.cluster.Image()
	beat.Consumers = slices.DeleteFunc(beat.Consumers, func(c remoting.ConsumerData) bool { return !f.groupServed(img, c.Group) })
	info.ID = beat.ClientID
	told, again := f.clients.heartbeat(s, info, beat)
	f.tell(told)
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	for _, consumer := range beat.Consumers {
		settings := groupSettings(f.cluster.Image(), consumer.Group, f.brokerOf(s))
		if _, err := f.ensureGroupTopic(ctx, retryTopic(consumer.Group), settings.RetryQueues); err != nil {
			f.log.Warn("the retry topic of a group could not be created", "group", consumer.Group, "reason", err)
		}
	}
	return again, nil
}

// tell notifies the members of groups that changed.
func (f *Front) tell(told []changed) {
	for _, t := range told {
		f.notices.tell(t)
	}
}

// notify tells the members of a group that want to be told.
func (f *Front) notify(t changed) {
	configs := groupConfigs(f.cluster.Image(), t.group)
	t.members = slices.DeleteFunc(t.members, func(s Session) bool {
		notify, _ := controller.ConfigOn(configs, controller.MembersNotify, f.brokerOf(s))
		return notify == "false"
	})
	tell([]changed{t})
}

// brokerOf is the name of the broker to which a client is connected; "" if its port is no broker's own.
func (f *Front) brokerOf(s Session) string {
	shard, ok := f.cluster.Image().Shard(f.shardOf(s.ListenerName()))
	if !ok {
		return ""
	}
	return shard.Name
}

// maxClientID bounds a client's name for itself: address, instance and unit.
const maxClientID = 1024

// maxHeartbeatBytes bounds what is kept of one client: names, topics and expressions.
const maxHeartbeatBytes = 256 << 10

func checkHeartbeat(beat *remoting.Heartbeat) error {
	switch {
	case beat.ClientID == "" || len(beat.ClientID) > maxClientID:
		return refuse(remoting.InvalidParameter, "heartbeat with a client id of %d bytes", len(beat.ClientID))
	case len(beat.Producers) > maxGroupsPerClient || len(beat.Consumers) > maxGroupsPerClient:
		return refuse(remoting.InvalidParameter, "heartbeat of %q names %d producer and %d consumer groups, the limit is %d",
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
		return refuse(remoting.InvalidParameter, "heartbeat of %q names groups and subscriptions of %d bytes, the limit is %d",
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

// Unregister takes a client out of a producer and a consumer group (code 35); empty names mean none.
func (f *Front) Unregister(s Session, producers, consumers string) {
	f.tell(f.clients.leave(s, producers, consumers))
}

// Gone forgets a client whose connection has ended, and tells the members of its groups at once.
func (f *Front) Gone(s Session) { f.tell(f.clients.gone(s)) }
