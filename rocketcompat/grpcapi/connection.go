package grpcapi

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// connection is one on which grpc serves calls.
type connection struct {
	net.Conn
	wire   *wire.Conn
	server *Server
	once   sync.Once
	ended  chan struct{}  // closed with it
	calls  sync.WaitGroup // under way

	mu      sync.Mutex
	clients map[string]*client // guarded by mu; by their keys; nil after leave
}

// connectionOf is the one by which a call came.
func connectionOf(ctx context.Context) *connection {
	from, _ := peer.FromContext(ctx)
	if from == nil {
		return nil
	}
	c, _ := from.AuthInfo.(*connection)
	return c
}

// enter begins a call, if the connection has not ended.
func (c *connection) enter() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clients == nil {
		return false
	}
	c.calls.Add(1)
	return true
}

// Close is grpc's.
func (c *connection) Close() error {
	c.once.Do(func() { close(c.ended) })
	return c.Conn.Close()
}

// AuthType makes it what calls know of their connection.
func (c *connection) AuthType() string { return "" }

// accepted are the credentials of connections that were secured when they were accepted.
type accepted struct{}

func (accepted) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c, c.(*connection), nil
}

func (accepted) ClientHandshake(_ context.Context, _ string, c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c, nil, errors.New("nobody is dialled")
}

func (accepted) Info() credentials.ProtocolInfo            { return credentials.ProtocolInfo{} }
func (a accepted) Clone() credentials.TransportCredentials { return a }
func (accepted) OverrideServerName(string) error           { return nil }

// Bounds of what a connection's clients can make the node remember.
const (
	maxClients  = 1000 // that share a connection
	maxClientID = 1024
)

// client finds the client that makes a call, or makes it with its first one.
func (s *Server) client(ctx context.Context) (*client, error) {
	c := connectionOf(ctx)
	id := header(ctx, "x-mq-client-id")
	if id == "" || len(id) > maxClientID {
		return nil, refuse(v2.Code_CLIENT_ID_REQUIRED, "the header x-mq-client-id has to name the client, in at most %d bytes", maxClientID)
	}
	principal, err := c.identify(ctx)
	if err != nil {
		return nil, err
	}
	key := id + " " + principal // whoever else takes the name does not become its owner
	c.mu.Lock()
	defer c.mu.Unlock()
	if found := c.clients[key]; found != nil {
		return found, nil
	}
	if len(c.clients) >= maxClients {
		return nil, refuse(v2.Code_TOO_MANY_REQUESTS, "%d clients share this connection, no more can", len(c.clients))
	}
	fresh := &client{connection: c, id: id, key: key, principal: principal, language: languageOf(header(ctx, "x-mq-language"))}
	if c.clients == nil {
		return nil, remoting.ErrConnClosed
	}
	c.clients[key] = fresh
	s.clients.Store(fresh, nil)
	return fresh, nil
}

func header(ctx context.Context, name string) string {
	if values := metadata.ValueFromIncomingContext(ctx, name); len(values) > 0 {
		return values[0]
	}
	return ""
}

// languageOf finds a language by the name that gRPC clients have for it.
func languageOf(name string) remoting.Language {
	name = strings.ToUpper(name)
	if other, ok := map[string]string{"GOLANG": "GO", "DOT_NET": "DOTNET"}[name]; ok {
		name = other
	}
	return remoting.LanguageNamed(name)
}

// forget forgets a client that says that it leaves.
func (c *connection) forget(leaving *client) {
	c.mu.Lock()
	if c.clients[leaving.key] == leaving {
		delete(c.clients, leaving.key)
	}
	c.mu.Unlock()
	leaving.left()
}

// leave forgets all clients, when the connection and its calls have ended.
func (c *connection) leave() {
	c.mu.Lock()
	clients := c.clients
	c.clients = nil
	c.mu.Unlock()
	c.calls.Wait()
	for _, leaving := range clients {
		leaving.left()
	}
}

// Remote is the address of the connection's clients.
func (c *connection) Remote() netip.AddrPort { return c.wire.RemoteAddr() }

// Local is the address on which they reached this node.
func (c *connection) Local() netip.AddrPort { return c.wire.LocalAddr() }

// Listener is the listener by which they came in.
func (c *connection) Listener() *wire.Listener { return c.wire.Listener() }

// Draining closes when the listener is about to close.
func (c *connection) Draining() <-chan struct{} { return c.wire.Draining() }
