package rocketcompat

import (
	"context"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/protocol/remoting"
)

// RocketMQ's clients can't be told to wait, and would take an error for a broken broker. So answers are held back from a client that takes more than its
// user's quotas allow. Quotas by client id are not theirs, whose ids have an address and a process in them.

// maxHoldBack is how late an answer may be. Clients give up after three seconds, and would then send a message again that is stored already.
const maxHoldBack = 2 * time.Second

// limited starts a request under the quotas of its user.
func (r *request) limited(e entry) remoting.Answer {
	f := r.front
	if f.quotas == nil || !f.cluster.Image().HasQuotas() {
		return r.dispatch(e)
	}
	code, began, patience := remoting.RequestCode(r.Code), time.Now(), r.patience()
	if code == remoting.PopMessage {
		if wait := r.take(controller.ConsumerByteRate, 0); wait > 0 {
			return r.popNothing(min(wait, patience))
		}
	}
	wait := r.takeAhead()
	answer := r.dispatch(e)
	wait = max(wait, r.take(controller.RequestPercentage, 100*time.Since(began).Seconds()))
	reads := code == remoting.PullMessage || code == remoting.LitePullMessage || code == remoting.PopMessage
	if wait == 0 && !reads {
		return answer
	}
	return answer.Then(func(ctx context.Context, c *remoting.Command) {
		if reads && c != nil {
			wait = max(wait, r.take(controller.ConsumerByteRate, float64(len(c.Body))))
		}
		if code != remoting.PopMessage { // the time for which its messages are invisible runs already; the next pop waits
			r.holdBack(ctx, min(wait, patience-time.Since(began)))
		}
	})
}

func (r *request) take(limit string, amount float64) time.Duration {
	return r.front.quotas.Take(r.front.cluster.Image(), quota.Client{User: strings.TrimPrefix(r.principal, "User:"), NoID: true}, limit, amount)
}

// takeAhead counts the bytes that a request sends, or the queues that it creates or deletes.
func (r *request) takeAhead() time.Duration {
	queues := func() int {
		name, _ := r.Fields.Get("topic")
		if t, ok := r.front.resolve(r.front.cluster.Image(), name); ok {
			return len(t.Queues)
		}
		return 0
	}
	switch remoting.RequestCode(r.Code) {
	case remoting.SendMessage, remoting.SendMessageV2, remoting.SendBatchMessage, remoting.SendReplyMessage, remoting.SendReplyMessageV2:
		bytes := len(r.Body)
		for _, field := range r.Fields { // the message's properties are among them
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

// patience is how long the client waits for the answer without taking it for an error.
func (r *request) patience() time.Duration {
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

// popNothing answers a pop after a while, as if there were no messages.
func (r *request) popNothing(wait time.Duration) remoting.Answer {
	return remoting.Hold(func(ctx context.Context) *remoting.Command {
		r.holdBack(ctx, wait)
		return r.Answer(remoting.PollingTimeout, "the user has used up its consumer_byte_rate").
			IntField("popTime", 0).IntField("invisibleTime", 0).IntField("reviveQid", 0).IntField("restNum", 0)
	})
}

func (r *request) holdBack(ctx context.Context, wait time.Duration) {
	if wait <= 0 {
		return
	}
	r.Asked += wait // it is no slow request
	select {
	case <-time.After(wait):
	case <-r.conn.Draining():
	case <-ctx.Done():
	}
}
