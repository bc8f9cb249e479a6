package rocketcompat

import (
	"context"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/route"
)

// uniqueQuery marks a query by client-assigned message id (MixAll.UNIQUE_MSG_QUERY_FLAG).
const uniqueQuery = "_UNIQUE_KEY_QUERY"

// Index types of newer clients (class MessageConst): by key, by unique id, by tag.
const (
	indexUnique = "U"
	indexTag    = "T"
)

// queryMessage serves QUERY_MESSAGE (class QueryMessageProcessor).
func queryMessage(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	indexType := fields.OptionalString("indexType")
	q := consume.Query{
		QueueRef: r.Ref(fields.String("topic"), fields.OptionalString("bname"), 0), Key: fields.String("key"),
		Max: int(fields.Int32("maxNum")), Begin: fields.Int64("beginTimestamp"), End: fields.Int64("endTimestamp"),
		Unique: fields.OptionalBool(uniqueQuery, false) || indexType == indexUnique, WithRecord: withRecords(r),
	}
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	if indexType == indexTag {
		return r.Response(remoting.InvalidParameter,
			"messages are not indexed by tag; subscribe to the tag, or query by key")
	}
	found, err := r.Node.Consume.Query(ctx, &q)
	if err != nil {
		return queried(r.Fail(err), &found)
	}
	body, err := r.Encode(q.Broker, found.Messages...)
	response := r.WithBody(body, err)
	if err == nil && q.WithRecord {
		translate.WithRecords(response, found.Messages...)
	}
	return queried(response, &found)
}

// queried adds the fields that every query response has, whatever its code.
func queried(response *remoting.Command, found *consume.Queried) *remoting.Command {
	response.IntField("indexLastUpdateTimestamp", found.LastTime)
	response.IntField("indexLastUpdatePhyoffset", int64(found.LastPosition))
	return response
}

// viewMessage serves VIEW_MESSAGE_BY_ID.
func viewMessage(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	at := message.Position(fields.Int64("offset"))
	topic := fields.OptionalString("topic")
	broker := fields.OptionalString("bname")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	id, byID := r.Fields.Get(remoting.OffsetIDField)
	if byID {
		shard, position, err := route.ShardOfID(r.Node.Image(), id)
		if err != nil {
			return r.Fail(err)
		}
		broker, at = shard.Name, position
	}
	found, err := r.Node.ViewAuthorized(ctx, &consume.View{QueueRef: r.Ref(topic, broker, 0), Position: at})
	if err != nil {
		return r.Fail(err)
	}
	body, err := r.Encode(broker, found)
	response := r.WithBody(body, err)
	if err == nil && withRecords(r) {
		translate.WithRecords(response, found)
	}
	if byID {
		response.Field("bname", r.Node.HomeOf(&found, broker))
	}
	return response.IntField(remoting.PartitionField, int64(found.Partition))
}

// ofOffsetID returns the broker that the offset message id of a request names, if it has one.
func ofOffsetID(r *handler.Request) (route.Endpoint, string) {
	if id, ok := r.Fields.Get(remoting.OffsetIDField); ok {
		if shard, _, err := route.ShardOfID(r.Node.Image(), id); err == nil { // otherwise the handler reports the error
			return r.Caller.Endpoint, shard.Name
		}
	}
	return handler.Named(r)
}
