package rocketcompat

import (
	"context"
	"errors"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// uniqueQuery marks a query by client-assigned message id (MixAll.UNIQUE_MSG_QUERY_FLAG).
const uniqueQuery = "_UNIQUE_KEY_QUERY"

// Index types of newer clients (class MessageConst): by key, by unique id, by tag.
const (
	indexUnique = "U"
	indexTag    = "T"
)

// queryMessage serves QUERY_MESSAGE (class QueryMessageProcessor).
func queryMessage(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	indexType := fields.OptionalString("indexType")
	q := Query{
		Endpoint: r.endpoint(), Topic: fields.String("topic"), Broker: fields.OptionalString("bname"),
		Key: fields.String("key"),
		Max: int(fields.Int32("maxNum")), Begin: fields.Int64("beginTimestamp"), End: fields.Int64("endTimestamp"),
		Unique: fields.OptionalBool(uniqueQuery, false) || indexType == indexUnique,
	}
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	if indexType == indexTag {
		return r.Response(remoting.InvalidParameter,
			"messages are not indexed by tag; subscribe to the tag, or query by key")
	}
	found, err := r.front.Query(ctx, &q)
	if err != nil {
		return r.queried(r.failure(err), &found)
	}
	body, err := r.front.encodeMessages(found.Messages, r.front.StoreHost(q.Endpoint))
	return r.queried(r.body(body, err), &found)
}

// queried adds the fields that every query response has, whatever its code.
func (r *request) queried(response *remoting.Command, found *Queried) *remoting.Command {
	response.IntField("indexLastUpdateTimestamp", found.LastTime)
	response.IntField("indexLastUpdatePhyoffset", int64(found.LastPosition))
	return response
}

// viewMessage serves VIEW_MESSAGE_BY_ID.
func viewMessage(ctx context.Context, r *request) *remoting.Command {
	fields := r.Reader()
	at := message.Position(fields.Int64("offset"))
	topic, broker := fields.OptionalString("topic"), fields.OptionalString("bname")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	found, err := r.front.View(ctx, r.endpoint(), broker, topic, at)
	if err != nil {
		return r.failure(err)
	}
	if err := r.require(r.front.topicRequirement(image.Read, found.Topic)); err != nil {
		// the request may have named another topic, or none
		return r.failure(err)
	}
	response := r.body(r.front.encodeMessages([]Delivered{found}, r.front.StoreHost(r.endpoint())))
	return response.IntField(remoting.PartitionField, int64(found.Partition))
}

// Query is a request for the messages with a given key, in one topic on one broker (code 12, class
// QueryMessageProcessor).
type Query struct {
	Endpoint Endpoint
	Topic    string
	Broker   string // "" from old clients
	// Key is matched exactly against the space-separated parts of KEYS, against UNIQ_KEY, and against the keys of Kafka
	// records.
	Key string
	// Unique restricts the query to the client-assigned id (UNIQ_KEY).
	Unique bool
	// Max limits the number of messages. Options.QueryMessages applies if Max is larger or not positive.
	Max int
	// Begin and End are inclusive bounds on the store time, in ms. Clients derive Begin from the message id, and
	// therefore from the producer's clock and time zone, so a unique id that is not found after Begin is searched again
	// without a lower bound.
	Begin, End int64
}

// queryBytes limits the size of a query response. At least one message is always returned.
const queryBytes = 8 << 20

// Queried is the result of a Query.
type Queried struct {
	Messages []Delivered // newest first
	// LastTime and LastPosition are the end of the log that was searched.
	LastTime     int64
	LastPosition message.Position
}

// Query finds messages by key. An empty result is an error with code 22.
func (f *Front) Query(ctx context.Context, q *Query) (Queried, error) {
	img := f.cluster.Image()
	if q.Key == "" {
		return Queried{}, reject(remoting.InvalidParameter, "the key is empty")
	}
	t, err := f.topic(img, q.Topic)
	if err != nil {
		_, remark := Explain(err)
		return Queried{}, reject(remoting.QueryNotFound, "%s", remark)
	}
	s, err := f.shard(img, q.Endpoint, q.Broker)
	if err != nil {
		return Queried{}, err
	}
	store, err := f.storeOf(img, s)
	if err != nil {
		return Queried{}, err
	}
	var out Queried
	out.LastPosition, out.LastTime = store.Applied()
	find, begins := store.FindByKey, []int64{q.Begin}
	if q.Unique {
		find, begins = store.FindByUniqueID, []int64{q.Begin, 0}
	}
	for _, begin := range begins {
		if q.End < max(begin, 1) || len(out.Messages) > 0 {
			continue
		}
		found, err := find(ctx, message.TopicID(t.ID), q.Key, rocketcore.FindOptions{
			Begin: begin, End: q.End, Max: f.queryMax(q.Max), MaxBytes: queryBytes,
		})
		if err != nil {
			return Queried{}, err
		}
		if out.Messages, err = f.matches(t, q.Topic, found); err != nil {
			return Queried{}, err
		}
	}
	if len(out.Messages) == 0 {
		return out, reject(remoting.QueryNotFound,
			"topic %q has no message with key %q on broker %q that was stored from %d to %d",
			t.Name, clip(q.Key), s.Name, q.Begin, q.End)
	}
	return out, nil
}

func (f *Front) queryMax(requested int) int {
	if requested <= 0 {
		return f.options().QueryMessages
	}
	return min(requested, f.options().QueryMessages)
}

func (f *Front) matches(t *image.Topic, name string, found []rocketcore.Match) ([]Delivered, error) {
	out := make([]Delivered, 0, len(found))
	for i := range found {
		m := &found[i]
		if int(m.Batch.Queue.Number) >= len(t.Queues) {
			continue // the queue is newer than this image
		}
		attributes, err := attributesOf(&m.Batch)
		if err != nil {
			return nil, err
		}
		out = append(out, f.deliver(name, t.Queues[m.Batch.Queue.Number].LocalID, &m.Batch, m.Record,
			m.Record.Attributes(attributes), m.Offset))
	}
	return out, nil
}

// View returns the message at a position, as encoded in its offset message id (code 33). A delayed or transactional
// message has the offset at which it was delivered, or -1 before delivery. The topic is optional; old clients do not
// send it.
func (f *Front) View(
	ctx context.Context, endpoint Endpoint, broker, topic string, at message.Position,
) (Delivered, error) {
	img := f.cluster.Image()
	s, err := f.shard(img, endpoint, broker)
	if err != nil {
		return Delivered{}, err
	}
	store, err := f.storeOf(img, s)
	if err != nil {
		return Delivered{}, err
	}
	// Apache RocketMQ also returns SYSTEM_ERROR here, with the offset in the remark.
	missing := reject(remoting.SystemError, "broker %q has no message at physical offset %d; it may have been deleted",
		s.Name, int64(at))
	found, ordinal, err := store.Resolve(ctx, at)
	if errors.Is(err, rocketcore.ErrNotFound) {
		return Delivered{}, missing
	}
	if err != nil {
		return Delivered{}, err
	}
	t, ok := img.TopicByID(image.UUID(found.Queue.Topic))
	if !ok || int(found.Queue.Number) >= len(t.Queues) {
		return Delivered{}, missing
	}
	if requested, ok := f.resolve(img, topic); ok && requested.ID == t.ID {
		t = requested
	} else if topic, ok = f.nameOn(t, s); !ok {
		topic = t.Name
	}
	return f.viewed(ctx, store, t, topic, &found, ordinal, missing)
}

func (f *Front) viewed(
	ctx context.Context, store *rocketcore.Store, t *image.Topic, name string, found *rocketcore.Found, ordinal int,
	missing error,
) (Delivered, error) {
	attributes, err := attributesOf(found)
	if err != nil {
		return Delivered{}, err
	}
	out, err := Delivered{}, missing
	wanted := found.BaseOffset + message.Offset(ordinal)
	reading := store.EachRecord(ctx, found, wanted, func(r *message.Record, lasting bool) bool {
		own := *r
		if !lasting {
			own = r.Clone()
		}
		if offset := found.BaseOffset + message.Offset(r.OffsetDelta); offset == wanted {
			if found.BaseOffset < 0 {
				offset = -1
			}
			out, err = f.deliver(name, t.Queues[found.Queue.Number].LocalID, found, own, r.Attributes(attributes),
				offset), nil
			out.Partition = found.Queue.Number
		}
		return false
	})
	if reading != nil {
		return Delivered{}, reading
	}
	return out, err
}
