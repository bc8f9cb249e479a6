package grpcapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/route"
)

// Limits of the invisible duration (class ProxyConfig), and polling intervals.
const (
	shortestInvisible = 10 * time.Second
	longestInvisible  = 12 * time.Hour
	// responseMargin is the part of a call's deadline reserved for sending the response.
	responseMargin = 500 * time.Millisecond
	// brokerTurn is how long a simple consumer's poll waits on one broker before trying the next.
	brokerTurn = 250 * time.Millisecond
)

// ReceiveMessage leases messages to a consumer, waiting for some if there are none (class ReceiveMessageActivity).
func (s *messaging) ReceiveMessage(r *v2.ReceiveMessageRequest, stream v2.MessagingService_ReceiveMessageServer) error {
	sendStatus := func(err error) error {
		return stream.Send(&v2.ReceiveMessageResponse{
			Content: &v2.ReceiveMessageResponse_Status{Status: statusOf(err)},
		})
	}
	c, err := s.server.clientInSession(stream.Context())
	if err != nil {
		return sendStatus(err)
	}
	if err := c.resolveReceive(stream.Context(), r); err != nil {
		return sendStatus(err)
	}
	got, err := c.receive(stream.Context(), r)
	if err != nil {
		return sendStatus(err)
	}

	err = sendStatus(nil)
	for i := range got.messages {
		if err == nil {
			err = stream.Send(&v2.ReceiveMessageResponse{
				Content: &v2.ReceiveMessageResponse_Message{Message: got.messages[i]},
			})
		}
	}
	if err != nil {
		for i := range got.leases {
			c.session.renewals.stop(got.leases[i].Handle)
		}
		s.server.release(got.leases, true)
		return err
	}
	now := &v2.ReceiveMessageResponse_DeliveryTimestamp{DeliveryTimestamp: milliseconds(time.Now().UnixMilli())}
	return stream.Send(&v2.ReceiveMessageResponse{Content: now})
}

// received is the result of a receive call.
type received struct {
	messages []*v2.Message
	leases   []held
}

// receive leases messages for a call, and returns them to the group if the consumer has stopped waiting.
func (c *client) receive(ctx context.Context, r *v2.ReceiveMessageRequest) (*received, error) {
	waiting, interrupt := c.waitContext(ctx)
	defer interrupt()
	var tracked *receipt
	if r.GetAutoRenew() {
		tracked = c.track(r, interrupt)
		// A forwarded poll returns up to a second after the call broke, so the time is recorded separately.
		stop := context.AfterFunc(ctx, func() {
			if errors.Is(ctx.Err(), context.Canceled) {
				c.reportDisconnect(true)
			}
		})
		defer stop()
	}
	got, err := c.acquire(waiting, r)
	if err != nil {
		got = &received{}
	}
	wanted := ctx.Err() == nil && c.session.ctx.Err() == nil
	if tracked != nil {
		renewed := got.leases
		if !wanted {
			renewed = nil
		}
		wanted = c.session.renewals.finish(tracked, renewed)
	}
	if !wanted {
		c.server.release(got.leases, true)
		return nil, cmp.Or(c.session.endError(), err, errNoMessage)
	}
	return got, err
}

// track begins a push consumer's receive. If it repeats an attempt, the messages of that attempt become available.
func (c *client) track(r *v2.ReceiveMessageRequest, interrupt func()) *receipt {
	hash := func(parts ...any) uint64 {
		h := fnv.New64a()
		_, _ = fmt.Fprintln(h, parts...) // cannot fail
		return h.Sum64()
	}
	q, p := r.GetMessageQueue(), &receipt{began: time.Now(), interrupt: interrupt}
	p.Queue = hash(nameOf(r.GetGroup()), nameOf(q.GetTopic()), q.GetBroker().GetName(), q.GetId())
	if r.GetAttemptId() != "" {
		p.Attempt = hash(r.GetAttemptId())
	}
	c.server.release(c.session.renewals.observe(p.receiveID, p.began, false), true)
	c.server.announceLater(event{Key: c.key(), Receive: &p.receiveID, at: p.began})
	c.session.renewals.begin(p)
	return p
}

// acquire pops messages, and waits for some until ctx is done.
func (c *client) acquire(ctx context.Context, r *v2.ReceiveMessageRequest) (*received, error) {
	group := nameOf(r.GetGroup())
	topic := nameOf(r.GetMessageQueue().GetTopic())
	invisible := r.GetInvisibleDuration().AsDuration()
	switch {
	case r.GetAutoRenew():
		invisible = renewedFor
	case invisible < shortestInvisible || invisible > longestInvisible:
		return nil, reject(v2.Code_ILLEGAL_INVISIBLE_TIME, "the invisible duration must be between %v and %v, not %v",
			shortestInvisible, longestInvisible, invisible)
	}
	p := &consume.Pop{Read: c.read(r.GetMessageQueue(), group, r.GetBatchSize(), r.GetFilterExpression())}
	p.NoDelay = true // the call polls several brokers within one deadline
	ordered := route.GroupSettings(c.server.service.Image(), group, "").Ordered
	p.Invisible = invisible
	p.FromEnd = true
	p.Ordered = ordered
	p.ByMessageGroup = ordered
	if !r.GetAutoRenew() { // the session handles a push consumer's repeated attempts
		p.Attempt = r.GetAttemptId()
	}
	if !ordered || !r.GetAutoRenew() { // push consumers poll each queue; simple consumers name one but mean all
		p.QueueID = -1
	}
	popped, err := c.pop(ctx, p, pollEnd(ctx, r.GetLongPollingTimeout()), c.brokersFor(p, r.GetAutoRenew()))
	if err != nil {
		return nil, err
	}
	got := &received{}
	host := c.host(p.Broker)
	h := popped.Handle
	h.InvisibleMillis = invisible.Milliseconds()
	h.Retry = rocketfmt.PopNormal
	h.Broker = p.Broker
	for i := range popped.Copies {
		m := &popped.Copies[i]
		h.StartOffset = int64(m.Offset)
		h.QueueID = m.QueueID
		h.Offset = int64(m.Offset)
		h.Position = int64(m.Position)
		out := messageOf(m, host, r.GetMessageQueue().GetTopic())
		handle := cmp.Or(out.SystemProperties.GetReceiptHandle(), h.String()) // a retry topic message carries its own
		out.SystemProperties.ReceiptHandle, out.SystemProperties.InvisibleDuration = &handle, durationpb.New(invisible)
		got.messages = append(got.messages, out)
		got.leases = append(got.leases, held{c.caller, group, topic, handle})
	}
	return got, nil
}

// read returns the common part of a pop and a pull.
func (c *client) read(q *v2.MessageQueue, group string, batch int32, f *v2.FilterExpression) consume.Read {
	r := consume.Read{QueueRef: c.queue(q), Group: group, MaxMessages: int(batch)}
	r.SubscriptionType, r.Subscription = filterOf(f)
	return r
}

// brokersFor lists the brokers to poll, starting with the one that the consumer names. A push consumer keeps a call
// open for each broker. A simple consumer names them in turn, and would otherwise spend whole long polls on an empty
// broker while another has messages.
func (c *client) brokersFor(p *consume.Pop, push bool) []string {
	brokers := []string{p.Broker}
	if push {
		return brokers
	}
	// the pop reports any error
	found, _ := c.server.service.Router.Route(c.server.service.Image(), &c.caller, p.Topic)
	for _, on := range found.Brokers {
		if on.Name != p.Broker && on.Perm&rocketfmt.PermRead != 0 && on.Read > 0 {
			brokers = append(brokers, on.Name)
		}
	}
	return brokers
}

// pop polls the brokers in turn until one has messages, until passes or ctx is done, and leaves that broker in p. Even
// a single broker is polled repeatedly, because a forwarded request waits for at most a second.
func (c *client) pop(ctx context.Context, p *consume.Pop, until time.Time, brokers []string) (consume.Popped, error) {
	var retries backoff
	reached := false // a leader has responded
	for turn := 0; ; turn++ {
		began := time.Now()
		wait, polledAll := max(until.Sub(began), 0), turn >= len(brokers)-1
		if !polledAll {
			wait = 0
		} else if len(brokers) > 1 {
			wait = min(wait, brokerTurn)
		}
		p.QueueRef, p.Suspend = c.ref(p.Topic.Name, brokers[turn%len(brokers)], p.QueueID), wait
		popped, err := c.popOnce(ctx, p)
		over := ctx.Err() != nil || polledAll && time.Until(until) <= 0
		switch {
		case leaderLost(err) && !(over && reached) && retries.wait(ctx, c.server):
			continue
		case leaderLost(err) && (reached || ctx.Err() != nil):
			return popped, errNoMessage
		case err != nil && p.Broker != brokers[0]: // the consumer did not request this broker
			return c.pop(ctx, p, until, slices.DeleteFunc(brokers, func(b string) bool { return b == p.Broker }))
		case err != nil || popped.Found > 0:
			return popped, err
		case over || time.Since(began) < min(wait/2, responseMargin): // or the broker did not wait
			return popped, errNoMessage
		}
		retries, reached = backoff{}, true
	}
}

// popOnce polls one broker. Canceling ctx ends the long poll but not the request, because an aborted request could
// acquire messages without returning them.
func (c *client) popOnce(ctx context.Context, p *consume.Pop) (consume.Popped, error) {
	p.Draining = ctx.Done()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.Suspend+returnTime)
	defer cancel()
	popped, err := c.server.service.Pop.Do(ctx, p)
	if popped.Full {
		err = reject(v2.Code_TOO_MANY_REQUESTS, "too many requests of the group are waiting for messages")
	}
	return popped, err
}

// pollEnd returns the end of a long poll with the requested timeout, which may be nil.
func pollEnd(ctx context.Context, timeout *durationpb.Duration) time.Time {
	wait := longPollingTime
	if timeout != nil {
		wait = timeout.AsDuration()
	}
	if end, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(end)-responseMargin)
	}
	return time.Now().Add(wait)
}

var errNoMessage = reject(v2.Code_MESSAGE_NOT_FOUND, "NO_MESSAGE_IN_QUEUE")
