package rocketcompat

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore/group"
)

// Clients refresh routes every thirty seconds. After a leader change, some keep sending to the previous leader, which
// forwards their requests.

// forwarded holds the session and endpoint of a request that another node has forwarded.
type forwarded struct {
	session  Session
	endpoint Endpoint
}

const (
	// forwardTimeout limits the wait for the leader's response. Clients time out after three seconds or more.
	forwardTimeout = 3 * time.Second
	// forwardedPullTimeout limits a forwarded long poll, which occupies two nodes.
	forwardedPullTimeout = time.Second
)

// RemoteLeader returns the leader of a request's target broker, and true if that is another node and is not fenced.
func (f *Front) RemoteLeader(endpoint Endpoint, broker string) (image.NodeID, bool) {
	img := f.cluster.Image()
	s, err := f.shard(img, endpoint, broker)
	if err != nil || f.leads(s) {
		return image.NoNode, false
	}
	node, ok := img.Node(leaderOf(s))
	return leaderOf(s), ok && !node.Fenced
}

// CountForwarded counts a request that is forwarded to another node.
func (f *Front) CountForwarded() { f.counters.relayed.Inc() }

// forward sends a request to the leader of its target broker.
func (n *peers) forward(r *request, to image.NodeID) remoting.Result {
	n.front.CountForwarded()
	s, endpoint := r.front.session(r.conn), r.endpoint()
	l := &peerMessage{
		About: aboutRequest, Session: s.number, Client: s.Remote(), Local: endpoint.Local, Listener: endpoint.Listener,
		Shard: endpoint.Shard, Principal: r.principal, command: r.Command,
	}
	wait := remoting.Deferred
	switch remoting.RequestCode(r.Code) {
	case remoting.PullMessage, remoting.LitePullMessage:
		wait = remoting.Hold
		l.command = n.front.withSubscription(r.Command, s)
	case remoting.PopMessage, remoting.Notification:
		wait = remoting.Hold
	}
	encoded, err := l.encode() // encode now: a long poll's frame is released before it waits
	if err != nil {
		return remoting.Reply(r.failure(err))
	}
	return wait(func(ctx context.Context) *remoting.Command {
		ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
		defer cancel()
		response, err := n.call(ctx, to, true, encoded)
		if err != nil {
			return r.failure(fmt.Errorf("cannot forward to node %d, which leads this broker; refresh routes: %w", to,
				err))
		}
		return response
	})
}

// withSubscription returns the pull with the subscription that the client registered on this node, because the leader
// may not know the client yet.
func (f *Front) withSubscription(pull *remoting.Command, s Session) *remoting.Command {
	h, err := remoting.DecodePull(pull)
	if err != nil || h.SysFlag&remoting.PullSubscription != 0 {
		return pull // already has a subscription, or is malformed and the leader will reject it
	}
	wanted, ok := f.clients.subscriptionData(s, h.Group, h.Topic, h.SubVersion)
	if !ok {
		return pull
	}
	with := *pull
	with.Fields = slices.DeleteFunc(slices.Clone(pull.Fields), func(f remoting.Field) bool {
		return f.Name == "sysFlag" || f.Name == "subscription" || f.Name == "expressionType"
	})
	return with.IntField("sysFlag", int64(h.SysFlag|remoting.PullSubscription)).
		Field("subscription", wanted.Expression).Field("expressionType", wanted.ExpressionType)
}

// serveForwarded serves a request that another node has forwarded.
func (f *Front) serveForwarded(ctx context.Context, from image.NodeID, l *peerMessage) *remoting.Command {
	r := &request{Request: &remoting.Request{Command: l.command}, front: f,
		principal: cmp.Or(l.Principal, wire.Anonymous),
		forwarded: &forwarded{f.remoteSession(from, l), Endpoint{Listener: l.Listener, Local: l.Local, Shard: l.Shard}}}
	entry, ok := table[remoting.RequestCode(l.command.Code)]
	if !ok || entry.broker == nil {
		return notSupported(r.Request)
	}
	if err := f.authorize(r, entry.served); err != nil {
		return r.failure(err)
	}
	return entry.handle(r).Await(ctx)
}

// remoteSession returns the session of a client connected to another node, or a new one if the client is not known yet.
func (f *Front) remoteSession(node image.NodeID, l *peerMessage) Session {
	if s, ok := f.clients.remoteSessionOf(group.ClientKey{Node: int32(node), Session: l.Session}); ok {
		return s
	}
	return &remoteSession{f.peers, node, l.Session, l.Client, l.Listener}
}

// named returns the broker that a request names, or whose port the client used.
func named(r *request) (Endpoint, string) {
	name := "bname"
	if code := remoting.RequestCode(r.Code); code == remoting.SendMessageV2 || code == remoting.SendBatchMessage {
		name = "n"
	}
	broker, _ := r.Fields.Get(name)
	return r.endpoint(), broker
}

// ofLocks returns the broker of the queues in a lock request. Clients send one request per broker.
func ofLocks(r *request) (Endpoint, string) {
	req, err := remoting.DecodeQueueLocks(r.Body)
	if err != nil || len(req.Queues) == 0 {
		return r.endpoint(), ""
	}
	return r.endpoint(), req.Queues[0].Broker
}

// ofTransaction returns the broker of a half message. Old clients omit it; in a response to a transaction check, it is
// derived from the check's number.
func ofTransaction(r *request) (Endpoint, string) {
	endpoint, broker := named(r)
	fields := r.Reader()
	if number := fields.Int64("tranStateTableOffset"); broker == "" &&
		fields.OptionalBool("fromTransactionCheck", false) && fields.Err() == nil {
		endpoint.Shard = checkShard(number)
	}
	return endpoint, broker
}
