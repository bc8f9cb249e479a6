package rocketcompat

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// Builds before 0.1.0 (6f7fe4a, e718a58) do not serve the typed operations of the service layer, with which gRPC and
// HTTP requests reach a leader. Such a leader receives the equivalent remoting request. This file can be deleted once
// rolling upgrades from them are not supported.

// legacy returns the fallback of an operation, from the conversions of its request and its response.
func legacy[P interface{ Ref() *route.QueueRef }, Result any](
	registry *clients.Registry, encode func(P) *remoting.Command, decode func(*remoting.Command) (Result, error),
	accepted ...remoting.ResponseCode,
) func(context.Context, image.NodeID, P) (Result, error) {
	return func(ctx context.Context, leader image.NodeID, r P) (none Result, err error) {
		ref := r.Ref()
		request := encode(r).Field("topic", ref.Topic.Name).Field("bname", ref.Broker).
			IntField("queueId", int64(ref.QueueID))
		response, err := registry.Forward(&ref.Caller, nil, request)(ctx, leader)
		switch {
		case err != nil || response == nil:
			return none, cmp.Or(err, rocketcore.ErrUnknownOutcome)
		case response.Code != int32(remoting.Success) &&
			!slices.Contains(accepted, remoting.ResponseCode(response.Code)):
			return none, translate.Error(response)
		}
		return decode(response)
	}
}

func serveLegacyLeaders(s *service.Service, c *clients.Registry) {
	request := remoting.NewRequest
	done := func(*remoting.Command) (service.None, error) { return service.None{}, nil }
	offset := func(r *remoting.Command) (int64, error) { return r.Reader().Int64("offset"), nil }

	s.Send.Legacy = legacy(c, legacySend, func(r *remoting.Command) (produce.Sent, error) {
		fields := r.Reader()
		sent := produce.Sent{
			MessageID: fields.String("msgId"), QueueID: fields.Int32("queueId"),
			QueueOffset:  fields.Int64("queueOffset"),
			RecallHandle: fields.OptionalString("recallHandle"),
		}
		first, _, _ := strings.Cut(sent.MessageID, ",")
		_, position, err := rocketfmt.ParseOffsetMessageID(first)
		sent.Position = message.Position(position)
		return sent, err
	})
	s.Recall.Legacy = legacy(c, func(r *produce.Recall) *remoting.Command {
		return request(remoting.RecallMessage).Field("recallHandle", r.Handle)
	}, func(r *remoting.Command) (string, error) { return r.Reader().String("msgId"), nil })
	s.EndTransaction.Legacy = legacy(c, func(e *produce.EndTransaction) *remoting.Command {
		return request(remoting.EndTransaction).Field("producerGroup", e.Group).
			IntField("tranStateTableOffset", e.Number).
			IntField("commitLogOffset", e.Position).IntField("commitOrRollback", int64(e.Decision)).
			BoolField("fromTransactionCheck", e.FromCheck)
	}, done)

	s.Pull.Legacy = legacy(c, func(p *consume.Pull) *remoting.Command {
		return request(remoting.PullMessage).Field("consumerGroup", p.Group).IntField("queueOffset", p.Offset).
			IntField("maxMsgNums", int64(p.MaxMessages)).IntField("suspendTimeoutMillis", p.Suspend.Milliseconds()).
			IntField("sysFlag", int64(remoting.PullSuspend|remoting.PullSubscription)).Field("commitOffset", "0").
			Field("subscription", p.Subscription).Field("expressionType", p.SubscriptionType).Field("subVersion", "0")
	}, func(r *remoting.Command) (got consume.Pulled, err error) {
		fields := r.Reader()
		got.Outcome = consume.Outcome(slices.Index(pullCodes, remoting.ResponseCode(r.Code)))
		got.Next = fields.Int64("nextBeginOffset")
		got.Min = fields.Int64("minOffset")
		got.Max = fields.Int64("maxOffset")
		got.Copies, err = translate.DecodeMessages(r.Body)
		return got, err
	}, pullCodes...)
	s.Pop.Legacy = legacy(c, func(p *consume.Pop) *remoting.Command {
		return request(remoting.PopMessage).Field("consumerGroup", p.Group).
			IntField("maxMsgNums", int64(p.MaxMessages)).
			IntField("invisibleTime", p.Invisible.Milliseconds()).IntField("pollTime", p.Suspend.Milliseconds()).
			IntField("initMode", remoting.PopFromMax).Field("expType", p.SubscriptionType).Field("exp", p.Subscription).
			Field("attemptId", p.Attempt).BoolField("order", p.Ordered).
			BoolField(remoting.ByMessageGroupField, p.ByMessageGroup)
	}, func(r *remoting.Command) (got consume.Popped, err error) {
		fields := r.Reader()
		got.Handle.PopTime = fields.Int64("popTime")
		got.Handle.ReviveQueue = fields.Int32("reviveQid")
		got.Copies, err = translate.DecodeMessages(r.Body)
		got.Found, got.Full = len(got.Copies), r.Code == int32(remoting.PollingFull)
		return got, err
	}, remoting.PollingTimeout, remoting.PollingFull)
	s.Acknowledge.Legacy = legacy(c, func(a *consume.Ack) *remoting.Command {
		r := request(remoting.AckMessage)
		if a.Extend {
			r = request(remoting.ChangeMessageInvisibleTime).IntField("invisibleTime", a.Invisible.Milliseconds())
		}
		return r.Field("consumerGroup", a.Group).Field("extraInfo", a.Handle.String()).IntField("offset", a.Offsets[0])
	}, done)
	s.SendBack.Legacy = legacy(c, func(b *deadletter.SendBack) *remoting.Command {
		return request(remoting.ConsumerSendMessageBack).Field("group", b.Group).IntField("offset", b.Position).
			IntField("delayLevel", int64(b.Level)).Field("originTopic", b.Topic.Name).
			IntField("maxReconsumeTimes", int64(b.MaxReconsumeTimes))
	}, done)

	s.Commit.Legacy = legacy(c, func(o *consume.GroupOffset) *remoting.Command {
		return request(remoting.UpdateConsumerOffset).Field("consumerGroup", o.Group).IntField("commitOffset", o.Offset)
	}, done)
	s.Committed.Legacy = legacy(c, func(o *consume.GroupOffset) *remoting.Command {
		return request(remoting.QueryConsumerOffset).Field("consumerGroup", o.Group).
			BoolField("setZeroIfNotFound", o.ZeroIfNone)
	}, offset)
	s.Seek.Legacy = legacy(c, func(q *consume.Seek) *remoting.Command {
		codes := map[consume.Boundary]remoting.RequestCode{consume.Start: remoting.GetMinOffset,
			consume.End: remoting.GetMaxOffset}
		return request(cmp.Or(codes[q.Boundary], remoting.SearchOffsetByTimestamp)).IntField("timestamp", q.Time)
	}, offset)
	s.Query.Legacy = legacy(c, func(q *consume.Query) *remoting.Command {
		return request(remoting.QueryMessage).Field("key", q.Key).IntField("maxNum", int64(q.Max)).
			IntField("beginTimestamp", q.Begin).IntField("endTimestamp", q.End).BoolField(uniqueQuery, q.Unique)
	}, func(r *remoting.Command) (found consume.Queried, err error) {
		found.Messages, err = translate.DecodeMessages(r.Body)
		return found, err
	})
	s.View.Legacy = legacy(c, func(v *consume.View) *remoting.Command {
		return request(remoting.ViewMessageByID).IntField("offset", int64(v.Position))
	}, func(r *remoting.Command) (m delivery.Message, err error) {
		found, err := translate.DecodeMessages(r.Body)
		if len(found) == 0 {
			return m, cmp.Or(err, rocketcore.ErrNotFound)
		}
		found[0].Partition = r.Reader().Int32(remoting.PartitionField)
		return found[0], nil
	})
}

func legacySend(s *produce.Send) *remoting.Command {
	r := remoting.NewRequest(remoting.SendMessage).Field("producerGroup", s.ProducerGroup).
		Field("defaultTopic", s.Template.Topic).IntField("defaultTopicQueueNums", int64(s.Template.Queues)).
		IntField("sysFlag", int64(s.SysFlag)).IntField("bornTimestamp", s.BornTime).BoolField("batch", s.Batch).
		BoolField(remoting.FromKafkaField, s.FromKafka)
	if !s.Batch {
		r.Body = s.Items[0].Body
		return r.IntField("flag", int64(s.Items[0].Flag)).Field("properties", s.Items[0].Properties)
	}
	for _, item := range s.Items {
		r.Body = remoting.AppendBatchItem(r.Body, remoting.BatchItem(item))
	}
	return r.Field("flag", "0")
}
