package rocketcompat

import (
	"context"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// onBroker passes a request to its handler, or forwards it to the leader of its target broker.
func onBroker(r *handler.Request, e entry) remoting.Result {
	if e.broker != nil && r.Node.Calls.Clustered() {
		if leader, ok := r.Node.Router.RemoteLeader(e.broker(r)); ok {
			return forward(r, leader)
		}
	}
	return e.handle(r)
}

// forward sends a whole request to a leader, because most requests are administration that only this protocol has.
func forward(r *handler.Request, leader image.NodeID) remoting.Result {
	r.Node.Forwarded.Inc()
	wait := remoting.Deferred
	switch remoting.RequestCode(r.Code) {
	case remoting.PullMessage, remoting.LitePullMessage, remoting.PopMessage, remoting.Notification:
		wait = remoting.Hold
	}
	call := r.Node.Clients.Forward(&r.Caller, r.Node.Clients.Session(r.Conn), r.Command)
	return wait(func(ctx context.Context) *remoting.Command {
		ctx, cancel := context.WithTimeout(ctx, service.ForwardTimeout)
		defer cancel()
		response, err := call(ctx, leader)
		if err != nil {
			return r.Fail(service.ForwardError(leader, err))
		}
		return response
	})
}

// serveForwarded implements clients.ServeFunc.
func (f *Front) serveForwarded(c *route.Caller, s clients.Session, command *remoting.Command) remoting.Result {
	r := &handler.Request{Request: &remoting.Request{Command: command}, Node: f.node, Caller: *c, Forwarded: s}
	r.Caller.VIP = command.Version <= lastVIPVersion
	entry, ok := table[remoting.RequestCode(command.Code)]
	if !ok || entry.broker == nil {
		return remoting.Reply(notSupported(r.Request))
	}
	if err := authorize(r, entry); err != nil {
		return remoting.Reply(r.Fail(err))
	}
	return throttled(r, entry.handle)
}

// ofLocks returns the broker of the queues in a lock request. Clients send one request per broker.
func ofLocks(r *handler.Request) (route.Endpoint, string) {
	req, err := remoting.DecodeQueueLocks(r.Body)
	if err != nil || len(req.Queues) == 0 {
		return r.Caller.Endpoint, ""
	}
	return r.Caller.Endpoint, req.Queues[0].Broker
}

// ofTransaction returns the broker of a half message. Old clients omit it; in a response to a transaction check, it is
// derived from the check's number.
func ofTransaction(r *handler.Request) (route.Endpoint, string) {
	_, broker := handler.Named(r)
	target := route.Target{Caller: r.Caller, Broker: broker}
	fields := r.Reader()
	number := fields.Int64("tranStateTableOffset")
	if broker == "" && fields.OptionalBool("fromTransactionCheck", false) && fields.Err() == nil {
		target.Caller.Shard, _ = produce.SplitCheckNumber(number)
	}
	produce.AddressHolder(&target, number)
	return target.Caller.Endpoint, target.Broker
}

// ofRecall returns the broker named in a recall handle.
func ofRecall(r *handler.Request) (route.Endpoint, string) {
	text, _ := r.Fields.Get("recallHandle")
	h, err := produce.ParseRecallHandle(text)
	if err != nil {
		return handler.Named(r) // the handler reports the error
	}
	return r.Caller.Endpoint, h.Broker
}

// ofAcks returns the target broker of a batch acknowledgement.
func ofAcks(r *handler.Request) (route.Endpoint, string) {
	var batch remoting.BatchAck
	_ = remoting.DecodeBody(r.Body, &batch) // the handler reports the error
	return r.Caller.Endpoint, batch.Broker
}
