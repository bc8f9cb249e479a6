package rocketcompat

import (
	"context"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// sendReply serves SEND_REPLY_MESSAGE and SEND_REPLY_MESSAGE_V2 (class ReplyMessageProcessor). It responds once the
// requesting client has received the reply.
func sendReply(ctx context.Context, r *handler.Request) *remoting.Command {
	s, h, err := decodeSend(r)
	if err != nil {
		return r.Fail(err)
	}
	if s.Batch {
		return r.Response(remoting.MessageIllegal, "a reply is one message, not a batch")
	}
	sent, err := reply(ctx, r.Node, s, &h)
	if err != nil {
		return r.Fail(err)
	}
	return sentResponse(r, &sent)
}

// replyTo is the property with the id of the client that waits for a reply (class MessageConst).
const replyTo = "REPLY_TO_CLIENT"

// registerRequester registers an unknown client from the REPLY_TO_CLIENT property of its request message. Java clients
// send a heartbeat every 30 s, and before a request only if its topic is new to them
// (DefaultMQProducerImpl.prepareSendRequest), so Apache RocketMQ cannot deliver the reply until then. For a known
// client the heartbeat is authoritative, because it may be relaying another client's request.
func registerRequester(r *handler.Request, s *produce.Send) error {
	if s.Batch || s.FromKafka || image.GroupTopic(s.Topic.Name) || !strings.Contains(s.Items[0].Properties, replyTo) {
		return nil
	}
	for name, value := range rocketfmt.Properties(s.Items[0].Properties) {
		if name != replyTo || value == "" || len(value) > clients.MaxClientID ||
			len(s.ProducerGroup) > route.MaxGroupName || r.Node.Clients.IsConnected(r.Session()) {
			continue
		}
		// the reply would go to the user that owns the id
		if err := r.Node.Clients.CheckClientID(nil, value, r.Caller.Principal); err != nil {
			return err
		}
		if r.Conn != nil { // a reply cannot be sent on the path of a forwarded request
			r.Node.Clients.RegisterRequester(r.Session(), clients.Info{ID: value,
				Language: r.Language.String(), Version: r.Version, Principal: r.Caller.Principal}, s.ProducerGroup)
		}
	}
	return nil
}

// reply delivers a reply to the requesting producer and then stores it in the reply topic. The delivery stands even if
// storing fails.
func reply(ctx context.Context, f *handler.Node, s *produce.Send, h *remoting.SendHeader) (produce.Sent, error) {
	// the cluster may have been renamed since the request was delivered
	if !strings.HasSuffix(s.Topic.Name, topics.ReplySuffix) {
		return produce.Sent{}, fault.New(fault.Invalid, "replies must be sent to topic %q, not %q",
			f.Options().ClusterName+topics.ReplySuffix,
			fault.Clip(s.Topic.Name))
	}
	if err := f.Produce.CheckSize(s, &image.Topic{Name: s.Topic.Name}); err != nil {
		return produce.Sent{}, err
	}
	id := ""
	for name, value := range rocketfmt.Properties(h.Properties) {
		if name == replyTo {
			id = value
		}
	}
	if id == "" {
		return produce.Sent{}, fault.New(fault.Internal, "the reply does not name the requesting client (property %s)",
			replyTo)
	}
	client, ok := f.Clients.Producer(id)
	if !ok {
		return produce.Sent{},
			fault.New(fault.Internal, "cannot deliver the reply: client %q is not connected", fault.Clip(id))
	}
	if _, err := clients.CallMember(ctx, &client, replyRequest(f, s, h)); err != nil {
		return produce.Sent{}, err
	}
	sent, err := f.Produce.Start(s).Wait(ctx)
	if err != nil {
		f.Log.Warn("failed to store delivered reply", "client_id", id, "reason", err)
		return produce.Sent{MessageID: "0", QueueID: s.QueueID}, nil
	}
	return sent, nil
}

// replyRequest builds the request that pushes a reply to the client (class ReplyMessageRequestHeader). The body is
// unchanged.
func replyRequest(f *handler.Node, s *produce.Send, h *remoting.SendHeader) *remoting.Command {
	now := f.Now().UnixMilli()
	var properties []byte
	for name, value := range rocketfmt.Properties(h.Properties) {
		if !delivery.IsReserved(name) {
			properties = rocketfmt.AppendProperty(properties, name, value)
		}
	}
	properties = rocketfmt.AppendProperty(properties, "PUSH_REPLY_TIME", strconv.FormatInt(now, 10))
	r := remoting.NewRequest(remoting.PushReplyMessageToClient).
		Field("producerGroup", h.ProducerGroup).Field("topic", h.Topic).Field("defaultTopic", h.DefaultTopic).
		IntField("defaultTopicQueueNums", int64(h.DefaultQueues)).IntField("queueId", int64(h.QueueID)).
		IntField("sysFlag", int64(h.SysFlag&^delivery.ServerFlags)).IntField("bornTimestamp", h.BornTime).
		IntField("flag", int64(h.Flag)).
		Field("properties", string(properties)).IntField("reconsumeTimes", int64(h.ReconsumeTimes)).
		BoolField("unitMode", h.UnitMode).
		Field("bornHost", s.Caller.Remote.String()).
		Field("storeHost", f.Router.StoreHost(f.Image(), s.Caller.Endpoint).String()).
		IntField("storeTimestamp", now)
	r.Body = s.Items[0].Body
	return r
}
