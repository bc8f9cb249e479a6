package rocketcompat

import (
	"cmp"
	"context"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/filter"
	"github.com/duolog/duolog/service/route"
)

// heartbeat serves HEART_BEAT (class ClientManageProcessor). Clients record the version in the response header as the
// broker's version. The response fields advertise version 2 heartbeats, in which a client omits its subscriptions until
// a response requests them.
func heartbeat(ctx context.Context, r *handler.Request) *remoting.Command {
	beat, err := remoting.DecodeHeartbeat(r.Body)
	if err != nil {
		return r.Fail(err)
	}
	info := clients.Info{Language: r.Language.String(), Version: r.Version, Principal: r.Caller.Principal}
	s := r.Node.Clients.Session(r.Conn)
	again, err := r.Node.Clients.Heartbeat(ctx, s, info, &beat)
	if err != nil {
		return r.Fail(err)
	}
	return r.OK().BoolField("IS_SUPPORT_HEART_BEAT_V2", true).BoolField("IS_SUB_CHANGE", again)
}

// unregister serves UNREGISTER_CLIENT.
func unregister(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	producers := fields.OptionalString("producerGroup")
	consumers := fields.OptionalString("consumerGroup")
	if err := fields.Err(); err != nil {
		return r.Fail(err)
	}
	s := r.Node.Clients.Session(r.Conn)
	r.Node.Clients.Unregister(s, producers, consumers)
	return r.OK()
}

// consumerList serves GET_CONSUMER_LIST_BY_GROUP (class ConsumerManageProcessor).
func consumerList(r *handler.Request) remoting.Result {
	fields := r.Reader()
	group := fields.String("consumerGroup")
	if err := fields.Err(); err != nil {
		return remoting.Reply(r.Fail(err))
	}
	return r.WithMembers(group, func() *remoting.Command {
		ids := r.Node.Clients.MemberIDs(r.Session(), group)
		if len(ids) == 0 {
			return r.Fail(fault.New(fault.Internal, "group %q has no members", fault.Clip(group)))
		}
		return r.WithBody(remoting.EncodeBody(remoting.ConsumerList{IDs: ids}), nil)
	})
}

// checkClientConfig serves CHECK_CLIENT_CONFIG (class ClientManageProcessor): whether a subscription can be evaluated.
func checkClientConfig(r *handler.Request) *remoting.Command {
	var check remoting.ClientConfig
	err := remoting.DecodeBody(r.Body, &check)
	if err := cmp.Or(err, route.CheckGroup(check.Group)); err != nil {
		return r.Fail(err)
	}
	_, err = filter.Parse(check.Subscription.ExpressionType, check.Subscription.Expression)
	return r.Done(err)
}
