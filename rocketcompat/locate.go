package rocketcompat

import (
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// resolvedQueue is a queue with its topic, shard and store.
type resolvedQueue struct {
	topic *image.Topic
	shard *image.Shard
	store *rocketcore.Store
	queue message.Queue
}

// topic finds a topic by name or alias. The error suggests a similar name if there is one.
func (f *Front) topic(img *image.Image, name string) (*image.Topic, error) {
	if t, ok := f.resolve(img, name); ok {
		return t, nil
	}
	remark := controller.UnknownTopic(img, clip(name)).Error()
	switch {
	case f.options().AutoCreate:
	case strings.HasSuffix(remark, "?"):
		remark += " auto-create is off (auto.create.topics.enable)"
	default:
		remark += "; auto-create is off (auto.create.topics.enable)"
	}
	return nil, reject(remoting.TopicNotExist, "%s", remark)
}

// shard returns a request's target shard: by broker name if the request has a known one, otherwise by the port on which
// it arrived.
func (f *Front) shard(img *image.Image, endpoint Endpoint, broker string) (*image.Shard, error) {
	if broker != "" {
		if s, ok := img.ShardByName(broker); ok {
			return s, nil
		}
	}
	if endpoint.Shard != image.NoShard {
		if s, ok := img.Shard(endpoint.Shard); ok {
			return s, nil
		}
	}
	for s := range img.Shards() {
		if f.leads(s) {
			return s, nil
		}
	}
	return nil, reject(remoting.ServiceNotAvailable, "this node leads no broker; refresh routes")
}

// leads reports whether this node leads a shard. Until a leader is reported, the node of the first replica counts as
// the leader.
func (f *Front) leads(s *image.Shard) bool { return leaderOf(s) == f.cluster.NodeID() }

func leaderOf(s *image.Shard) image.NodeID {
	if s.Leader == image.NoNode && len(s.Replicas) > 0 {
		return s.Replicas[0].Node
	}
	return s.Leader
}

// storeOf returns this node's replica of a shard, or an error unless this node leads it.
func (f *Front) storeOf(img *image.Image, s *image.Shard) (*rocketcore.Store, error) {
	store, ok := f.cluster.Store(s.ID)
	if !ok || !f.leads(s) {
		return nil, reject(remoting.ServiceNotAvailable, "broker %q is led by node %d; refresh routes (epoch %d)",
			s.Name, leaderOf(s), img.Version())
	}
	return store, nil
}

// led returns a request's target shard and its store, or an error unless this node leads it. broker is "" if the
// request names none.
func (f *Front) led(img *image.Image, endpoint Endpoint, broker string) (*image.Shard, *rocketcore.Store, error) {
	s, err := f.shard(img, endpoint, broker)
	if err != nil {
		return nil, nil, err
	}
	store, err := f.storeOf(img, s)
	return s, store, err
}

// find resolves a queue of a topic on a request's target shard, which this node must lead.
func (f *Front) find(img *image.Image, endpoint Endpoint, topic, broker string, queueID int32) (resolvedQueue, error) {
	t, err := f.topic(img, topic)
	if err != nil {
		return resolvedQueue{}, err
	}
	s, err := f.shard(img, endpoint, broker)
	if err != nil {
		return resolvedQueue{}, err
	}
	number, ok := t.Partition(s.ID, queueID)
	if !ok || len(t.Configs) > 0 && int(queueID) >= shapeOf(t, s).named() {
		return resolvedQueue{}, noQueue(t, s, queueID)
	}
	store, err := f.storeOf(img, s)
	if err != nil {
		return resolvedQueue{}, err
	}
	return resolvedQueue{t, s, store, message.Queue{Topic: message.TopicID(t.ID), Number: number}}, nil
}

// noQueue returns the error for an unknown queue id on a broker. If the broker lacks the topic entirely, the code makes
// producers retry on another broker.
func noQueue(t *image.Topic, s *image.Shard, queueID int32) error {
	if !controller.ServedOn(t, s) {
		return reject(remoting.TopicNotExist, "topic %q is not on broker %q; refresh routes", t.Name, s.Name)
	}
	return reject(remoting.InvalidParameter, "topic %q has queues 0 to %d on broker %q, there is no queue %d",
		t.Name, shapeOf(t, s).named()-1, s.Name, queueID)
}
