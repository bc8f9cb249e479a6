package rocketcompat

import (
	"context"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// pollKey identifies a long poll: a group, a topic, and a queue, or any queue if negative.
type pollKey struct {
	group, topic string
	queue        int32
}

// maxPolls limits the waiting requests per pollKey (popPollingSize).
const maxPolls = 1024

// enter registers a waiting request. It returns false if the limit is reached.
func (p *pops) enter(k pollKey) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.polling[k] >= maxPolls {
		return false
	}
	if p.polling == nil {
		p.polling = map[pollKey]int{}
	}
	p.polling[k]++
	return true
}

func (p *pops) leave(k pollKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.polling[k]--; p.polling[k] == 0 {
		delete(p.polling, k)
	}
}

// waitToPop calls try whenever messages may be available, until it finds some or the poll times out. full reports that
// too many requests are already waiting.
func (f *Front) waitToPop(ctx context.Context, p *popper, try func() (found bool, err error)) (full bool, err error) {
	k := pollKey{p.Group, p.Topic, max(p.QueueID, -1)}
	if !f.pops.enter(k) {
		return true, nil
	}
	defer f.pops.leave(k)
	end := time.NewTimer(min(p.Suspend, f.options().MaxSuspend))
	defer end.Stop()
	for over := false; !over; {
		reset := f.resets.changed.Next()
		waiter := p.watch()
		select {
		case <-waiter.Ready():
		case <-reset:
		case <-end.C:
			over = true
		case <-p.Draining:
			over = true
		case <-ctx.Done():
			err = ctx.Err()
		}
		waiter.Stop()
		if err != nil {
			return false, err
		}
		if found, err := try(); found || err != nil {
			return false, err
		}
	}
	return false, nil
}

func (p *popper) watch() *rocketcore.LeaseWaiter {
	waiter, a := rocketcore.NewLeaseWaiter(), p.request
	for i := range p.queues {
		a.Queue, a.Begin = p.queues[i].queue, p.begin[i]
		waiter.Watch(p.queues[i].store, &a)
	}
	return waiter
}

// notification serves NOTIFICATION: it waits like a pop, but acquires nothing.
func notification(r *request) remoting.Result {
	fields := r.Reader()
	p := &Pop{
		Endpoint: r.endpoint(), Session: r.session(), Group: fields.String("consumerGroup"),
		Topic: fields.String("topic"), Broker: fields.OptionalString("bname"),
		QueueID: fields.Int32("queueId"), Suspend: milliseconds(fields.Int64("pollTime")),
		Ordered: fields.OptionalBool("order", false),
		Attempt: fields.OptionalString("attemptId"),
	}
	if err := fields.Err(); err != nil {
		return remoting.Reply(r.failure(err))
	}
	if r.forwarded == nil {
		p.Draining = r.conn.Draining()
	} else {
		p.Suspend = min(p.Suspend, forwardedPullTimeout)
	}
	return remoting.Hold(func(ctx context.Context) *remoting.Command {
		has, full, err := r.front.HasToPop(ctx, p)
		if err != nil {
			return r.failure(err)
		}
		return r.ok().BoolField("hasMsg", has).BoolField("pollingFull", full)
	})
}

// HasToPop reports whether a Pop would return messages, waiting up to p.Suspend for them. full reports that too many
// requests are waiting.
func (f *Front) HasToPop(ctx context.Context, p *Pop) (has, full bool, err error) {
	popper, err := f.popper(ctx, p)
	if err != nil {
		return false, false, err
	}
	look := func() (bool, error) {
		if err := f.popFrom(ctx, popper); err != nil {
			return false, err
		}
		for i := range popper.queues {
			if has, err = popper.has(ctx, i); has || err != nil {
				break
			}
		}
		return has, err
	}
	if _, err := look(); has || err != nil || p.Suspend <= 0 {
		return has, false, err
	}
	full, err = f.waitToPop(ctx, popper, look)
	return has, full, err
}

// has scans a queue as a pop would, but stops before acquiring the first message.
func (p *popper) has(ctx context.Context, i int) (found bool, err error) {
	a := p.request
	a.Queue, a.Begin, a.Holder, a.Records = p.queues[i].queue, p.begin[i], 1, 1
	a.Take = func(*rocketcore.Found, *message.Record, *message.Attributes, message.Offset, int) rocketcore.Choice {
		found = true
		return rocketcore.Full
	}
	acquiring, err := p.queues[i].store.Acquire(ctx, &a)
	if err == nil {
		_, err = acquiring.Wait(ctx)
	}
	return found, err
}

// pollingInfo serves POLLING_INFO: the number of waiting requests for a group and queue.
func pollingInfo(r *request) *remoting.Command {
	fields := r.Reader()
	k := pollKey{fields.String("consumerGroup"), fields.String("topic"), max(fields.Int32("queueId"), -1)}
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	if _, err := r.front.topic(r.front.cluster.Image(), k.topic); err != nil {
		return r.failure(err)
	}
	p := &r.front.pops
	p.mu.Lock()
	defer p.mu.Unlock()
	return r.ok().IntField("pollingNum", int64(p.polling[k]))
}
