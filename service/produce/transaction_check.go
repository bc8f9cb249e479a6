package produce

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// TransactionCheck requests the outcome of a prepared message's transaction from a producer.
type TransactionCheck struct {
	Message delivery.Message // with its destination topic and queue; its offset is its number
	Broker  string
	Shard   image.ShardID
}

// shardShift is the bit position of the shard id in a check's number.
const shardShift = 40

// Number returns the value that the producer must echo: the prepared message's number combined with its shard. Old
// clients name no broker and respond on the connection that received the check, which may belong to another shard.
func (q *TransactionCheck) Number() int64 {
	return int64(q.Shard)<<shardShift | int64(q.Message.Offset)
}

// SplitCheckNumber splits the result of Number into the shard and the message's number.
func SplitCheckNumber(number int64) (image.ShardID, int64) {
	return image.ShardID(number >> shardShift), number & (1<<shardShift - 1)
}

// maxChecksPerRound limits the checks per round and shard. The rest are sent in the next round.
const maxChecksPerRound = 4096

// Producer is a connected member of a producer group.
type Producer interface {
	// CheckTransaction requests the state of a transaction. It does not block; the producer responds with
	// EndTransaction.
	CheckTransaction(q *TransactionCheck) error
}

// Producers returns the members of a producer group that may write to a topic, in a stable order. Any client can join a
// producer group, and a check contains the message.
type Producers func(group string, topic image.UUID) []Producer

// RunChecks checks messages that have been undecided for too long, until ctx is done. Timeouts are measured by the
// shard's clock; the scan interval is a quarter of the shortest one, from 10 ms to 1 s.
func (p *Service) RunChecks(ctx context.Context, producers Producers) {
	for {
		o := p.env.Options()
		select {
		case <-time.After(min(max(min(o.TransactionTimeout, o.TransactionInterval)/4, 10*time.Millisecond),
			time.Second)):
			p.checkPrepared(ctx, producers)
		case <-ctx.Done():
			return
		}
	}
}

// checkPrepared runs one round of checks on every shard that this node leads.
func (p *Service) checkPrepared(ctx context.Context, producers Producers) {
	img, oldest := p.env.Image(), time.Duration(0)
	for s, store := range p.router.LedShards(img) {
		due, age := store.HalfMessages().DueChecks(p.env.Options().TransactionInterval, maxChecksPerRound)
		oldest = max(oldest, age)
		if len(due) == 0 {
			continue
		}
		if err := p.checkDue(ctx, producers, s, store, due); err != nil && ctx.Err() == nil &&
			!errors.Is(err, rocketcore.ErrNotLeader) {
			p.env.Log.Warn("failed to check transactions; retrying", "broker", s.Name, "err", err)
		}
	}
	p.oldestPrepared.Set(oldest.Seconds())
}

// checkDue discards the prepared messages that have reached the check limit and checks the others. As in Apache
// RocketMQ, a check counts even if no producer receives it. It is recorded in the log before it is sent, so that a
// restart causes no extra checks.
func (p *Service) checkDue(
	ctx context.Context, producers Producers, s *image.Shard, store *rocketcore.Store, due []rocketcore.PreparedMessage,
) error {
	enough := func(h rocketcore.PreparedMessage) bool { return h.Checks >= p.env.Options().TransactionChecks }
	if slices.ContainsFunc(due, enough) {
		if err := p.discard(ctx, s, store.HalfMessages(), due); err != nil {
			return err
		}
		due = slices.DeleteFunc(due, enough)
	}
	counted, err := store.HalfMessages().Check(ctx, due)
	for _, h := range counted {
		p.sendCheck(ctx, producers(h.Group, image.UUID(h.Key.Topic)), s, store, h)
	}
	return err
}

// discard moves prepared messages that have reached the check limit to the discard topic, where operators can find
// them.
func (p *Service) discard(
	ctx context.Context, s *image.Shard, halves *rocketcore.HalfMessages, due []rocketcore.PreparedMessage,
) error {
	t, err := topics.EnsureInternal(ctx, p.router, route.DiscardTopic, 1)
	if err == nil {
		t, err = topics.EnsureOnShard(ctx, p.router, t, s)
	}
	if err != nil {
		return err
	}
	on := route.QueuesOn(t, s.ID)
	if len(on) == 0 {
		return fault.New(fault.Unavailable, "topic %q has no queue on broker %q", route.DiscardTopic, s.Name)
	}

	for _, h := range due {
		if h.Checks < p.env.Options().TransactionChecks {
			continue
		}
		switch err := halves.Decide(ctx, h.Position, rocketcore.OutcomeDiscard, on[0]); {
		case IsDecided(err): // the producer decided in the meantime
		case err != nil:
			return err
		default:
			p.env.Log.Warn("discarded undecided transactional message", "group", h.Group, "topic", route.DiscardTopic,
				"position", h.Position, "checks", h.Checks)
		}
	}
	return nil
}

// sendCheck sends a check to one connected producer of the group, rotating among them.
func (p *Service) sendCheck(
	ctx context.Context, sessions []Producer, s *image.Shard, store *rocketcore.Store, h rocketcore.PreparedMessage,
) {
	if len(sessions) == 0 {
		p.checksUnsent.Inc()
		p.env.Log.Debug("transaction check skipped: no producer of the group is connected", "group", h.Group,
			"position", h.Position)
		return
	}
	d, err := p.ReadPrepared(ctx, p.env.Image(), s, store, h)
	if err != nil {
		if !IsDecided(err) {
			p.env.Log.Warn("failed to read transactional message for a check", "group", h.Group, "position", h.Position,
				"err", err)
		}
		return
	}
	delivery.SetProperty(&d.Message, delivery.Prepared, "true")
	delivery.SetProperty(&d.Message, delivery.CheckTimes, strconv.Itoa(h.Checks))
	delivery.SetProperty(&d.Message, delivery.RealTopic, d.Topic)
	delivery.SetProperty(&d.Message, delivery.RealQueue, strconv.Itoa(int(d.QueueID)))
	d.FitProperties(rocketfmt.MaxPropertiesBytes - p.env.Options().DeliveryBytes())
	for i := range sessions {
		err = sessions[(h.Checks-1+i)%len(sessions)].CheckTransaction(&TransactionCheck{
			Message: d, Broker: s.Name, Shard: s.ID,
		})
		if err == nil {
			p.checks.Inc()
			return
		}
	}
	p.checksUnsent.Inc()
	p.env.Log.Warn("failed to send transaction check to any producer", "group", h.Group, "position", h.Position,
		"err", err)
}

// ReadPrepared reads a prepared message as it will appear in its queue, with its number in place of an offset.
func (p *Service) ReadPrepared(
	ctx context.Context, img *image.Image, s *image.Shard, store *rocketcore.Store, h rocketcore.PreparedMessage,
) (delivery.Message, error) {
	found, err := store.HalfMessages().Read(ctx, h)
	if errors.Is(err, rocketcore.ErrUnknownQueue) {
		err = rocketcore.ErrNotPrepared
	}
	if err != nil {
		return delivery.Message{}, err
	}
	t, ok := img.TopicByID(image.UUID(h.Key.Topic))
	if !ok {
		return delivery.Message{}, rocketcore.ErrNotPrepared // the topic is being deleted
	}
	m, err := delivery.First(store.Decoder(), &found)
	if err != nil {
		return delivery.Message{}, err
	}
	name, ok := p.router.NameOn(t, s)
	if !ok {
		name = t.Name
	}
	d := delivery.Message{
		Message: m, Topic: name, QueueID: route.LocalID(t, h.Key),
		Offset: message.Offset(h.Number), Position: h.Position, StoreTime: h.Prepared,
	}
	d.SysFlag &^= rocketfmt.SysTransactional
	delivery.SetProperty(&d.Message, delivery.ProducerGroup, h.Group)
	if id := d.UniqKey(); id != "" {
		delivery.SetProperty(&d.Message, delivery.TransactionID, id)
	}
	return d, nil
}

// ResumeChecks prepares a message again that was discarded as undecided, so that its transaction checks resume. at is
// the position of its copy in the discard topic. The message was admitted when it was sent, and is not checked again.
// The caller authorizes the operation on the cluster, which covers every topic without a deny rule.
func (p *Service) ResumeChecks(
	ctx context.Context, c *route.Caller, store *rocketcore.Store, at message.Position,
) error {
	found, _, err := store.Search().Resolve(ctx, at)
	if errors.Is(err, rocketcore.ErrNotFound) {
		return fault.New(fault.Internal, "there is no message at %s", at)
	}
	if err != nil {
		return err
	}
	discarded := found.Prepared != 0 && found.OriginalQueue != found.Queue && found.BaseOffset >= 0
	if !discarded {
		return fault.New(fault.Internal,
			"the message at %s is not a transactional message that was discarded to %s", at, route.DiscardTopic)
	}
	view := p.guard.ClusterView(c)
	t, exists := p.env.Image().TopicByID(image.UUID(found.OriginalQueue.Topic))
	if exists && !view.AllowsTopic(image.Write, t.Name) {
		if err := p.guard.AuthorizeFound(c, image.Write, t.Name); err != nil {
			return err
		}
	}
	m, err := delivery.First(store.Decoder(), &found)
	if err != nil {
		return err
	}
	group, _ := m.Property(delivery.ProducerGroup)
	a := rocketcore.Append{
		Queue: found.OriginalQueue, Batch: found.Batch, Attributes: found.Attributes, TagHash: found.TagHash,
		HasTagHash: found.HasTagHash, LogAppendTime: found.Batch.IsLogAppendTime(),
	}
	_, err = store.HalfMessages().Prepare(rocketcore.Preparation{Append: a, Group: group}).Wait(ctx)
	return err
}
