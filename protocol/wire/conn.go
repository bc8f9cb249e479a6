package wire

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/nowait"
)

// Conn is one client connection.
//
// The handler's goroutine owns the reading side (in, framesRead, tool, who, principal, login). It sets stream before the first reply is queued. The writing side and the flags are guarded
// by mu, which is never held across a read, a write or a wait; under it, the budget's lock may be taken, never the reverse.
type Conn struct {
	listener *Listener
	socket   net.Conn
	stream   net.Conn // what is read and written: socket, or TLS over it
	cork     *corked  // between stream and socket; nil without TLS
	remote   netip.AddrPort
	opened   time.Time
	ctx      context.Context
	cancel   context.CancelCauseFunc

	in         *input
	framesRead int64
	maxFrame   int          // see LimitFrames
	tool       bool         // has sent the preface
	who        fmt.Stringer // nil until Describe
	principal  string
	login      func() error // see CheckLoginBy

	writer func() // write

	mu          sync.Mutex
	draining    bool
	streamed    bool // see Stream
	queue       []queued
	queuedBytes int64
	owed        int           // replies queued or being written
	writing     bool          // the writer goroutine lives, or a caller of SendBorrowed writes
	writeErr    error         // why writing ended, once it has
	room        chan struct{} // closed when the queue shrinks or the writer ends; nil when nobody waits
}

func newConn(l *Listener, socket net.Conn) *Conn {
	ctx, cancel := context.WithCancelCause(l.ctx)
	socket = nowait.Socket(socket)
	c := &Conn{
		listener: l, socket: socket, stream: socket, in: newInput(socket), remote: addrPort(socket.RemoteAddr()), opened: time.Now(),
		ctx: ctx, cancel: cancel, principal: Anonymous,
	}
	c.writer = c.write
	return c
}

// Describe says who the client is, for the line of the log about a connection that is cut. The handler calls it, at most once.
func (c *Conn) Describe(who fmt.Stringer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.who = who
}

// Who is what Describe was told, nil before.
func (c *Conn) Who() fmt.Stringer { return c.who }

// LimitFrames makes frames of more bytes close the connection, as those do that are over the listener's limit. 0 leaves it at that.
func (c *Conn) LimitFrames(bytes int) { c.maxFrame = bytes }

// Anonymous is the principal of clients that have not shown who they are.
const Anonymous = "User:ANONYMOUS"

// Principal is who the client is, as "User:alice". It holds for all requests that were read since it was set.
func (c *Conn) Principal() string { return c.principal }

// SetPrincipal is for handlers that let clients log in. They call it on the goroutine that reads requests.
func (c *Conn) SetPrincipal(principal string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.principal = principal
}

// Identity is Principal and Who for other goroutines than the handler's.
func (c *Conn) Identity() (principal string, who fmt.Stringer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.principal, c.who
}

// CheckLoginBy names what CheckLogin asks, for a connection that goes on in another protocol than that of its login.
func (c *Conn) CheckLoginBy(check func() error) { c.login = check }

// CheckLogin says why the client's login holds no longer. It is for the goroutine that reads requests.
func (c *Conn) CheckLogin() error {
	if c.login == nil {
		return nil
	}
	return c.login()
}

// Go runs f, which answers a request, on a goroutine. The handler must not return before f has.
func (c *Conn) Go(f func()) { c.listener.workers.run(f) }

// Context ends when the connection closes or its client is gone. Requests that wait (long polls) wait on it.
func (c *Conn) Context() context.Context { return c.ctx }

// Draining closes when the listener wants to close: long polls should answer with what they have.
func (c *Conn) Draining() <-chan struct{} { return c.listener.draining }

// RemoteAddr is the client's address. It is invalid for connections that have none (pipes in tests).
func (c *Conn) RemoteAddr() netip.AddrPort { return c.remote }

// LocalAddr is the address on which the client reached this node.
func (c *Conn) LocalAddr() netip.AddrPort { return addrPort(c.socket.LocalAddr()) }

// Listener is the listener to which the client has connected.
func (c *Conn) Listener() *Listener { return c.listener }

// Opened is when the connection was accepted.
func (c *Conn) Opened() time.Time { return c.opened }

// Close cuts the connection at once; queued replies are lost. A handler that returns instead has them sent first.
func (c *Conn) Close(cause error) {
	if cause == nil {
		cause = ErrClosed
	}
	c.cancel(cause)
	_ = c.socket.Close() // nothing to do about a socket that does not close
	c.mu.Lock()
	c.endWriting(cause)
	c.mu.Unlock()
}

// drain makes the reading side end: what is half read is given up, what is queued will still be written.
func (c *Conn) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.draining = true
	if !c.streamed {
		_ = c.socket.SetReadDeadline(time.Unix(1, 0)) // fails only on a closed socket, whose reader ends anyway
	}
}

func (c *Conn) isDraining() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.draining
}

// lingerTime is how long a drained connection waits for its client to have read everything.
const lingerTime = 500 * time.Millisecond

// farewell tells a client that speaks TLS that nothing more comes. Without that, an end looks like an attack to it.
func (c *Conn) farewell() {
	if secured, ok := c.stream.(*tls.Conn); ok {
		_ = secured.CloseWrite() // it has a deadline of its own, and a client that is gone needs none
	}
}

// linger ends our half and reads on until the client ends its own. Closing at once would make the kernel send a reset if
// a request lies unread, and the client would lose answers that are on their way to it.
func (c *Conn) linger() {
	half, ok := c.socket.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil || c.socket.SetReadDeadline(time.Now().Add(lingerTime)) != nil {
		return
	}
	for discarded := 0; discarded < 1<<20; {
		if c.in.fill() != nil {
			return
		}
		discarded += len(c.in.buffered())
		c.in.free()
	}
}

func addrPort(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok {
		ap := tcp.AddrPort()
		return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
	}
	return netip.AddrPort{}
}
