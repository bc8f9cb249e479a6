package rocketcompat

import (
	"context"
	"strconv"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/topics"
)

// send serves SEND_MESSAGE, SEND_MESSAGE_V2 and SEND_BATCH_MESSAGE (class SendMessageProcessor).
//
// The message is submitted to the log before the connection's next request is read, so messages sent to one queue on
// one connection are stored in order.
func send(r *handler.Request) remoting.Result {
	s, _, err := decodeSend(r)
	if err == nil {
		err = registerRequester(r, s)
	}
	if err != nil {
		return remoting.Reply(r.Fail(err))
	}
	// A forwarded request shares its connection with other clients. A quota would count the wait for the disk as request
	// time.
	s.Inline = r.Conn != nil && !r.Node.Image().HasQuotas()
	sending := r.Node.Produce.Start(s)
	result := remoting.Deferred(func(ctx context.Context) *remoting.Command {
		sent, err := sending.Wait(ctx)
		r.RecordAppend(wire.Append{Topic: s.Topic.Name, Bytes: sent.Bytes, Queued: sent.Queued, Stored: sent.Stored})
		if err != nil {
			return r.Fail(err)
		}
		return sentResponse(r, &sent)
	}).ReuseRequest()
	if pending := sending.Appending(); pending.StoredInline() {
		return result.Inline()
	} else if pending != nil {
		return result.After(pending)
	}
	return result
}

func decodeSend(r *handler.Request) (*produce.Send, remoting.SendHeader, error) {
	h, err := remoting.DecodeSend(r.Command)
	if err != nil {
		return nil, h, err
	}
	one := &struct { // one allocation for the common case
		produce.Send
		items [1]produce.Item
	}{produce.Send{
		QueueRef: r.Ref(h.Topic, h.Broker, h.QueueID), ProducerGroup: h.ProducerGroup,
		Template: topics.Template{Topic: h.DefaultTopic}, SysFlag: h.SysFlag, BornTime: h.BornTime,
		ReconsumeTimes: h.ReconsumeTimes, MaxReconsumeTimes: -1, FromKafka: h.FromKafka,
		Batch: h.Batch || remoting.RequestCode(r.Code) == remoting.SendBatchMessage,
	}, [1]produce.Item{{Flag: h.Flag, Body: r.Body, Properties: h.Properties}}}
	s := &one.Send
	if h.QueueID < h.DefaultQueues { // a client that names a higher queue is using the template's full route
		s.Template.Queues = h.DefaultQueues
	}
	if h.HasMaxReconsume {
		s.MaxReconsumeTimes = h.MaxReconsumeTimes
	}
	if image.GroupTopic(h.Topic) {
		s.Orderly = r.Node.Locks.Busy
	}
	s.Items = one.items[:]
	switch {
	case h.RecordBatch:
		err = r.Node.Produce.DecodeRecords(s)
	case s.Batch:
		s.Items, err = batchItems(r, s)
	}
	return s, h, err
}

// batchItems decodes the messages of a batch body. Clients may compress it as a whole.
func batchItems(r *handler.Request, s *produce.Send) ([]produce.Item, error) {
	body, err := message.DecompressBody(r.Body, s.SysFlag, r.Node.Options().MaxExpandedBytes)
	if err != nil {
		return nil, err
	}
	s.SysFlag &^= rocketfmt.SysCompressed | rocketfmt.SysCompression
	decoded, err := remoting.DecodeBatch(body, r.Node.Options().MaxBatch)
	if err != nil {
		return nil, err
	}
	items := make([]produce.Item, len(decoded))
	for i, item := range decoded {
		items[i] = produce.Item(item)
	}
	return items, nil
}

// sentResponse builds the response to a successful send. Java clients read MSG_REGION and TRACE_ON without checking
// that they are present.
func sentResponse(r *handler.Request, sent *produce.Sent) *remoting.Command {
	response := r.OK()
	o := r.Node.Options()
	response.Fields = make(remoting.Fields, 0, 7)
	response.Field("msgId", sent.MessageID)
	response.Field("queueId", strconv.Itoa(int(sent.QueueID)))
	response.IntField("queueOffset", sent.QueueOffset)
	if sent.TransactionID != "" {
		response.Field("transactionId", sent.TransactionID)
	}
	if sent.RecallHandle != "" {
		response.Field("recallHandle", sent.RecallHandle)
	}
	response.Field("MSG_REGION", o.Region)
	response.BoolField("TRACE_ON", o.TraceOn)
	return response
}

// endTransaction serves END_TRANSACTION (class EndTransactionProcessor). Clients send it one-way. rocketmq-client-go
// does not set the one-way flag, but discards the response.
func endTransaction(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	e := &produce.EndTransaction{
		QueueRef: r.Ref("", fields.OptionalString("bname"), 0), Number: fields.Int64("tranStateTableOffset"),
		Position: fields.Int64("commitLogOffset"), FromCheck: fields.OptionalBool("fromTransactionCheck", false),
		Group: fields.String("producerGroup"), Decision: fields.Int32("commitOrRollback"),
		MessageID: fields.OptionalString("msgId"),
	}
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	return r.Done(r.Node.Produce.EndTransaction(ctx, e))
}

// recallMessage serves RECALL_MESSAGE (class RecallMessageProcessor).
func recallMessage(ctx context.Context, r *handler.Request) *remoting.Command {
	h := r.Reader()
	topic := h.String("topic")
	handle := h.String("recallHandle")
	if err := h.Err(); err != nil {
		return r.Fail(err)
	}
	id, err := r.Node.Produce.Recall(ctx, &produce.Recall{QueueRef: r.Ref(topic, "", 0), Handle: handle})
	if err != nil {
		return r.Fail(err)
	}
	response := r.OK()
	response.Field("msgId", id)
	return response
}

// sendBack serves CONSUMER_SEND_MSG_BACK (class SendMessageProcessor).
func sendBack(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	b := &deadletter.SendBack{
		QueueRef: r.Ref(fields.OptionalString("originTopic"), fields.OptionalString("bname"), 0),
		Group:    fields.String("group"), Position: fields.Int64("offset"), Level: fields.Int32("delayLevel"),
		MaxReconsumeTimes: fields.OptionalInt32("maxReconsumeTimes", -1),
		MessageID:         fields.OptionalString("originMsgId"),
	}
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	return r.Done(r.Node.DeadLetters.SendBack(ctx, b))
}
