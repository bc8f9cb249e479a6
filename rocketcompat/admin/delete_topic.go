package admin

import (
	"cmp"
	"context"
	"errors"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// DeleteTopic serves DELETE_TOPIC_IN_BROKER: it deletes a topic and its messages on the target broker. The topic itself
// is deleted when no broker has it. An unknown topic is not an error, because tools repeat the request to all brokers
// if one of them did not respond.
func DeleteTopic(ctx context.Context, r *handler.Request) error {
	fields := r.Reader()
	name := fields.String("topic")
	if err := fields.Err(); err != nil {
		return err
	}
	if name == "" {
		return fault.New(fault.Invalid, "the topic name is missing")
	}
	f, img := r.Node, r.Node.Image()
	if _, own := f.Router.Builtin(img, name); own || produce.ClosedTopics[name] || name == route.TemplateTopic {
		return fault.New(fault.Invalid, "topic %q is a system topic and cannot be deleted", name)
	}
	topic, ok := img.Resolve(name)
	if !ok {
		return nil
	}
	ctx, cancel := f.WithMetadataWait(ctx)
	defer cancel()
	s, broker := addressed(f, img, r.Caller.Endpoint), ""
	if s != nil {
		broker = s.Name
	}
	if err := controller.DeleteTopic(ctx, f.Node, topic.Name, broker); err != nil &&
		!errors.Is(err, controller.ErrUnknownTopic) {
		return err
	}
	if _, left := f.Image().TopicByID(topic.ID); !left || s == nil || img.IsReadOnlyMirror(topic) {
		return nil
	}
	return empty(ctx, f, topic, s)
}

// empty deletes a topic's messages on a broker.
func empty(ctx context.Context, f *handler.Node, t *image.Topic, s *image.Shard) error {
	store, err := f.Router.StoreOf(f.Image(), s)
	if err != nil {
		return err
	}
	var all []rocketcore.TrimRequest
	for _, number := range t.OnBroker(s.ID) {
		q := message.Queue{Topic: message.TopicID(t.ID), Number: number}
		if t.MoveEpoch > 0 { // any shard may store the queue
			if err := f.Consume.Empty(ctx, q); err != nil && fault.KindOf(err) != fault.UnknownTopic {
				return err
			}
		} else if b, err := store.Bounds(q); err == nil {
			all = append(all, rocketcore.TrimRequest{Queue: q, To: b.End})
		}
	}
	for _, trimmed := range store.Queues().TrimAll(ctx, all) {
		if trimmed.Err != nil && !errors.Is(trimmed.Err, rocketcore.ErrUnknownQueue) {
			return trimmed.Err
		}
	}
	return nil
}

// OfDeletion returns the target broker of a deletion, whose leader deletes the messages. While older nodes are running,
// per-broker deletion is unavailable, and this node reports the error itself.
func OfDeletion(r *handler.Request) (route.Endpoint, string) {
	endpoint, broker := handler.Named(r)
	if !controller.PerBroker(r.Node.Image()) {
		endpoint.Shard = image.NoShard
	}
	return endpoint, broker
}

// TrimQueue serves DUOLOG_TRIM_QUEUE: it deletes a queue's messages before an offset and responds with the new start
// offset.
func TrimQueue(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	broker := h.OptionalString("bname")
	topic := h.String("topic")
	queue := h.Int32("queueId")
	to := h.Int64("offset")
	at, err := r.Node.Router.Find(r.Node.Image(), new(r.Ref(topic, broker, queue)))
	if err := cmp.Or(h.Err(), err); err != nil {
		return r.Fail(err)
	}
	if r.Node.Image().IsReadOnlyMirror(at.Topic) {
		return r.Fail(rocketcore.ErrReadOnly)
	}
	trimmed := at.Store.Queues().TrimAll(ctx, []rocketcore.TrimRequest{{Queue: at.Queue, To: message.Offset(to)}})[0]
	return r.WithOffset(int64(trimmed.Start), at.Explain(trimmed.Err))
}
