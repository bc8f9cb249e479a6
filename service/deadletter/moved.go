package deadletter

import (
	"context"
	"errors"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// A send-back names a broker and a position. The position belongs to the shard that stored the partition when the
// message was read, and on any other shard it can denote another message. After a move, the message at the position
// must therefore also match the request's topic and message id. If no shard has such a message, the send-back fails,
// and clients send the copy themselves.
//
// A retry has the id of its original, so several shards can match. The consumer then means the latest retry, because it
// has already reported the earlier failures.

// sourcesOf returns the existing topics from which a failed message can come: the one that the consumer names, and the
// group's retry topic, whose messages consumers see under their original topic's name.
func sourcesOf(img *image.Image, b *SendBack) (topics []*image.Topic) {
	if t, ok := img.Resolve(b.Topic.Name); ok {
		topics = append(topics, t)
	}
	if t, ok := img.Topic(route.RetryTopic(b.Group)); ok {
		topics = append(topics, t)
	}
	return topics
}

func mayHaveMoved(img *image.Image, b *SendBack) bool {
	return img.KeepsAddresses() &&
		slices.ContainsFunc(sourcesOf(img, b), func(t *image.Topic) bool { return t.MoveEpoch > 0 })
}

// shardSendBack is a send-back for one of the shards that store a broker's partitions.
type shardSendBack struct {
	SendBack
	Shard image.ShardID
	Probe bool // only report whether the shard has the message
}

// match is a shard's response to a shardSendBack.
type match struct {
	Found    bool
	Failures int32 // the message's retry count
}

func (d *Service) sendBackMoved(ctx context.Context, b SendBack, home *image.Shard) error {
	img := d.env.Image()
	b.Broker = home.Name
	if b.Offset != nil {
		at, err := d.router.Lookup(img, &b.QueueRef)
		if err == nil {
			_, err = d.byOffset.Call(ctx, at.Queue, b)
		}
		return err
	}
	holders := map[image.ShardID]bool{}
	var matching []*image.Shard // the latest retry is first
	var most int32
	var failed error
	for _, t := range sourcesOf(img, &b) {
		for _, s := range route.Holders(img, t, home) {
			if holders[s.ID] {
				continue
			}
			holders[s.ID] = true
			m, err := route.CallLeader(ctx, d.router, d.byPosition, s, &shardSendBack{b, s.ID, true})
			if m.Found && m.Failures > most {
				matching, most = slices.Insert(matching, 0, s), m.Failures
			} else if m.Found {
				matching = append(matching, s)
			}
			failed = errors.Join(failed, err)
		}
	}
	switch {
	case failed != nil && (len(matching) == 0 || b.MessageID == ""):
		return failed
	case len(matching) > 1 && b.MessageID == "":
		return fault.New(fault.Internal, "several shards have a message at position %d to send back: the request "+
			"must have its id (originMsgId)", b.Position)
	case len(matching) > 0:
		s := matching[0]
		m, err := route.CallLeader(ctx, d.router, d.byPosition, s, &shardSendBack{b, s.ID, false})
		if m.Found || err != nil {
			return err
		}
	}
	return fault.New(fault.Internal,
		"there is no message at position %d to send back: it was deleted, or its partition has moved", b.Position)
}

// serveByPosition reports whether a shard has the failed message and, unless it is a probe, stores the copy.
func (d *Service) serveByPosition(ctx context.Context, _ rpc.Origin, b *shardSendBack) (match, error) {
	img := d.env.Image()
	shard, ok := img.Shard(b.Shard)
	if !ok {
		return match{}, nil
	}
	store, err := d.router.StoreOf(img, shard)
	if err != nil {
		return match{}, err
	}
	found, ordinal, err := store.Search().Lookup(ctx, message.Position(b.Position))
	if errors.Is(err, rocketcore.ErrNotFound) || errors.Is(err, rocketcore.ErrUnknownQueue) {
		return match{}, nil
	}
	if err != nil {
		return match{}, err
	}
	b.Topic = d.router.Resolve(img, b.Topic.Name)
	m, err := matchRecord(img, b, store.Decoder(), &found, ordinal)
	if !m.Found || b.Probe {
		return m, err
	}
	return m, d.sendBackFound(ctx, &b.SendBack, shard, store, &found, ordinal)
}

// matchRecord reports whether a record is the one that a send-back describes.
func matchRecord(
	img *image.Image, b *shardSendBack, decoder *rocketcore.Decoder, found *rocketcore.Found, ordinal int,
) (match, error) {
	at, ok := route.Locate(img, found.Queue)
	if !ok || at.Shard.ID != b.Shard || !mayComeFrom(&b.SendBack, at.Topic) {
		return match{}, nil
	}
	if b.MessageID == "" {
		return match{Found: at.Home().Name == b.Broker}, nil
	}
	records, err := decoder.Records(found)
	i := slices.IndexFunc(records, func(r message.Record) bool { return int(r.OffsetDelta) == ordinal })
	if err != nil || i < 0 {
		return match{}, err
	}
	attributes, err := delivery.AttributesOf(found)
	if err != nil {
		return match{}, err
	}
	m := message.FromRecord(records[i], records[i].Attributes(attributes))
	if m.UniqKey() == b.MessageID {
		return match{Found: true, Failures: m.ReconsumeTimes}, nil
	}
	// Without a unique id, clients use the offset message id.
	shard, position, err := route.ShardOfID(img, b.MessageID)
	named := err == nil && int64(position) == b.Position && shard.ID == at.Shard.ID
	return match{Found: named, Failures: m.ReconsumeTimes}, nil
}

// mayComeFrom reports whether the failed message can be in a topic. The retries and dead letters of other groups have
// the same message ids, but their own retry counts.
func mayComeFrom(b *SendBack, t *image.Topic) bool {
	switch {
	case b.Topic.Topic == nil || b.Topic.Topic.ID == t.ID:
		return true
	case b.MessageID == "": // a POP consumer, whose retry topics have several forms
		return image.GroupTopic(t.Name)
	}
	return t.Name == route.RetryTopic(b.Group) || image.IsPopRetryTopic(t.Name)
}

// serveByOffset stores the copy of the message at an offset, which no move changes.
func (d *Service) serveByOffset(ctx context.Context, at *route.Queue, b SendBack) (struct{}, error) {
	got, err := at.Store.Read(ctx, at.Queue, *b.Offset, rocketcore.ReadOptions{MinOne: true, MaxBatches: 1})
	if err != nil {
		return struct{}{}, err
	}
	defer got.Release()
	if len(got.Batches) == 0 || got.Batches[0].BaseOffset > *b.Offset {
		return struct{}{}, notSent(b.Position, rocketcore.ErrNotFound)
	}
	found := &got.Batches[0]
	b.Topic = d.router.Resolve(d.env.Image(), b.Topic.Name)
	return struct{}{}, d.sendBackFound(ctx, &b, at.Shard, at.Store, found, int(*b.Offset-found.BaseOffset))
}
