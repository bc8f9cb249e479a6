package deadletter

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// SendBack reports that a group has failed to consume a message.
type SendBack struct {
	route.QueueRef // Topic is the consumer's name for the message's topic, and may be empty
	Group          string
	Position       int64 // the message's physical offset, as delivered to consumers
	// MessageID is the consumer's id for the message, and Offset its offset in the queue with QueueID. Either may be
	// missing. They identify the message if partitions have moved; see moved.go.
	MessageID string          `json:",omitempty"`
	Offset    *message.Offset `json:",omitempty"`

	// Level is a delay level, 0 to let the server choose, or negative for the dead-letter topic.
	Level int32
	// MaxReconsumeTimes is the client's retry limit, or negative if it has none.
	MaxReconsumeTimes int32
}

// SendBack stores a copy of a message for the group that has failed to consume it: in its retry topic, or in its
// dead-letter topic after the last retry (AbstractSendMessageProcessor.consumerSendMsgBack).
func (d *Service) SendBack(ctx context.Context, b *SendBack) error {
	img := d.env.Image()
	if err := d.router.RequireGroup(img, b.Group); err != nil {
		return err
	}
	shard, err := d.router.Shard(img, b.Caller.Endpoint, b.Broker)
	if err != nil {
		return err
	}
	if route.GroupSettings(img, b.Group, shard.Name).RetryQueues <= 0 {
		return nil // the group is configured to drop failed messages
	}
	if mayHaveMoved(img, b) {
		return d.sendBackMoved(ctx, *b, shard)
	}
	store, err := d.router.StoreOf(img, shard)
	if err != nil {
		return err
	}
	found, ordinal, err := store.Search().Lookup(ctx, message.Position(b.Position))
	if err != nil {
		return notSent(b.Position, err)
	}
	return d.sendBackFound(ctx, b, shard, store, &found, ordinal)
}

// sendBackFound stores the copy of one record of a batch, on the shard that stores the batch.
func (d *Service) sendBackFound(
	ctx context.Context, b *SendBack, shard *image.Shard, store *rocketcore.Store, found *rocketcore.Found, ordinal int,
) error {
	img := d.env.Image()
	c := &failure{
		group: b.Group, endpoint: b.Caller.Endpoint, shard: shard, broker: shard.Name, level: b.Level,
		limit: b.MaxReconsumeTimes,
	}
	var copies *access.Copies
	// The position can be in any topic, and the group receives a copy.
	if at, ok := route.Locate(img, found.Queue); ok {
		if err := d.guard.AuthorizeFound(&b.Caller, image.Read, at.Topic.Name); err != nil {
			return err
		}
		copies = d.guard.Copies(&b.Caller, at.Topic)
		c.broker = at.Home().Name
	}
	c.settings = route.GroupSettings(img, b.Group, c.broker)
	if err := d.copyFailed(img, c, store.Decoder(), found, ordinal, b.Topic, copies); err != nil {
		return err
	}
	_, _, err := d.storeFailure(ctx, c)
	return err
}

// copyFailed builds the copy of one record of a batch. called is the consumer's name for its topic.
func (d *Service) copyFailed(
	img *image.Image, c *failure, decoder *rocketcore.Decoder, found *rocketcore.Found, ordinal int,
	called route.Resource, copies *access.Copies,
) error {
	at := found.Position + message.Position(ordinal)
	position := int64(at)
	records, err := decoder.Records(found)
	if err != nil {
		return err
	}
	attributes, err := delivery.AttributesOf(found)
	if err != nil {
		return err
	}
	topic, ok := img.TopicByID(image.UUID(found.Queue.Topic))
	i := slices.IndexFunc(records, func(r message.Record) bool { return int(r.OffsetDelta) == ordinal })
	if !ok || i < 0 {
		return fault.New(fault.Internal, "there is no message at position %d to send back", position)
	}
	if err := copies.AuthorizeRead(found, &records[i]); err != nil {
		return err
	}
	c.source = cmp.Or(delivery.SourceOf(img, topic, found, &records[i]), topic.Name)
	c.message = message.FromRecord(records[i], records[i].Attributes(attributes))
	// Every RocketMQ message has a UNIQ_KEY. Its absence also identifies a copy of a Kafka record, which the form does
	// not.
	c.fromKafka = c.message.Form != message.FormPlain || c.message.UniqKey() == ""
	delivery.ShowDequeued(&c.message, found)
	if !image.GroupTopic(topic.Name) { // a consumer's copy of a retry has the origin of another group's failure
		c.message.Properties = delivery.Without(c.message.Properties, func(name string) bool {
			return name == delivery.RetryTopic || name == delivery.OriginMessageID
		})
	}
	c.message.ReconsumeTimes++
	id := rocketfmt.OffsetMessageID(d.router.ShardHost(img, c.endpoint, c.shard), position)
	c.origin = origin{
		id: originOf(&c.message, id), known: true, position: at, queue: found.Queue,
		offset: found.BaseOffset + message.Offset(records[i].OffsetDelta),
	}
	c.dead = c.level < 0 || c.failures() > c.retryLimit(img)
	addProperty(&c.message, delivery.RetryTopic, consumedAs(topic, called))
	addProperty(&c.message, delivery.OriginMessageID, id)
	c.note(message.PropertyWait, "false")
	if c.dead {
		c.note(message.PropertyDelay, "0")
	}
	c.markOrigin()
	return nil
}

// consumedAs returns the topic name that a group's retries carry: the one that the group uses, which may be a
// name that only Kafka allows.
func consumedAs(topic *image.Topic, called route.Resource) string {
	if called.Topic != nil && called.Topic.ID == topic.ID {
		return called.Name
	}
	if name, ok := topic.RocketMQName(); ok {
		return name
	}
	return topic.Name
}

// notSent converts a not-found error of a send-back into a rejection.
func notSent(position int64, err error) error {
	if errors.Is(err, rocketcore.ErrNotFound) {
		return fault.New(fault.Internal,
			"there is no message at position %d to send back: it was deleted or belongs to another broker", position)
	}
	return err
}
