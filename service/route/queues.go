// Package route resolves the names of all protocols to resources, and resources to queues, shards, leaders and
// addresses. No other package of the service layer or a front reads a partition's placement.
//
// A RocketMQ address consists of the name of a queue's home shard and a queue id. It stays the same when the queue
// moves to another shard, its holder; see relay.go.
package route

import (
	"cmp"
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
	polls    sync.Map // image.NodeID → *atomic.Int32, the long polls that relays hold open on that node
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
	Shard *image.Shard // stores the queue
	Store *rocketcore.Store
	Queue message.Queue

	home *image.Shard // nil if it is Shard
}

// Home returns the shard that RocketMQ clients know as the queue's broker. Per-broker configs refer to it.
func (q *Queue) Home() *image.Shard { return cmp.Or(q.home, q.Shard) }

// IsAway reports whether the queue is stored on another shard than its home.
func (q *Queue) IsAway() bool { return q.home != nil }

// LocalID returns the queue's id on its broker.
func (q *Queue) LocalID() int32 { return LocalID(q.Topic, q.Queue) }

// LocalID returns the id of a topic's queue on its broker.
func LocalID(t *image.Topic, q message.Queue) int32 { return t.Queues[q.Number].LocalID }

// Find locates the queue at an address. This node must lead the shard that stores it.
func (r *Router) Find(img *image.Image, ref *QueueRef) (Queue, error) {
	at, err := r.Lookup(img, ref)
	if err != nil {
		return at, err
	}
	return r.WithStore(img, at)
}

// Lookup is Find for any node. Store is nil.
func (r *Router) Lookup(img *image.Image, ref *QueueRef) (Queue, error) {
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
	return QueueAt(img, t, s, ref.QueueID)
}

// QueueAt returns the queue with an id on a broker. Store is nil.
func QueueAt(img *image.Image, t *image.Topic, home *image.Shard, queueID int32) (Queue, error) {
	number, ok := t.Partition(home.ID, queueID)
	if !ok || len(t.Configs) > 0 && int(queueID) >= ShapeOf(t, home).named() {
		return Queue{}, noQueue(t, home, queueID)
	}
	at := Queue{Topic: t, Shard: home, Queue: message.Queue{Topic: message.TopicID(t.ID), Number: number}}
	if placed := &t.Queues[number]; placed.Away {
		at.home = home
		if at.Shard, ok = img.Shard(placed.Shard); !ok {
			return Queue{}, rocketcore.ErrMoving // t is older than img
		}
	}
	return at, nil
}

// QueueOn is QueueAt for a queue whose shard this node must lead.
func (r *Router) QueueOn(img *image.Image, t *image.Topic, home *image.Shard, queueID int32) (Queue, error) {
	at, err := QueueAt(img, t, home, queueID)
	if err != nil {
		return at, err
	}
	return r.WithStore(img, at)
}

// WithStore returns a queue with its store, or an error unless this node leads the shard and the queue is in place.
func (r *Router) WithStore(img *image.Image, at Queue) (_ Queue, err error) {
	at.Store, err = r.StoreOf(img, at.Shard)
	if err != nil || at.Topic.MoveEpoch == 0 {
		return at, err
	}
	if phase := at.Store.Moves().Of(at.Queue).Phase; phase == rocketcore.Departed || phase == rocketcore.Incoming {
		return at, rocketcore.ErrMoving // the metadata and the store disagree for a moment
	}
	return at, nil
}

// Locate returns the topic and shard of a queue, or false if it does not exist. Store is nil.
func Locate(img *image.Image, q message.Queue) (Queue, bool) {
	t, ok := img.TopicByID(image.UUID(q.Topic))
	if !ok || q.Number < 0 || int(q.Number) >= len(t.Queues) {
		return Queue{}, false
	}
	placed := &t.Queues[q.Number]
	at := Queue{Topic: t, Queue: q}
	if placed.Away {
		at.home, _ = img.Shard(placed.AwayFrom) // a home is not removed
	}
	at.Shard, ok = img.Shard(placed.Shard)
	return at, ok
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
	if isVacated(t, s, queueID) {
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

// QueuesOn returns the queues of a topic that a shard stores.
func QueuesOn(t *image.Topic, shard image.ShardID) []message.Queue {
	var queues []message.Queue
	for _, number := range t.OnShard(shard) {
		queues = append(queues, message.Queue{Topic: message.TopicID(t.ID), Number: number})
	}
	return queues
}
