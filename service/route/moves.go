package route

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
)

// HandoverWait limits how long a request waits for the handover of its partition.
const HandoverWait = time.Second

// AwaitHandover waits briefly until a queue is neither sealed nor installing in a store. A request that was rejected
// with rocketcore.ErrMoving can then be retried or redirected at once, where the client would back off.
func AwaitHandover(ctx context.Context, moves *rocketcore.Moves, q message.Queue) {
	defer worktime.Pause(ctx).Resume()
	ctx, cancel := context.WithTimeout(ctx, HandoverWait)
	defer cancel()
	moves.AwaitHandover(ctx, q)
}

// AwaitArrival waits briefly if this node is about to take over a partition from another node. The former leader may
// refer clients here before this node is ready.
func (r *Router) AwaitArrival(ctx context.Context, img *image.Image, t *image.Topic, number int32) {
	at, ok := PartitionOf(img, t, number)
	if !ok {
		return
	}
	shard, q := at.Shard, message.Queue{Topic: message.TopicID(t.ID), Number: number}
	if target, moving := MoveTarget(img, t, number); moving && !r.Leads(shard) {
		shard = target
	}
	if store, ok := r.Store(shard.ID); ok && r.Leads(shard) && store.Moves().Of(q).Phase == rocketcore.Installing {
		AwaitHandover(ctx, store.Moves(), q)
	}
}

// MoveTarget returns the shard to which a partition is moving.
func MoveTarget(img *image.Image, t *image.Topic, number int32) (*image.Shard, bool) {
	if m, moving := t.MoveOf(number); moving {
		return img.Shard(m.To)
	}
	return nil, false
}

// Holds reports whether the metadata assigns a queue to a shard. A shard's store also has the queues that are moving
// into it.
func Holds(t *image.Topic, s *image.Shard, q message.Queue) bool {
	return int(q.Number) < len(t.Queues) && t.Queues[q.Number].Shard == s.ID
}

// MovedShards returns the shards that have received a partition of a topic.
func MovedShards(img *image.Image, t *image.Topic) (shards []*image.Shard) {
	if t.MoveEpoch == 0 {
		return nil
	}
	for s := range img.Shards() {
		if slices.ContainsFunc(t.OnShard(s.ID), func(number int32) bool { return t.Queues[number].Since > 0 }) {
			shards = append(shards, s)
		}
	}
	return shards
}

// Holders returns the shards that store the partitions of a broker, by id. The broker's own shard is always included.
func Holders(img *image.Image, t *image.Topic, home *image.Shard) []*image.Shard {
	var shards []*image.Shard
	for s := range img.Shards() {
		if s.ID == home.ID || slices.ContainsFunc(t.OnShard(s.ID), func(number int32) bool {
			return t.Queues[number].Home() == home.ID
		}) {
			shards = append(shards, s)
		}
	}
	return shards
}

// IsHome reports whether a queue of a topic has its RocketMQ address on a broker.
func IsHome(t *image.Topic, home *image.Shard, q message.Queue) bool {
	return int(q.Number) < len(t.Queues) && t.Queues[q.Number].Home() == home.ID
}

// Explain returns rocketcore.ErrMoving if an error of the queue's store means that the queue has left it, and the error
// itself otherwise.
func (q *Queue) Explain(err error) error {
	if errors.Is(err, rocketcore.ErrUnknownQueue) && q.Store.Moves().Of(q.Queue).Phase != rocketcore.NotMoving {
		return rocketcore.ErrMoving
	}
	return err
}

// HolderHost returns the store host for the messages of a queue that is away from its home, and the zero value for any
// other queue. A position belongs to the shard that stores the message, so message ids must have that shard's port.
func (r *Router) HolderHost(img *image.Image, endpoint Endpoint, q *Queue) netip.AddrPort {
	if !q.IsAway() {
		return netip.AddrPort{}
	}
	return r.ShardHost(img, endpoint, q.Shard)
}

// AwaitMetadata waits until this node's metadata has reached a version.
func (r *Router) AwaitMetadata(ctx context.Context, version uint64) error {
	for known := r.Image().Version(); known < version; known = r.Image().Version() {
		select {
		case <-r.Changed(known):
		case <-ctx.Done():
			return fault.New(fault.Unavailable, "the metadata of node %d is behind", r.ID())
		}
	}
	return nil
}

// NoteRocketMQ records that a RocketMQ client uses a topic, so that the brokers of its addresses are not
// retired and the balancer avoids the extra hop. It does not wait.
func (r *Router) NoteRocketMQ(t *image.Topic) {
	if t.UsesQueueIDs() {
		return
	}
	if !controller.MovesPartitions(r.Image()) {
		r.deferMark(t)
		return
	}
	if _, pending := r.marking.LoadOrStore(t.ID, true); pending {
		return
	}
	r.Go(func(ctx context.Context) {
		defer r.marking.Delete(t.ID)
		ctx, cancel := r.WithMetadataWait(ctx)
		defer cancel()
		if _, err := r.Propose(ctx, &controller.MarkRocketMQ{Topic: t.ID}); err != nil {
			r.Log.Debug("failed to record RocketMQ clients of topic; their next request retries", "topic", t.Name,
				"err", err)
		}
	})
}

// NoteClient is NoteRocketMQ for the request of a producer or consumer group. It ignores tools, which keep no queue
// ids.
func (r *Router) NoteClient(t *image.Topic, ref *QueueRef, group string) {
	if !t.UsesQueueIDs() && ref.Partition == nil && group != ToolsGroup && group != toolsProducerGroup {
		r.NoteRocketMQ(t)
	}
}

// toolsProducerGroup is the producer group of duolog's tools.
const toolsProducerGroup = "TOOLS_PRODUCER"
