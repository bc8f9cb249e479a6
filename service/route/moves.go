package route

import (
	"context"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
)

// A partition move changes the broker and queue id of the partition, and possibly the queue id of one other. Clients
// learn of it with their next route, so requests that use a former address are redirected where that is safe. See
// docs/decisions/partition-moves.md.

// HandoverWait limits how long a request waits for the handover of its partition.
const HandoverWait = time.Second

// AwaitHandover waits briefly until a queue is neither sealed nor installing in a store. A request that was rejected
// with rocketcore.ErrMoving can then be retried or redirected at once, where the client would back off.
func AwaitHandover(ctx context.Context, store *rocketcore.Store, q message.Queue) {
	defer worktime.Pause(ctx).Resume()
	ctx, cancel := context.WithTimeout(ctx, HandoverWait)
	defer cancel()
	store.AwaitHandover(ctx, q)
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
	if store, ok := r.Store(shard.ID); ok && r.Leads(shard) && store.MoveOf(q).Phase == rocketcore.Installing {
		AwaitHandover(ctx, store, q)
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

// MovedShards returns the shards that have received or renumbered a partition of a topic.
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

// ArrivedSince reports whether a queue has come to its shard at or after a time, in ms, within image.RouteLifetime.
func (q *Queue) ArrivedSince(ms int64) bool {
	return slices.ContainsFunc(q.Topic.Departures, func(d image.Departure) bool {
		return d.Partition == q.Queue.Number && d.Time >= ms
	})
}

// withdrawn returns how many of a topic's queues on a shard are hidden from consumers, because a move will give one of
// their ids to another partition. They are the last ones.
func withdrawn(t *image.Topic, s *image.Shard) (n int) {
	for i := range t.Moves {
		if p := t.Queues[t.Moves[i].Partition]; t.Moves[i].Withdrawn != 0 && p.Shard == s.ID {
			n = max(n, len(t.OnShard(s.ID))-int(p.LocalID))
		}
	}
	return n
}

// Vacated returns the partition that had a queue id which a shard has recently lost.
func Vacated(t *image.Topic, s *image.Shard, queueID int32) (int32, bool) {
	if len(t.Departures) == 0 || int(queueID) < len(t.OnShard(s.ID)) {
		return 0, false
	}
	for _, d := range slices.Backward(t.Departures) {
		if d.From == s.ID && d.Vacated == queueID {
			return d.Renumbered, true
		}
	}
	return 0, false
}

// FindFormer is Find for a request that needs only the partition and not its records. It also accepts a vacated queue
// id; the result then has the store of the request's shard, which may lack the queue.
func (r *Router) FindFormer(img *image.Image, ref *QueueRef) (at Queue, former bool, err error) {
	if t := ref.Topic.Topic; t != nil && len(t.Departures) > 0 && ref.Partition == nil {
		s, store, err := r.Led(img, ref.Caller.Endpoint, ref.Broker)
		if err != nil {
			return at, false, err
		}
		if number, ok := Vacated(t, s, ref.QueueID); ok {
			return Queue{t, s, store, message.Queue{Topic: message.TopicID(t.ID), Number: number}}, true, nil
		}
	}
	at, err = r.Find(img, ref)
	return at, false, err
}

// PartitionAt returns the partition that had a queue id on a shard at a time, in ms. moved is false if the id has not
// changed its partition since. The error means that it has, and that the former partition is no longer known.
func PartitionAt(t *image.Topic, s *image.Shard, queueID int32, ms int64) (number int32, moved bool, err error) {
	for _, d := range t.Departures {
		switch {
		case d.From != s.ID || d.Time < ms:
		case d.LocalID == queueID:
			return d.Partition, true, nil
		case d.Vacated == queueID:
			return d.Renumbered, true, nil
		}
	}
	if number, ok := t.Partition(s.ID, queueID); ok && t.Queues[number].Since > ms {
		return 0, false, fault.New(fault.NotLeased, "the receipt handle is older than the move of a partition that "+
			"changed queue %d of topic %q on broker %q; the message will be delivered again", queueID, t.Name, s.Name)
	}
	return 0, false, nil
}

// Readdress makes a reference name a partition by its current broker and queue id, as if the client had connected to
// that broker's port: message ids contain the port.
func (r *Router) Readdress(img *image.Image, ref *QueueRef, t *image.Topic, number int32) {
	at, _ := PartitionOf(img, t, number)
	if r.ClientProtocol(img, ref.Caller.Endpoint) == ProtocolRemoting {
		ref.Caller.Listener = image.ShardListener(image.BaseListener(ref.Caller.Listener), at.Shard.ID)
	}
	ref.Broker, ref.QueueID, ref.Caller.Shard = at.Shard.Name, at.placement.LocalID, at.Shard.ID
	ref.Metadata = img.Version()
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

// CheckPartition rejects a reference whose queue id no longer denotes the partition that it names.
func CheckPartition(t *image.Topic, s *image.Shard, ref *QueueRef) error {
	if ref.Partition == nil || t.MoveEpoch == 0 {
		return nil
	}
	if number, ok := t.Partition(s.ID, ref.QueueID); ok && number == *ref.Partition {
		return nil
	}
	return fault.New(fault.NotLeader, "partition %d of topic %q is not queue %d of broker %q; refresh routes",
		*ref.Partition, t.Name, ref.QueueID, s.Name)
}

// NoteRocketMQ records that a RocketMQ client uses a topic, so that its partitions move only with the operator's
// confirmation. It does not wait.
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
