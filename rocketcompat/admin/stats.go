package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/lag"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/traffic"
)

// Queue and group statistics for tools. As in Apache RocketMQ, each broker reports its own queues, and tools query all
// brokers.

// TopicStats serves GET_TOPIC_STATS_INFO (class AdminBrokerProcessor, like the other requests in this file): the offset
// ranges of a topic's queues and its produce rate.
func TopicStats(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	f, topic := r.Node, fields.String("topic")
	t, unknown := r.Topic(f.Image(), topic)
	s, _, err := r.Led("")
	if err := cmp.Or(fields.Err(), unknown, err); err != nil {
		return r.Fail(err)
	}
	table := map[remoting.MessageQueue]remoting.TopicOffset{}
	err = withBounds(ctx, f, t, s, topic, func(name remoting.MessageQueue, q message.Queue, b rocketcore.Bounds) {
		table[name] = remoting.TopicOffset{
			Min: int64(b.Start), Max: int64(b.Stable), LastUpdate: f.Consume.StoreTime(ctx, q, b.Stable-1),
		}
	})
	return r.WithBody(remoting.AppendTopicStats(nil, table,
		f.Traffic.PerSecond(traffic.Flow{Shard: s.ID, Topic: t.ID})), err)
}

// EarliestTime serves GET_EARLIEST_MSG_STORETIME: the store time of a queue's first retained message, in ms, or -1 if
// it is empty.
func EarliestTime(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	at, err := r.Node.Router.Find(r.Node.Image(), new(r.Queue(fields)))
	if err := cmp.Or(fields.Err(), err); err != nil {
		return r.Fail(err)
	}
	b, err := at.Store.Bounds(at.Queue)
	if err != nil {
		return r.Fail(at.Explain(err))
	}
	first := int64(-1)
	if b.Start < b.Stable {
		first = r.Node.Consume.StoreTime(ctx, at.Queue, b.Start)
	}
	return r.OK().IntField("timestamp", first)
}

// ConsumeStats serves GET_CONSUME_STATS: a group's progress in the topics that it consumes or, if topics are named, in
// those. While the group has RocketMQ members, a named topic that it does not consume is omitted unless it is in
// topicList. Tools subtract the consumer offset from the broker offset, so these are the bounds of the group's lag.
func ConsumeStats(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	group := fields.String("consumerGroup")
	topics := splitNames(fields.OptionalString("topic"), ";")
	list := splitNames(fields.OptionalString("topicList"), ";")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	table, perSecond, err := consumeStats(ctx, r, group, append(topics, list...), len(list) > 0)
	return r.WithBody(remoting.AppendConsumeStats(nil, table, perSecond), err)
}

// consumeStats returns a group's offsets and its consume rate in messages per second. If all is set, topics that the
// group does not consume are included.
func consumeStats(
	ctx context.Context, r *handler.Request, group string, names []string, all bool,
) (map[remoting.MessageQueue]remoting.ConsumeOffset, float64, error) {
	f := r.Node
	img := r.Node.Image()
	view := r.View()
	s, _, err := r.Led("")
	if err := cmp.Or(route.CheckGroup(group), err); err != nil {
		return nil, 0, err
	}
	progress, err := progressOf(ctx, f, group)
	if err != nil {
		return nil, 0, err
	}
	perSecond := 0.0
	table := map[remoting.MessageQueue]remoting.ConsumeOffset{}
	wanted := f.Clients.TopicsOf(group)
	if names == nil {
		for _, t := range progress.sortedTopics() {
			if name, ok := f.Router.NameOn(t, s); ok {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) { // a repetition would read from each queue again
		t := f.Router.Resolve(img, name).Topic
		if t == nil || view.HidesTopic(name) {
			continue
		}
		if len(wanted) > 0 && !wanted[name] && progress.topics[t.ID] == nil && !all {
			continue
		}
		perSecond += f.Traffic.PerSecond(traffic.Flow{Shard: s.ID, Topic: t.ID, Group: group})
		err := progress.each(ctx, t, s, name, func(mq remoting.MessageQueue, q message.Queue, l *lag.Lag) {
			table[mq] = remoting.ConsumeOffset{
				Broker: int64(l.End), Consumer: int64(l.Next), Pull: int64(l.Next),
				LastTime: f.Consume.StoreTime(ctx, q, l.Offset-1),
			}
		})
		if err != nil {
			return nil, 0, err
		}
	}
	return table, perSecond, nil
}

// BrokerConsumeStats serves GET_BROKER_CONSUME_STATS: the progress of all groups in a broker's queues, optionally only
// for ordered topics.
func BrokerConsumeStats(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	ordered := fields.OptionalBool("isOrder", false)
	f := r.Node
	img := r.Node.Image()
	endpoint := r.Caller.Endpoint
	out := remoting.BrokerConsumeStats{Groups: map[string][]remoting.ConsumeTable{}}
	s, _, err := r.Led("")
	if err := cmp.Or(fields.Err(), err); err != nil {
		return r.Fail(err)
	}
	out.Address, _ = f.Router.Address(img, endpoint, f.ID(), s.ID)
	view := r.View()
	for group := range groupsWithOffsets(f, img) {
		if route.CheckGroup(group) != nil || view.HidesGroup(group) { // Kafka allows more group names
			continue
		}
		topics, err := topicsOfGroup(ctx, f, group)
		if err != nil {
			return r.Fail(err)
		}
		for _, topic := range topics {
			t, ok := img.Resolve(topic)
			if !ok || ordered && !route.ShapeOf(t, s).Order {
				continue
			}
			table, perSecond, err := consumeStats(ctx, r, group, []string{topic}, false)
			if err != nil {
				return r.Fail(err)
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
	return r.WithBody(remoting.AppendBrokerConsumeStats(nil, &out), nil)
}

// groupsWithOffsets returns the groups that have committed offsets on this node's replicas.
func groupsWithOffsets(f *handler.Node, img *image.Image) map[string]bool {
	groups := map[string]bool{}
	for shard := range img.Shards() {
		if store, ok := f.Store(shard.ID); ok {
			for _, group := range store.Offsets().Groups() {
				groups[group] = true
			}
		}
	}
	return groups
}

// GroupsOfTopic serves QUERY_TOPIC_CONSUME_BY_WHO.
func GroupsOfTopic(_ context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	topic := fields.String("topic")
	t, err := r.Topic(r.Node.Image(), topic)
	if err := cmp.Or(fields.Err(), err); err != nil {
		return r.Fail(err)
	}
	groups := append([]string{}, groupsOfTopic(r, t, topic)...) // never null
	return r.WithBody(remoting.EncodeBody(remoting.GroupList{Groups: groups}), nil)
}

// groupsOfTopic lists the visible groups that have members subscribed to a topic, or committed offsets in it.
func groupsOfTopic(r *handler.Request, t *image.Topic, topic string) []string {
	f, img := r.Node, r.Node.Image()
	names := map[string]bool{}
	for _, group := range f.Clients.Groups() {
		if f.Clients.TopicsOf(group)[topic] {
			names[group] = true
		}
	}
	inTopic := func(p rocketcore.CommittedOffset) bool { return image.UUID(p.Queue.Topic) == t.ID }
	for s := range img.Shards() {
		store, ok := f.Store(s.ID)
		if !ok {
			continue
		}
		for _, group := range store.Offsets().Groups() {
			if slices.ContainsFunc(store.Offsets().OfGroup(group), inTopic) {
				names[group] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(names)), r.View().HidesGroup)
}

// TopicsOfGroup serves QUERY_TOPICS_BY_CONSUMER.
func TopicsOfGroup(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	group := fields.String("group")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	topics, err := topicsOfGroup(ctx, r.Node, group)
	return r.WithBody(remoting.EncodeTopicList(slices.DeleteFunc(topics, r.View().HidesTopic), ""), err)
}

// topicsOfGroup lists the topics that a group reads.
func topicsOfGroup(ctx context.Context, f *handler.Node, group string) ([]string, error) {
	if group == "" { // duolog's tools also name Kafka groups, so any other name is valid
		return nil, route.CheckGroup(group)
	}
	offsets, err := groupOffsets(ctx, f, group)
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	maps.Copy(names, f.Clients.TopicsOf(group))
	for _, t := range topicsWith(f.Image(), offsets) {
		if name, ok := t.RocketMQName(); ok {
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names)), nil
}

// TimeSpans serves QUERY_CONSUME_TIME_SPAN: the store times of each queue's first and last message, and a group's lag
// in time.
func TimeSpans(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	f := r.Node
	topic := fields.String("topic")
	group := fields.String("group")
	t, unknown := r.Topic(f.Image(), topic)
	s, _, err := r.Led("")
	if err := cmp.Or(fields.Err(), unknown, route.CheckGroup(group), err); err != nil {
		return r.Fail(err)
	}
	progress, err := progressOf(ctx, f, group)
	if err != nil {
		return r.Fail(err)
	}
	lags := map[message.Queue]lag.Lag{}
	err = progress.each(ctx, t, s, topic, func(_ remoting.MessageQueue, q message.Queue, l *lag.Lag) { lags[q] = *l })
	if err != nil {
		return r.Fail(err)
	}
	spans := []remoting.TimeSpan{}
	err = withBounds(ctx, f, t, s, topic, func(name remoting.MessageQueue, q message.Queue, b rocketcore.Bounds) {
		span := remoting.TimeSpan{Queue: name, Min: f.Consume.StoreTime(ctx, q, b.Start),
			Max: f.Consume.StoreTime(ctx, q, b.Stable-1)}
		at := lags[q].Next
		span.Consumed = f.Consume.StoreTime(ctx, q, at-1)
		if at <= b.Start {
			span.Consumed = span.Min
		}
		span.Delay = lag.Age(lags[q].Since, f.Now().UnixMilli())
		spans = append(spans, span)
	})
	return r.WithBody(remoting.EncodeBody(remoting.TimeSpans{Spans: spans}), err)
}

// queuesOn visits a topic's queues on a broker. name is the client's name for the topic.
func queuesOn(t *image.Topic, s *image.Shard, name string, visit func(remoting.MessageQueue, message.Queue)) {
	if !controller.ServedOn(t, s) {
		return
	}
	for id, number := range t.OnBroker(s.ID) {
		visit(remoting.MessageQueue{Broker: s.Name, QueueID: int32(id), Topic: name},
			message.Queue{Topic: message.TopicID(t.ID), Number: number})
	}
}

// withBounds is queuesOn with the offset range of each queue, wherever it is stored. It omits queues that are not open
// yet. Any other failure is an error, because tools would take a missing queue for one without lag.
func withBounds(
	ctx context.Context, f *handler.Node, t *image.Topic, s *image.Shard, name string,
	visit func(remoting.MessageQueue, message.Queue, rocketcore.Bounds),
) (failed error) {
	queuesOn(t, s, name, func(mq remoting.MessageQueue, q message.Queue) {
		if failed != nil {
			return
		}
		if b, err := f.Consume.Bounds(ctx, q); err == nil {
			visit(mq, q, b)
		} else if fault.KindOf(err) != fault.UnknownTopic {
			failed = err
		}
	})
	return failed
}

// groupOffsets returns a group's committed offsets, including every commit made before the call.
func groupOffsets(ctx context.Context, f *handler.Node, group string) (map[message.Queue]int64, error) {
	store, err := f.Offsets.Of(group)
	if err != nil {
		return nil, err
	}
	return store.All(ctx, group)
}

// topicsWith returns the topics of the given queues, sorted by name and excluding deleted topics.
func topicsWith(img *image.Image, offsets map[message.Queue]int64) []*image.Topic {
	found := map[string]*image.Topic{}
	for q := range offsets {
		if t, ok := img.TopicByID(image.UUID(q.Topic)); ok {
			found[t.Name] = t
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b *image.Topic) int { return cmp.Compare(a.Name, b.Name) })
}

// splitNames splits a list of names and drops the empty ones.
func splitNames(list, separator string) []string {
	var names []string
	for name := range strings.SplitSeq(list, separator) {
		name = strings.TrimSpace(name)
		if name != "" {
			names = append(names, name)
		}
	}
	return names
}
