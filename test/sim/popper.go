package sim

import (
	"context"
	"errors"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// popper is a RocketMQ POP consumer of tasks. It acknowledges most, changes the invisible time of some, and ignores the
// others. It connects to any node, so most of its requests are forwarded.
type popper struct {
	*rocket
	tasks *tasks
}

// popped is a delivery with its receipt handle.
type popped struct {
	*delivery
	queue  client.Queue
	handle rocketfmt.PopHandle
}

func newPopper(t *tasks, number int) *popper { return &popper{newRocket(t.c, "popper", number), t} }

func (p *popper) run() {
	defer p.close()
	for !p.tasks.drained.Load() && p.c.w.sleep(time.Duration(p.rng.Int64N(int64(100*time.Millisecond)))) {
		queues, err := p.queues(taskTopic)
		if err != nil {
			continue
		}
		invisible := faults.Pick(p.rng, 50*time.Millisecond, 500*time.Millisecond, 2*time.Second)
		for _, m := range p.pop(faults.Pick(p.rng, queues...), 1+p.rng.IntN(8), invisible, 100*time.Millisecond) {
			switch n := p.rng.IntN(10); {
			case n < 2:
				// the history allows both outcomes
				_ = p.changeInvisibleTime(m, faults.Pick(p.rng, 0, 200*time.Millisecond, 3*time.Second))
			case n < 9 && !m.task.isPoison():
				_ = p.ack(m) // as above
			}
		}
	}
}

// taskRequest builds a request of the task group for a queue.
func taskRequest(code remoting.RequestCode, q client.Queue) *remoting.Command {
	return remoting.NewRequest(code).Field("consumerGroup", taskGroup).Field("topic", q.Topic).
		IntField("queueId", int64(q.Number)).Field("bname", q.Broker)
}

// pop returns nil on failure.
func (p *popper) pop(q client.Queue, count int, invisible, wait time.Duration) (got []*popped) {
	request := taskRequest(remoting.PopMessage, q).IntField("maxMsgNums", int64(count)).
		IntField("invisibleTime", invisible.Milliseconds()).
		IntField("pollTime", wait.Milliseconds()).IntField("initMode", remoting.PopFromMin)
	var response *remoting.Command
	requested := time.Now()
	if p.with(p.anyNode(), func(ctx context.Context, b *client.Client) (err error) {
		response, err = b.Call(ctx, request)
		if rejected, ok := errors.AsType[*client.ResponseError](err); err != nil &&
			(!ok || rejected.Code != remoting.PollingTimeout) {
			p.tasks.update(func() { p.tasks.lost++ })
		}
		return err
	}) != nil {
		return nil
	}
	fields := response.Reader()
	handle := rocketfmt.PopHandle{
		PopTime: fields.Int64("popTime"), ReviveQueue: fields.Int32("reviveQid"), Retry: "0", Broker: q.Broker,
	}
	for body := response.Body; len(body) > 0; {
		m, rest, err := remoting.DecodeMessage(body)
		if err != nil {
			p.c.w.violate("leases: malformed pop response: %v", err)
			return nil
		}
		handle.QueueID = m.QueueID
		handle.Offset = m.QueueOffset
		body = rest
		d := p.tasks.delivered(string(m.Body),
			&delivery{attempt: int(m.ReconsumeTimes) + 1, requested: requested, until: requested.Add(invisible)})
		got = append(got, &popped{d, q, handle})
	}
	return got
}

func (p *popper) ack(m *popped) error {
	return p.tasks.accept(m.delivery, func() error {
		return p.sendWithHandle(m, taskRequest(remoting.AckMessage, m.queue))
	})
}

// changeInvisibleTime changes the invisible time. Until that is confirmed, only the earlier of the two deadlines is
// guaranteed.
func (p *popper) changeInvisibleTime(m *popped, invisible time.Duration) error {
	until := time.Now().Add(invisible)
	if until.Before(m.until) {
		p.tasks.update(func() { m.until = until })
	}
	err := p.sendWithHandle(m,
		taskRequest(remoting.ChangeMessageInvisibleTime, m.queue).IntField("invisibleTime", invisible.Milliseconds()))
	if err == nil {
		p.tasks.update(func() { m.until = until })
	}
	return err
}

func (p *popper) sendWithHandle(m *popped, request *remoting.Command) error {
	return p.with(p.anyNode(), func(ctx context.Context, b *client.Client) error {
		_, err := b.Call(ctx, request.Field("extraInfo", m.handle.String()).IntField("offset", m.handle.Offset))
		return err
	})
}
