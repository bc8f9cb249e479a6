package admin

import (
	"cmp"
	"context"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// ResetOffset serves INVOKE_BROKER_TO_RESET_OFFSET (class AdminBrokerProcessor). It sets a group's offsets in a topic,
// even if the group has no members, notifies the members, and responds with the new offsets.
func ResetOffset(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	reset := &offsetReset{
		group: fields.String("group"), topic: fields.String("topic"), queueID: fields.OptionalInt32("queueId", -1),
		offset: fields.OptionalInt64("offset", -1), time: fields.Int64("timestamp"),
		force: fields.OptionalBool("isForce", false),
	}
	f, img := r.Node, r.Node.Image()
	t, err := r.Topic(img, reset.topic)
	if err := cmp.Or(fields.Err(), err, route.CheckGroup(reset.group)); err != nil {
		return r.Fail(err)
	}
	if !groupKnown(f, img, reset.group, "") {
		return r.Fail(noGroup(reset.group))
	}
	s, _, err := f.Router.Led(img, r.Caller.Endpoint, fields.OptionalString("bname"))
	if err != nil {
		return r.Fail(err)
	}
	table := map[remoting.MessageQueue]int64{}
	queues := map[message.Queue]int64{}
	wrong := error(nil)
	queuesOn(t, s, reset.topic, func(name remoting.MessageQueue, q message.Queue) {
		if reset.queueID >= 0 && name.QueueID != reset.queueID {
			return
		}
		at, err := reset.target(ctx, f, q)
		wrong = cmp.Or(wrong, err)
		table[name], queues[q] = at, at
	})
	switch {
	case wrong != nil:
		return r.Fail(wrong)
	case len(table) == 0:
		return r.Fail(fault.New(fault.Internal, "topic %q has no queue %d on broker %q", reset.topic,
			reset.queueID, s.Name))
	}
	if err := f.Consume.Reset(ctx, reset.group, queues); err != nil {
		return r.Fail(err)
	}
	notifyReset(f, reset, table)
	return r.WithBody(remoting.AppendQueueOffsets(nil, table), nil)
}

// offsetReset is a request to reset a group's offsets in a topic.
type offsetReset struct {
	group, topic string
	// queueID and offset name one queue and an offset in it; both negative: all queues of the broker.
	queueID int32
	offset  int64
	// time is the store time of the first message to consume, in ms; negative means the end of the queue.
	time  int64
	force bool
}

// target returns the offset to which a queue is reset.
func (r *offsetReset) target(ctx context.Context, f *handler.Node, q message.Queue) (int64, error) {
	b, err := f.Consume.Bounds(ctx, q)
	switch {
	case err != nil:
		return 0, err
	case r.queueID >= 0 && r.offset >= 0:
		if r.offset < int64(b.Start) || r.offset > int64(b.Stable)+1 {
			return 0, fault.New(fault.Internal, "offset %d is outside the range %d to %d of queue %d", r.offset,
				b.Start, b.Stable, r.queueID)
		}
		return min(r.offset, int64(b.Stable)), nil
	case r.time < 0:
		return int64(b.Stable), nil
	}
	offset, err := f.Consume.OffsetAt(ctx, q, r.time)
	return int64(offset), err
}

const (
	// resetVersion is the first client version that supports this request (V3_0_7_SNAPSHOT).
	resetVersion = 28
	// resetByPull is the first Java client version that must not receive this request (V5_2_0). These clients handle it
	// by calling the broker on the same few threads that process responses, so several concurrent resets block them for
	// minutes. Apache RocketMQ brokers of these versions do not send it.
	resetByPull = 453
)

// notifyReset sends a group's members the new offsets (code 220). Members that are skipped learn of the reset from
// their next pull.
func notifyReset(f *handler.Node, r *offsetReset, table map[remoting.MessageQueue]int64) {
	body := remoting.AppendQueueOffsets(nil, table)
	for _, m := range f.Clients.Members(r.group) {
		if m.Version < resetVersion || m.Version >= resetByPull && m.Language == remoting.LanguageJava.String() {
			continue
		}
		request := remoting.NewRequest(remoting.ResetConsumerClientOffset).Field("topic", r.topic).
			Field("group", r.group).
			IntField("timestamp", r.time).BoolField("isForce", r.force)
		request.Body = body
		if m.Language == remoting.LanguageCPP.String() {
			request.Body = remoting.AppendQueueOffsetList(nil, table)
		}
		_ = m.Session.Push(request)
	}
}
