package rocketcompat

import (
	"context"
	"errors"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// deleteTopic serves DELETE_TOPIC_IN_BROKER: it deletes a topic and its messages on the target broker. The topic itself
// is deleted when no broker has it. An unknown topic is not an error, because tools repeat the request to all brokers
// if one of them did not respond.
func deleteTopic(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	name := fields.String("topic")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	if name == "" {
		return r.failure(reject(remoting.InvalidParameter, "the topic name is missing"))
	}
	f, img := r.front, r.front.cluster.Image()
	if _, own := f.builtinTopic(img, name); own || closedTopics[name] || name == templateTopic {
		return r.failure(reject(remoting.InvalidParameter, "topic %q is a system topic and cannot be deleted", name))
	}
	topic, ok := img.Resolve(name)
	if !ok {
		return r.ok()
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	s, broker := f.addressed(img, r.endpoint()), ""
	if s != nil {
		broker = s.Name
	}
	if err := controller.DeleteTopic(ctx, f.cluster, topic.Name, broker); err != nil &&
		!errors.Is(err, controller.ErrUnknownTopic) {
		return r.failure(err)
	}
	if _, left := f.cluster.Image().TopicByID(topic.ID); !left || s == nil {
		return r.ok()
	}
	return r.done(f.empty(ctx, topic, s))
}

// empty deletes a topic's messages on a broker.
func (f *Front) empty(ctx context.Context, t *image.Topic, s *image.Shard) error {
	store, err := f.storeOf(f.cluster.Image(), s)
	if err != nil {
		return err
	}
	var all []rocketcore.TrimRequest
	for _, number := range t.OnShard(s.ID) {
		q := message.Queue{Topic: message.TopicID(t.ID), Number: number}
		if b, err := store.Bounds(q); err == nil {
			all = append(all, rocketcore.TrimRequest{Queue: q, To: b.End})
		}
	}
	for _, trimmed := range store.TrimAll(ctx, all) {
		if trimmed.Err != nil && !errors.Is(trimmed.Err, rocketcore.ErrUnknownQueue) {
			return trimmed.Err
		}
	}
	return nil
}

// ofDeletion returns the target broker of a deletion, whose leader deletes the messages. While older nodes are running,
// per-broker deletion is unavailable, and this node reports the error itself.
func ofDeletion(r *request) (Endpoint, string) {
	endpoint, broker := named(r)
	if !r.front.perBrokerServed() {
		endpoint.Shard = image.NoShard
	}
	return endpoint, broker
}

// trimQueue serves DUOLOG_TRIM_QUEUE: it deletes a queue's messages before an offset and responds with the new start
// offset.
func trimQueue(ctx context.Context, r *request) *remoting.Command {
	h := r.Reader()
	broker, topic, queue, to := h.OptionalString("bname"), h.String("topic"), h.Int32("queueId"), h.Int64("offset")
	if err := h.Err(); err != nil {
		return r.failure(err)
	}
	at, err := r.front.find(r.front.cluster.Image(), r.endpoint(), topic, broker, queue)
	if err != nil {
		return r.failure(err)
	}
	trimmed := at.store.TrimAll(ctx, []rocketcore.TrimRequest{{Queue: at.queue, To: message.Offset(to)}})[0]
	if trimmed.Err != nil {
		return r.failure(trimmed.Err)
	}
	return r.ok().IntField("offset", int64(trimmed.Start))
}
