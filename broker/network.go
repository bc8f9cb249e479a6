package broker

import (
	"context"
	"net"
)

// Network binds a node's listeners and dials other nodes. An address is host:port, and port 0 selects a free port. If
// the port is in use, Listen returns an error that wraps syscall.EADDRINUSE.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// tcp is the system's network.
type tcp struct{}

func (tcp) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

func (tcp) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}
