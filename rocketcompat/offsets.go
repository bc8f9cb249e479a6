package rocketcompat

import (
	"context"
	"strings"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// queryOffset serves QUERY_CONSUMER_OFFSET (class ConsumerManageProcessor).
func queryOffset(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	group, zero := fields.String("consumerGroup"), fields.OptionalBool("setZeroIfNotFound", true)
	q := r.queue(fields)
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	return r.offset(r.front.QueryOffset(ctx, q, group, zero))
}

// updateOffset serves UPDATE_CONSUMER_OFFSET (class ConsumerManageProcessor). Unless the request is one-way, it
// responds after the offset is stored.
func updateOffset(r *request) remoting.Result {
	fields := r.Reader()
	group, offset := fields.String("consumerGroup"), fields.Int64("commitOffset")
	q := r.queue(fields)
	err := fields.Err()
	if err == nil {
		_, member := r.front.clients.memberSession(r.session(), group)
		err = r.front.CommitOffset(q, group, offset, r.IsOneWay() || member)
	}
	if err != nil || r.IsOneWay() {
		return remoting.Reply(r.done(err))
	}
	return remoting.Deferred(func(ctx context.Context) *remoting.Command {
		return r.done(r.front.FlushOffsets(ctx, group))
	})
}

// QueryOffset returns a group's committed offset in a queue. If there is none, it fails with code 22, and the client
// uses its configured start position. With zeroIfNone, a group without an offset instead starts at offset 0 of a young
// queue (ConsumerManageProcessor.queryConsumerOffset).
func (f *Front) QueryOffset(ctx context.Context, q QueueRef, group string, zeroIfNone bool) (int64, error) {
	if err := checkGroup(group); err != nil {
		return 0, err
	}
	at, err := f.find(f.cluster.Image(), q.Endpoint, q.Topic, q.Broker, q.QueueID)
	if err != nil {
		if unknownIsEmpty(err) != nil {
			return 0, err
		}
		return 0, reject(remoting.QueryNotFound,
			"group %q has no committed offset in queue %d of topic %q: the queue does not exist",
			group, q.QueueID, clip(q.Topic))
	}
	store, err := f.offsetsOf(group)
	if err != nil {
		return 0, err
	}
	f.commitAcknowledged(&at, group)
	had, ok, err := store.one(ctx, group, at.queue)
	if err != nil {
		return 0, err
	}
	if ok && had >= 0 { // Kafka's clients may commit -1 for "none"
		return had, nil
	}
	b, err := at.store.Bounds(at.queue)
	if err != nil {
		return 0, err
	}
	if zeroIfNone && groupSettings(f.cluster.Image(), group, at.shard.Name).FromMin && b.Start == 0 &&
		b.Bytes <= f.options().YoungQueueBytes {
		return 0, nil
	}
	return 0, reject(remoting.QueryNotFound, "group %q has no committed offset in queue %d of topic %q", group,
		q.QueueID, at.topic.Name)
}

// CommitOffset commits a group's offset in a queue. The offset may be lower than the previous one, which is how clients
// reset it. It is stored in a batch within a second, or immediately by FlushOffsets. The call does not block, so a
// client's commits are applied in arrival order. routinely marks a commit by a member rather than an operator; such a
// commit cannot lower the offset while other members use POP.
func (f *Front) CommitOffset(q QueueRef, group string, offset int64, routinely bool) error {
	if offset < 0 {
		return reject(remoting.InvalidParameter, "offset %d is negative", offset)
	}
	if err := checkGroup(group); err != nil {
		return err
	}
	at, err := f.find(f.cluster.Image(), q.Endpoint, q.Topic, q.Broker, q.QueueID)
	if err != nil {
		return err
	}
	return f.commitLater(at, group, offset, !routinely || !f.followsPop(&at, group, offset))
}

// commitWait is the timeout of a synchronous commit. Clients time out after three to five seconds.
const commitWait = 5 * time.Second

// FlushOffsets waits until all offsets passed to CommitOffset for a group are stored. A disconnect does not cancel it,
// because a consumer commits its final offsets just before closing its connection.
func (f *Front) FlushOffsets(ctx context.Context, group string) error {
	store, err := f.offsetsOf(group)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitWait)
	defer cancel()
	return store.flush(ctx)
}

// commitLater commits an offset asynchronously. Without rewind it never lowers the offset, because a pull may come from
// a consumer that has lost the queue and does not know it yet.
func (f *Front) commitLater(at resolvedQueue, group string, offset int64, rewind bool) error {
	store, err := f.offsetsOf(group)
	if err != nil {
		return err
	}
	if f.resets.voids(resetKey{group, at.queue}, offset) {
		return nil // the commit predates a reset of the group's offset
	}
	item := rocketcore.CommittedOffset{
		Queue: at.queue, Offset: message.Offset(offset), LeaderEpoch: -1, Rewind: rewind,
		FromLeases: !rewind && f.followsPop(&at, group, offset),
	}
	store.commitLater(group, item)
	if item.FromLeases {
		f.pops.group(popKey{group, at.topic.ID, at.shard.ID}, f.now()).pulledOn.Store(true)
	}
	return nil
}

// coordinator returns this node's replica of the shard that stores a group's offsets. It need not be the leader: writes
// are forwarded, and reads are current after a barrier.
func (f *Front) coordinator(group string) (*rocketcore.Store, error) {
	img := f.cluster.Image()
	s, ok := img.Shard(img.Slot(group))
	if !ok {
		return nil, reject(remoting.ServiceNotAvailable, "no coordinator is available for group %q", group)
	}
	store, ok := f.cluster.Store(s.ID)
	if !ok {
		return nil, reject(remoting.ServiceNotAvailable,
			"group %q is coordinated by broker %q, which is led by node %d", group, s.Name, leaderOf(s))
	}
	return store, nil
}

// Queue bounds, used by tools and by clients whose group has no committed offset.

// maxOffset serves GET_MAX_OFFSET (class AdminBrokerProcessor, like the next two).
func maxOffset(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	q := r.queue(fields)
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	return r.offset(r.front.MaxOffset(ctx, q))
}

// minOffset serves GET_MIN_OFFSET.
func minOffset(r *request) *remoting.Command {
	fields := r.Reader()
	q := r.queue(fields)
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	return r.offset(r.front.MinOffset(q))
}

// searchOffset serves SEARCH_OFFSET_BY_TIMESTAMP. The response includes the Kafka partition number, for tools that use
// both protocols.
func searchOffset(_ context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	q, ms := r.queue(fields), fields.Int64("timestamp")
	upper := isUpper(fields.OptionalString("boundaryType"))
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	response := r.offset(r.front.OffsetAt(q, ms, upper))
	if number, ok := r.front.partition(q); ok {
		response.IntField(remoting.PartitionField, int64(number))
	}
	return response
}

// MaxOffset returns the offset after the last message, or 0 for an unknown queue. It includes all messages acknowledged
// before the call.
func (f *Front) MaxOffset(ctx context.Context, q QueueRef) (int64, error) {
	at, err := f.find(f.cluster.Image(), q.Endpoint, q.Topic, q.Broker, q.QueueID)
	if err != nil {
		return 0, unknownIsEmpty(err)
	}
	if err := at.store.Barrier(ctx); err != nil {
		return 0, err
	}
	b, err := at.store.Bounds(at.queue)
	return int64(b.Stable), unknownIsEmpty(err)
}

// MinOffset returns the offset of the first retained message (code 31), or 0 for an unknown queue.
func (f *Front) MinOffset(q QueueRef) (int64, error) {
	at, err := f.find(f.cluster.Image(), q.Endpoint, q.Topic, q.Broker, q.QueueID)
	if err != nil {
		return 0, unknownIsEmpty(err)
	}
	b, err := at.store.Bounds(at.queue)
	return int64(b.Start), unknownIsEmpty(err)
}

// OffsetAt searches by store time (code 29). It returns the offset of the first message stored at or after ms, or the
// end offset. With upper, it returns the last message stored at or before ms, or the start offset. It returns 0 for an
// unknown queue.
func (f *Front) OffsetAt(q QueueRef, ms int64, upper bool) (int64, error) {
	at, err := f.find(f.cluster.Image(), q.Endpoint, q.Topic, q.Broker, q.QueueID)
	if err != nil {
		return 0, unknownIsEmpty(err)
	}
	if !upper {
		offset, _, err := at.store.OffsetAtStoreTime(at.queue, ms)
		return int64(offset), unknownIsEmpty(err)
	}
	behind, _, err := at.store.OffsetAtStoreTime(at.queue, ms+1)
	if err != nil {
		return 0, unknownIsEmpty(err)
	}
	b, err := at.store.Bounds(at.queue)
	return int64(max(behind-1, b.Start)), unknownIsEmpty(err)
}

// partition returns a queue's Kafka partition number.
func (f *Front) partition(q QueueRef) (int32, bool) {
	at, err := f.find(f.cluster.Image(), q.Endpoint, q.Topic, q.Broker, q.QueueID)
	return at.queue.Number, err == nil
}

// isUpper parses the boundary type of a search by time, ignoring case (class BoundaryType).
func isUpper(boundary string) bool { return strings.EqualFold(boundary, "UPPER") }

// unknownIsEmpty treats unknown topics and queues as empty, as Apache RocketMQ's store does for offset queries.
func unknownIsEmpty(err error) error {
	switch code, _ := Explain(err); code {
	case remoting.TopicNotExist, remoting.InvalidParameter:
		return nil
	}
	return err
}

// queue reads the fields that name a queue.
func (r *request) queue(fields *remoting.FieldReader) QueueRef {
	return QueueRef{
		Endpoint: r.endpoint(), Topic: fields.String("topic"), QueueID: fields.Int32("queueId"),
		Broker: fields.OptionalString("bname"),
	}
}

// offset builds a response with one offset, or an error response.
func (r *request) offset(offset int64, err error) *remoting.Command {
	if err != nil {
		return r.failure(err)
	}
	return r.ok().IntField("offset", offset)
}

// QueueRef is a queue as a request names it.
type QueueRef struct {
	Endpoint Endpoint
	Topic    string
	Broker   string // "" from old clients
	QueueID  int32
}
