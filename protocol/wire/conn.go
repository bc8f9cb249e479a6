package wire

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/descriptors"
	"github.com/duolog/duolog/internal/nowait"
)

// Conn is one client connection.
//
// The handler's goroutine owns the read side (in, framesRead, tool, client, principal, authCheck) and sets stream
// before the first reply is queued. The write side and the flags are guarded by mu, which is never held across a read,
// a write or a wait. The budget's lock may be taken while holding mu, never the reverse.
type Conn struct {
	listener *Listener
	socket   net.Conn
	stream   net.Conn    // used for reads and writes: socket, or TLS over it
	cork     *corkedConn // between stream and socket; nil without TLS
	remote   netip.AddrPort
	opened   time.Time
	slot     *descriptors.Slot // nil without Options.Admit
	ctx      context.Context
	cancel   context.CancelCauseFunc

	requests      context.Context // see RequestContext
	abortRequests context.CancelCauseFunc

	in         *input
	framesRead int64
	exempt     atomic.Bool  // an unreleased frame has bypassed the budget; see exemptBytes
	maxFrame   int          // see LimitFrames
	tool       bool         // the client sent the tools preface
	upgraded   bool         // see Upgrade
	client     fmt.Stringer // nil until SetClient
	principal  string
	authCheck  func() error // see SetAuthCheck

	writer func() // method value of write

	mu             sync.Mutex
	draining       bool // reading has stopped
	grace          grace
	streamed       bool // see Stream
	queue          []queued
	queuedBytes    int64
	pendingReplies int           // replies queued or being written
	writing        bool          // the writer goroutine is running, or a sender is writing inline
	writeErr       error         // the error that stopped writing, if any
	spaceFreed     chan struct{} // closed when the queue shrinks or the writer stops; nil without waiters
}

func newConn(l *Listener, socket net.Conn) *Conn {
	ctx, cancel := context.WithCancelCause(l.ctx)
	socket = nowait.Socket(socket)
	c := &Conn{
		listener: l, socket: socket, stream: socket, in: newInput(socket), remote: addrPort(socket.RemoteAddr()),
		opened: time.Now(),
		ctx:    ctx, cancel: cancel, principal: sasl.Anonymous,
	}
	c.requests, c.abortRequests = context.WithCancelCause(ctx)
	c.writer = c.write
	return c
}

// SetClient sets the client description used when an abnormal close is logged. The handler calls it at most once.
func (c *Conn) SetClient(client fmt.Stringer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.client = client
}

// Client returns the value passed to SetClient, or nil.
func (c *Conn) Client() fmt.Stringer { return c.client }

// LimitFrames sets a frame size limit below the listener's; a larger frame closes the connection. With 0, only the
// listener's limit applies.
func (c *Conn) LimitFrames(bytes int) { c.maxFrame = bytes }

// Principal returns the client's principal, such as "User:alice". It applies to all requests read since it was set.
func (c *Conn) Principal() string { return c.principal }

// SetPrincipal sets the principal after authentication. It must be called on the goroutine that reads requests.
func (c *Conn) SetPrincipal(principal string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.principal = principal
}

// Identity returns Principal and Client. Unlike them, it is safe to call from any goroutine.
func (c *Conn) Identity() (principal string, client fmt.Stringer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.principal, c.client
}

// SetAuthCheck sets the function that CheckAuth calls, for a connection that authenticates in one protocol and
// continues in another.
func (c *Conn) SetAuthCheck(check func() error) { c.authCheck = check }

// CheckAuth returns an error if the client's session is no longer valid. It must be called on the goroutine that reads
// requests.
func (c *Conn) CheckAuth() error {
	if c.authCheck == nil {
		return nil
	}
	return c.authCheck()
}

// ReleaseSlot exempts the connection from the limit of Options.Admit. Its descriptor must be accounted for elsewhere.
func (c *Conn) ReleaseSlot() { c.slot.Release() }

// Go runs f, which handles a request, on a pooled goroutine. The handler must not return before f does.
func (c *Conn) Go(f func()) { c.listener.workers.run(f) }

// Context returns a context that is canceled when the connection closes or the client disconnects. Long polls wait on
// it.
func (c *Conn) Context() context.Context { return c.ctx }

// RequestContext returns the context for the work of requests. It is canceled with Context, or with the cause
// ErrDraining when a closing listener stops waiting for that work. The requests must then be answered with an error.
func (c *Conn) RequestContext() context.Context { return c.requests }

// Draining returns a channel that is closed when the listener starts to shut down. Long polls should then respond
// immediately.
func (c *Conn) Draining() <-chan struct{} { return c.listener.draining }

// RemoteAddr is the client's address. It is invalid for connections that have none (pipes in tests).
func (c *Conn) RemoteAddr() netip.AddrPort { return c.remote }

// LocalAddr returns the local address that the client connected to.
func (c *Conn) LocalAddr() netip.AddrPort { return addrPort(c.socket.LocalAddr()) }

// Listener is the listener to which the client has connected.
func (c *Conn) Listener() *Listener { return c.listener }

// Opened is when the connection was accepted.
func (c *Conn) Opened() time.Time { return c.opened }

// Close closes the connection immediately and discards queued replies. To send them first, return from the handler
// instead.
func (c *Conn) Close(cause error) {
	if cause == nil {
		cause = ErrClosed
	}
	c.cancel(cause)
	_ = c.socket.Close() // a close error cannot be handled
	c.mu.Lock()
	c.endWriting(cause)
	c.mu.Unlock()
}

// lingerTime is how long a drained connection waits for the client to read the remaining replies.
const lingerTime = 500 * time.Millisecond

// sendCloseNotify sends close_notify on a TLS connection. Without it, the client would treat the close as a truncation
// attack.
func (c *Conn) sendCloseNotify() {
	if secured, ok := c.stream.(*tls.Conn); ok {
		_ = secured.CloseWrite() // has its own deadline; a disconnected client does not need it
	}
}

// linger half-closes the connection and discards input until the client closes its side. Closing with an unread request
// would make the kernel send a reset, and the client would lose responses in flight.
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
