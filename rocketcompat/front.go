package rocketcompat

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/locks"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/route"
)

// Config holds the dependencies of a Front.
type Config struct {
	Service *service.Service
	Clients *clients.Registry
	// Locks persists the queue locks of orderly groups.
	Locks locks.Coordinator
	Host  handler.Host
}

// Front serves RocketMQ's remoting clients and tools. It is a remoting.Handler, and safe for concurrent use.
type Front struct {
	node *handler.Node
}

// New returns a front. Its background work ends with that of the service and the registry.
func New(c Config) *Front {
	f := &Front{node: &handler.Node{
		Service: c.Service, Host: c.Host, Clients: c.Clients, Locks: locks.New(c.Service, c.Clients, c.Locks),
		Started: c.Service.Now(),
	}}
	c.Clients.Join(f.serveForwarded)
	serveLegacyLeaders(c.Service, c.Clients)
	return f
}

// lastVIPVersion is the last Java client version, 4.5.0, that by default connects two ports below the port in a route
// (class MQVersion).
const lastVIPVersion = 313

// Handle starts a request.
func (f *Front) Handle(in *remoting.Request) remoting.Result {
	entry, ok := table[remoting.RequestCode(in.Code)]
	if !ok {
		return remoting.Reply(notSupported(in))
	}
	c := in.Conn
	r := &handler.Request{Request: in, Node: f.node, Draining: c.Draining(), Caller: route.Caller{
		Principal: c.Principal(), Remote: c.Remote(), Endpoint: f.node.Clients.Endpoint(c.Listener().Name(), c.Local()),
	}}
	r.Caller.VIP = in.Version <= lastVIPVersion
	err := identify(r)
	if err == nil {
		f.node.Guard.CloseIfRevoked(c, r.Caller.Principal)
		err = authorize(r, entry)
	}
	if err != nil {
		return remoting.Reply(r.Fail(err))
	}
	audit(r)
	return throttled(r, func(r *handler.Request) remoting.Result { return serve(r, entry) })
}

// Closed removes the client of a closed connection.
func (f *Front) Closed(c *remoting.Conn) { f.node.Clients.Remove(c) }

func notSupported(r *remoting.Request) *remoting.Command {
	return r.Response(remoting.RequestCodeNotSupported,
		fmt.Sprintf("request code %d (%v) is not supported", r.Code, remoting.RequestCode(r.Code)))
}

// now adapts a handler that does not block.
func now(f func(r *handler.Request) *remoting.Command) handleFunc {
	return func(r *handler.Request) remoting.Result { return remoting.Reply(f(r)) }
}

// deferred adapts a handler that may wait for the log or for metadata.
func deferred(f func(ctx context.Context, r *handler.Request) *remoting.Command) handleFunc {
	return func(r *handler.Request) remoting.Result {
		return remoting.Deferred(func(ctx context.Context) *remoting.Command { return f(ctx, r) })
	}
}

// changes is deferred for a handler whose response has only a result code.
func changes(f func(ctx context.Context, r *handler.Request) error) handleFunc {
	return deferred(func(ctx context.Context, r *handler.Request) *remoting.Command { return r.Done(f(ctx, r)) })
}
