package consume

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/lease"
	"github.com/duolog/duolog/service/route"
)

// Pop is a request to lease messages from one queue or, if QueueID is negative, from any queue of a broker. Consumers
// therefore share queues, and a stuck consumer blocks no others. Take is called with candidates, not all of which are
// eventually acquired.
type Pop struct {
	Read
	// Invisible is the lease duration.
	Invisible time.Duration
	// FromEnd makes a group that is new to a queue start at its last message.
	FromEnd bool
	// Ordered delivers nothing from a queue that has messages in flight to other consumers. With ByMessageGroup, this
	// applies per message group.
	Ordered, ByMessageGroup bool
	// Attempt is an optional id of the pop, so that a consumer that lost the response can receive it again.
	Attempt string
	// Peek acquires nothing: the pop only reports, and waits, whether there is a message.
	Peek bool
}

// Popped is the result of a pop.
type Popped struct {
	Found int  // number of messages acquired; with Peek, 1 if there is a message
	Full  bool // too many requests are already waiting
	// Candidates describes the messages that Take accepted, in order. Copies has the acquired ones; see Read.Take.
	Candidates []Candidate `json:"-"`
	Copies     []delivery.Message
	// Handle holds the pop time and number used to acknowledge the messages.
	Handle rocketfmt.PopHandle
	Left   int64 // approximate number of remaining messages
	Waited time.Duration
}

// Candidate is a message accepted by Take.
type Candidate struct {
	QueueID  int32
	Offset   int64
	Acquired bool // leased exclusively to this consumer
	Retry    bool // from the retry topic
	size     int
}

// Pop leases messages to a consumer and, if the client allows it, waits for messages to arrive.
func (s *Service) Pop(ctx context.Context, r *Pop) (Popped, error) {
	p, err := s.popper(ctx, r)
	if err != nil {
		return Popped{}, err
	}
	var copies []delivery.Message
	defer r.collect(&copies)()
	defer p.charge(s.guard, &r.Read)()
	// Leases run from the acquisition, so a consumer in debt waits before it.
	began, deadline := time.Now(), s.quotaDeadline(&r.Read)
	allowed := p.budget.Await(ctx, deadline, r.Draining)
	p.Waited = time.Since(began)
	if !allowed {
		return p.Popped, nil
	}
	fetch := &lease.Fetch{Consumer: p, Budget: p.budget}
	done, err := s.leases.Try(ctx, fetch)
	if err == nil && !done && (r.Suspend > 0 || fetch.Loading()) {
		k := pollKey{r.Group, r.Topic.Name, max(r.QueueID, -1)}
		p.Full = !s.pops.enter(k)
		if !p.Full {
			defer s.pops.leave(k)
			err = s.leases.Wait(ctx, fetch, route.Poll{Suspend: time.Until(deadline), Draining: r.Draining})
		}
		p.Waited = time.Since(began)
	}
	for i := range copies {
		if p.Candidates[i].Acquired {
			p.Copies = append(p.Copies, copies[i])
		}
	}
	if err == nil && p.Found == 0 {
		err = p.err
	}
	for _, q := range p.queues {
		err = q.at.Explain(err)
	}
	return p.Popped, err
}

// popper is a validated pop in progress. It implements lease.Consumer.
type popper struct {
	*Pop
	Popped
	readQuota
	service *Service
	queues  []*popQueue // in the scan order of the latest pass
	request rocketcore.Acquisition
	tried   int // number of candidates from earlier passes
	bytes   int
	err     error // of a queue in the latest pass
}

// popQueue is one queue of a pop.
type popQueue struct {
	reader
	source     lease.Source
	rank       int            // priority
	retry      route.PopRetry // zero unless the queue belongs to one of the group's retry topics
	first, end int            // range of its candidates in the latest pass
}

// popper validates a pop as a pull and resolves its queues.
func (s *Service) popper(ctx context.Context, r *Pop) (*popper, error) {
	img := s.env.Image()
	switch {
	case r.MaxMessages > maxPopMessages:
		return nil, fault.New(fault.Invalid, "%d messages requested; at most %d can be popped at once", r.MaxMessages,
			maxPopMessages)
	case !controller.Leases(img):
		return nil,
			fault.New(fault.Unavailable, "POP consumption %s", controller.NeedsHigherLevel)
	}
	first, err := s.open(ctx, &r.Read, max(r.QueueID, 0), route.QueueAt)
	if err != nil {
		return nil, err
	}
	settings := route.GroupSettings(img, r.Group, first.at.Home().Name)
	p := &popper{Pop: r, service: s, request: rocketcore.Acquisition{
		Member: r.Caller.ClientID, For: r.Invisible, Ordered: r.Ordered, ByMessageGroup: r.ByMessageGroup,
		Attempt: attemptNumber(r.Attempt), Limit: s.env.Options().MaxPopped, Want: first.Filter.WantsHash,
		MaxDeliveries: max(int(settings.RetryMax), 0) + 1, Drop: settings.RetryQueues <= 0,
	}}
	if p.request.Member == "" {
		p.request.Member = r.Caller.Remote.String()
	}
	if err := p.addQueues(img, &first); err != nil {
		return nil, err
	}
	return p, nil
}

// addQueues adds the requested queues that this node leads. A route.Relay takes the pop to the leaders of the others.
func (p *popper) addQueues(img *image.Image, first *reader) error {
	s := p.service
	t := first.at.Topic
	home := first.at.Home()
	var elsewhere error
	add := func(t *image.Topic, id int32, retry route.PopRetry) {
		at, err := s.router.QueueOn(img, t, home, id)
		if err != nil {
			elsewhere = cmp.Or(elsewhere, err)
			return
		}
		q := &popQueue{reader: *first, rank: len(p.queues), retry: retry}
		q.at = at
		q.queueID = id
		q.access = s.guard.Copies(&p.Caller, t)
		q.host = s.router.HolderHost(img, p.Caller.Endpoint, &at)
		q.source.Source = deadletter.Source{Queue: at, Group: p.Group, Called: p.Topic, Endpoint: p.Caller.Endpoint}
		p.queues = append(p.queues, q)
	}
	add(t, first.queueID, route.PopRetry{})
	for id, n := 1, route.ShapeOf(t, home).Read; p.QueueID < 0 && id < n; id++ {
		add(t, int32(id), route.PopRetry{})
	}
	if errors.Is(elsewhere, rocketcore.ErrMoving) { // the pop would wait without a queue that is about to be here
		return elsewhere
	}
	// Failed messages are redelivered from their original queue, so the group's retry topic (class KeyBuilder) holds
	// only messages sent by operators, mainly resent dead letters. They are delivered under the original topic's name.
	for _, retry := range route.PopRetries(img, p.Group, p.Topic) {
		for id := range retry.Topic.OnBroker(home.ID) {
			add(retry.Topic, int32(id), retry)
		}
	}
	if len(p.queues) == 0 {
		return elsewhere
	}
	return nil
}

// RelayOfPop is route.Router.RelayOf for a pop, which also reads the group's retry topics on the broker.
func (s *Service) RelayOfPop(ref *route.QueueRef, group string) *route.Relay {
	relay := s.router.RelayOf(ref)
	if relay != nil {
		relay.IncludeHome = len(route.PopRetries(s.env.Image(), group, ref.Topic)) > 0
	}
	return relay
}

// Sources starts at a random queue or, in a priority topic, at the highest priority (class PopMessageProcessor).
func (p *popper) Sources(ctx context.Context) ([]*lease.Source, error) {
	if err := p.queues[0].checkStillEnabled(); err != nil {
		return nil, err
	}
	if err := p.service.claim(ctx, &p.Read, p.Topic.Topic, true); err != nil {
		return nil, err
	}
	if !p.Ordered && p.Topic.Topic.Configs[image.MessageType] == image.PriorityMessages {
		slices.SortFunc(p.queues, func(a, b *popQueue) int { return b.rank - a.rank })
	} else {
		n := rand.IntN(len(p.queues))
		p.queues = slices.Concat(p.queues[n:], p.queues[:n])
	}
	sources := make([]*lease.Source, len(p.queues))
	for i, q := range p.queues {
		sources[i] = &q.source
		q.first = 0
		q.end = 0
		q.compared = 0
	}
	err := p.service.leases.SetStartOffsets(ctx, sources, p.startOffset)
	p.Handle = p.service.pops.handle(p.service.env.Now().UnixMilli(), p.Ordered)
	p.tried = len(p.Candidates)
	p.bytes = 0
	p.Left = 0
	return sources, err
}

// startOffset returns the start offset of a group with no committed offset in a queue. It is the same as for a pull,
// except that starting from the end includes the last message (PopMessageProcessor.getInitOffset).
func (p *popper) startOffset(s *lease.Source) (int64, error) {
	b, err := s.Store.Bounds(s.Queue.Queue)
	if !p.FromEnd || p.service.startsAtZero(&s.Queue, p.Group, b) || image.GroupTopic(s.Topic.Name) {
		return int64(b.Start), err
	}
	return int64(max(b.Stable-1, b.Start)), err
}

func (p *popper) Acquisition(i int) (rocketcore.Acquisition, bool) {
	a, q := p.request, p.queues[i]
	a.Holder, a.Records = holderOf(&p.Handle), q.limit-(len(p.Candidates)-p.tried)
	q.first = len(p.Candidates)
	a.Take = func(
		found *rocketcore.Found, r *message.Record, attributes *message.Attributes, _ message.Offset, deliveries int,
	) rocketcore.Choice {
		switch {
		case p.Peek && q.access.Visible(found, r):
			p.Found = 1
			return rocketcore.Full
		case !q.Wants(r), q.retry.Legacy && !resentToPop(p.Topic.Name, r, attributes):
			return rocketcore.Skip
		case !q.access.Visible(found, r):
			return rocketcore.Withhold
		case q.OverBudget():
			return rocketcore.Full
		}
		m := q.show(found, r, attributes)
		if q.retry.Topic != nil {
			p.markRetry(q, m)
		}
		m.ReconsumeTimes += int32(deliveries)
		if !q.Matches(m) || q.isOversized(m) {
			return rocketcore.Skip
		}
		if len(p.Candidates) > p.tried && p.bytes+len(r.Value) > q.bytes || !p.Take(m) {
			return rocketcore.Full
		}
		p.bytes += len(r.Value)
		p.Candidates = append(p.Candidates,
			Candidate{QueueID: q.queueID, Offset: int64(m.Offset), Retry: q.retry.Topic != nil, size: len(r.Value)})
		q.end = len(p.Candidates)
		return rocketcore.Take
	}
	return a, a.Records > 0 && p.Found == 0
}

// markRetry adds the handle to a retry topic message, because clients cannot build it themselves.
func (p *popper) markRetry(q *popQueue, d *delivery.Message) {
	h := p.Handle
	h.StartOffset = int64(d.Offset)
	h.Offset = int64(d.Offset)
	h.Position = int64(d.Position)
	h.InvisibleMillis = p.Invisible.Milliseconds()
	h.Retry = q.retry.Format
	h.Broker = q.at.Home().Name
	h.QueueID = q.queueID
	table := d.Table
	if len(d.Properties) > 0 {
		table, d.Properties = d.AppendTable(nil), nil
	}
	d.Table = rocketfmt.AppendProperty(table, rocketfmt.PropertyPopHandle, h.String())
}

// Finish marks the acquired messages.
func (p *popper) Finish() bool {
	p.err = nil
	for _, q := range p.queues {
		got, bytes := q.source.Acquired.Records, 0
		for i := q.first; i < q.end; i++ {
			c := &p.Candidates[i]
			for _, r := range got {
				if int64(r.Offset) == c.Offset {
					c.Acquired, bytes = true, bytes+c.size
				}
			}
		}
		if len(got) > 0 {
			p.service.meter.CountDelivered(&q.at, p.Group, len(got), bytes)
		}
		p.Found += len(got)
		p.Left += q.source.Acquired.Left
		p.err = cmp.Or(p.err, q.source.Err)
	}
	return p.Found > 0 || p.err != nil
}

func (p *popper) Changed() <-chan struct{} { return p.service.offsets.Resets.Changed.Next() }

// Bodies lets package rpc send the bodies without encoding them.
func (r *Popped) Bodies() []*[]byte { return delivery.Bodies(r.Copies) }
