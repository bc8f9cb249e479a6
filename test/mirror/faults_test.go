package mirror

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
)

// faultyNetwork interferes with the requests that a node sends.
type faultyNetwork struct {
	*memnet.Network
	fault atomic.Pointer[requestFault]
}

// requestFault cuts the connection of the first request that contains some text. The sender never gets a response.
type requestFault struct {
	text  string
	delay time.Duration // after which the request arrives; it never does if this is negative
	hit   chan struct{}
}

// cut arms a fault, and returns a channel that is closed when it has occurred.
func (n *faultyNetwork) cut(text string, delay time.Duration) <-chan struct{} {
	f := &requestFault{text, delay, make(chan struct{})}
	n.fault.Store(f)
	return f.hit
}

func (n *faultyNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &faultyConn{Conn: conn, network: n}, nil
}

type faultyConn struct {
	net.Conn
	network *faultyNetwork

	mu    sync.Mutex // guards isCut, and orders it with the sender's deadlines
	isCut bool
}

// unlessCut calls f while the connection belongs to the sender.
func (c *faultyConn) unlessCut(f func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isCut {
		return net.ErrClosed
	}
	return f()
}

func (c *faultyConn) Close() error { return c.unlessCut(c.Conn.Close) }

func (c *faultyConn) SetWriteDeadline(t time.Time) error {
	return c.unlessCut(func() error { return c.Conn.SetWriteDeadline(t) })
}

func (c *faultyConn) SetReadDeadline(t time.Time) error {
	return c.unlessCut(func() error { return c.Conn.SetReadDeadline(t) })
}

func (c *faultyConn) err() error { return c.unlessCut(func() error { return nil }) }

func (c *faultyConn) Read(b []byte) (int, error) {
	if err := c.err(); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func (c *faultyConn) Write(b []byte) (int, error) {
	if err := c.err(); err != nil {
		return 0, err
	}
	f := c.network.fault.Load()
	if f == nil || !bytes.Contains(b, []byte(f.text)) || !c.network.fault.CompareAndSwap(f, nil) {
		return c.Conn.Write(b)
	}
	_ = c.unlessCut(func() error {
		c.isCut = true
		return c.Conn.SetDeadline(time.Now()) // fails the sender's read
	})
	go c.deliver(bytes.Clone(b), f.delay)
	close(f.hit)
	return len(b), nil
}

func (c *faultyConn) deliver(request []byte, delay time.Duration) {
	defer func() { _ = c.Conn.Close() }() // the response is discarded
	if delay < 0 {
		return
	}
	bubble.Sleep(delay + time.Millisecond)
	_ = c.Conn.SetDeadline(time.Now().Add(time.Second)) // a failure shows as a missing request
	_, _ = c.Conn.Write(request)
	_, _ = io.Copy(io.Discard, c.Conn)
}
