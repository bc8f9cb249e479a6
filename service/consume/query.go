package consume

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// Query is a request for the messages with a given key, in one topic on one broker (class
// QueryMessageProcessor).
type Query struct {
	route.QueueRef // QueueID is unused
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
	WithRecord bool // sets delivery.Message.Record
}

// queryBytes limits the size of a query response. At least one message is always returned.
const queryBytes = 8 << 20

// Queried is the result of a Query.
type Queried struct {
	Messages []delivery.Message // newest first
	// LastTime and LastPosition are the end of the log that was searched.
	LastTime     int64
	LastPosition message.Position
}

// Query finds messages by key. An empty result is an error of kind NotFound.
func (s *Service) Query(ctx context.Context, q *Query) (Queried, error) {
	img := s.env.Image()
	if q.Key == "" {
		return Queried{}, fault.New(fault.Invalid, "the key is empty")
	}
	t, err := s.router.Require(&q.Caller, q.Topic)
	if err != nil {
		return Queried{}, fault.New(fault.NotFound, "%v", err)
	}
	home, _, err := s.router.Led(img, q.Caller.Endpoint, q.Broker)
	if err != nil {
		return Queried{}, err
	}
	budget, err := s.awaitLookup(ctx, &q.Caller)
	if err != nil {
		return Queried{}, err
	}
	var out Queried
	err = route.Retry(ctx, func() (err error) {
		out, err = s.queryHolders(ctx, q, home)
		return err
	})
	if err != nil {
		return Queried{}, err
	}
	if len(out.Messages) == 0 {
		return out, fault.New(fault.NotFound,
			"topic %q has no message with key %q on broker %q that was stored from %d to %d",
			t.Name, fault.Clip(q.Key), home.Name, q.Begin, q.End)
	}
	size := 0
	for i := range out.Messages {
		size += sizeOf(&out.Messages[i])
	}
	budget.Settle(size)
	return out, nil
}

// shardQuery is the part of a query that concerns one of the shards that store the broker's partitions.
type shardQuery struct {
	Query
	Shard     image.ShardID
	MoveEpoch uint64 // of the topic, so that all shards agree on where its partitions are
}

// queryHolders searches the shards that store a broker's partitions, and merges the results.
func (s *Service) queryHolders(ctx context.Context, q *Query, home *image.Shard) (out Queried, err error) {
	img := s.env.Image()
	t := s.router.Resolve(img, q.Topic.Name).Topic
	if t == nil {
		return out, nil
	}
	for _, holder := range route.Holders(img, t, home) {
		part := &shardQuery{Query: *q, Shard: holder.ID, MoveEpoch: t.MoveEpoch}
		part.Broker = home.Name
		found, err := route.CallLeader(ctx, s.router, s.queries, holder, part)
		if err != nil {
			return out, err
		}
		out.Messages = append(out.Messages, found.Messages...)
		if holder.ID == home.ID {
			out.LastTime, out.LastPosition = found.LastTime, found.LastPosition
		}
	}
	if t.MoveEpoch == 0 {
		return out, nil
	}
	slices.SortStableFunc(out.Messages, func(a, b delivery.Message) int {
		return cmp.Compare(b.StoreTime, a.StoreTime)
	})
	bytes := 0
	for i := range out.Messages {
		bytes += sizeOf(&out.Messages[i])
		if i == s.queryMax(q.Max) || i > 0 && bytes > queryBytes {
			out.Messages = out.Messages[:i]
			break
		}
	}
	return out, nil
}

func (s *Service) serveShardQuery(ctx context.Context, from rpc.Origin, q *shardQuery) (out Queried, err error) {
	img := s.env.Image()
	t := s.router.Resolve(img, q.Topic.Name).Topic
	holder, exists := img.Shard(q.Shard)
	home, known := img.ShardByName(q.Broker)
	if t == nil || t.MoveEpoch != q.MoveEpoch || !exists || !known {
		return out, rocketcore.ErrMoving
	}
	store, err := s.router.StoreOf(img, holder)
	if err != nil {
		return out, err
	}
	out.LastPosition, out.LastTime = store.Applied()
	find, begins := store.Search().FindByKey, []int64{q.Begin}
	if q.Unique {
		find, begins = store.Search().FindByUniqueID, []int64{q.Begin, 0}
	}
	options := rocketcore.FindOptions{End: q.End, Max: s.queryMax(q.Max), MaxBytes: queryBytes}
	if t.MoveEpoch > 0 { // some matches may belong to other brokers
		options.Max = s.env.Options().QueryMessages
	}
	for _, options.Begin = range begins {
		if q.End < max(options.Begin, 1) || len(out.Messages) > 0 {
			continue
		}
		found, err := find(ctx, message.TopicID(t.ID), q.Key, options)
		if err != nil {
			return out, err
		}
		found = slices.DeleteFunc(found, func(m rocketcore.Match) bool {
			return !route.Holds(t, holder, m.Batch.Queue) || !route.IsHome(t, home, m.Batch.Queue)
		})
		if out.Messages, err = s.matches(t, &q.Query, found); err != nil {
			return out, err
		}
	}
	for i := range out.Messages {
		m := &out.Messages[i]
		if holder.ID != home.ID {
			m.HolderHost = s.router.ShardHost(img, q.Caller.Endpoint, holder)
		}
		if from.Node != s.env.ID() {
			*m = m.Clone()
		}
	}
	return out, nil
}

func (s *Service) queryMax(requested int) int {
	if requested <= 0 {
		return s.env.Options().QueryMessages
	}
	return min(requested, s.env.Options().QueryMessages)
}

func (s *Service) matches(t *image.Topic, q *Query, found []rocketcore.Match) ([]delivery.Message, error) {
	out, copies := make([]delivery.Message, 0, len(found)), s.guard.Copies(&q.Caller, t)
	for i := range found {
		m := &found[i]
		if !copies.Visible(&m.Batch, &m.Record) {
			continue
		}
		attributes, err := delivery.AttributesOf(&m.Batch)
		if err != nil {
			return nil, err
		}
		d := delivery.Convert(s.env, q.Topic.Name, route.LocalID(t, m.Batch.Queue), &m.Batch, &m.Record,
			m.Record.Attributes(attributes))
		if q.WithRecord {
			d.Record = delivery.View(s.env, &m.Batch, &m.Record, m.Record.Attributes(attributes))
		}
		out = append(out, d)
	}
	return out, nil
}

// View is a request for the message at a position. Topic is optional; old clients do not send it. The result has
// its Record.
type View struct {
	route.QueueRef
	Position message.Position
}

// View returns the message at a position, as encoded in its offset message id. A delayed or transactional
// message has the offset at which it was delivered, or -1 before delivery.
func (s *Service) View(ctx context.Context, v *View) (delivery.Message, error) {
	img := s.env.Image()
	topic := v.Topic.Name
	at := v.Position
	on, store, err := s.router.Led(img, v.Caller.Endpoint, v.Broker)
	if err != nil {
		return delivery.Message{}, err
	}
	budget, err := s.awaitLookup(ctx, &v.Caller)
	if err != nil {
		return delivery.Message{}, err
	}
	// Apache RocketMQ also returns SYSTEM_ERROR here, with the offset in the remark.
	missing := fault.New(fault.Internal,
		"broker %q has no message at physical offset %d; it may have been deleted, or its partition has moved",
		on.Name, int64(at))
	found, ordinal, err := store.Search().Resolve(ctx, at)
	if errors.Is(err, rocketcore.ErrNotFound) || errors.Is(err, rocketcore.ErrUnknownQueue) {
		return delivery.Message{}, missing
	}
	if err != nil {
		return delivery.Message{}, err
	}
	t, ok := img.TopicByID(image.UUID(found.Queue.Topic))
	if !ok || !route.Holds(t, on, found.Queue) {
		return delivery.Message{}, missing
	}
	if v.Topic.Topic == nil || v.Topic.Topic.ID != t.ID {
		if topic, ok = s.router.NameOn(t, on); !ok {
			topic = t.Name
		}
	}
	m, err := s.viewed(ctx, store.Decoder(), t, topic, &found, ordinal, s.guard.Copies(&v.Caller, t), missing)
	budget.Settle(sizeOf(&m))
	return m, err
}

func (s *Service) viewed(
	ctx context.Context, decoder *rocketcore.Decoder, t *image.Topic, name string, found *rocketcore.Found, ordinal int,
	copies *access.Copies, missing error,
) (delivery.Message, error) {
	attributes, err := delivery.AttributesOf(found)
	if err != nil {
		return delivery.Message{}, err
	}
	out, err := delivery.Message{}, missing
	wanted := found.BaseOffset + message.Offset(ordinal)
	reading := decoder.EachRecord(ctx, found, wanted, func(r *message.Record, lasting bool) bool {
		own := *r
		if !lasting {
			own = r.Clone()
		}
		if int(r.OffsetDelta) == ordinal {
			if err = copies.AuthorizeRead(found, r); err != nil {
				return false
			}
			out = delivery.Convert(s.env, name, route.LocalID(t, found.Queue), found, &own, r.Attributes(attributes))
			out.Record = delivery.View(s.env, found, r, r.Attributes(attributes))
			if found.BaseOffset < 0 {
				out.Offset = -1
			}
		}
		return false
	})
	if err = cmp.Or(reading, err); err != nil {
		return delivery.Message{}, err
	}
	return out, nil
}

// Bodies lets package rpc send the bodies without encoding them.
func (r *Queried) Bodies() []*[]byte { return delivery.Bodies(r.Messages) }
