package rocketcompat

import (
	"cmp"
	"context"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/delivery"
)

// pop serves POP_MESSAGE (class PopMessageProcessor).
func pop(r *handler.Request) remoting.Result {
	h, err := remoting.DecodePop(r.Command)
	if err != nil {
		return remoting.Reply(r.Fail(err))
	}
	p := &consume.Pop{
		Read: consume.Read{
			QueueRef: r.Ref(h.Topic, h.Broker, h.QueueID), Poll: r.Poll(h.PollMillis), Group: h.Group,
			MaxMessages: int(h.MaxMessages), Subscription: h.Expression, SubscriptionType: h.ExpressionType,
		},
		Invisible: handler.Milliseconds(h.InvisibleMillis), FromEnd: h.InitMode == remoting.PopFromMax,
		Ordered: h.Order, ByMessageGroup: h.Order && h.ByMessageGroup, Attempt: h.Attempt,
	}
	asMember(r, &p.Read)
	return remoting.Hold(func(ctx context.Context) *remoting.Command {
		body := poppedBody{
			Body: translate.Body{Options: r.Node.Options(), Host: r.Host(h.Broker), Expected: p.MaxMessages},
		}
		p.Take = body.take
		popped, err := r.Node.Consume.Pop(ctx, p)
		if err = cmp.Or(err, body.Err); err != nil {
			return r.Fail(err)
		}
		response := popResponse(r, &popped, p)
		body.keep(popped.Candidates)
		r.RequestedWait = popped.Waited
		response.Body = body.Bytes
		response.Memory = body.Memory
		return response
	})
}

// asMember adds the client's registration, if it has one, to a pop.
func asMember(r *handler.Request, read *consume.Read) {
	if m, ok := r.Node.Clients.Member(r.Session(), read.Group); ok {
		read.Caller.ClientID, read.Member = m.ID,
			&memberPull{Pull: consume.Pull{Read: *read}, request: r, session: m.Session}
	}
}

// poppedBody builds the body of a pop response. Not every message added to it is eventually acquired.
type poppedBody struct {
	translate.Body
	ends []int // end of each message
}

func (b *poppedBody) take(d *delivery.Message) bool {
	if !b.Add(d) {
		return false
	}
	b.ends = append(b.ends, len(b.Bytes))
	return true
}

// keep removes the messages that the consumer did not acquire.
func (b *poppedBody) keep(messages []consume.Candidate) {
	kept, begin := 0, 0
	for i, end := range b.ends {
		if messages[i].Acquired {
			kept += copy(b.Bytes[kept:], b.Bytes[begin:end])
		}
		begin = end
	}
	b.Bytes = b.Bytes[:kept]
}

// popResponse builds a pop response. Clients read the numeric fields whatever the result, and build handles from the
// other fields.
func popResponse(r *handler.Request, popped *consume.Popped, p *consume.Pop) *remoting.Command {
	response := r.Response(remoting.Success, "FOUND")
	if popped.Found == 0 {
		response = r.Response(remoting.PollingTimeout, "NO_MESSAGE_IN_QUEUE")
	}
	if popped.Full {
		response.Code = int32(remoting.PollingFull)
	}
	response.IntField("popTime", popped.Handle.PopTime)
	response.IntField("invisibleTime", p.Invisible.Milliseconds())
	response.IntField("reviveQid", int64(popped.Handle.ReviveQueue))
	response.IntField("restNum", popped.Left)
	if popped.Found == 0 {
		return response
	}
	type source struct {
		retry string
		queue int32
	}
	offsets, order := map[source][]int64{}, []source(nil)
	for _, m := range popped.Candidates {
		if !m.Acquired {
			continue
		}
		from := source{rocketfmt.PopNormal, m.QueueID}
		if m.Retry {
			from.retry = rocketfmt.PopRetryV1
		}
		if offsets[from] == nil {
			order = append(order, from)
		}
		offsets[from] = append(offsets[from], m.Offset)
	}
	starts, lists := "", ""
	for _, from := range order {
		starts = remoting.AppendStartOffset(starts, from.retry, from.queue, offsets[from][0])
		lists = remoting.AppendMessageOffsets(lists, from.retry, from.queue, offsets[from])
	}
	return response.Field("startOffsetInfo", starts).Field("msgOffsetInfo", lists)
}

// notification serves NOTIFICATION: it waits like a pop, but acquires nothing.
func notification(r *handler.Request) remoting.Result {
	fields := r.Reader()
	p := &consume.Pop{
		Read: consume.Read{Group: fields.String("consumerGroup"), QueueRef: r.Queue(fields),
			Poll: r.Poll(fields.Int64("pollTime"))},
		Ordered: fields.OptionalBool("order", false), Attempt: fields.OptionalString("attemptId"), Peek: true,
	}
	if err := fields.Err(); err != nil {
		return remoting.Reply(r.Fail(err))
	}
	asMember(r, &p.Read)
	return remoting.Hold(func(ctx context.Context) *remoting.Command {
		popped, err := r.Node.Consume.Pop(ctx, p)
		if err != nil {
			return r.Fail(err)
		}
		return r.OK().BoolField("hasMsg", popped.Found > 0).BoolField("pollingFull", popped.Full)
	})
}

// pollingInfo serves POLLING_INFO: the number of waiting requests for a group and queue.
func pollingInfo(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	group := fields.String("consumerGroup")
	topic := fields.String("topic")
	queueID := fields.Int32("queueId")
	_, err := r.Node.Router.Require(&r.Caller, r.Resolve(topic))
	if err := cmp.Or(fields.Err(), err); err != nil {
		return r.Fail(err)
	}
	return r.OK().IntField("pollingNum", int64(r.Node.Consume.WaitingPops(group, topic, queueID)))
}
