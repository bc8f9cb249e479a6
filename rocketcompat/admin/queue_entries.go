package admin

import (
	"cmp"
	"context"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/filter"
)

// maxQueueEntries limits the index entries per request.
const maxQueueEntries = 1000

// QueueEntries serves QUERY_CONSUME_QUEUE: a queue's index entries from an offset and, if a group is given, whether its
// subscription matches each.
func QueueEntries(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	q := r.Queue(fields)
	from := fields.Int64("index")
	count := fields.Int32("count")
	group := fields.OptionalString("consumerGroup")
	out := remoting.QueueEntries{Entries: []remoting.QueueEntry{}}
	at, err := r.Node.Router.Find(r.Node.Image(), &q)
	if err := cmp.Or(fields.Err(), err); err != nil {
		return r.Fail(err)
	}
	bounds, err := at.Store.Bounds(at.Queue)
	if err != nil {
		return r.Fail(err)
	}
	out.Min, out.Max = int64(bounds.Start), int64(bounds.Stable)
	match, copies := consume.Matcher{Service: r.Node.Consume}, r.Node.Guard.Copies(&r.Caller, at.Topic)
	if group != "" {
		info, ok := subscription(r.Node, group, q.Topic.Name)
		if !ok {
			out.Filter = "group " + group + " has no member that is subscribed to the topic"
		} else {
			out.Subscription = &info
			if match.Filter, err = filter.Parse(info.ExpressionType, info.Expression); err != nil {
				return r.Fail(err)
			}
		}
	}
	next := max(message.Offset(from), bounds.Start)
	left := int(min(max(count, 1), maxQueueEntries))
	for left > 0 && next < bounds.Stable {
		got, err := at.Store.Read(ctx, at.Queue, next,
			rocketcore.ReadOptions{MaxBytes: 1 << 20, MinOne: true, Isolation: rocketcore.ReadMessages})
		if err != nil {
			return r.Fail(err)
		}
		for i := range got.Batches {
			b := &got.Batches[i]
			err := at.Store.Decoder().EachMessage(ctx, b, next,
				func(record *message.Record, attributes *message.Attributes) bool {
					if !copies.Visible(b, record) {
						left-- // bounds the scan
						return left > 0
					}
					matched := false
					if match.Filter != nil && match.Wants(record) {
						matched = match.Matches(new(delivery.Convert(r.Node.Env, q.Topic.Name, q.QueueID, b, record,
							attributes)))
					}
					out.Entries = append(out.Entries, remoting.QueueEntry{
						Position: int64(b.Position) + int64(record.OffsetDelta), Bytes: int32(b.Size / b.Count),
						TagHash: message.TagHash(record.Tag()), Wanted: matched,
					})
					left--
					if match.OverBudget() {
						left = 0
					}
					return left > 0
				})
			if err != nil {
				return r.Fail(err)
			}
			if left <= 0 {
				return r.WithBody(remoting.EncodeBody(out), nil)
			}
			next = b.End()
		}
		next = got.Next
	}
	return r.WithBody(remoting.EncodeBody(out), nil)
}
