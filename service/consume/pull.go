// Package consume reads messages: by offset (Pull), under leases (Pop), and by key or position (Query, View). It also
// reports the offsets of queues and groups. Operations run on the node that leads the queue. They authorize only
// individual records (access.Copies); the caller authorizes the operation. They apply the consumer quota.
package consume

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/filter"
	"github.com/duolog/duolog/service/lease"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
	"github.com/duolog/duolog/service/traffic"
)

// Service serves reads. It is safe for concurrent use.
type Service struct {
	Claimer Claimer // may be nil

	env     *env.Env
	router  *route.Router
	guard   *access.Guard
	offsets *offsets.Service
	leases  *lease.Manager
	meter   *traffic.Meter
	cold    sync.Map // image.ShardID → *coldReads
	pops    pops
	queries *rpc.Method[shardQuery, Queried]
	queueMethods

	oversized, declined, coldHeld metrics.Counter
}

// New returns the service.
func New(
	r *route.Router, guard *access.Guard, committed *offsets.Service, leases *lease.Manager, meter *traffic.Meter,
) *Service {
	m := r.Metrics
	// Released metrics stay, so that existing queries keep working.
	m.Counter("duolog_rocketmq_pulls_read_ahead_total", "Deprecated and always 0: pulls are not prefetched.")
	s := &Service{
		env: r.Env, router: r, guard: guard, offsets: committed, leases: leases, meter: meter,
		pops: pops{polling: map[pollKey]int{}},
		oversized: m.Counter("duolog_rocketmq_oversized_records_total",
			"Records skipped for RocketMQ consumers because they exceed the client frame limit."),
		declined: m.Counter("duolog_rocketmq_declined_messages_total",
			"Messages read for RocketMQ consumers that did not match their SQL92 expressions."),
		coldHeld: m.Counter("duolog_rocketmq_cold_pulls_held_total",
			"Cold data pulls delayed because their group or broker exceeded its threshold."),
	}
	s.queries = rpc.Provide(s.env.Calls, "query shard", s.serveShardQuery).Bulk()
	s.provideQueueMethods()
	return s
}

// Read is the common part of a pull and a pop.
type Read struct {
	route.QueueRef
	route.Poll
	Group       string
	MaxMessages int  // not positive: env.DefaultPullMessages
	WithRecord  bool // sets delivery.Message.Record
	// Bulk raises the limit on MaxMessages to bulkMessages, for tools that read whole topics.
	Bulk bool `json:",omitempty"`
	// NoDelay makes a read without Suspend return at once if its caller has exceeded a quota.
	NoDelay bool `json:",omitempty"`
	// Subscription is a filter expression of type SubscriptionType.
	Subscription, SubscriptionType string
	// Member, if not nil, is the consumer's registration in its group. It replaces Subscription.
	Member Member `json:"-"`
	// Take is called with each message, which is valid until Take returns. It returns false if the message does not
	// fit, which ends the read before that message. The first message must fit. If Take is nil, the result has copies.
	Take func(m *delivery.Message) bool `json:"-"`
}

// bulkMessages limits the messages of a bulk read.
const bulkMessages = 4096

// Member is a consumer that has registered with a heartbeat.
type Member interface {
	Filter(ctx context.Context) (*filter.Filter, error)
	// Broadcasting reports whether the consumer receives all messages, regardless of its group's progress.
	Broadcasting() bool
}

func (r *Read) broadcasting() bool { return r.Member != nil && r.Member.Broadcasting() }

// collect makes a read without Take append copies of its messages to a list.
func (r *Read) collect(list *[]delivery.Message) (restore func()) {
	take := r.Take
	if take == nil {
		r.Take = func(m *delivery.Message) bool {
			*list = append(*list, m.Clone())
			return true
		}
	}
	return func() { r.Take = take }
}

// Pull is a request for the messages of one queue, starting at an offset.
type Pull struct {
	Read
	Offset   int64
	MaxBytes int // not positive: the limit in the options
	// Commit makes the pull commit CommitOffset for the group in this queue.
	Commit       bool
	CommitOffset int64
}

// Outcome tells a consumer how to continue after a pull.
type Outcome uint8

// Outcomes of a pull.
const (
	Delivered Outcome = iota
	Skipped           // no message matched, or the quota is exceeded; pull again from Next
	Empty             // there is no message at the offset yet
	Moved             // the offset is invalid or was reset
)

// Status gives the reason for an outcome (class GetMessageStatus).
type Status string

// Statuses of a pull.
const (
	Found             Status = "FOUND"
	NoMatchedMessage  Status = "NO_MATCHED_MESSAGE"
	NoMessageInQueue  Status = "NO_MESSAGE_IN_QUEUE"
	OffsetOverflowOne Status = "OFFSET_OVERFLOW_ONE"
	OffsetOverflowBad Status = "OFFSET_OVERFLOW_BADLY"
	OffsetTooSmall    Status = "OFFSET_TOO_SMALL"
	OffsetReset       Status = "OFFSET_RESET"
	QuotaExceeded     Status = "QUOTA_EXCEEDED" // only in duolog
)

// Pulled is the result of a pull.
type Pulled struct {
	Outcome  Outcome
	Status   Status
	Copies   []delivery.Message // see Read.Take
	Messages int                // number of messages delivered
	Bytes    int                // total size of their bodies
	// Next is the offset for the next pull. Min and Max are the queue's bounds.
	Next, Min, Max int64
	Waited         time.Duration // for messages or for the quota
	Throttle       time.Duration `json:",omitempty"` // with QuotaExceeded, the time until the next pull can succeed
	// Withheld is the first message that the pull skipped although it matches; nil if there is none.
	Withheld *Withheld `json:",omitempty"`
}

// Withheld is a stored message that a client cannot receive. Tools must not mistake it for an offset without a message.
type Withheld struct {
	Offset int64
	Reason string
}

func (r *Pulled) withhold(offset message.Offset, reason string) {
	if r.Withheld == nil {
		r.Withheld = &Withheld{int64(offset), reason}
	}
}

// Denial is the cause of a read that a setting forbids (class ForbiddenType).
type Denial int32

const (
	deniedByGroup Denial = iota + 2
	deniedByTopic
	deniedBroadcast
	deniedSubscription
)

func (d Denial) Error() string { return "read is forbidden" }

func (d Denial) because(format string, args ...any) error {
	return &fault.Error{Kind: fault.Forbidden, Text: fmt.Sprintf(format, args...), Cause: d}
}

// Pull reads messages and, where the client allows it, waits for some.
func (s *Service) Pull(ctx context.Context, r *Pull) (pulled Pulled, err error) {
	p := &puller{Pull: r}
	if p.reader, err = s.open(ctx, &r.Read, r.QueueID, s.router.QueueOn); err != nil {
		return pulled, err
	}
	defer func() { err = p.at.Explain(err) }()
	if err := s.claim(ctx, &r.Read, p.at.Topic, false); err != nil {
		return pulled, err
	}
	if !r.broadcasting() {
		s.offsets.NoteConsumer(ctx, r.Group, p.at.Queue.Topic)
	}
	if r.MaxBytes > 0 {
		p.bytes = min(p.bytes, r.MaxBytes)
	}
	if err := s.offsets.DropSupersededReset(ctx, r.Group, p.at.Queue); err != nil {
		return pulled, err
	}
	if target, ok := s.offsets.Resets.Pending(r.Group, p.at.Queue, r.Offset); ok {
		return p.moved(target)
	}
	if r.Commit && r.CommitOffset >= 0 {
		if err := s.leases.CommitPulled(&p.at, r.Group, r.CommitOffset, false); err != nil {
			return pulled, err
		}
	}
	if p.popped, err = s.leases.LeasedEnd(ctx, &p.at, r.Group, r.Offset, r.broadcasting); err != nil {
		return pulled, err
	}
	defer r.collect(&p.copies)()
	defer p.charge(s.guard, &r.Read)()
	began, deadline := time.Now(), s.quotaDeadline(&r.Read)
	for pulled.Status = QuotaExceeded; err == nil && pulled.Status == QuotaExceeded; {
		if !p.budget.Await(ctx, deadline, r.Draining) {
			pulled, err = p.throttled(r.Offset)
			pulled.Waited = time.Since(began)
			return pulled, err
		}
		waited := time.Since(began)
		pulled, err = p.readLimited(ctx)
		pulled.Waited += waited
	}
	if err == nil && r.Suspend > 0 && pulled.Outcome == Empty {
		pulled, err = p.wait(ctx, pulled, deadline)
		pulled.Waited = time.Since(began)
	}
	pulled.Copies = p.copies
	if err == nil && pulled.Messages > 0 {
		s.meter.CountDelivered(&p.at, r.Group, pulled.Messages, pulled.Bytes)
	}
	return pulled, err
}

// locator returns the queue with an id on a broker.
type locator func(img *image.Image, t *image.Topic, home *image.Shard, queueID int32) (route.Queue, error)

// open validates a read and resolves its queue and filter. The order of the checks is that of PullMessageProcessor.
func (s *Service) open(ctx context.Context, r *Read, queueID int32, locate locator) (out reader, err error) {
	img := s.env.Image()
	if err := s.router.RequireGroup(img, r.Group); err != nil {
		return out, err
	}
	shard, err := s.router.Shard(img, r.Caller.Endpoint, r.Broker)
	if err != nil {
		return out, err
	}
	configs := route.GroupConfigs(img, r.Group)
	out.broker = shard.Name
	if err := checkNotPaused(configs, r.Group, out.broker); err != nil {
		return out, err
	}
	t, err := s.router.Require(&r.Caller, r.Topic)
	if err == nil {
		err = route.CheckPartition(t, shard, &r.QueueRef)
	}
	if err == nil {
		s.router.NoteClient(t, &r.QueueRef, r.Group)
		out.at, err = locate(img, t, shard, queueID)
	}
	if err == nil {
		out.host = s.router.HolderHost(img, r.Caller.Endpoint, &out.at)
		out.access = s.guard.Copies(&r.Caller, t)
		err = checkReadable(t, shard, queueID)
	}
	switch {
	case err != nil:
	case r.Member != nil:
		out.Filter, err = r.Member.Filter(ctx)
	default:
		out.Filter, err = filter.Parse(r.SubscriptionType, r.Subscription)
	}
	if err == nil && configs != nil {
		err = checkGroupSettings(r, controller.SettingsOfGroup(configs, shard.Name))
	}
	out.Service = s
	out.request = r
	out.queueID = queueID
	out.bytes = s.env.Options().PullBytes
	out.limit = min(cmp.Or(max(r.MaxMessages, 0), env.DefaultPullMessages), s.env.Options().PullMessages)
	if r.Bulk {
		out.limit = max(out.limit, min(r.MaxMessages, bulkMessages))
	}
	return out, err
}

// checkNotPaused rejects the reads of a paused group. A long poll repeats the check whenever it wakes up.
func checkNotPaused(configs map[string]string, group, broker string) error {
	if enabled, _ := controller.ConfigOn(configs, controller.ConsumeEnable, broker); enabled == "false" {
		return deniedByGroup.because("group %q may not consume (%s=false)", group, controller.ConsumeEnable)
	}
	return nil
}

// checkReadable checks a read against the topic's permission and read queue count.
func checkReadable(t *image.Topic, s *image.Shard, queueID int32) error {
	if len(t.Configs) == 0 {
		return nil
	}
	switch shape := route.ShapeOf(t, s); {
	case shape.Perm&rocketfmt.PermRead == 0:
		return deniedByTopic.because("topic %q may not be read (%s)", t.Name, controller.Perm)
	case int(queueID) >= shape.Read:
		return fault.New(fault.Invalid, "topic %q has %d read queues on broker %q; there is no queue %d",
			t.Name, shape.Read, s.Name, queueID)
	}
	return nil
}

func checkGroupSettings(r *Read, settings controller.GroupSettings) error {
	switch topic := r.Topic.Topic.Name; {
	case !settings.Broadcast && r.broadcasting():
		return deniedBroadcast.because("group %q may not consume in broadcasting mode (%s=false)", r.Group,
			controller.BroadcastEnable)
	case slices.Contains(settings.Forbidden, topic):
		return deniedSubscription.because("group %q may not read topic %q (%s)", r.Group, topic,
			controller.ForbiddenTopics)
	}
	return nil
}

// Bodies lets package rpc send the bodies without encoding them.
func (r *Pulled) Bodies() []*[]byte { return delivery.Bodies(r.Copies) }
