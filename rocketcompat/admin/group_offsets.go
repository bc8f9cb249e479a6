package admin

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/route"
)

// CorrectionOffsets serves QUERY_CORRECTION_OFFSET: for each queue id, the lowest offset of all groups in a topic,
// except the filtered groups. If a comparison group is given, the result is that group's offset, or math.MaxInt64 where
// it is ahead of other groups.
func CorrectionOffsets(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	topic := fields.String("topic")
	compare := strings.TrimSpace(fields.OptionalString("compareGroup"))
	except, f := splitNames(fields.OptionalString("filterGroups"), ","), r.Node
	t, unknown := r.Topic(f.Image(), topic)
	s, _, err := r.Led("")
	if err := cmp.Or(fields.Err(), unknown, err); err != nil {
		return r.Fail(err)
	}
	slices.Sort(except)
	lowest := map[int32]int64{}
	for _, group := range groupsOfTopic(r, t, topic) {
		if _, filtered := slices.BinarySearch(except, group); filtered {
			continue
		}
		if err := eachOffset(ctx, f, t, s, group, func(id int32, at int64) {
			if low, ok := lowest[id]; !ok || at < low {
				lowest[id] = at
			}
		}); err != nil {
			return r.Fail(err)
		}
	}
	if compare != "" {
		err = eachOffset(ctx, f, t, s, compare, func(id int32, at int64) {
			if low, ok := lowest[id]; ok && at > low {
				at = math.MaxInt64
			}
			lowest[id] = at
		})
	}
	return r.WithBody(remoting.EncodeBody(remoting.CorrectionOffsets{Offsets: lowest}), err)
}

// eachOffset visits the offsets that a group has committed in a topic's queues on a shard.
func eachOffset(
	ctx context.Context, f *handler.Node, t *image.Topic, s *image.Shard, group string, visit func(id int32, at int64),
) error {
	offsets, err := groupOffsets(ctx, f, group)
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

// CloneOffsets serves CLONE_GROUP_OFFSET: it copies one group's offsets to another on the target broker, for one topic
// or for all that the user may describe.
func CloneOffsets(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	from := fields.String("srcGroup")
	to := fields.String("destGroup")
	topic := fields.OptionalString("topic")
	if err := cmp.Or(fields.Err(), route.CheckGroup(from), route.CheckGroup(to)); err != nil {
		return r.Fail(err)
	}
	f, img := r.Node, r.Node.Image()
	only := image.UUID{}
	if topic != "" {
		t, err := r.Topic(img, topic)
		if err != nil {
			return r.Fail(err)
		}
		only = t.ID
	}
	offsets, err := groupOffsets(ctx, f, from)
	if err != nil {
		return r.Fail(err)
	}
	maps.DeleteFunc(offsets, func(q message.Queue, _ int64) bool {
		return topic != "" && image.UUID(q.Topic) != only || !isOn(img, q, addressed(f, img, r.Caller.Endpoint))
	})
	if err := authorizeClone(r, img, offsets); err != nil {
		return r.Fail(err)
	}
	if len(offsets) == 0 {
		return r.OK()
	}
	store, err := f.Offsets.Of(to)
	if err != nil {
		return r.Fail(err)
	}
	return r.Done(store.Set(ctx, to, offsets))
}

// authorizeClone removes the offsets of hidden and deleted topics, and requires Read on the other topics. Offsets in
// another group's retry topic are of no use to the destination, so they are removed instead of failing the request.
func authorizeClone(r *handler.Request, img *image.Image, offsets map[message.Queue]int64) error {
	view, cloned := r.View(), map[image.UUID]bool{}
	for _, t := range topicsWith(img, offsets) {
		if view.HidesTopic(t.Name) || image.GroupTopic(t.Name) && !view.AllowsTopic(image.Read, t.Name) {
			continue
		}
		if err := r.Node.Guard.AuthorizeFound(&r.Caller, image.Read, t.Name); err != nil {
			return err
		}
		cloned[t.ID] = true
	}
	maps.DeleteFunc(offsets, func(q message.Queue, _ int64) bool { return !cloned[image.UUID(q.Topic)] })
	return nil
}

// isOn reports whether a queue is on a broker; nil matches any broker. A queue of a deleted topic matches every broker.
func isOn(img *image.Image, q message.Queue, s *image.Shard) bool {
	t, ok := img.TopicByID(image.UUID(q.Topic))
	return !ok || s == nil || route.IsHome(t, s, q)
}

// AllOffsets serves GET_ALL_CONSUMER_OFFSET: the offsets of every group in this broker's queues, by topic@group and
// queue id.
func AllOffsets(ctx context.Context, r *handler.Request) *remoting.Command {
	return allOffsets(ctx, r, r.View())
}

func allOffsets(ctx context.Context, r *handler.Request, view *access.View) *remoting.Command {
	f, img := r.Node, r.Node.Image()
	s, _, err := f.Router.Led(img, r.Caller.Endpoint, "")
	if err != nil {
		return r.Fail(err)
	}
	table := map[string]map[int32]int64{}
	groups := groupsWithOffsets(f, img)
	for _, group := range groupNames(f, img, "") { // their offsets may be on shards that have no replica on this node
		groups[group] = true
	}
	for group := range groups {
		if view.HidesGroup(group) {
			continue
		}
		offsets, err := groupOffsets(ctx, f, group)
		if err != nil {
			return r.Fail(err)
		}
		for q, offset := range offsets {
			at, ok := route.Locate(img, q)
			t := at.Topic
			if !ok || at.Home().ID != s.ID {
				continue
			}
			name, ok := f.Router.NameOn(t, s)
			if !ok || view.HidesTopic(name) {
				continue
			}
			key := name + "@" + group
			if table[key] == nil {
				table[key] = map[int32]int64{}
			}
			table[key][at.LocalID()] = offset
		}
	}
	return r.WithBody(remoting.EncodeBody(remoting.OffsetTable{Offsets: table}), nil)
}
