// Package route resolves the names of all protocols to resources, and resources to queues, shards, leaders and
// addresses. No other package of the service layer or a front reads a partition's placement.
//
// A broker name is a shard's name, and a queue id is a queue's number within its shard.
package route

import (
	"iter"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

// Router resolves names and locates queues. It is safe for concurrent use.
type Router struct {
	*env.Env
	// Suggests reports whether an error may suggest a topic to a caller, which is nil if unknown. Package access
	// sets it.
	Suggests func(*Caller, *image.Topic) bool

	searches loglimit.Limit // for suggestions
	config   routeConfig
	marking  sync.Map // ids of the topics that NoteRocketMQ is recording
	deferred deferredMarks
	host     atomic.Pointer[knownHost]
}

// New returns a router, and starts following the route configs.
func New(e *env.Env) *Router {
	r := &Router{Env: e, Suggests: func(*Caller, *image.Topic) bool { return true }}
	r.config.service = rpc.Provide(e.Calls, "route notes", r.serveRouteConfig)
	e.Go(r.fetchRouteConfig)
	e.Every(routeConfigInterval, r.fetchRouteConfig)
	return r
}

// Queue is a located queue, with the replica of its shard on this node.
type Queue struct {
	Topic *image.Topic
	Shard *image.Shard
	Store *rocketcore.Store
	Queue message.Queue
}

// LocalID returns the queue's id on its broker.
func (q *Queue) LocalID() int32 { return LocalID(q.Topic, q.Queue) }

// LocalID returns the id of a topic's queue on its broker.
func LocalID(t *image.Topic, q message.Queue) int32 { return t.Queues[q.Number].LocalID }

// Find locates a queue on a request's target shard, which this node must lead.
func (r *Router) Find(img *image.Image, ref *QueueRef) (Queue, error) {
	t, err := r.Require(&ref.Caller, ref.Topic)
	if err != nil {
		return Queue{}, err
	}
	s, err := r.Shard(img, ref.Caller.Endpoint, ref.Broker)
	if err == nil {
		err = CheckPartition(t, s, ref)
	}
	if err != nil {
		return Queue{}, err
	}
	return r.QueueOn(img, t, s, ref.QueueID)
}

// QueueOn locates a queue by its id on a shard, which this node must lead.
func (r *Router) QueueOn(img *image.Image, t *image.Topic, s *image.Shard, queueID int32) (Queue, error) {
	number, ok := t.Partition(s.ID, queueID)
	if !ok || len(t.Configs) > 0 && int(queueID) >= ShapeOf(t, s).named() {
		return Queue{}, noQueue(t, s, queueID)
	}
	store, err := r.StoreOf(img, s)
	return Queue{t, s, store, message.Queue{Topic: message.TopicID(t.ID), Number: number}}, err
}

// Locate returns the topic and shard of a queue, or false if it does not exist. Store is nil.
func Locate(img *image.Image, q message.Queue) (Queue, bool) {
	t, ok := img.TopicByID(image.UUID(q.Topic))
	if !ok || q.Number < 0 || int(q.Number) >= len(t.Queues) {
		return Queue{}, false
	}
	s, ok := img.Shard(t.Queues[q.Number].Shard)
	return Queue{Topic: t, Shard: s, Queue: q}, ok
}

// QueueByID locates a queue that this node leads.
func (r *Router) QueueByID(img *image.Image, q message.Queue) (at Queue, err error) {
	at, ok := Locate(img, q)
	if !ok {
		return at, rocketcore.ErrUnknownQueue
	}
	if at.Store, err = r.StoreOf(img, at.Shard); err != nil {
		return at, rocketcore.ErrNotLeader
	}
	return at, nil
}

// LedShards yields the shards that this node leads, with their stores.
func (r *Router) LedShards(img *image.Image) iter.Seq2[*image.Shard, *rocketcore.Store] {
	return func(yield func(*image.Shard, *rocketcore.Store) bool) {
		for s := range img.Shards() {
			if store, ok := r.Store(s.ID); ok && r.Leads(s) && !yield(s, store) {
				return
			}
		}
	}
}

// Shard returns a request's target shard: by broker name if the request has a known one, otherwise by the port on which
// it arrived.
func (r *Router) Shard(img *image.Image, endpoint Endpoint, broker string) (*image.Shard, error) {
	if broker != "" {
		if s, ok := img.ShardByName(broker); ok {
			return s, nil
		}
	}
	// Another shard would take a position in the request for one of its own.
	if img.RetiredName(broker) || img.Retired(endpoint.Shard) {
		return nil, fault.New(fault.NotLeader, "the broker was retired and its queues have moved; refresh routes")
	}
	if endpoint.Shard != image.NoShard {
		if s, ok := img.Shard(endpoint.Shard); ok {
			return s, nil
		}
	}
	for s := range img.Shards() {
		if r.Leads(s) {
			return s, nil
		}
	}
	return nil, fault.New(fault.NotLeader, "this node leads no broker; refresh routes")
}

// Leads reports whether this node leads a shard. Until a leader is reported, the node of the first replica counts as
// the leader.
func (r *Router) Leads(s *image.Shard) bool { return LeaderOf(s) == r.ID() }

// LeaderOf returns the node that leads a shard, or is expected to.
func LeaderOf(s *image.Shard) image.NodeID {
	if s.Leader == image.NoNode && len(s.Replicas) > 0 {
		return s.Replicas[0].Node
	}
	return s.Leader
}

// StoreOf returns this node's replica of a shard, or an error unless this node leads it.
func (r *Router) StoreOf(img *image.Image, s *image.Shard) (*rocketcore.Store, error) {
	store, ok := r.Store(s.ID)
	if !ok || !r.Leads(s) {
		return nil, fault.New(fault.NotLeader, "broker %q is led by node %d; refresh routes (epoch %d)",
			s.Name, LeaderOf(s), img.Version())
	}
	return store, nil
}

// Led returns a request's target shard and its store, or an error unless this node leads it. broker is "" if the
// request names none.
func (r *Router) Led(img *image.Image, endpoint Endpoint, broker string) (*image.Shard, *rocketcore.Store, error) {
	s, err := r.Shard(img, endpoint, broker)
	if err != nil {
		return nil, nil, err
	}
	store, err := r.StoreOf(img, s)
	return s, store, err
}

// noQueue returns the error for an unknown queue id on a broker. If the broker lacks the topic entirely, the code makes
// producers retry on another broker.
func noQueue(t *image.Topic, s *image.Shard, queueID int32) error {
	if _, moved := Vacated(t, s, queueID); moved {
		return fault.New(fault.NotLeader, "queue %d of topic %q has left broker %q; refresh routes", queueID, t.Name,
			s.Name)
	}
	if !controller.ServedOn(t, s) {
		return fault.New(fault.UnknownTopic, "topic %q is not on broker %q; refresh routes", t.Name, s.Name)
	}
	return fault.New(fault.Invalid, "topic %q has queues 0 to %d on broker %q, there is no queue %d",
		t.Name, ShapeOf(t, s).named()-1, s.Name, queueID)
}

// RemoteLeader returns the leader of a request's target broker, and true if that is another node and is not fenced.
func (r *Router) RemoteLeader(endpoint Endpoint, broker string) (image.NodeID, bool) {
	img := r.Image()
	s, err := r.Shard(img, endpoint, broker)
	if err != nil || r.Leads(s) {
		return image.NoNode, false
	}
	node, ok := img.Node(LeaderOf(s))
	return LeaderOf(s), ok && !node.Fenced
}

// QueuesOn are a topic's queues on a shard.
func QueuesOn(t *image.Topic, shard image.ShardID) []message.Queue {
	var queues []message.Queue
	for _, number := range t.OnShard(shard) {
		queues = append(queues, message.Queue{Topic: message.TopicID(t.ID), Number: number})
	}
	return queues
}
