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

// updateOffset serves UPDATE_CONSUMER_OFFSET (class ConsumerManageProcessor). Who asks for an answer gets it when the
// offset is stored.
func updateOffset(r *request) remoting.Answer {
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

// QueryOffset returns the offset that a group has committed in a queue. If there is none, it is refused with code 22, after which the client goes
// by its own setting. With zeroIfNone there is an exception: a group without an offset starts at 0 of a young queue
// (ConsumerManageProcessor.queryConsumerOffset).
func (f *Front) QueryOffset(ctx context.Context, q QueueRef, group string, zeroIfNone bool) (int64, error) {
	if err := checkGroup(group); err != nil {
		return 0, err
	}
	at, err := f.find(f.cluster.Image(), q.Via, q.Topic, q.Broker, q.QueueID)
	if err != nil {
		if unknownIsEmpty(err) != nil {
			return 0, err
		}
		return 0, refuse(remoting.QueryNotFound, "group %q has no progress in queue %d of topic %q: there is no such queue",
			group, q.QueueID, clip(q.Topic))
	}
	store, err := f.offsetsOf(group)
	if err != nil {
		return 0, err
	}
	f.commitLent(&at, group)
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
	if zeroIfNone && groupSettings(f.cluster.Image(), group, at.shard.Name).FromMin && b.Start == 0 && b.Bytes <= f.options().YoungQueueBytes {
		return 0, nil
	}
	return 0, refuse(remoting.QueryNotFound, "group %q has no progress in queue %d of topic %q", group, q.QueueID, at.topic.Name)
}

// CommitOffset commits a group's offset in a queue. It may be lower than the one before: that is how clients reset it. It is stored
// within a second, together with others, or at once by FlushOffsets. It does not wait, so that the commits of one client are taken in the order in
// which they came. Routinely says that a member makes it, and no operator: while others of the group pop, it lowers nothing.
func (f *Front) CommitOffset(q QueueRef, group string, offset int64, routinely bool) error {
	if offset < 0 {
		return refuse(remoting.InvalidParameter, "offset %d is negative", offset)
	}
	if err := checkGroup(group); err != nil {
		return err
	}
	at, err := f.find(f.cluster.Image(), q.Via, q.Topic, q.Broker, q.QueueID)
	if err != nil {
		return err
	}
	return f.commitLater(at, group, offset, !routinely || !f.followsPop(&at, group, offset))
}

// commitWait bounds a commit that its client waits for; clients give up after three to five seconds.
const commitWait = 5 * time.Second

// FlushOffsets returns when all that CommitOffset took for a group is stored. A client that has gone does not cancel it:
// the last that a consumer says before it closes its connection is how far it has come.
func (f *Front) FlushOffsets(ctx context.Context, group string) error {
	store, err := f.offsetsOf(group)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitWait)
	defer cancel()
	return store.flush(ctx)
}

// commitLater commits an offset without waiting. Without rewind it never lowers it: a pull may come from a consumer that has
// lost the queue and does not know it yet.
func (f *Front) commitLater(at place, group string, offset int64, rewind bool) error {
	store, err := f.offsetsOf(group)
	if err != nil {
		return err
	}
	if f.resets.voids(resetKey{group, at.queue}, offset) {
		return nil // it is from before the group's offset was reset
	}
	item := rocketcore.CommittedOffset{Queue: at.queue, Offset: message.Offset(offset), LeaderEpoch: -1, Rewind: rewind, Lent: !rewind && f.followsPop(&at, group, offset)}
	store.commitLater(group, item)
	if item.Lent {
		f.pops.group(popKey{group, at.topic.ID, at.shard.ID}, f.now()).pulledOn.Store(true)
	}
	return nil
}

// coordinator is this node's replica of the shard that stores a group's offsets. It need not lead: writes are forwarded to the leader, and after
// a barrier reads are current.
func (f *Front) coordinator(group string) (*rocketcore.Store, error) {
	img := f.cluster.Image()
	s, ok := img.Shard(img.Slot(group))
	if !ok {
		return nil, refuse(remoting.ServiceNotAvailable, "no broker coordinates group %q at the moment", group)
	}
	store, ok := f.cluster.Store(s.ID)
	if !ok {
		return nil, refuse(remoting.ServiceNotAvailable, "broker %q, which is led by node %d, coordinates group %q", s.Name, leaderOf(s), group)
	}
	return store, nil
}

// Ends of queues, for clients that know nothing of a group's offset, and for tools.

// maxOffset serves GET_MAX_OFFSET (class AdminBrokerProcessor, as the next two).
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

// searchOffset serves SEARCH_OFFSET_BY_TIMESTAMP. For tools that speak both protocols the answer has Kafka's number of the queue, too.
func searchOffset(_ context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	q, ms := r.queue(fields), fields.Int64("timestamp")
	upper := isUpper(fields.OptionalString("boundaryType"))
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	answer := r.offset(r.front.OffsetAt(q, ms, upper))
	if number, ok := r.front.partition(q); ok {
		answer.IntField(remoting.PartitionField, int64(number))
	}
	return answer
}

// MaxOffset returns the offset behind the last message; 0 for an unknown queue. It includes all messages that were acknowledged before the
// call.
func (f *Front) MaxOffset(ctx context.Context, q QueueRef) (int64, error) {
	at, err := f.find(f.cluster.Image(), q.Via, q.Topic, q.Broker, q.QueueID)
	if err != nil {
		return 0, unknownIsEmpty(err)
	}
	if err := at.store.Barrier(ctx); err != nil {
		return 0, err
	}
	b, err := at.store.Bounds(at.queue)
	return int64(b.Stable), unknownIsEmpty(err)
}

// MinOffset is the offset of the first message that is kept (code 31); 0 for an unknown queue.
func (f *Front) MinOffset(q QueueRef) (int64, error) {
	at, err := f.find(f.cluster.Image(), q.Via, q.Topic, q.Broker, q.QueueID)
	if err != nil {
		return 0, unknownIsEmpty(err)
	}
	b, err := at.store.Bounds(at.queue)
	return int64(b.Start), unknownIsEmpty(err)
}

// OffsetAt searches by store time (code 29). Usually it is the first message stored at or after ms, or the end of the
// queue; with upper, the last one stored at or before ms, or the first. 0 for an unknown queue.
func (f *Front) OffsetAt(q QueueRef, ms int64, upper bool) (int64, error) {
	at, err := f.find(f.cluster.Image(), q.Via, q.Topic, q.Broker, q.QueueID)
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

// partition is the number that Kafka's clients have for a queue.
func (f *Front) partition(q QueueRef) (int32, bool) {
	at, err := f.find(f.cluster.Image(), q.Via, q.Topic, q.Broker, q.QueueID)
	return at.queue.Number, err == nil
}

// isUpper reads the boundary type of a search by time; its case does not matter (class BoundaryType).
func isUpper(boundary string) bool { return strings.EqualFold(boundary, "UPPER") }

// unknownIsEmpty takes unknown topics and queues for empty ones, as upstream's store does when it is asked for offsets.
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
		Via: r.via(), Topic: fields.String("topic"), QueueID: fields.Int32("queueId"), Broker: fields.OptionalString("bname"),
	}
}

// offset is the answer that carries one offset, or a failure.
func (r *request) offset(offset int64, err error) *remoting.Command {
	if err != nil {
		return r.failure(err)
	}
	return r.ok().IntField("offset", offset)
}

// QueueRef is a queue as a request names it.
type QueueRef struct {
	Via     Endpoint
	Topic   string
	Broker  string // "" from old clients
	QueueID int32
}
