package rocketcompat

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/message"
)

// correctionOffsets serves QUERY_CORRECTION_OFFSET: for each queue id, the lowest offset of all groups in a topic,
// except the filtered groups. If a comparison group is given, the result is that group's offset, or math.MaxInt64 where
// it is ahead of other groups.
func correctionOffsets(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	topic, compare := fields.String("topic"), strings.TrimSpace(fields.OptionalString("compareGroup"))
	except := splitNames(fields.OptionalString("filterGroups"), ",")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	f, img := r.front, r.front.cluster.Image()
	t, err := f.topic(img, topic)
	if err != nil {
		return r.failure(err)
	}
	s, _, err := f.led(img, r.endpoint(), "")
	if err != nil {
		return r.failure(err)
	}
	groups, err := f.groupsOfTopic(topic)
	if err != nil {
		return r.failure(err)
	}
	lowest := map[int32]int64{}
	for _, group := range groups {
		if slices.Contains(except, group) {
			continue
		}
		if err := f.eachOffset(ctx, t, s, group, func(id int32, at int64) {
			if low, ok := lowest[id]; !ok || at < low {
				lowest[id] = at
			}
		}); err != nil {
			return r.failure(err)
		}
	}
	if compare != "" {
		err = f.eachOffset(ctx, t, s, compare, func(id int32, at int64) {
			if low, ok := lowest[id]; ok && at > low {
				at = math.MaxInt64
			}
			lowest[id] = at
		})
	}
	return r.body(remoting.EncodeBody(remoting.CorrectionOffsets{Offsets: lowest}), err)
}

// eachOffset visits the offsets that a group has committed in a topic's queues on a shard.
func (f *Front) eachOffset(
	ctx context.Context, t *image.Topic, s *image.Shard, group string, visit func(id int32, at int64),
) error {
	offsets, err := f.groupOffsets(ctx, group)
	if err != nil {
		return err
	}
	queuesOn(t, s, t.Name, func(name remoting.MessageQueue, q message.Queue) {
		if at, ok := offsets[q]; ok {
			visit(name.QueueID, at)
		}
	})
	return nil
}

// cloneOffsets serves CLONE_GROUP_OFFSET: it copies one group's offsets to another on the target broker, for one topic
// or for all.
func cloneOffsets(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	from, to, topic := fields.String("srcGroup"), fields.String("destGroup"), fields.OptionalString("topic")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	if err := cmp.Or(checkGroup(from), checkGroup(to)); err != nil {
		return r.failure(err)
	}
	f, img := r.front, r.front.cluster.Image()
	only := image.UUID{}
	if topic != "" {
		t, err := f.topic(img, topic)
		if err != nil {
			return r.failure(err)
		}
		only = t.ID
	}
	offsets, err := f.groupOffsets(ctx, from)
	if err != nil {
		return r.failure(err)
	}
	maps.DeleteFunc(offsets, func(q message.Queue, _ int64) bool {
		return topic != "" && image.UUID(q.Topic) != only || !isOn(img, q, f.addressed(img, r.endpoint()))
	})
	if len(offsets) == 0 {
		return r.ok()
	}
	store, err := f.offsetsOf(to)
	if err != nil {
		return r.failure(err)
	}
	return r.done(store.set(ctx, to, offsets))
}

// isOn reports whether a queue is on a broker; nil matches any broker. A queue of a deleted topic matches every broker.
func isOn(img *image.Image, q message.Queue, s *image.Shard) bool {
	t, ok := img.TopicByID(image.UUID(q.Topic))
	return !ok || s == nil || slices.Contains(t.OnShard(s.ID), q.Number)
}

// allOffsets serves GET_ALL_CONSUMER_OFFSET: the offsets of every group in this broker's queues, by topic@group and
// queue id.
func allOffsets(ctx context.Context, r *request) *remoting.Command {
	f, img := r.front, r.front.cluster.Image()
	s, _, err := f.led(img, r.endpoint(), "")
	if err != nil {
		return r.failure(err)
	}
	table := map[string]map[int32]int64{}
	groups := map[string]bool{}
	maps.Copy(groups, f.groupsWithOffsets(img))
	for _, group := range f.groupNames(img, "") { // their offsets may be on shards that have no replica on this node
		groups[group] = true
	}
	for group := range groups {
		offsets, err := f.groupOffsets(ctx, group)
		if err != nil {
			return r.failure(err)
		}
		for q, offset := range offsets {
			t, ok := img.TopicByID(image.UUID(q.Topic))
			if !ok || int(q.Number) >= len(t.Queues) || t.Queues[q.Number].Shard != s.ID {
				continue
			}
			name, ok := f.nameOn(t, s)
			if !ok {
				continue
			}
			key := name + "@" + group
			if table[key] == nil {
				table[key] = map[int32]int64{}
			}
			table[key][t.Queues[q.Number].LocalID] = offset
		}
	}
	return r.body(remoting.EncodeBody(remoting.OffsetTable{Offsets: table}), nil)
}
