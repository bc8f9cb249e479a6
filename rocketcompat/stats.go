package rocketcompat

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Queue and group statistics for tools. As in Apache RocketMQ, each broker reports its own queues, and tools query all
// brokers.

// topicStats serves GET_TOPIC_STATS_INFO (class AdminBrokerProcessor, like the other requests in this file): the offset
// ranges of a topic's queues and its produce rate.
func topicStats(r *request) *remoting.Command {
	fields := r.Reader()
	topic := fields.String("topic")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	f, img := r.front, r.front.cluster.Image()
	t, err := f.topic(img, topic)
	if err != nil {
		return r.failure(err)
	}
	s, store, err := f.led(img, r.endpoint(), "")
	if err != nil {
		return r.failure(err)
	}
	table := map[remoting.MessageQueue]remoting.TopicOffset{}
	queuesOn(t, s, topic, func(name remoting.MessageQueue, q message.Queue) {
		if b, err := store.Bounds(q); err == nil {
			table[name] = remoting.TopicOffset{
				Min: int64(b.Start), Max: int64(b.Stable), LastUpdate: storeTime(store, q, b.Stable-1),
			}
		}
	})
	return r.body(remoting.AppendTopicStats(nil, table, f.traffic.perSecond(flow{shard: s.ID, topic: t.ID})), nil)
}

// earliestTime serves GET_EARLIEST_MSG_STORETIME: the store time of a queue's first retained message, in ms, or -1 if
// it is empty.
func earliestTime(r *request) *remoting.Command {
	fields := r.Reader()
	q := r.queue(fields)
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	at, err := r.front.find(r.front.cluster.Image(), q.Endpoint, q.Topic, q.Broker, q.QueueID)
	if err != nil {
		return r.failure(err)
	}
	b, err := at.store.Bounds(at.queue)
	if err != nil {
		return r.failure(err)
	}
	first := int64(-1)
	if b.Start < b.Stable {
		first = storeTime(at.store, at.queue, b.Start)
	}
	return r.ok().IntField("timestamp", first)
}

// consumeStats serves GET_CONSUME_STATS: a group's progress in the topics where it has committed offsets or, if topics
// are named, in those, even without offsets. While the group has members, topics to which they do not subscribe are
// omitted unless they are in topicList.
func consumeStats(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	group := fields.String("consumerGroup")
	topics, list := splitNames(fields.OptionalString("topic"), ";"), splitNames(fields.OptionalString("topicList"), ";")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	table, perSecond, err := r.front.consumeStats(ctx, r.endpoint(), group, append(topics, list...), len(list) > 0)
	return r.body(remoting.AppendConsumeStats(nil, table, perSecond), err)
}

// consumeStats returns a group's offsets and its consume rate in messages per second. If all is set, topics to which no
// member subscribes are included.
func (f *Front) consumeStats(
	ctx context.Context, endpoint Endpoint, group string, names []string, all bool,
) (map[remoting.MessageQueue]remoting.ConsumeOffset, float64, error) {
	if err := checkGroup(group); err != nil {
		return nil, 0, err
	}
	img := f.cluster.Image()
	s, store, err := f.led(img, endpoint, "")
	if err != nil {
		return nil, 0, err
	}
	offsets, err := f.groupOffsets(ctx, group)
	if err != nil {
		return nil, 0, err
	}
	perSecond := 0.0
	table := map[remoting.MessageQueue]remoting.ConsumeOffset{}
	wanted := f.clients.topicsOf(group)
	if names == nil {
		for _, t := range topicsWith(img, offsets) {
			if name, ok := f.nameOn(t, s); ok {
				names = append(names, name)
			}
		}
	}
	for _, name := range names {
		t, ok := f.resolve(img, name)
		if !ok || len(wanted) > 0 && !wanted[name] && !all {
			continue
		}
		perSecond += f.traffic.perSecond(flow{shard: s.ID, topic: t.ID, group: group})
		queuesOn(t, s, name, func(mq remoting.MessageQueue, q message.Queue) {
			b, err := store.Bounds(q)
			if err != nil {
				return
			}
			at := offsets[q]
			table[mq] = remoting.ConsumeOffset{
				Broker: int64(b.Stable), Consumer: at, Pull: at, LastTime: storeTime(store, q, message.Offset(at)-1),
			}
		})
	}
	return table, perSecond, nil
}

// brokerConsumeStats serves GET_BROKER_CONSUME_STATS: the progress of all groups in a broker's queues, optionally only
// for ordered topics.
func brokerConsumeStats(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	ordered := fields.OptionalBool("isOrder", false)
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	f, img, endpoint := r.front, r.front.cluster.Image(), r.endpoint()
	out := remoting.BrokerConsumeStats{Groups: map[string][]remoting.ConsumeTable{}}
	s, _, err := f.led(img, endpoint, "")
	if err != nil {
		return r.failure(err)
	}
	out.Address, _ = f.address(img, endpoint, f.cluster.NodeID(), s.ID)
	for group := range f.groupsWithOffsets(img) {
		if checkGroup(group) != nil {
			continue // not a valid group name in RocketMQ
		}
		topics, err := f.topicsOfGroup(ctx, group)
		if err != nil {
			return r.failure(err)
		}
		for _, topic := range topics {
			t, ok := img.Resolve(topic)
			if !ok || ordered && !shapeOf(t, s).order {
				continue
			}
			table, perSecond, err := f.consumeStats(ctx, endpoint, group, []string{topic}, false)
			if err != nil {
				return r.failure(err)
			}
			if len(table) == 0 {
				continue
			}
			for _, at := range table {
				out.Lag += at.Broker - at.Consumer
			}
			out.Groups[group] = append(out.Groups[group], remoting.ConsumeTable{Offsets: table, PerSecond: perSecond})
		}
	}
	return r.body(remoting.AppendBrokerConsumeStats(nil, &out), nil)
}

// groupsWithOffsets returns the groups that have committed offsets on this node's replicas.
func (f *Front) groupsWithOffsets(img *image.Image) map[string]bool {
	groups := map[string]bool{}
	for shard := range img.Shards() {
		if store, ok := f.cluster.Store(shard.ID); ok {
			for _, group := range store.Groups() {
				groups[group] = true
			}
		}
	}
	return groups
}

// groupsOfTopic serves QUERY_TOPIC_CONSUME_BY_WHO.
func groupsOfTopic(_ context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	topic := fields.String("topic")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	groups, err := r.front.groupsOfTopic(topic)
	if groups == nil {
		groups = []string{}
	}
	return r.body(remoting.EncodeBody(remoting.GroupList{Groups: groups}), err)
}

// groupsOfTopic lists the groups that have members subscribed to a topic, or committed offsets in it.
func (f *Front) groupsOfTopic(topic string) ([]string, error) {
	img := f.cluster.Image()
	t, err := f.topic(img, topic)
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for _, group := range f.clients.groups() {
		if f.clients.topicsOf(group)[topic] {
			names[group] = true
		}
	}
	for s := range img.Shards() {
		store, ok := f.cluster.Store(s.ID)
		if !ok {
			continue
		}
		for _, group := range store.Groups() {
			for _, p := range store.GroupOffsets(group) {
				if image.UUID(p.Queue.Topic) == t.ID {
					names[group] = true
					break
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(names)), nil
}

// topicsOfGroup serves QUERY_TOPICS_BY_CONSUMER.
func topicsOfGroup(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	group := fields.String("group")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	topics, err := r.front.topicsOfGroup(ctx, group)
	return r.body(remoting.EncodeTopicList(topics, ""), err)
}

// topicsOfGroup lists the topics that a group reads.
func (f *Front) topicsOfGroup(ctx context.Context, group string) ([]string, error) {
	if err := checkGroup(group); err != nil {
		return nil, err
	}
	offsets, err := f.groupOffsets(ctx, group)
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	maps.Copy(names, f.clients.topicsOf(group))
	for _, t := range topicsWith(f.cluster.Image(), offsets) {
		if name, ok := t.RocketMQName(); ok {
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names)), nil
}

// timeSpans serves QUERY_CONSUME_TIME_SPAN: the store times of each queue's first and last message, and a group's lag
// in time.
func timeSpans(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	topic, group := fields.String("topic"), fields.String("group")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	f, img := r.front, r.front.cluster.Image()
	t, err := f.topic(img, topic)
	if err != nil {
		return r.failure(err)
	}
	if err := checkGroup(group); err != nil {
		return r.failure(err)
	}
	s, store, err := f.led(img, r.endpoint(), "")
	if err != nil {
		return r.failure(err)
	}
	offsets, err := f.groupOffsets(ctx, group)
	if err != nil {
		return r.failure(err)
	}
	spans := []remoting.TimeSpan{}
	queuesOn(t, s, topic, func(name remoting.MessageQueue, q message.Queue) {
		b, err := store.Bounds(q)
		if err != nil {
			return
		}
		span := remoting.TimeSpan{Queue: name, Min: storeTime(store, q, b.Start), Max: storeTime(store, q, b.Stable-1)}
		at := message.Offset(offsets[q])
		if span.Consumed = storeTime(store, q, at-1); at <= b.Start {
			span.Consumed = span.Min
		}
		if at < b.Stable {
			span.Delay = max(f.now().UnixMilli()-storeTime(store, q, max(at, b.Start)), 0)
		}
		spans = append(spans, span)
	})
	return r.body(remoting.EncodeBody(remoting.TimeSpans{Spans: spans}), nil)
}

// queuesOn visits a topic's queues on a shard. name is the client's name for the topic.
func queuesOn(t *image.Topic, s *image.Shard, name string, visit func(remoting.MessageQueue, message.Queue)) {
	if !controller.ServedOn(t, s) {
		return
	}
	for id, number := range t.OnShard(s.ID) {
		visit(remoting.MessageQueue{Broker: s.Name, QueueID: int32(id), Topic: name},
			message.Queue{Topic: message.TopicID(t.ID), Number: number})
	}
}

// storeTime returns the store time of the message at an offset, in ms, or 0 if there is none.
func storeTime(store *rocketcore.Store, q message.Queue, offset message.Offset) int64 {
	if offset < 0 {
		return 0
	}
	got, err := store.Read(q, offset, rocketcore.ReadOptions{MaxBytes: 1, MinOne: true, MaxBatches: 1})
	if err != nil || len(got.Batches) == 0 {
		return 0
	}
	return got.Batches[0].Time
}

// groupOffsets returns a group's committed offsets, including every commit made before the call.
func (f *Front) groupOffsets(ctx context.Context, group string) (map[message.Queue]int64, error) {
	store, err := f.offsetsOf(group)
	if err != nil {
		return nil, err
	}
	return store.all(ctx, group)
}

// topicsWith returns the topics of the given queues, sorted by name and excluding deleted topics.
func topicsWith(img *image.Image, offsets map[message.Queue]int64) []*image.Topic {
	found := map[string]*image.Topic{}
	for q := range offsets {
		if t, ok := img.TopicByID(image.UUID(q.Topic)); ok {
			found[t.Name] = t
		}
	}
	list := make([]*image.Topic, 0, len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		list = append(list, found[name])
	}
	return list
}

// splitNames splits a list of names and drops the empty ones.
func splitNames(list, separator string) []string {
	var names []string
	for name := range strings.SplitSeq(list, separator) {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return names
}
