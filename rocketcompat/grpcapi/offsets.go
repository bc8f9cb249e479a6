package grpcapi

import (
	"context"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/protocol/remoting"
)

// Calls of consumers that read queues by offset. Apache RocketMQ's proxy implements none of them.

// queueRequest returns a remoting request for a queue.
func queueRequest(q *v2.MessageQueue, code remoting.RequestCode) *remoting.Command {
	return remoting.NewRequest(code).Field("topic", nameOf(q.GetTopic())).IntField("queueId", int64(q.GetId())).
		Field("bname", q.GetBroker().GetName())
}

// PullMessage reads a queue from an offset, waiting for messages if there are none, and returns the next offset.
func (s *service) PullMessage(r *v2.PullMessageRequest, stream v2.MessagingService_PullMessageServer) error {
	sendStatus := func(err error) error {
		return stream.Send(&v2.PullMessageResponse{Content: &v2.PullMessageResponse_Status{Status: statusOf(err)}})
	}
	c, err := s.server.client(stream.Context())
	if err != nil {
		return sendStatus(err)
	}
	pulled, err := c.pull(stream.Context(), r)
	if err != nil {
		return sendStatus(err)
	}
	defer release(pulled)
	if err := sendStatus(nil); err != nil {
		return err
	}
	err = c.messages(pulled.Body, r.GetMessageQueue().GetTopic(), func(_ *remoting.Message, out *v2.Message) error {
		return stream.Send(&v2.PullMessageResponse{Content: &v2.PullMessageResponse_Message{Message: out}})
	})
	if err != nil {
		return streamError(err)
	}
	next := pulled.Reader().Int64("nextBeginOffset")
	return stream.Send(&v2.PullMessageResponse{Content: &v2.PullMessageResponse_NextOffset{NextOffset: next}})
}

func (c *client) pull(ctx context.Context, r *v2.PullMessageRequest) (*remoting.Command, error) {
	wait := longPollingTime
	if r.LongPollingTimeout != nil {
		wait = r.GetLongPollingTimeout().AsDuration()
	}
	if end, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(end)-responseMargin)
	}
	kind, expression := filterOf(r.GetFilterExpression())
	response := c.start(queueRequest(r.GetMessageQueue(), remoting.PullMessage).
		Field("consumerGroup", nameOf(r.GetGroup())).
		IntField("queueOffset", r.GetOffset()).IntField("maxMsgNums", int64(r.GetBatchSize())).
		IntField("sysFlag", int64(remoting.PullSuspend|remoting.PullSubscription)).Field("commitOffset", "0").
		IntField("suspendTimeoutMillis", max(wait, 0).Milliseconds()).Field("subscription", expression).
		Field("expressionType", kind).Field("subVersion", "0")).Await(ctx)
	switch code := remoting.ResponseCode(response.Code); code {
	case remoting.Success, remoting.PullNotFound, remoting.PullRetryImmediately:
		// the next offset is set even without messages
		return response, nil
	case remoting.PullOffsetMoved:
		return nil, reject(v2.Code_ILLEGAL_OFFSET, "the queue has offsets %d to %d; offset %d is out of range",
			response.Reader().Int64("minOffset"), response.Reader().Int64("maxOffset"), r.GetOffset())
	default:
		return nil, &frontError{code, response.Remark}
	}
}

// UpdateOffset commits a group's offset in a queue.
func (s *service) UpdateOffset(ctx context.Context, r *v2.UpdateOffsetRequest) (*v2.UpdateOffsetResponse, error) {
	c, err := s.server.client(ctx)
	if err == nil {
		commit := queueRequest(r.GetMessageQueue(), remoting.UpdateConsumerOffset).
			Field("consumerGroup", nameOf(r.GetGroup())).IntField("commitOffset", r.GetOffset())
		_, err = c.do(ctx, commit)
	}
	return &v2.UpdateOffsetResponse{Status: statusOf(err)}, nil
}

// GetOffset returns a group's committed offset in a queue.
func (s *service) GetOffset(ctx context.Context, r *v2.GetOffsetRequest) (*v2.GetOffsetResponse, error) {
	offset, err := s.offset(ctx, func() *remoting.Command {
		return queueRequest(r.GetMessageQueue(), remoting.QueryConsumerOffset).
			Field("consumerGroup", nameOf(r.GetGroup())).Field("setZeroIfNotFound", "false")
	})
	return &v2.GetOffsetResponse{Status: statusOf(err), Offset: offset}, nil
}

// QueryOffset returns a queue's start offset, its end offset, or the first offset stored at or after a time.
func (s *service) QueryOffset(ctx context.Context, r *v2.QueryOffsetRequest) (*v2.QueryOffsetResponse, error) {
	offset, err := s.offset(ctx, func() *remoting.Command {
		switch r.GetQueryOffsetPolicy() {
		case v2.QueryOffsetPolicy_BEGINNING:
			return queueRequest(r.GetMessageQueue(), remoting.GetMinOffset)
		case v2.QueryOffsetPolicy_END:
			return queueRequest(r.GetMessageQueue(), remoting.GetMaxOffset)
		}
		return queueRequest(r.GetMessageQueue(), remoting.SearchOffsetByTimestamp).
			IntField("timestamp", r.GetTimestamp().AsTime().UnixMilli())
	})
	return &v2.QueryOffsetResponse{Status: statusOf(err), Offset: offset}, nil
}

func (s *service) offset(ctx context.Context, newRequest func() *remoting.Command) (int64, error) {
	c, err := s.server.client(ctx)
	if err != nil {
		return 0, err
	}
	response, err := c.do(ctx, newRequest())
	if err != nil {
		return 0, err
	}
	return response.Reader().Int64("offset"), nil
}
