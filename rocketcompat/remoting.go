package rocketcompat

import (
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// Connection is that of a client, by the remoting protocol or by gRPC.
type Connection interface {
	// Remote is the client's address, and Local the one on which it reached this node.
	Remote() netip.AddrPort
	Local() netip.AddrPort
	Listener() *wire.Listener
	// Principal is who the client is, as "User:alice".
	Principal() string
	// Draining closes when the listener is about to close.
	Draining() <-chan struct{}
	// Push sends the client a one-way request; it does not wait.
	Push(request *remoting.Command) error
	// Call sends the client a request and waits for its answer.
	Call(ctx context.Context, request *remoting.Command) (*remoting.Command, error)
}

// request is a remoting request with what handlers ask of it.
type request struct {
	*remoting.Request
	front     *Front
	conn      Connection
	principal string     // who the client is
	forwarded *forwarded // not nil: another node, to which the client is connected, forwards its request, and conn is nil
}

// Handle starts a request of the remoting protocol.
func (f *Front) Handle(r *remoting.Request) remoting.Answer { return f.start(r, r.Conn) }

// Start starts what a client asks for by gRPC, as the request of the remoting protocol that does the same. So there is one set of operations, and one way to
// the node that leads what they are about.
func (f *Front) Start(c Connection, command *remoting.Command) remoting.Answer {
	return f.start(&remoting.Request{Command: command}, c)
}

func (f *Front) start(r *remoting.Request, c Connection) remoting.Answer {
	entry, ok := table[remoting.RequestCode(r.Code)]
	if !ok {
		return remoting.Reply(notSupported(r))
	}
	request := &request{Request: r, front: f, conn: c, principal: c.Principal()}
	if err := f.identify(request); err != nil {
		return remoting.Reply(request.failure(err))
	}
	if err := f.refusedTo(request, entry.served); err != nil {
		return remoting.Reply(request.failure(err))
	}
	request.note()
	return request.limited(entry)
}

// dispatch gives a request to its handler, or to the node that has to answer it.
func (r *request) dispatch(e entry) remoting.Answer {
	if f := r.front; f.peers != nil && e.broker != nil {
		if node, ok := f.LedElsewhere(e.broker(r)); ok {
			return f.peers.forward(r, node)
		}
	}
	return e.handle(r)
}

// Closed forgets a client whose connection by the remoting protocol is closed.
func (f *Front) Closed(c *remoting.Conn) { f.Left(c) }

// Left forgets a client that has left.
func (f *Front) Left(c Connection) {
	if s, ok := f.sessions.LoadAndDelete(c); ok {
		f.numbered.Delete(s.(*session).number)
		f.Gone(s.(*session))
	}
}

// session is a connection as the front sees it.
type session struct {
	conn   Connection
	front  *Front
	number int64 // by which other nodes know it

	toldBothNames atomic.Bool // of the cluster; see routedAsTutorial
}

func (s *session) Remote() netip.AddrPort { return s.conn.Remote() }

// ListenerName names the listener.
func (s *session) ListenerName() string { return s.conn.Listener().Name() }

// ConsumersChanged notifies the client. If that fails, the client is gone or about to be, and looks by itself every
// twenty seconds.
func (s *session) ConsumersChanged(group string) {
	_ = s.conn.Push(remoting.NewRequest(remoting.NotifyConsumerIDsChanged).Field("consumerGroup", group))
}

// Push sends the client a one-way request.
func (s *session) Push(request *remoting.Command) error { return s.conn.Push(request) }

// Call asks the client and waits for its answer.
func (s *session) Call(ctx context.Context, request *remoting.Command) (*remoting.Command, error) {
	return s.conn.Call(ctx, request)
}

// session is the client's connection, to whichever node.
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

func (r *request) via() Endpoint {
	var via Endpoint
	if r.forwarded != nil {
		via = r.forwarded.via
	} else {
		via = r.front.Endpoint(r.conn.Listener().Name(), r.conn.Local())
	}
	via.VIP = r.Version <= lastVIPVersion
	return via
}

// lastVIPVersion is that of the last Java client that by default connects two ports below the one that a route names: 4.5.0 (class MQVersion).
const lastVIPVersion = 313

// client is the client's address.
func (r *request) client() netip.AddrPort {
	if r.forwarded != nil {
		return r.forwarded.session.Remote()
	}
	return r.conn.Remote()
}

// ok is an empty answer of success.
func (r *request) ok() *remoting.Command { return r.Answer(remoting.Success, "") }

// failure is the answer to an error.
func (r *request) failure(err error) *remoting.Command {
	code, remark := Explain(err)
	return r.Answer(code, remark)
}

// done is ok or failure.
func (r *request) done(err error) *remoting.Command {
	if err != nil {
		return r.failure(err)
	}
	return r.ok()
}

// body is success with a body, or failure.
func (r *request) body(body []byte, err error) *remoting.Command {
	if err != nil {
		return r.failure(err)
	}
	answer := r.ok()
	answer.Body = body
	return answer
}

func notSupported(r *remoting.Request) *remoting.Command {
	return r.Answer(remoting.RequestCodeNotSupported, fmt.Sprintf("request code %d (%v) is not supported", r.Code, remoting.RequestCode(r.Code)))
}

// now answers a request that needs no waiting.
func now(f func(r *request) *remoting.Command) handler {
	return func(r *request) remoting.Answer { return remoting.Reply(f(r)) }
}

// deferred answers a request that may wait for the log or for metadata.
func deferred(f func(ctx context.Context, r *request) *remoting.Command) handler {
	return func(r *request) remoting.Answer {
		return remoting.Deferred(func(ctx context.Context) *remoting.Command { return f(ctx, r) })
	}
}
