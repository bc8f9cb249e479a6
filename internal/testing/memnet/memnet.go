// Package memnet is an in-memory network, on which nodes and clients can run in virtual time.
package memnet

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// Network connects listeners and dialers by port. All addresses are on 127.0.0.1. The zero value is ready to use.
type Network struct {
	mu        sync.Mutex // guards all fields
	listeners map[uint16]*listener
	lastPort  uint16
}

func addrOf(port uint16) net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port))
}

// freePort returns an ephemeral port. The caller must hold mu.
func (n *Network) freePort() uint16 {
	n.lastPort = max(n.lastPort+10, 32768)
	return n.lastPort
}

// Listen opens a port, or an ephemeral one for port 0.
func (n *Network) Listen(address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{network: n, port: at.Port(), conns: make(chan net.Conn, 128), closed: make(chan struct{})}
	if l.port == 0 {
		l.port = n.freePort()
	}
	if n.listeners[l.port] != nil {
		return nil, syscall.EADDRINUSE
	}
	if n.listeners == nil {
		n.listeners = map[uint16]*listener{}
	}
	n.listeners[l.port] = l
	return l, nil
}

// Dial connects to a listener.
func (n *Network) Dial(_ context.Context, address string) (net.Conn, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[at.Port()]
	if l == nil || len(l.conns) == cap(l.conns) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: addrOf(at.Port()), Err: syscall.ECONNREFUSED}
	}
	client := addrOf(n.freePort())
	server := addrOf(l.port)
	near, far := net.Pipe()
	l.conns <- conn{far, server, client}
	return conn{near, client, server}, nil
}

// DialContext is Dial with the signature of net.Dialer.
func (n *Network) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return n.Dial(ctx, address)
}

type conn struct {
	net.Conn
	local, remote net.Addr
}

func (c conn) LocalAddr() net.Addr  { return c.local }
func (c conn) RemoteAddr() net.Addr { return c.remote }

type listener struct {
	network *Network
	port    uint16
	conns   chan net.Conn
	closed  chan struct{}
}

func (l *listener) Addr() net.Addr { return addrOf(l.port) }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.port] != l {
		return net.ErrClosed
	}
	delete(l.network.listeners, l.port)
	close(l.closed)
	for {
		select {
		case c := <-l.conns:
			_ = c.Close() // closing a pipe cannot fail
		default:
			return nil
		}
	}
}
