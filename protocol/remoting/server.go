package remoting

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/protocol/wire"
)

// Server serves connections: a listener calls its Serve. It has no goroutines of its own.
type Server struct {
	handler Handler
	opts    Options
	log     *slog.Logger
	held    atomic.Int64 // held pulls of all connections
	counts  *counters
	slow    *wire.SlowLog

	heldWeight atomic.Int64 // held, with large pulls counted by their size
}

// NewServer returns a server that hands requests to h.
func NewServer(h Handler, o Options) (*Server, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	s := &Server{handler: h, opts: o, log: o.Logger}
	s.slow = wire.NewSlowLog("rocketmq", o.SlowAfter, o.Logger, o.Metrics)
	s.counts = newCounters(o.Metrics, func() float64 { return float64(s.held.Load()) })
	return s, nil
}

// Held counts the pulls that are held at this moment.
func (s *Server) Held() int64 { return s.held.Load() }

// Serve serves one connection until the client disconnects or violates the protocol, or the listener closes. It is a
// wire.Handler.
func (s *Server) Serve(w *wire.Conn) error {
	ctx, cancel := context.WithCancel(w.Context())
	work, abort := context.WithCancel(w.RequestContext())
	defer abort()
	c := &Conn{
		wire: w, server: s, ctx: ctx, work: work, freed: make(chan struct{}, 1), calls: map[int32]chan *Command{},
	}
	stop := context.AfterFunc(work, c.abandonWaits)
	w.SetBusy(c.isBusy)
	err := c.read()
	if !errors.Is(err, wire.ErrDraining) {
		cancel() // the client can no longer read responses
		abort()
	}
	c.running.Wait()
	stop()
	cancel()
	c.endCalls()
	s.handler.Closed(c)
	return err
}

// read processes frames until reading or decoding fails.
func (c *Conn) read() error {
	for {
		if err := c.awaitCapacity(); err != nil {
			return err
		}
		frame, err := c.wire.ReadFrame()
		if err != nil {
			return err
		}
		if err := c.wire.CheckAuth(); err != nil {
			frame.Release()
			return err
		}
		command, err := Decode(frame.Bytes)
		if err != nil {
			frame.Release()
			return fmt.Errorf("remoting: %w", err)
		}
		c.encoding.Store(uint32(command.Encoding))
		if command.IsResponse() {
			c.finishCall(command)
			frame.Release()
			continue
		}
		if err := c.start(&Request{Command: command, Conn: c, began: time.Now()}, frame); err != nil {
			return err
		}
	}
}

// start passes a request to the handler and sends or schedules its response.
func (c *Conn) start(r *Request, frame wire.Frame) error {
	if c.wire.GraceExpired() {
		r.result = Reply(r.Response(ServiceNotAvailable, ErrShuttingDown.Error()))
	} else {
		r.result = c.server.handler.Handle(r)
	}
	switch {
	case r.result.wait == nil:
		err := c.send(c.recordRequest(r, r.result.now))
		frame.Release()
		return err
	case r.result.held:
		frame.Release()
		return c.hold(r, len(frame.Bytes))
	}
	r.frame = frame
	c.begin(r)
	switch {
	case r.result.inline:
		c.respondBatch([]*Request{r})
	case r.result.event != nil:
		c.await(r)
	default:
		c.respondAsync(r)
	}
	return nil
}

// respondAsync waits for a request's response on a dedicated goroutine.
func (c *Conn) respondAsync(r *Request) {
	c.wire.Go(func() {
		defer c.end(r)
		c.finish(r)
	})
}

const (
	// heldUnit is the frame size for which a held pull counts once. The pull retains its frame and its parsed filter.
	heldUnit = 2 << 10
	// fewHeld is the number of held pulls up to which a connection may use the last quarter of MaxHeldTotal, so that a
	// few connections cannot take all of it.
	fewHeld = 64
)

// hold parks a pull, or rejects it if the limit of held pulls is reached.
func (c *Conn) hold(r *Request, frameBytes int) error {
	s, weight := c.server, int64(1+frameBytes/heldUnit)
	mine, all := c.held.Add(weight), s.heldWeight.Add(weight)
	s.held.Add(1)
	leave := func() {
		c.held.Add(-weight)
		s.heldWeight.Add(-weight)
		s.held.Add(-1)
	}
	total := s.opts.MaxHeldTotal
	if mine > fewHeld {
		total -= total / 4
	}
	if mine > int64(s.opts.MaxHeld) || all > int64(total) {
		leave()
		return c.send(c.recordRequest(r,
			r.Response(SystemBusy,
				fmt.Sprintf("too many long polls: %d on this connection and %d on this listener; limits %d and %d",
					mine-weight, all-weight, s.opts.MaxHeld, total))))
	}
	c.running.Add(1)
	c.wire.Go(func() {
		defer c.running.Done()
		defer leave()
		c.finish(r)
	})
	return nil
}

// finish waits for a response and sends it.
func (c *Conn) finish(r *Request) {
	defer c.recoverPanic(r)
	if err := c.send(c.awaitResponse(r)); err != nil {
		c.wire.Close(err)
	}
}

// recoverPanic is deferred while a response is built and encoded, so that a panic closes only this connection.
func (c *Conn) recoverPanic(r *Request) {
	if p := recover(); p != nil {
		c.server.log.Error("request panicked", "code", RequestCode(r.Code), "client", c.Remote(), "panic", p,
			"stack", string(debug.Stack()))
		c.wire.Close(fmt.Errorf("remoting: panic: %v", p))
	}
}

// awaitResponse waits for a request's response. It returns nil if none is to be sent.
func (c *Conn) awaitResponse(r *Request) *Command {
	response := r.result.wait(c.work)
	r.completed = true
	if c.ctx.Err() != nil {
		return nil
	}
	if response == nil && c.work.Err() != nil {
		response = r.Response(ServiceNotAvailable, ErrShuttingDown.Error())
	}
	return c.recordRequest(r, response)
}

// recordRequest updates the request metrics and returns the response, or nil for a one-way request.
func (c *Conn) recordRequest(r *Request, response *Command) *Command {
	took := time.Since(r.began)
	c.server.counts.of(RequestCode(r.Code)).done(took)
	if c.server.slow.IsSlow(took, r.RequestedWait) {
		c.server.slow.Observe(&wire.CompletedRequest{
			Name: RequestCode(r.Code).String(), Client: c.Remote(), Took: took, RequestTiming: r.RequestTiming,
		})
	}
	if r.IsOneWay() {
		return nil
	}
	return response
}

// send writes a response. A nil response is ignored.
func (c *Conn) send(response *Command) error {
	if response == nil {
		return nil
	}
	head, err := AppendFrame(nil, response)
	if err != nil {
		return err
	}
	if len(response.Body) == 0 {
		return c.wire.Send(head)
	}
	if response.Memory != nil {
		return c.wire.SendBorrowed(response.Memory.Release, head, response.Body)
	}
	return c.wire.Send(head, response.Body)
}
