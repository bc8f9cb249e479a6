package rocketcompat

import (
	"context"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/protocol/remoting"
)

// The RocketMQ protocol has no throttle time, and clients treat an error as a broker failure. Responses are therefore
// delayed when a client exceeds its user's quotas. Client id quotas do not apply, because RocketMQ client ids contain
// an address and a process id.

// maxHoldBack is the maximum response delay. Clients time out after three seconds and would then resend a message that
// is already stored.
const maxHoldBack = 2 * time.Second

// throttled starts a request under the quotas of its user.
func (r *request) throttled(e entry) remoting.Result {
	f := r.front
	if f.quotas == nil || !f.cluster.Image().HasQuotas() {
		return r.dispatch(e)
	}
	code, began, maxDelay := remoting.RequestCode(r.Code), time.Now(), r.maxDelay()
	if code == remoting.PopMessage {
		if wait := r.take(controller.ConsumerByteRate, 0); wait > 0 {
			return r.popNothing(min(wait, maxDelay))
		}
	}
	wait := r.takeAhead()
	result := r.dispatch(e)
	wait = max(wait, r.take(controller.RequestPercentage, 100*time.Since(began).Seconds()))
	reads := code == remoting.PullMessage || code == remoting.LitePullMessage || code == remoting.PopMessage
	if wait == 0 && !reads {
		return result
	}
	return result.Then(func(ctx context.Context, c *remoting.Command) {
		if reads && c != nil {
			wait = max(wait, r.take(controller.ConsumerByteRate, float64(len(c.Body))))
		}
		if code != remoting.PopMessage { // a pop's leases are already running, so the next pop is delayed instead
			r.holdBack(ctx, min(wait, maxDelay-time.Since(began)))
		}
	})
}

func (r *request) take(limit string, amount float64) time.Duration {
	return r.front.quotas.Take(r.front.cluster.Image(),
		quota.Client{User: strings.TrimPrefix(r.principal, "User:"), NoID: true}, limit, amount)
}

// takeAhead charges the bytes that a request sends, or the queues that it creates or deletes.
func (r *request) takeAhead() time.Duration {
	queues := func() int {
		name, _ := r.Fields.Get("topic")
		if t, ok := r.front.resolve(r.front.cluster.Image(), name); ok {
			return len(t.Queues)
		}
		return 0
	}
	switch remoting.RequestCode(r.Code) {
	case remoting.SendMessage, remoting.SendMessageV2, remoting.SendBatchMessage, remoting.SendReplyMessage,
		remoting.SendReplyMessageV2:
		bytes := len(r.Body)
		for _, field := range r.Fields { // includes the message's properties
			bytes += len(field.Value)
		}
		return r.take(controller.ProducerByteRate, float64(bytes))
	case remoting.UpdateAndCreateTopic:
		fields := r.Reader()
		return r.take(controller.MutationRate, float64(max(int(fields.OptionalInt32("writeQueueNums", 0))-queues(), 0)))
	case remoting.DeleteTopicInBroker:
		return r.take(controller.MutationRate, float64(queues()))
	}
	return 0
}

// maxDelay returns how long a response can be delayed before the client treats it as an error.
func (r *request) maxDelay() time.Duration {
	fields, polls := r.Reader(), int64(0)
	switch remoting.RequestCode(r.Code) {
	case remoting.PullMessage, remoting.LitePullMessage:
		if fields.OptionalInt32("sysFlag", 0)&remoting.PullSuspend != 0 {
			polls = fields.OptionalInt64("suspendTimeoutMillis", 0)
		}
	case remoting.PopMessage:
		polls = fields.OptionalInt64("pollTime", 0)
	}
	if polls <= 0 {
		return maxHoldBack
	}
	return time.Duration(min(polls, quota.MaxWait.Milliseconds())) * time.Millisecond
}

// popNothing responds to a pop after a delay, as if there were no messages.
func (r *request) popNothing(wait time.Duration) remoting.Result {
	return remoting.Hold(func(ctx context.Context) *remoting.Command {
		r.holdBack(ctx, wait)
		return r.Response(remoting.PollingTimeout, "the user has exceeded the consumer_byte_rate quota").
			IntField("popTime", 0).IntField("invisibleTime", 0).IntField("reviveQid", 0).IntField("restNum", 0)
	})
}

func (r *request) holdBack(ctx context.Context, wait time.Duration) {
	if wait <= 0 {
		return
	}
	r.RequestedWait += wait // throttling does not count toward the slow request threshold
	select {
	case <-time.After(wait):
	case <-r.conn.Draining():
	case <-ctx.Done():
	}
}
