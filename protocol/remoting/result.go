package remoting

import (
	"context"
	"time"

	"github.com/duolog/duolog/protocol/wire"
)

// A Handler processes requests. Its methods are called concurrently by many connections.
type Handler interface {
	// Handle starts a request and returns its Result. The connection's read goroutine calls it in arrival order, so it
	// must not wait for other requests or nodes. Slow work belongs in a deferred Result.
	Handle(r *Request) Result
	// Closed is called once per connection, after its last request has finished.
	Closed(c *Conn)
}

// Request is a request command and the connection on which it arrived.
type Request struct {
	*Command
	Conn  *Conn
	began time.Time

	// Set while the response is pending.
	result    Result
	frame     wire.Frame
	completed bool // result.wait has returned

	wire.RequestTiming // request timing; handlers add their own phases
}

// Result specifies how a request completes: with an immediate response, a deferred response, or no response (the zero
// value).
type Result struct {
	now    *Command
	wait   func(ctx context.Context) *Command
	event  Event // the event that wait blocks on, if known
	held   bool
	reuse  bool
	inline bool
}

// Reply returns a Result with an immediate response.
func Reply(c *Command) Result { return Result{now: c} }

// Deferred returns a Result whose response is produced by f. f runs on its own goroutine (but see After). Its context
// is canceled when the connection closes, and the response is then dropped, or when a drain aborts the request. If f
// returns nil, no response is sent.
func Deferred(f func(ctx context.Context) *Command) Result { return Result{wait: f} }

// After sets the event that a Deferred result waits for, so that no goroutine has to block. The result's function is
// called when the event has occurred or the connection has closed.
func (a Result) After(e Event) Result {
	a.event = e
	return a
}

// Inline declares that the function of a Deferred result does not block. The connection's read goroutine then calls it
// and writes the response.
func (a Result) Inline() Result {
	a.inline = true
	return a
}

// ReuseRequest declares that the request's Body and Fields are not retained after the response is built, so their
// memory can be reused.
func (a Result) ReuseRequest() Result {
	a.reuse = true
	return a
}

// Hold is Deferred for long-polling pulls. These have a separate limit because there can be many. f should also return
// when the connection is Draining. The request's frame is released before f runs, so f must not use the Body.
func Hold(f func(ctx context.Context) *Command) Result { return Result{wait: f, held: true} }

// Ready reports whether the request is complete, so that Await does not block.
func (a Result) Ready() bool { return a.wait == nil }

// Held reports whether the Result is that of a long poll.
func (a Result) Held() bool { return a.held }

// Then returns a deferred Result of the same kind whose response has passed through f. f may block only where the
// Result's own function may.
func (a Result) Then(f func(ctx context.Context, response *Command) *Command) Result {
	now, wait := a.now, a.wait
	a.now = nil
	a.wait = func(ctx context.Context) *Command {
		if wait == nil {
			return f(ctx, now)
		}
		return f(ctx, wait(ctx))
	}
	return a
}

// Instead returns a Result of the same kind whose response is produced by f, which usually wraps a.Await. f may block
// and must not depend on the request's frame.
func (a Result) Instead(f func(ctx context.Context) *Command) Result {
	a.now = nil
	a.event = nil
	a.wait = f
	a.inline = false
	return a
}

// Await blocks until the response is ready. It is for requests that did not arrive on a connection of this node.
func (a Result) Await(ctx context.Context) *Command {
	if a.wait != nil {
		return a.wait(ctx)
	}
	return a.now
}
