package rocketcompat

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/filter"
	"github.com/duolog/duolog/rocketcompat/filter/sql92"
)

// pull serves PULL_MESSAGE and LITE_PULL_MESSAGE (class PullMessageProcessor).
func pull(r *request) remoting.Answer {
	h, err := remoting.DecodePull(r.Command)
	if err != nil {
		return remoting.Reply(r.failure(err))
	}
	p := &Pull{
		Via: r.via(), Session: r.session(), Group: h.Group, Topic: h.Topic, Broker: h.Broker, QueueID: h.QueueID,
		Offset: h.Offset, MaxMessages: int(h.MaxMessages), MaxBytes: int(h.MaxBytes),
		CommitOffset: -1, Subscription: h.Subscription, SubscriptionType: h.ExpressionType, SubVersion: h.SubVersion,
		HasSubscription: h.SysFlag&remoting.PullSubscription != 0,
	}
	if h.SysFlag&remoting.PullCommitOffset != 0 {
		p.CommitOffset = h.CommitOffset
	}
	if h.SysFlag&remoting.PullSuspend != 0 {
		p.Suspend = time.Duration(min(max(h.SuspendMillis, 0), int64(time.Hour/time.Millisecond))) * time.Millisecond
	}
	if r.forwarded == nil {
		p.Draining = r.conn.Draining()
	} else {
		p.Suspend = min(p.Suspend, forwardedPullTimeout)
	}
	return remoting.Hold(func(ctx context.Context) *remoting.Command {
		body := messageBody{front: r.front, host: r.front.storeHost(r.front.cluster.Image(), p.Via), expected: p.MaxMessages}
		p.Take, p.body = body.add, &body
		pulled, err := r.front.Pull(ctx, p)
		if err == nil {
			err = body.failed
		}
		if err != nil {
			return r.pullFailure(err)
		}
		r.Asked = pulled.Waited
		answer := r.pulled(&pulled)
		answer.Body, answer.Memory = body.bytes, body.memory
		return answer
	})
}

func (r *request) pullFailure(err error) *remoting.Command {
	answer := r.failure(err)
	var refusal *Refusal
	if errors.As(err, &refusal) && refusal.Forbidden != 0 {
		answer.IntField("forbiddenType", int64(refusal.Forbidden))
	}
	return answer
}

// pulled is the answer to a pull of any status: clients read the whole header in all of them.
func (r *request) pulled(pulled *Pulled) *remoting.Command {
	answer := r.Answer(pulled.Code, string(pulled.Status))
	answer.Fields = make(remoting.Fields, 0, 6)
	answer.IntField("suggestWhichBrokerId", 0)
	answer.IntField("nextBeginOffset", pulled.Next)
	answer.IntField("minOffset", pulled.Min)
	answer.IntField("maxOffset", pulled.Max)
	answer.IntField("topicSysFlag", 0)
	answer.IntField("groupSysFlag", 0)
	return answer
}

// Pull asks for the messages of one queue from an offset on.
type Pull struct {
	Via         Endpoint
	Session     Session
	Group       string
	Topic       string
	Broker      string // "" from old clients
	QueueID     int32
	Offset      int64
	MaxMessages int // not positive: the front's default of 32
	MaxBytes    int // not positive: the front's limit
	// Suspend is how long to wait for messages if there are none; 0: don't.
	Suspend time.Duration
	// Draining ends the wait early when it closes. May be nil.
	Draining <-chan struct{}
	// CommitOffset is the group's offset in this queue, which the pull commits; negative: none.
	CommitOffset int64
	// Subscription is what the client wants, if HasSubscription; else what it said with its heartbeat counts.
	HasSubscription  bool
	Subscription     string
	SubscriptionType string
	// SubVersion is the version of the subscription that the client goes by; 0: it does not say.
	SubVersion int64
	// Take gets each message; it is valid until Take returns. False says that there is no room for it: the pull ends before it. There
	// must be room for one.
	Take func(m *Delivered) bool

	body *messageBody // to which Take adds, if it does; only such a pull can be read ahead
}

// defaultPullMessages is what clients ask for by default, and upstream's default limit.
const defaultPullMessages = 32

// PullStatus is the outcome of a pull (class GetMessageStatus). Its text is the remark of the answer.
type PullStatus string

// Outcomes of a pull, with the codes that clients get.
const (
	Found             PullStatus = "FOUND"                 // 0
	NoMatchedMessage  PullStatus = "NO_MATCHED_MESSAGE"    // 20
	NoMessageInQueue  PullStatus = "NO_MESSAGE_IN_QUEUE"   // 19 at offset 0, else 21
	OffsetOverflowOne PullStatus = "OFFSET_OVERFLOW_ONE"   // 19
	OffsetOverflowBad PullStatus = "OFFSET_OVERFLOW_BADLY" // 21
	OffsetTooSmall    PullStatus = "OFFSET_TOO_SMALL"      // 21
)

// Pulled is the answer to a pull.
type Pulled struct {
	Status   PullStatus
	Code     remoting.ResponseCode
	Messages int // that were taken
	Bytes    int // of their bodies
	// Next is the offset to go on from. Min and Max are the queue's bounds.
	Next, Min, Max int64
	// Waited is how long there was nothing to answer with.
	Waited time.Duration
}

// Who forbids a pull (class ForbiddenType).
const (
	forbiddenByGroup      = 2
	forbiddenByTopic      = 3
	forbiddenBroadcast    = 4
	forbiddenSubscription = 5
)

// Pull reads messages and, where the client allows it, waits for some. The order of the checks is that of
// PullMessageProcessor.
func (f *Front) Pull(ctx context.Context, p *Pull) (Pulled, error) {
	pull, err := f.checkPull(ctx, p)
	if err != nil {
		return Pulled{}, err
	}
	if target, ok := f.resets.pending(resetKey{p.Group, pull.queue}, p.Offset); ok {
		return pull.moved(target)
	}
	if p.CommitOffset >= 0 {
		if err := f.commitLater(pull.place, p.Group, p.CommitOffset, false); err != nil {
			return Pulled{}, err
		}
	}
	if err := f.afterPop(ctx, pull); err != nil {
		return Pulled{}, err
	}
	pulled, err := pull.readFirst(ctx)
	if err == nil && p.Suspend > 0 && pulled.Code == remoting.PullNotFound {
		began := time.Now()
		pulled, err = pull.wait(ctx, pulled)
		pulled.Waited = time.Since(began)
	}
	if err == nil && pulled.Messages > 0 {
		f.countDelivered(p.Group, pulled.Messages)
		pull.store.Delivered(pull.queue, p.Group, pulled.Messages, pulled.Bytes)
	}
	return pulled, err
}

// checkPull makes the checks of a pull, and finds its queue and its filter.
func (f *Front) checkPull(ctx context.Context, p *Pull) (*puller, error) {
	img := f.cluster.Image()
	if err := checkGroup(p.Group); err != nil {
		return nil, err
	}
	if !f.groupServed(img, p.Group) {
		return nil, notSetUp(p.Group)
	}
	s, err := f.shard(img, p.Via, p.Broker)
	if err != nil {
		return nil, err
	}
	if enabled, _ := controller.ConfigOn(groupConfigs(img, p.Group), controller.ConsumeEnable, s.Name); enabled == "false" {
		return nil, &Refusal{Code: remoting.NoPermission, Forbidden: forbiddenByGroup,
			Sentence: "group \"" + p.Group + "\" may not consume (" + controller.ConsumeEnable + "=false)"}
	}
	at, err := f.find(img, p.Via, p.Topic, p.Broker, p.QueueID)
	if err != nil {
		return nil, err
	}
	if err := at.readable(p); err != nil {
		return nil, err
	}
	wanted, err := f.pullFilter(ctx, p)
	if err != nil {
		return nil, err
	}
	if err := f.mayPull(img, p, at.topic.Name, at.shard.Name); err != nil {
		return nil, err
	}
	pull := &puller{Pull: p, place: at, matcher: matcher{front: f, filter: wanted}, limit: p.MaxMessages, bytes: f.options().PullBytes}
	if pull.limit <= 0 {
		pull.limit = defaultPullMessages
	}
	pull.limit = min(pull.limit, f.options().PullMessages)
	if p.MaxBytes > 0 {
		pull.bytes = min(pull.bytes, p.MaxBytes)
	}
	return pull, nil
}

// readable makes a pull's checks of how the topic is shown.
func (at *place) readable(p *Pull) error {
	if len(at.topic.Configs) == 0 {
		return nil
	}
	shape := shapeOf(at.topic, at.shard)
	switch {
	case shape.perm&remoting.PermRead == 0:
		return &Refusal{Code: remoting.NoPermission, Forbidden: forbiddenByTopic,
			Sentence: "topic \"" + at.topic.Name + "\" may not be read (" + controller.Perm + ")"}
	case int(p.QueueID) >= shape.read:
		return refuse(remoting.InvalidParameter, "topic %q has %d queues to read on broker %q, there is no queue %d",
			at.topic.Name, shape.read, at.shard.Name, p.QueueID)
	}
	return nil
}

// pullFilter is the subscription of the request, or what the client's heartbeat said, or what it says when it is asked.
func (f *Front) pullFilter(ctx context.Context, p *Pull) (*filter.Filter, error) {
	if p.HasSubscription {
		return filter.Parse(p.SubscriptionType, p.Subscription)
	}
	wanted, err := f.clients.subscription(p.Session, p.Group, p.Topic, p.SubVersion)
	if refusal := (*Refusal)(nil); errors.As(err, &refusal) && refusal.Code == remoting.SubscriptionNotLatest && f.askSubscriptions(ctx, p.Session, p.Group) {
		wanted, err = f.clients.subscription(p.Session, p.Group, p.Topic, p.SubVersion)
	}
	if wrong := (*sql92.Error)(nil); errors.As(err, &wrong) {
		return nil, refuse(remoting.FilterDataNotExist, "%v", err) // as upstream, which keeps no wrong expression of a heartbeat
	}
	return wanted, err
}

// mayPull makes a pull's checks of the group's settings.
func (f *Front) mayPull(img *image.Image, p *Pull, topic, broker string) error {
	configs := groupConfigs(img, p.Group)
	if configs == nil {
		return nil
	}
	s := controller.SettingsOfGroup(configs, broker)
	forbidden := func(by int32, format string, args ...any) error {
		r := refuse(remoting.NoPermission, format, args...).(*Refusal)
		r.Forbidden = by
		return r
	}
	switch {
	case !s.Broadcast && f.clients.model(p.Session, p.Group) == remoting.Broadcasting:
		return forbidden(forbiddenBroadcast, "group %q may not consume as broadcasters (%s=false)", p.Group, controller.BroadcastEnable)
	case slices.Contains(s.Forbidden, topic):
		return forbidden(forbiddenSubscription, "group %q may not read topic %q (%s)", p.Group, topic, controller.ForbiddenTopics)
	}
	return nil
}
