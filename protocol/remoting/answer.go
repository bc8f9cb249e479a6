package remoting

import (
	"context"
	"time"

	"github.com/duolog/duolog/protocol/wire"
)

// A Handler gives requests their meaning. Its methods are called by many connections at once.
type Handler interface {
	// Handle starts a request and says how it is answered. It is called by the goroutine that reads the connection, in
	// the order in which the requests came: it must not wait for anything. What takes time goes into the Answer.
	Handle(r *Request) Answer
	// Closed is called once for a connection, after the last of its requests has ended.
	Closed(c *Conn)
}

// Request is a command that asks for something, and the connection by which it came.
type Request struct {
	*Command
	Conn  *Conn
	began time.Time

	// While the answer is waited for.
	answer Answer
	frame  wire.Frame
	made   bool // answer.wait has returned

	wire.Spending // where its time went; handlers add what they know
}

// Answer says how a request is answered: at once, after a wait, or not at all. The zero value is no answer.
type Answer struct {
	now   *Command
	wait  func(ctx context.Context) *Command
	event Event // what wait waits for, if that is known
	held  bool
	reuse bool
}

// Reply is an answer that is ready.
func Reply(c *Command) Answer { return Answer{now: c} }

// Deferred is an answer that needs waiting for. f runs on a goroutine of its own, but see After; its context ends when the connection
// does, after which the command it returns is dropped. If it returns nil there is no answer.
func Deferred(f func(ctx context.Context) *Command) Answer { return Answer{wait: f} }

// After says what a Deferred answer waits for, so that no goroutine has to. Its function is called when that has happened, or the connection has ended.
func (a Answer) After(e Event) Answer {
	a.event = e
	return a
}

// ReuseRequest says that nothing keeps the request's Body or Fields once the answer is made, so that their memory can be used again.
func (a Answer) ReuseRequest() Answer {
	a.reuse = true
	return a
}

// Hold is Deferred for pulls that may be held until messages arrive. They have a bound of their own, since there may be many. f should also end when
// the connection is Draining. The request's frame is released before f runs: f must not use the Body.
func Hold(f func(ctx context.Context) *Command) Answer { return Answer{wait: f, held: true} }

// Then does something before an answer leaves, and may wait. It needs nothing of the request's frame.
func (a Answer) Then(do func(ctx context.Context, c *Command)) Answer {
	before := a
	a.now, a.event = nil, nil
	a.wait = func(ctx context.Context) *Command {
		c := before.Await(ctx)
		do(ctx, c)
		return c
	}
	return a
}

// Await returns the answer to a request that came by no connection of this node.
func (a Answer) Await(ctx context.Context) *Command {
	if a.wait != nil {
		return a.wait(ctx)
	}
	return a.now
}
