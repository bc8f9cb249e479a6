package load

import (
	"context"
	"errors"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/history"
)

// commitRocket commits increasing group offsets over the RocketMQ protocol, and fetches them. It speaks the protocol
// directly, because the client library's commits are one-way and so never acknowledged.
func (w *Workload) commitRocket() {
	c := &rocketCommitter{
		w: w, client: w.name("rocket-committer"), group: w.name("collecting"), topic: w.name(messages),
	}
	next := 0 // index of the next address
	var conn *client.Client
	w.every(pollInterval, func(ctx context.Context) {
		if conn == nil {
			var err error
			if conn, err = client.Dial(ctx, w.cfg.RocketMQ[next%len(w.cfg.RocketMQ)]); err != nil {
				next++
				return
			}
		}
		if err := c.once(ctx, conn); err != nil {
			_ = conn.Close() // no requests are pending
			conn = nil
			next++
		}
	})
	if conn != nil {
		_ = conn.Close()
	}
}

type rocketCommitter struct {
	w                    *Workload
	client, group, topic string
	offset               int64
}

func (c *rocketCommitter) once(ctx context.Context, conn *client.Client) error {
	c.offset++
	q := partition(c.topic, 0)
	c.w.log.Add(history.Event{Client: c.client, Op: history.Commit, Group: c.group, Queue: q, Offset: c.offset})
	var rejected *client.ResponseError
	if _, err := conn.Call(ctx,
		c.request(remoting.UpdateConsumerOffset).IntField("commitOffset", c.offset)); err == nil {
		c.w.log.Add(history.Event{Client: c.client, Op: history.Committed, Group: c.group, Queue: q, Offset: c.offset})
	} else if !errors.As(err, &rejected) {
		return err
	}
	c.w.log.Add(history.Event{Client: c.client, Op: history.FetchOffset, Group: c.group, Queue: q})
	reported := history.None
	response, err := conn.Call(ctx, c.request(remoting.QueryConsumerOffset))
	switch {
	case err == nil:
		fields := response.Reader()
		reported = fields.Int64("offset")
		if fields.Err() != nil {
			return fields.Err()
		}
	case !errors.As(err, &rejected) || rejected.Code != remoting.QueryNotFound:
		return err
	}
	c.w.log.Add(history.Event{Client: c.client, Op: history.FetchedOffset, Group: c.group, Queue: q, Offset: reported})
	return nil
}

func (c *rocketCommitter) request(code remoting.RequestCode) *remoting.Command {
	return remoting.NewRequest(code).Field("consumerGroup", c.group).Field("topic", c.topic).IntField("queueId", 0)
}
