package rocketcompat

import (
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// Connection is a client connection, over the remoting protocol or gRPC.
type Connection interface {
	// Remote is the client's address, and Local the one on which it reached this node.
	Remote() netip.AddrPort
	Local() netip.AddrPort
	Listener() *wire.Listener
	// Principal returns the client's principal, such as "User:alice".
	Principal() string
	// Draining returns a channel that is closed when the listener starts shutting down.
	Draining() <-chan struct{}
	// Push sends the client a one-way request. It does not block.
	Push(request *remoting.Command) error
	// Call sends the client a request and waits for the response.
	Call(ctx context.Context, request *remoting.Command) (*remoting.Command, error)
}

// request is a remoting request with the context that handlers need.
type request struct {
	*remoting.Request
	front     *Front
	conn      Connection
	principal string     // authenticated principal
	forwarded *forwarded // set, and conn is nil, if another node forwarded the request
}

// Handle starts a request of the remoting protocol.
func (f *Front) Handle(r *remoting.Request) remoting.Result { return f.start(r, r.Conn) }

// Start starts a gRPC call that has been translated to the equivalent remoting request. Both protocols thus share one
// set of operations and one forwarding path to leaders.
func (f *Front) Start(c Connection, command *remoting.Command) remoting.Result {
	return f.start(&remoting.Request{Command: command}, c)
}

func (f *Front) start(r *remoting.Request, c Connection) remoting.Result {
	entry, ok := table[remoting.RequestCode(r.Code)]
	if !ok {
		return remoting.Reply(notSupported(r))
	}
	request := &request{Request: r, front: f, conn: c, principal: c.Principal()}
	if err := f.identify(request); err != nil {
		return remoting.Reply(request.failure(err))
	}
	if err := f.authorize(request, entry.served); err != nil {
		return remoting.Reply(request.failure(err))
	}
	request.audit()
	return request.throttled(entry)
}

// dispatch passes a request to its handler, or forwards it to the leader of its target broker.
func (r *request) dispatch(e entry) remoting.Result {
	if f := r.front; f.peers != nil && e.broker != nil {
		if node, ok := f.RemoteLeader(e.broker(r)); ok {
			return f.peers.forward(r, node)
		}
	}
	return e.handle(r)
}

// Closed removes the client of a closed remoting connection.
func (f *Front) Closed(c *remoting.Conn) { f.RemoveConnection(c) }

// RemoveConnection removes the client of a closed connection.
func (f *Front) RemoveConnection(c Connection) {
	if s, ok := f.sessions.LoadAndDelete(c); ok {
		f.numbered.Delete(s.(*session).number)
		f.Disconnected(s.(*session))
	}
}

// session implements Session for a local connection.
type session struct {
	conn   Connection
	front  *Front
	number int64 // identifies the session to other nodes

	sawBothNames atomic.Bool // the client was sent both cluster names; see routeAsDefaultCluster
}

func (s *session) Remote() netip.AddrPort { return s.conn.Remote() }

// ListenerName returns the name of the connection's listener.
func (s *session) ListenerName() string { return s.conn.Listener().Name() }

// ConsumersChanged notifies the client. Errors are ignored: the client has disconnected or is about to, and clients
// also rebalance every twenty seconds.
func (s *session) ConsumersChanged(group string) {
	_ = s.conn.Push(remoting.NewRequest(remoting.NotifyConsumerIDsChanged).Field("consumerGroup", group))
}

// Push sends the client a one-way request.
func (s *session) Push(request *remoting.Command) error { return s.conn.Push(request) }

// Call sends the client a request and waits for the response.
func (s *session) Call(ctx context.Context, request *remoting.Command) (*remoting.Command, error) {
	return s.conn.Call(ctx, request)
}

// session returns the client's session, local or remote.
func (r *request) session() Session {
	if r.forwarded != nil {
		return r.forwarded.session
	}
	return r.front.session(r.conn)
}

func (f *Front) session(c Connection) *session {
	if s, ok := f.sessions.Load(c); ok {
		return s.(*session)
	}
	s, known := f.sessions.LoadOrStore(c, &session{conn: c, front: f, number: f.lastSession.Add(1)})
	if !known {
		f.numbered.Store(s.(*session).number, s)
	}
	return s.(*session)
}

func (r *request) endpoint() Endpoint {
	var endpoint Endpoint
	if r.forwarded != nil {
		endpoint = r.forwarded.endpoint
	} else {
		endpoint = r.front.Endpoint(r.conn.Listener().Name(), r.conn.Local())
	}
	endpoint.VIP = r.Version <= lastVIPVersion
	return endpoint
}

// lastVIPVersion is the last Java client version, 4.5.0, that by default connects two ports below the port in a route
// (class MQVersion).
const lastVIPVersion = 313

// client is the client's address.
func (r *request) client() netip.AddrPort {
	if r.forwarded != nil {
		return r.forwarded.session.Remote()
	}
	return r.conn.Remote()
}

// ok returns an empty success response.
func (r *request) ok() *remoting.Command { return r.Response(remoting.Success, "") }

// failure returns the response for an error.
func (r *request) failure(err error) *remoting.Command {
	code, remark := Explain(err)
	return r.Response(code, remark)
}

// done returns ok if err is nil, and failure otherwise.
func (r *request) done(err error) *remoting.Command {
	if err != nil {
		return r.failure(err)
	}
	return r.ok()
}

// body returns a success response with a body, or failure if err is not nil.
func (r *request) body(body []byte, err error) *remoting.Command {
	if err != nil {
		return r.failure(err)
	}
	response := r.ok()
	response.Body = body
	return response
}

func notSupported(r *remoting.Request) *remoting.Command {
	return r.Response(remoting.RequestCodeNotSupported,
		fmt.Sprintf("request code %d (%v) is not supported", r.Code, remoting.RequestCode(r.Code)))
}

// now adapts a handler that does not block.
func now(f func(r *request) *remoting.Command) handler {
	return func(r *request) remoting.Result { return remoting.Reply(f(r)) }
}

// deferred adapts a handler that may wait for the log or for metadata.
func deferred(f func(ctx context.Context, r *request) *remoting.Command) handler {
	return func(r *request) remoting.Result {
		return remoting.Deferred(func(ctx context.Context) *remoting.Command { return f(ctx, r) })
	}
}
