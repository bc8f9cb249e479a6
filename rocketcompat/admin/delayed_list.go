package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// maxDelayedPage limits the page size of listDelayed, which reads each message from disk.
const maxDelayedPage = 256

// ListDelayed serves DUOLOG_LIST_DELAYED: the pending delayed messages of a topic, or of the whole broker if no topic
// is given, ordered by due time. The field after holds the previous page's Next.
func ListDelayed(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	broker := h.OptionalString("bname")
	topic := h.OptionalString("topic")
	after := h.OptionalString("after")
	o := rocketcore.DelayedOptions{Limit: int(h.OptionalInt32("limit", 0))}
	if o.Limit <= 0 || o.Limit > maxDelayedPage {
		o.Limit = maxDelayedPage
	}
	img := r.Node.Image()
	shard, store, err := r.Led(broker)
	if err := cmp.Or(h.Err(), err); err != nil {
		return r.Fail(err)
	}
	list := &remoting.DelayedList{Pending: store.Timers().Pending(), Delayed: []remoting.DelayedMessage{}}
	restricted := !r.Node.Guard.Allows(&r.Caller, access.OnCluster(image.DescribeOp))
	if restricted { // neither the total nor the cursor may depend on other topics
		o.Queues, list.Pending = readableDelayed(r, img, store)
	}
	if topic != "" {
		t, err := r.Topic(img, topic)
		if err != nil {
			return r.Fail(err)
		}
		o.Queues = route.QueuesOn(t, shard.ID)
	}
	if o.After, err = parseCursor(after); err != nil {
		return r.Fail(err)
	}
	if len(o.Queues) == 0 && (restricted || topic != "") { // no queues would select all
		return r.WithBody(json.Marshal(list))
	}
	found, err := store.Timers().List(ctx, o)
	if err != nil {
		return r.Fail(err)
	}
	for i := range found {
		d, ok, err := describeDelayed(ctx, r, img, shard, store, &found[i])
		if err != nil {
			return r.Fail(err)
		}
		if ok {
			list.Delayed = append(list.Delayed, d)
		}
	}
	if len(found) == o.Limit {
		last := &found[len(found)-1]
		list.Next = fmt.Sprintf("%d %s", last.Due, last.Position)
	}
	return r.WithBody(json.Marshal(list))
}

// readableDelayed returns the queues that have delayed batches and that the user may read, and the number of batches.
func readableDelayed(r *handler.Request, img *image.Image, store *rocketcore.Store) (queues []message.Queue, n int64) {
	for _, s := range delayedQueues(store.Queues()) {
		if canRead(r, img, s.Queue) {
			queues, n = append(queues, s.Queue), n+s.Delayed
		}
	}
	return queues, n
}

// canRead reports whether a queue's topic exists and the user is authorized to read it.
func canRead(r *handler.Request, img *image.Image, q message.Queue) bool {
	t, ok := img.TopicByID(q.Topic)
	return ok && r.Node.Guard.Allows(&r.Caller, access.OnTopic(image.Read, r.Resolve(t.Name)))
}

// parseCursor parses the Next cursor of a page.
func parseCursor(after string) (rocketcore.Delayed, error) {
	if after == "" {
		return rocketcore.Delayed{}, nil
	}
	due, position, _ := strings.Cut(after, " ")
	ms, dueErr := strconv.ParseInt(due, 10, 64)
	p, err := message.ParsePosition(position)
	if dueErr != nil || err != nil {
		return rocketcore.Delayed{}, fault.New(fault.Invalid, "invalid cursor %q for the list of delayed messages",
			fault.Clip(after))
	}
	return rocketcore.Delayed{Due: ms, Position: p}, nil
}

// describeDelayed reads and describes a delayed batch. It returns false if the batch has since been delivered or its
// topic deleted, or if the user may not read it.
func describeDelayed(
	ctx context.Context, r *handler.Request, img *image.Image, shard *image.Shard, store *rocketcore.Store,
	d *rocketcore.Delayed,
) (remoting.DelayedMessage, bool, error) {
	t, ok := img.TopicByID(d.Queue.Topic)
	if !ok || !canRead(r, img, d.Queue) {
		return remoting.DelayedMessage{}, false, nil
	}
	out := remoting.DelayedMessage{
		Topic: t.Name, QueueID: route.LocalID(t, d.Queue), Partition: &d.Queue.Number,
		Due: d.Due, Records: d.Records, Bytes: d.Bytes,
		CommitLogOffset: int64(d.Position),
	}
	found, err := store.Timers().Read(ctx, *d)
	if errors.Is(err, rocketcore.ErrNotFound) || errors.Is(err, rocketcore.ErrUnknownQueue) {
		return out, false, nil
	}
	if err != nil {
		return out, false, err
	}
	records, err := store.Decoder().Records(&found)
	if err != nil || len(records) == 0 || !r.Node.Guard.Copies(&r.Caller, t).Visible(&found, &records[0]) {
		return out, false, err
	}
	m := message.FromRecord(records[0], nil)
	out.UniqKey = m.UniqKey()
	out.Keys = strings.Join(m.Keys(), " ")
	out.Tag = m.Tag()
	key := out.UniqKey
	if key == "" || strings.Contains(key, " ") {
		key = produce.PositionMark + d.Position.String()
	}
	out.Handle = produce.RecallHandle(t.Name, shard.Name, d.Due, key)
	return out, true, nil
}

// DeliverDelayed serves DUOLOG_DELIVER_DELAYED. It immediately delivers the message identified by a recall handle or,
// without a handle, all delayed messages of a topic.
func DeliverDelayed(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	broker := fields.OptionalString("bname")
	topic := fields.OptionalString("topic")
	handle := fields.OptionalString("handle")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	var h produce.DelayedRef
	if handle != "" {
		var err error
		if h, err = produce.ParseRecallHandle(handle); err != nil {
			return r.Fail(err)
		}
		topic, broker = h.Topic, cmp.Or(broker, h.Broker) // the partition may have left the broker of the handle
	}
	t, unknown := r.Node.Router.Require(&r.Caller, r.Resolve(topic))
	shard, store, err := r.Led(broker)
	if err := cmp.Or(unknown, err); err != nil {
		return r.Fail(err)
	}
	queues, n := route.QueuesOn(t, shard.ID), 0
	if handle == "" {
		n, err = deliverAll(ctx, store, queues)
	} else {
		n, err = deliverNamed(ctx, store, queues, h)
	}
	if err != nil {
		return r.Fail(err)
	}
	return r.OK().IntField("delivered", int64(n))
}

// deliverNamed delivers the message identified by a recall handle, if it is still pending.
func deliverNamed(
	ctx context.Context, store *rocketcore.Store, queues []message.Queue, h produce.DelayedRef,
) (int, error) {
	if len(queues) == 0 { // no queues would select all
		return 0, nil
	}
	found, err := produce.FindDelayed(ctx, store, queues, h)
	if err != nil || found == nil {
		return 0, err
	}
	return deliverNow(ctx, store.Timers(), *found)
}

// deliverAll delivers all delayed messages of the queues. Messages that arrive during the call have later positions,
// but may be delivered too.
func deliverAll(ctx context.Context, store *rocketcore.Store, queues []message.Queue) (sum int, err error) {
	if len(queues) == 0 { // no queues would select all
		return 0, nil
	}
	o := rocketcore.DelayedOptions{Queues: queues}
	for {
		list, err := store.Timers().List(ctx, o)
		if err != nil || len(list) == 0 {
			return sum, err
		}
		n, err := deliverNow(ctx, store.Timers(), list...)
		sum += n
		if err != nil {
			return sum, err
		}
		o.After = list[len(list)-1]
	}
}

func deliverNow(ctx context.Context, timers *rocketcore.Timers, list ...rocketcore.Delayed) (sum int, err error) {
	outcomes, err := timers.DeliverNow(ctx, list...)
	for i, o := range outcomes {
		if o == rocketcore.Recalled {
			sum += list[i].Records
		}
	}
	return sum, err
}
