package deadletter

import (
	"cmp"
	"context"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Copy is a failed message that a consumer has sent to its retry topic itself, either because its send-back got no
// response or because it is an orderly consumer giving up on the message (SendMessageProcessor.handleRetryAndDLQ). A
// copy without an origin is a dead letter that an operator resends.
type Copy struct {
	Group     string
	Caller    *route.Caller
	Shard     *image.Shard
	Message   message.Message
	FromKafka bool
	Level     int32 // delay level; 0 delivers immediately
	Limit     int32 // the client's retry limit, or negative if it has none
	Orderly   bool  // the group holds queue locks, so the consumer has already retried locally
}

// StoreCopy stores a copy for a retry or as a dead letter, and returns its queue id.
func (d *Service) StoreCopy(ctx context.Context, m *Copy) (rocketcore.Appended, int32, error) {
	img := d.env.Image()
	c := &failure{
		group: m.Group, endpoint: m.Caller.Endpoint, shard: m.Shard, broker: m.Shard.Name,
		settings: route.GroupSettings(img, m.Group, m.Shard.Name),
		message:  m.Message, level: cmp.Or(m.Level, noDelay), limit: m.Limit, fromKafka: m.FromKafka,
	}
	record, _, err := message.ToRecord(c.message)
	if err == nil {
		err = d.guard.AuthorizeCopy(m.Caller, c.retryTopic(), &record)
	}
	if err != nil {
		return rocketcore.Appended{}, 0, err
	}
	if source := delivery.NamedSource(img, c.retryTopic(), &record); source != "" {
		c.source = d.router.Resolve(img, source).Canonical()
	}
	if _, ok := c.message.Property(delivery.OriginMessageID); ok {
		c.origin.id = originOf(&c.message, "")
	}
	// A resent dead letter has neither an origin nor a delay. Java clients such as 4.7.1 omit the origin of a failure.
	failed := c.origin.id != "" || m.Level > 0
	c.dead = m.Orderly && failed || c.failures() > c.retryLimit(img)
	c.markOrigin()
	if err := d.redirectResent(ctx, img, c); err != nil {
		return rocketcore.Appended{}, 0, err
	}
	name, _ := c.message.Property(delivery.RetryTopic)
	resent := !c.dead && c.failures() == 0
	// The retry topic of the group g_name is also the legacy retry topic of the POP group g for the topic name.
	shared := c.popRetryTopic == "" && strings.HasSuffix(c.group, "_"+name)
	if resent && shared {
		delivery.SetProperty(&c.message, delivery.RetryGroup, c.group)
	}
	return d.storeFailure(ctx, c)
}

// MaxPopHolder is an upper bound of the lease holder ids of POP consumers. Those of share groups are above it.
const MaxPopHolder = 1 << (48 + 10)

// redirectResent routes a dead letter that an operator resends to the retry topic that its group reads.
func (d *Service) redirectResent(ctx context.Context, img *image.Image, c *failure) error {
	name, _ := c.message.Property(delivery.RetryTopic)
	t := d.router.Resolve(img, name).Topic
	if t == nil || c.dead || c.origin.id != "" || c.failures() > 0 {
		return nil
	}
	committed, err := d.offsets.Committed(ctx, c.group)
	if err != nil {
		return err
	}
	leased := false
	shared := false
	popped := false
	for _, number := range t.OnBroker(c.shard.ID) {
		q := message.Queue{Topic: message.TopicID(t.ID), Number: number}
		if offset := committed[q]; offset == nil || !offset.Leased {
			continue
		}
		holder, err := d.leaseHolder.Call(ctx, q, c.group)
		if err != nil {
			return err
		}
		leased = true
		shared = shared || holder >= MaxPopHolder
		popped = popped || holder > 0 && holder < MaxPopHolder
	}
	switch {
	case shared && !popped:
		return fault.New(fault.Forbidden,
			"group %q is a share group and does not read a retry topic: send the message to a topic instead (--to %s)",
			c.group, t.Name)
	case leased:
		c.popRetryTopic, c.settings.RetryQueues = controller.PopRetryTopicOf(img, c.group, t, name), 1
	}
	return nil
}

// serveLeaseHolder returns the id of the last holder of a group's leases in a queue.
func serveLeaseHolder(_ context.Context, at *route.Queue, group string) (uint64, error) {
	progress, _ := at.Store.Leases().Progress(group, at.Queue)
	return progress.Holder, nil
}
