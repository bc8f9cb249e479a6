// Package deadletter stores the messages that a group has failed to consume: in its retry topic with a delay, or in its
// dead-letter topic after the last attempt.
package deadletter

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
	"github.com/duolog/duolog/service/topics"
	"github.com/duolog/duolog/service/traffic"
)

// Service stores the messages that groups have failed to consume.
type Service struct {
	env                     *env.Env
	router                  *route.Router
	guard                   *access.Guard
	offsets                 *offsets.Service
	meter                   *traffic.Meter
	retries, dead, repeated metrics.Counter

	byPosition  *rpc.Method[shardSendBack, match]
	leaseHolder *route.QueueMethod[string, uint64]
	byOffset    *route.QueueMethod[SendBack, struct{}]
}

// New returns the service and starts its background work.
func New(r *route.Router, guard *access.Guard, committed *offsets.Service, meter *traffic.Meter) *Service {
	d := &Service{
		env: r.Env, router: r, guard: guard, offsets: committed, meter: meter,
		retries: r.Metrics.Counter("duolog_rocketmq_retries_total",
			"Messages scheduled for retry after a group failed to consume them."),
		dead: r.Metrics.Counter("duolog_rocketmq_dead_letters_total", "Messages moved to a dead-letter topic."),
		repeated: r.Metrics.Counter("duolog_rocketmq_retries_repeated_total",
			"Duplicate consumption failure reports for messages already stored for retry."),
	}
	d.byPosition = rpc.Provide(r.Calls, "send back on shard", d.serveByPosition)
	d.byOffset = route.ProvideOnQueue(r, "send back by offset", d.serveByOffset)
	d.leaseHolder = route.ProvideOnQueue(r, "lease holder", serveLeaseHolder)
	r.Every(r.Options().SweepInterval(), d.forgetFailures)
	return d
}

// clientRetryMax is the retry limit that clients send by default.
const clientRetryMax = 16

// firstRetryLevel is the delay level of a message's first retry. Each further retry uses the next level.
const firstRetryLevel = 3

// failure is a message that a group failed to consume, to be stored in the group's retry or dead-letter topic.
type failure struct {
	group         string
	endpoint      route.Endpoint
	shard         *image.Shard // stores the message, and then its copy
	broker        string       // whose group settings apply
	settings      controller.GroupSettings
	message       message.Message // the copy to store
	origin        origin
	source        string // the own name of the original's topic; "" if unknown
	popRetryTopic string // replaces the group's retry topic, if set
	// level is the client's requested delay level: 0 lets the server choose, noDelay delivers immediately, and any
	// other negative value dead-letters the message.
	level int32
	// limit is the client's retry limit, or negative if it has none.
	limit int32
	dead  bool // store it as a dead letter
	// fromKafka is set if a Kafka client wrote the message. Its headers are plain data, even if their names have a
	// meaning in RocketMQ.
	fromKafka bool
}

// noDelay is the level of a copy that is delivered immediately.
const noDelay = math.MinInt32

// origin identifies a message across its retries: by its UNIQ_KEY or, for Kafka records, which have none, by the
// position of the original. position, queue and offset locate the copy that just failed, if known.
type origin struct {
	id       string
	known    bool
	position message.Position
	queue    message.Queue
	offset   message.Offset
}

// failures returns how often the message has failed, including this time.
func (c *failure) failures() int32 { return c.message.ReconsumeTimes }

func (c *failure) retryTopic() string { return cmp.Or(c.popRetryTopic, route.RetryTopic(c.group)) }

// wait returns the retry delay and its delay level. The client's requested level takes precedence, then the group's
// retry policy, then the default level for the failure count. Clients that send the copy themselves always request that
// default level.
func (d *Service) wait(c *failure) (time.Duration, int) {
	before := c.failures() - 1
	next, levels := firstRetryLevel+before, d.env.Options().DelayLevels
	level := int(cmp.Or(c.level, next))
	wait := levels.Delay(level)
	if level == int(next) {
		if own, ok := c.settings.Retry.Wait(before); ok {
			wait = own
		}
	}
	return wait, min(max(level, 1), len(levels))
}

// scheduleRetry returns the copy's delivery time, or 0 for immediate delivery, and sets the same properties as Apache
// RocketMQ (AbstractSendMessageProcessor, ScheduleMessageService).
func (d *Service) scheduleRetry(c *failure, queueID int32, now int64) int64 {
	if c.dead {
		return 0
	}
	c.message.Properties = delivery.Without(slices.Clone(c.message.Properties), func(name string) bool {
		return message.Delays(name) && !c.isData(name) // already applied to the original
	})
	if c.level == noDelay {
		return 0
	}
	wait, level := d.wait(c)
	c.note(message.PropertyDelay, strconv.Itoa(level))
	delivery.SetProperty(&c.message, delivery.RealTopic, c.retryTopic())
	delivery.SetProperty(&c.message, delivery.RealQueue, strconv.Itoa(int(queueID)))
	return now + wait.Milliseconds()
}

// storeFailure stores the copy in the retry topic, with its delay, or in the group's dead-letter topic. It is
// idempotent per failure: two members that received the message in turn may both report it, and a client that got no
// response reports it again.
func (d *Service) storeFailure(ctx context.Context, c *failure) (stored rocketcore.Appended, queueID int32, err error) {
	a, at, err := d.prepare(ctx, c)
	if err != nil {
		return stored, 0, err
	}
	stored, err = appendOnce(ctx, at.Store, a, c)
	if err == nil {
		d.countFailure(c, stored.Duplicate)
	}
	return stored, at.LocalID(), err
}

// prepare finds or creates the topic for the copy, chooses a queue on the shard on which the message failed, and builds
// the append.
func (d *Service) prepare(ctx context.Context, c *failure) (a rocketcore.Append, at route.Queue, err error) {
	name, queues := c.retryTopic(), c.settings.RetryQueues
	if c.dead {
		name, queues = controller.DeadLetterTopicOf(d.env.Image(), c.group), 1
	}
	topic, err := topics.EnsureInternal(ctx, d.router, name, queues)
	if err == nil {
		topic, err = topics.EnsureOnShard(ctx, d.router, topic, c.shard)
	}
	if err != nil {
		return a, at, err
	}
	n := len(topic.OnShard(c.shard.ID))
	if !c.dead {
		n = min(n, int(queues))
	}
	if n == 0 {
		return a, at, fault.New(fault.Unavailable, "topic %q has no queues on broker %q", name, c.shard.Name)
	}
	img := d.env.Image()
	q := message.Queue{Topic: message.TopicID(topic.ID), Number: topic.OnShard(c.shard.ID)[rand.IntN(n)]}
	if at, err = d.router.QueueByID(img, q); err != nil {
		return a, at, err
	}
	if _, err := at.Store.Bounds(q); errors.Is(err, rocketcore.ErrUnknownQueue) {
		// Another request is creating the topic: it is in the metadata, but its queues are not open yet.
		if err := topics.AwaitQueues(ctx, d.router, topic); err != nil {
			return a, at, err
		}
	}
	due := d.scheduleRetry(c, at.LocalID(), at.Store.Now())
	record, attributes, err := message.ToRecord(c.message)
	if err == nil && c.source != "" && delivery.NamedSource(img, name, &record) != c.source {
		delivery.SetProperty(&c.message, delivery.SourceTopic, c.source)
		record, attributes, err = message.ToRecord(c.message)
	}
	return rocketcore.Append{
		Queue: at.Queue, Batch: message.Build([]message.Record{record}, message.BuildOptions{}),
		Attributes: message.EncodeAttributes([]message.Attributes{attributes}),
		TagHash:    message.TagHash(c.message.Tag()), HasTagHash: true,
		LogAppendTime: d.router.SettingsOf(topic).LogAppendTime,
		Due:           due,
	}, at, err
}

// markOrigin records the original topic and message id in a dead letter, so that it can be resent.
func (c *failure) markOrigin() {
	if !c.dead {
		return
	}
	for _, p := range [][2]string{{delivery.RetryTopic, delivery.DeadTopic},
		{delivery.OriginMessageID, delivery.DeadMessageID}} {
		if value, ok := c.message.Property(p[0]); ok {
			addProperty(&c.message, p[1], value)
		}
	}
}

// isData reports whether a property is a header written by a Kafka client. The broker appends its own properties after
// those headers.
func (c *failure) isData(name string) bool {
	named := func(name string) int {
		return slices.IndexFunc(c.message.Properties, func(p message.Property) bool { return p.Name == name })
	}
	at := named(name)
	noted := named(delivery.OriginMessageID)
	return c.fromKafka && at >= 0 && (noted < 0 || at < noted)
}

// note sets a property on the copy, unless that would overwrite a Kafka header.
func (c *failure) note(name, value string) {
	if !c.isData(name) {
		delivery.SetProperty(&c.message, name, value)
	}
}

// addProperty sets a property unless it is already set.
func addProperty(m *message.Message, name, value string) {
	if _, ok := m.Property(name); !ok {
		m.Properties = append(m.Properties, message.Property{Name: name, Value: value})
	}
}

// retryLimit returns the maximum number of retries for a message. As in Apache RocketMQ (SendMessageProcessor), the
// client's limit takes precedence, unless it is the client default and the group has an explicit limit.
func (c *failure) retryLimit(img *image.Image) int32 {
	_, set := controller.ConfigOn(route.GroupConfigs(img, c.group), controller.RetryMax, c.broker)
	if c.limit < 0 || set && c.limit == clientRetryMax {
		return c.settings.RetryMax
	}
	return c.limit
}

// countFailure counts a failure under the message's original topic.
func (d *Service) countFailure(c *failure, duplicate bool) {
	switch {
	case duplicate:
		d.repeated.Inc()
		return
	case c.dead:
		d.dead.Inc()
	default:
		d.retries.Inc()
	}
	topic := image.UUID(c.origin.queue.Topic)
	name, _ := c.message.Property(delivery.RetryTopic)
	if first := d.router.Resolve(d.env.Image(), name).Topic; first != nil {
		topic = first.ID
	}
	d.meter.CountSentBack(c.shard.ID, topic, c.group)
}
