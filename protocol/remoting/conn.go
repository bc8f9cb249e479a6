package remoting

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/protocol/wire"
)

// Errors of server-initiated requests.
var (
	ErrConnClosed   = errors.New("client connection closed")
	ErrTooManyCalls = errors.New("too many pending requests to this client")
)

// ErrShuttingDown is the remark of a response to a request that a draining connection does not serve.
var ErrShuttingDown = errors.New("the node is shutting down")

// Conn is one client's connection.
//
// mu guards the fields that the read goroutine shares with other goroutines.
type Conn struct {
	wire     *wire.Conn
	server   *Server
	ctx      context.Context
	work     context.Context // of requests; see wire.Conn.RequestContext
	running  sync.WaitGroup  // in-flight requests
	held     atomic.Int64    // weight of the held pulls
	encoding atomic.Uint32   // encoding of the client's last command
	opaque   atomic.Int32    // id of the last server-initiated request

	awaited pendingRequests
	freed   chan struct{} // signaled when a request finishes, to wake a reader waiting for capacity

	mu       sync.Mutex
	requests int   // in flight, excluding held pulls
	bytes    int64 // total size of those requests
	calls    map[int32]chan *Command
	ended    bool
}

// Remote is the client's address.
func (c *Conn) Remote() netip.AddrPort { return c.wire.RemoteAddr() }

// Local is the address on which the client reached this node.
func (c *Conn) Local() netip.AddrPort { return c.wire.LocalAddr() }

// Principal returns the client's principal, such as User:alice.
func (c *Conn) Principal() string { return c.wire.Principal() }

// Listener returns the listener that accepted the connection.
func (c *Conn) Listener() *wire.Listener { return c.wire.Listener() }

// Draining returns a channel that is closed when the listener starts shutting down. Held pulls should then respond
// immediately.
func (c *Conn) Draining() <-chan struct{} { return c.wire.Draining() }

// Context returns a context that is canceled when the connection closes.
func (c *Conn) Context() context.Context { return c.ctx }

// Close closes the connection at once.
func (c *Conn) Close(cause error) { c.wire.Close(cause) }

// awaitCapacity blocks until another request may be read or the connection closes.
func (c *Conn) awaitCapacity() error {
	for !c.hasCapacity() {
		select {
		case <-c.freed:
		case <-c.ctx.Done():
			return context.Cause(c.ctx)
		}
	}
	return nil
}

func (c *Conn) hasCapacity() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := &c.server.opts
	return c.requests < o.MaxRequests && c.bytes < o.MaxRequestBytes
}

// isBusy reports whether a request or a held pull is in flight.
func (c *Conn) isBusy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.requests > 0 || c.held.Load() > 0
}

// begin counts a request as in flight until end is called.
func (c *Conn) begin(r *Request) {
	c.running.Add(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	c.bytes += int64(len(r.frame.Bytes))
}

func (c *Conn) end(r *Request) {
	defer c.running.Done()
	if r.completed && r.result.reuse {
		r.releaseFields()
		r.frame.Memory().Release()
	}
	r.frame.Release()
	c.mu.Lock()
	c.requests--
	c.bytes -= int64(len(r.frame.Bytes))
	c.mu.Unlock()
	select {
	case c.freed <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// Push sends a one-way request to the client without blocking. If the client is not reading or has disconnected, the
// request is dropped and an error is returned.
func (c *Conn) Push(request *Command) error {
	request.Flag |= FlagOneWay
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended { // the socket may still be open to flush the last responses
		return ErrConnClosed
	}
	return c.sendRequest(request)
}

func (c *Conn) sendRequest(request *Command) error {
	request.Opaque = c.opaque.Add(1)
	request.Encoding = Encoding(c.encoding.Load())
	head, err := AppendFrame(nil, request)
	if err != nil {
		return err
	}
	if len(request.Body) == 0 {
		return c.wire.TrySend(head)
	}
	return c.wire.TrySend(head, request.Body)
}

// Call sends a request to the client and waits for the response. The caller owns the response's Body.
func (c *Conn) Call(ctx context.Context, request *Command) (*Command, error) {
	response := make(chan *Command, 1)
	number, err := c.beginCall(request, response)
	if err != nil {
		return nil, err
	}
	defer c.forgetCall(number)
	select {
	case command, ok := <-response:
		if !ok {
			return nil, ErrConnClosed
		}
		return command, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.ctx.Done():
		return nil, ErrConnClosed
	}
}

// beginCall registers the call before sending it, so that an early response is not missed. Request ids are independent
// in the two directions: the client assigns its own.
func (c *Conn) beginCall(request *Command, response chan *Command) (int32, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.ended:
		return 0, ErrConnClosed
	case len(c.calls) >= c.server.opts.MaxCalls:
		return 0, ErrTooManyCalls
	}
	if err := c.sendRequest(request); err != nil {
		return 0, err
	}
	c.calls[request.Opaque] = response
	return request.Opaque, nil
}

// finishCall delivers a client's response to the waiting caller, or drops it if the caller has given up.
func (c *Conn) finishCall(response *Command) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if waiting, ok := c.calls[response.Opaque]; ok {
		delete(c.calls, response.Opaque)
		waiting <- response // never blocks: buffered for the single response
	}
}

func (c *Conn) forgetCall(number int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.calls, number)
}

// endCalls fails all pending calls.
func (c *Conn) endCalls() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	for number, waiting := range c.calls {
		delete(c.calls, number)
		close(waiting)
	}
}
