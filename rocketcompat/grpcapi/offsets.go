package grpcapi

import (
	"cmp"
	"context"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/service/consume"
)

// Calls of consumers that read queues by offset. Apache RocketMQ's proxy implements none of them.

// PullMessage reads a queue from an offset, waiting for messages if there are none, and returns the next offset.
func (s *messaging) PullMessage(r *v2.PullMessageRequest, stream v2.MessagingService_PullMessageServer) error {
	sendStatus := func(err error) error {
		return stream.Send(&v2.PullMessageResponse{Content: &v2.PullMessageResponse_Status{Status: statusOf(err)}})
	}
	c, err := s.server.clientInSession(stream.Context())
	if err != nil {
		return sendStatus(err)
	}
	pulled, err := c.pull(stream.Context(), r)
	if err != nil {
		return sendStatus(err)
	}

	if err := sendStatus(nil); err != nil {
		return err
	}
	host := c.host(c.queue(r.GetMessageQueue()).Broker)
	for i := range pulled.Copies {
		out := messageOf(&pulled.Copies[i], host, r.GetMessageQueue().GetTopic())
		content := &v2.PullMessageResponse_Message{Message: out}
		if err := stream.Send(&v2.PullMessageResponse{Content: content}); err != nil {
			return err
		}
	}
	return stream.Send(&v2.PullMessageResponse{Content: &v2.PullMessageResponse_NextOffset{NextOffset: pulled.Next}})
}

func (c *client) pull(ctx context.Context, r *v2.PullMessageRequest) (consume.Pulled, error) {
	c.applyNamespace(ctx, r.GetMessageQueue().GetTopic(), r.GetGroup())
	p := &consume.Pull{
		Read:   c.read(r.GetMessageQueue(), nameOf(r.GetGroup()), r.GetBatchSize(), r.GetFilterExpression()),
		Offset: r.GetOffset(),
	}
	until := pollEnd(ctx, r.GetLongPollingTimeout())
	waiting, stop := c.waitContext(ctx)
	defer stop()
	p.Draining = waiting.Done()
	pulled, err := follow(waiting, c.server, leaderLost, func() (consume.Pulled, error) {
		p.Suspend = max(time.Until(until), 0)
		return c.server.service.Pull.Do(ctx, p)
	})
	err = cmp.Or(c.session.endError(), err)
	if err == nil && pulled.Outcome == consume.Moved {
		err = reject(v2.Code_ILLEGAL_OFFSET, "the queue has offsets %d to %d; offset %d is out of range", pulled.Min,
			pulled.Max, r.GetOffset())
	}
	return pulled, err
}

// UpdateOffset commits a group's offset in a queue.
func (s *messaging) UpdateOffset(ctx context.Context, r *v2.UpdateOffsetRequest) (*v2.UpdateOffsetResponse, error) {
	c, err := s.server.client(ctx)
	if err == nil {
		c.applyNamespace(ctx, r.GetMessageQueue().GetTopic(), r.GetGroup())
		o := &consume.GroupOffset{QueueRef: c.queue(r.GetMessageQueue()), Group: nameOf(r.GetGroup()),
			Offset: r.GetOffset()}
		o.Routine = s.server.registry.HasMember(o.Group, c.caller.ClientID, c.caller.Principal)
		_, err = onLeader(ctx, s.server, s.server.service.Commit.Do, o)
	}
	return &v2.UpdateOffsetResponse{Status: statusOf(err)}, nil
}

// GetOffset returns a group's committed offset in a queue.
func (s *messaging) GetOffset(ctx context.Context, r *v2.GetOffsetRequest) (*v2.GetOffsetResponse, error) {
	var offset int64
	c, err := s.server.client(ctx)
	if err == nil {
		c.applyNamespace(ctx, r.GetMessageQueue().GetTopic(), r.GetGroup())
		offset, err = onLeader(ctx, s.server, s.server.service.Committed.Do,
			&consume.GroupOffset{QueueRef: c.queue(r.GetMessageQueue()), Group: nameOf(r.GetGroup())})
	}
	return &v2.GetOffsetResponse{Status: statusOf(err), Offset: offset}, nil
}

// QueryOffset returns a queue's start offset, its end offset, or the first offset stored at or after a time.
func (s *messaging) QueryOffset(ctx context.Context, r *v2.QueryOffsetRequest) (*v2.QueryOffsetResponse, error) {
	c, err := s.server.client(ctx)
	if err != nil {
		return &v2.QueryOffsetResponse{Status: statusOf(err)}, nil
	}
	c.applyNamespace(ctx, r.GetMessageQueue().GetTopic(), nil)
	seek := &consume.Seek{QueueRef: c.queue(r.GetMessageQueue()), Time: r.GetTimestamp().AsTime().UnixMilli()}
	switch r.GetQueryOffsetPolicy() {
	case v2.QueryOffsetPolicy_BEGINNING:
		seek.Boundary = consume.Start
	case v2.QueryOffsetPolicy_END:
		seek.Boundary = consume.End
	default:
		seek.Boundary = consume.AtOrAfter
	}
	offset, err := onLeader(ctx, s.server, s.server.service.Seek.Do, seek)
	return &v2.QueryOffsetResponse{Status: statusOf(err), Offset: offset}, nil
}
