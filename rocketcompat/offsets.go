package rocketcompat

import (
	"context"
	"strings"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/consume"
)

// queryOffset serves QUERY_CONSUMER_OFFSET (class ConsumerManageProcessor).
func queryOffset(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	q := &consume.GroupOffset{
		Group: fields.String("consumerGroup"), ZeroIfNone: fields.OptionalBool("setZeroIfNotFound", true),
		QueueRef: r.Queue(fields),
	}
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	return r.WithOffset(r.Node.Consume.Committed(ctx, q))
}

// updateOffset serves UPDATE_CONSUMER_OFFSET (class ConsumerManageProcessor). Unless the request is one-way, it
// responds after the offset is stored.
func updateOffset(r *handler.Request) remoting.Result {
	fields := r.Reader()
	q := &consume.GroupOffset{Group: fields.String("consumerGroup"), Offset: fields.Int64("commitOffset"),
		QueueRef: r.Queue(fields)}
	err := fields.Err()
	if err == nil {
		_, member := r.Node.Clients.Member(r.Session(), q.Group)
		q.Routine = r.IsOneWay() || member
		err = r.Node.Consume.Commit(q)
	}
	if err != nil || r.IsOneWay() {
		return remoting.Reply(r.Done(err))
	}
	return remoting.Deferred(func(ctx context.Context) *remoting.Command {
		return r.Done(r.Node.Consume.Flush(ctx, q.Group))
	})
}

// seek returns the handler of GET_MIN_OFFSET, GET_MAX_OFFSET or SEARCH_OFFSET_BY_TIMESTAMP (class
// AdminBrokerProcessor). The response to a search includes the Kafka partition number, for tools that use both
// protocols.
func seek(boundary consume.Boundary) handleFunc {
	return deferred(func(ctx context.Context, r *handler.Request) *remoting.Command {
		fields := r.Reader()
		q := &consume.Seek{QueueRef: r.Queue(fields), Boundary: boundary}
		if boundary == consume.AtOrAfter {
			q.Time = fields.Int64("timestamp")
			if strings.EqualFold(fields.OptionalString("boundaryType"), "UPPER") { // class BoundaryType
				q.Boundary = consume.AtOrBefore
			}
		}
		if err := fields.Err(); err != nil {
			return r.Fail(err)
		}
		response := r.WithOffset(r.Node.Consume.Seek(ctx, q))
		if at, err := r.Node.Router.Find(r.Node.Image(), &q.QueueRef); err == nil && boundary == consume.AtOrAfter {
			response.IntField(remoting.PartitionField, int64(at.Queue.Number))
		}
		return response
	})
}
