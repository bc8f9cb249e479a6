package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// ConsumeDirectly serves CONSUME_MESSAGE_DIRECTLY: a consumer consumes one message immediately, out of order, and
// responds with the result.
func ConsumeDirectly(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	group := fields.String("consumerGroup")
	client := fields.String("clientId")
	id := fields.String("msgId")
	topic := fields.OptionalString("topic")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	f := r.Node
	s, position, err := route.ShardOfID(f.Image(), id)
	if err != nil {
		return failWithID(r, err)
	}
	found, err := f.ViewAuthorized(ctx, &consume.View{QueueRef: r.Ref(topic, s.Name, 0), Position: position})
	if err != nil {
		return r.Fail(err)
	}
	encoded, err := r.Encode(s.Name, found)
	if err != nil {
		return r.Fail(err)
	}
	// Consumers need the broker name, which tools omit. They must not receive the user's credentials.
	request := remoting.NewRequest(remoting.ConsumeMessageDirectly)
	request.Fields = slices.DeleteFunc(slices.Clone(r.Fields), func(f remoting.Field) bool {
		return f.Name == "brokerName" || f.Name == remoting.AccessKeyField || f.Name == remoting.SignatureField
	})
	request.Field("brokerName", f.HomeOf(&found, s.Name)).Body = encoded
	return r.WithBody(f.Clients.Call(ctx, group, client, request))
}

// ConsumerStatus serves INVOKE_BROKER_TO_GET_CONSUMER_STATUS. It queries a group's members, or the member with a given
// address or id, for their offsets in a topic.
func ConsumerStatus(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	topic := fields.String("topic")
	group := fields.String("group")
	client := fields.OptionalString("clientAddr")
	_, err := r.Topic(r.Node.Image(), topic)
	if err := cmp.Or(fields.Err(), err); err != nil {
		return r.Fail(err)
	}
	members := r.Node.Clients.Members(group)
	if len(members) == 0 {
		return r.Fail(fault.New(fault.Internal, "group %q has no members online", fault.Clip(group)))
	}
	table := map[string]map[remoting.MessageQueue]int64{}
	for i := range members {
		m := &members[i]
		if client != "" && client != m.ID && client != m.Session.Remote().String() {
			continue
		}
		request := remoting.NewRequest(remoting.GetConsumerStatusFromClient).Field("topic", topic).Field("group", group)
		body, err := clients.CallMember(ctx, m, request)
		if err != nil {
			return r.Fail(err)
		}
		if table[m.ID], err = remoting.DecodeQueueOffsets(body, "messageQueueTable"); err != nil {
			return r.Fail(err)
		}
	}
	return r.WithBody(remoting.AppendConsumerStatus(nil, table), nil)
}

// failWithID returns the response for an error of route.ShardOfID.
func failWithID(r *handler.Request, err error) *remoting.Command {
	if errors.Is(err, rocketfmt.ErrMessageID) {
		return r.Response(remoting.InvalidParameter, err.Error())
	}
	return r.Fail(err)
}
