package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// For administration, the HTTP API is a client of the fronts, over in-memory connections that carry the caller's
// principal and address. The fronts therefore authorize, apply quotas and write the audit log as for any other client.

const (
	// relayTimeout is longer than the timeout of any admin operation.
	relayTimeout = time.Minute
	// maxRelayed limits the size of a relayed request and of its response.
	maxRelayed = 32 << 20
)

// Address returns this node's address for Dial. The fronts advertise the addresses of other nodes.
func (a *API) Address() string { return fmt.Sprint(image.APIHost, a.b.id(), ":1") }

// Dial connects a caller to a node as if through a Kafka listener. Only the local node accepts the preface that
// duolog's tools send.
func (a *API) Dial(c route.Caller, address string) (net.Conn, error) {
	var id image.NodeID
	if _, err := fmt.Sscanf(address, image.APIHost+"%d:", &id); err != nil {
		return nil, fmt.Errorf("%q is not an address of listener %s", address, image.APIListener)
	}
	if id == a.b.id() {
		return a.connect(c), nil
	}
	if a.b.peers == nil {
		return nil, fmt.Errorf("node %d %w", id, ErrNotFound)
	}
	if err := a.b.peers.Mesh().ConnError(int32(id)); err != nil {
		return nil, &net.OpError{Op: "dial", Net: address, Err: err}
	}
	near, far := net.Pipe()
	go a.relay(c, id, far)
	return near, nil
}

func (a *API) connect(c route.Caller) net.Conn {
	near, far := net.Pipe()
	a.listener.Admit(&callerConn{far, c}, func(conn *wire.Conn) error {
		conn.SetPrincipal(c.Principal)
		if err := a.b.kafkaOrTools(conn); !errors.Is(err, io.ErrClosedPipe) {
			return err
		}
		return io.EOF
	})
	return near
}

// relayRequest is a Kafka request for another node. Nodes trust the caller identity that a peer reports, as with
// forwarded RocketMQ requests.
type relayRequest struct {
	Caller route.Caller // builds before 0.1.0 send and read only Principal, Remote and Local
	Frame  []byte
}

// relay forwards the requests of a connection to another node until either side closes.
func (a *API) relay(c route.Caller, to image.NodeID, conn net.Conn) {
	defer func() { _ = conn.Close() }() // makes the client retry
	ctx, cancel := context.WithTimeout(a.b.ctx, relayTimeout)
	defer cancel()
	for {
		frame, err := readFrame(conn)
		if err == nil {
			frame, err = a.relays.CallNode(ctx, to, &relayRequest{c, frame})
		}
		if err == nil {
			_, err = conn.Write(frame)
		}
		if err != nil {
			return
		}
	}
}

func (a *API) serveRelay(ctx context.Context, _ rpc.Origin, r *relayRequest) (rpc.Bytes, error) {
	if !a.b.opts.IsBroker() {
		return nil, ErrNotReady
	}
	conn := a.connect(r.Caller)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // closing a pipe cannot fail
	if _, err := conn.Write(r.Frame); err != nil {
		return nil, err
	}
	return readFrame(conn)
}

// readFrame returns a frame including its length prefix.
func readFrame(from io.Reader) ([]byte, error) {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(from, frame); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(frame)
	if size > maxRelayed {
		return nil, fmt.Errorf("frame of %d bytes exceeds the relay limit of %d bytes", size, maxRelayed)
	}
	frame = append(frame, make([]byte, size)...)
	_, err := io.ReadFull(from, frame[4:])
	return frame, err
}

// callerConn is the node's end of a pipe. It has the addresses of the caller's HTTP connection.
type callerConn struct {
	net.Conn
	caller route.Caller
}

func (c *callerConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.caller.Remote) }
func (c *callerConn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.caller.Local) }

// Write reports a closed pipe as a closed socket, so that a client disconnect is not logged.
func (c *callerConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if errors.Is(err, io.ErrClosedPipe) {
		err = net.ErrClosed
	}
	return n, err
}

// noSocket is the net.Listener of a wire.Listener whose connections are passed in directly.
type noSocket struct{}

func (noSocket) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (noSocket) Close() error              { return nil }
func (noSocket) Addr() net.Addr            { return &net.TCPAddr{} }
