package clients

import (
	"cmp"
	"context"
	"slices"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// Clients refresh routes every thirty seconds. After a leader change, some keep sending to the previous leader, which
// forwards their requests.

// ServeFunc starts a client's request that another node has forwarded.
type ServeFunc func(c *route.Caller, s Session, request *remoting.Command) remoting.Result

// Forward prepares to send a client's request to another node, and returns the function that sends it. The request may
// be released meanwhile. s is nil if the client has no session.
func (f *Registry) Forward(
	c *route.Caller, s *LocalSession, request *remoting.Command,
) func(context.Context, image.NodeID) (*remoting.Command, error) {
	l := &peerMessage{
		About: aboutRequest, Client: c.Remote, Local: c.Local, Listener: c.Listener, Shard: c.Shard,
		Principal: c.Principal,
		command:   request,
	}
	if s != nil {
		l.Session = s.number
		if code := remoting.RequestCode(request.Code); code == remoting.PullMessage ||
			code == remoting.LitePullMessage {
			l.command = f.withSubscription(request, s)
		}
	}
	encoded, err := l.encode()
	return func(ctx context.Context, to image.NodeID) (*remoting.Command, error) {
		if err != nil {
			return nil, err
		}
		return f.peers.call(ctx, to, true, encoded)
	}
}

// ForwardAll sends requests of one client to another node, which starts them in order. It returns their responses.
func (f *Registry) ForwardAll(
	ctx context.Context, to image.NodeID, c *route.Caller, s *LocalSession, requests []*remoting.Command,
) ([]*remoting.Command, error) {
	l := &peerMessage{
		About: aboutRequests, Client: c.Remote, Local: c.Local, Listener: c.Listener, Shard: c.Shard,
		Principal: c.Principal, Session: s.number, commands: requests,
	}
	encoded, err := l.encode()
	if err != nil {
		return nil, err
	}
	frames, err := f.peers.calls.Bulk().CallNode(ctx, to, (*rpc.Bytes)(&encoded))
	if err != nil {
		return nil, err
	}
	responses, err := decodeCommands(frames)
	if err == nil && len(responses) != len(requests) {
		err = errPeerMessage
	}
	return responses, err
}

// startForwarded starts a request of the client that a message describes.
func (n *peers) startForwarded(from image.NodeID, l *peerMessage, request *remoting.Command) remoting.Result {
	s, known := n.registry.remoteSessionOf(group.ClientKey{Node: int32(from), Session: l.Session})
	if !known {
		s = &remoteSession{n, from, l.Session, l.Client, l.Listener}
	}
	return n.serve(&route.Caller{
		Principal: cmp.Or(l.Principal, sasl.Anonymous), Remote: l.Client,
		Endpoint: route.Endpoint{Listener: l.Listener, Local: l.Local, Shard: l.Shard},
	}, s, request)
}

// serveAll serves the requests of ForwardAll.
func (n *peers) serveAll(ctx context.Context, from image.NodeID, l *peerMessage) (frames []byte, err error) {
	results := make([]remoting.Result, len(l.commands))
	for i, request := range l.commands {
		results[i] = n.startForwarded(from, l, request)
	}
	for _, result := range results {
		response := result.Await(ctx)
		if err == nil {
			frames, err = appendCommand(frames, response)
		}
	}
	return frames, err
}

// withSubscription returns the pull with the subscription that the client registered on this node, because the leader
// may not know the client yet.
func (f *Registry) withSubscription(pull *remoting.Command, s Session) *remoting.Command {
	h, err := remoting.DecodePull(pull)
	if err != nil || h.SysFlag&remoting.PullSubscription != 0 {
		return pull // already has a subscription, or is malformed and the leader will reject it
	}
	wanted, ok := f.SubscriptionData(s, h.Group, h.Topic, h.SubVersion)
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
