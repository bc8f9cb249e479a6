package wire

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"runtime/debug"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
)

// Handler serves one connection until it returns. Nil, io.EOF and ErrDraining are normal results; any other error is
// logged with the client's address. Replies queued before it returns are still written, unless the client has
// disconnected.
type Handler func(c *Conn) error

// Listener accepts connections on one address and enforces their limits.
type Listener struct {
	opts   Options
	count  counters
	socket net.Listener
	budget *Budget
	pacer  *pacer
	log    *slog.Logger
	ctx    context.Context // canceled when all connections are force-closed
	cancel context.CancelFunc

	running  sync.WaitGroup // connection handlers and writers, and Serve
	workers  workers        // stopped after running is done
	draining chan struct{}  // closed when Close begins

	rejectLog      loglimit.Limit // rate limit for logging connections rejected by a limit
	authFailureLog loglimit.Limit // rate limit for logging TLS and authentication failures

	mu        sync.Mutex // guards the fields below
	closed    bool
	conns     map[*Conn]struct{}
	perIP     map[netip.Addr]int
	overrides map[netip.Addr]int // per-address overrides of the connection limit
}

// Listen binds address ("host:port"; port 0 picks a free port) and returns a listener that does not accept yet.
func Listen(address string, o Options) (*Listener, error) {
	socket, err := net.Listen("tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("listener %s: address %s is already in use: %w", o.Name, address, err)
	}
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", o.Name, err)
	}
	l, err := NewListener(socket, o)
	if err != nil {
		_ = socket.Close() // report the options error instead
		return nil, err
	}
	return l, nil
}

// NewListener wraps a bound socket or any other net.Listener.
func NewListener(socket net.Listener, o Options) (*Listener, error) {
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("listener %s: %w", o.Name, err)
	}
	o = o.withDefaults()
	ctx, cancel := context.WithCancel(context.Background())
	return &Listener{
		opts: o, count: newCounters(o.Metrics, o.Name), socket: socket, budget: NewBudget(o.MaxInFlightBytes),
		pacer: newPacer(o.PacedBytes),
		log:   o.Logger.With("listener", o.Name), ctx: ctx, cancel: cancel,
		draining: make(chan struct{}), conns: map[*Conn]struct{}{}, perIP: map[netip.Addr]int{},
	}, nil
}

// Name is the listener's name in the configuration.
func (l *Listener) Name() string { return l.opts.Name }

// Addr returns the bound address, with port 0 resolved.
func (l *Listener) Addr() net.Addr { return l.socket.Addr() }

// Port returns the bound port, or 0 if there is none (pipes in tests).
func (l *Listener) Port() int { return int(addrPort(l.socket.Addr()).Port()) }

// RequiresAuth reports whether clients must authenticate before they are served.
func (l *Listener) RequiresAuth() bool { return l.opts.RequireAuth }

// Budget returns the memory budget for frames.
func (l *Listener) Budget() *Budget { return l.budget }

// Connections counts the open connections.
func (l *Listener) Connections() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.conns)
}

// Conns lists the open connections.
func (l *Listener) Conns() []*Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.conns))
}

// Serve accepts connections and runs handle for each, until Close. It returns nil after Close, and otherwise the
// socket's error. Temporary accept errors (such as running out of file descriptors) are logged and retried.
func (l *Listener) Serve(handle Handler) error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.running.Add(1)
	l.mu.Unlock()
	defer l.running.Done()
	for wait := time.Duration(0); ; {
		socket, err := l.socket.Accept()
		switch {
		case err == nil:
			wait = 0
			l.Admit(socket, handle)
		case l.isClosed():
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("listener %s: %w", l.opts.Name, err)
		default:
			wait = min(max(2*wait, 5*time.Millisecond), time.Second)
			l.log.Error("failed to accept connection", "err", err, "retry_in", wait)
			select {
			case <-time.After(wait):
			case <-l.draining:
			}
		}
	}
}

func (l *Listener) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// Admit registers a connection and starts its handler, or rejects it. The connection need not come from the listener's
// socket.
func (l *Listener) Admit(socket net.Conn, handle Handler) {
	c := newConn(l, socket)
	reason := l.acquireSlot(c)
	if reason == "" {
		reason = l.register(c)
	}
	if reason != "" {
		l.count.rejected.Inc()
		c.Close(ErrClosed)
		c.slot.Release()
		l.logRejection(c, reason)
		return
	}
	l.count.accepted.Inc()
	go l.run(c, handle)
}

// acquireSlot applies Options.Admit and returns "", or returns the reason for rejecting the connection.
func (l *Listener) acquireSlot(c *Conn) string {
	if l.opts.Admit == nil {
		return ""
	}
	slot, err := l.opts.Admit(l.draining, func() { c.Close(ErrClosed) })
	if err != nil {
		return err.Error()
	}
	c.slot = slot
	return ""
}

// register registers the connection and returns "", or returns the reason for rejecting it. running is incremented
// under mu, so that Close cannot miss the connection.
func (l *Listener) register(c *Conn) string {
	ip := c.remote.Addr()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed:
		return "listener is closing"
	case len(l.conns) >= l.opts.MaxConnections:
		return fmt.Sprintf("listener has reached its limit of %d connections (max.connections)", len(l.conns))
	case l.perIP[ip] >= l.limitOf(ip):
		return fmt.Sprintf("address has reached its limit of %d connections (max.connections.per.ip)", l.perIP[ip])
	}
	l.conns[c] = struct{}{}
	l.perIP[ip]++
	l.running.Add(1)
	return ""
}

// limitOf returns the connection limit of an address. The caller must hold mu.
func (l *Listener) limitOf(ip netip.Addr) int {
	if own, ok := l.overrides[ip]; ok {
		return own
	}
	return l.opts.MaxConnectionsPerIP
}

// SetMaxConnections sets the total and per-address connection limits, and the per-address overrides. Open connections
// are not closed.
func (l *Listener) SetMaxConnections(total, perIP int, overrides map[netip.Addr]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.opts.MaxConnections = total
	l.opts.MaxConnectionsPerIP = perIP
	l.overrides = overrides
}

func (l *Listener) logRejection(c *Conn, reason string) {
	skipped, ok := l.rejectLog.Allow(time.Now())
	if !ok {
		return
	}
	l.log.Warn("connection rejected", "client", c.remote, "reason", reason, "suppressed", skipped)
}

// run is the goroutine of one connection.
func (l *Listener) run(c *Conn, handle Handler) {
	defer l.running.Done()
	err := l.handle(c, handle)
	c.finish(err)
	c.in.free()
	cause := context.Cause(c.ctx) // set if the writer or Close closed the connection first
	c.Close(err)
	c.slot.Release()
	l.logClose(c, err, cause)
	l.count.closed.Inc()
	l.mu.Lock()
	delete(l.conns, c)
	if ip := c.remote.Addr(); l.perIP[ip] > 1 {
		l.perIP[ip]--
	} else {
		delete(l.perIP, ip)
	}
	l.mu.Unlock()
}

// finish writes the queued replies after the handler has returned err, and prepares the socket for closing.
func (c *Conn) finish(err error) {
	if errors.Is(err, ErrDraining) && c.resetOnClose() {
		c.AwaitWritten()
		return
	}
	if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) && c.ctx.Err() == nil {
		c.AwaitWritten()
		c.sendCloseNotify()
	}
	if errors.Is(err, ErrDraining) || errors.Is(err, ErrHandshake) || errors.Is(err, ErrAuth) ||
		errors.Is(err, ErrProtocol) {
		// let the client read the reason
		c.linger()
	}
}

// handle runs the handler and turns a panic into an error, so that a bug closes only one connection.
func (l *Listener) handle(c *Conn, handle Handler) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	if err := l.delay(c); err != nil {
		return err
	}
	if err := c.secure(); err != nil {
		return err
	}
	return handle(c)
}

// delay throttles a connection whose address exceeds its connection rate.
func (l *Listener) delay(c *Conn) error {
	if l.opts.Delay == nil {
		return nil
	}
	wait := l.opts.Delay(c.remote.Addr())
	if wait <= 0 {
		return nil
	}
	select {
	case <-time.After(wait):
		return nil
	case <-l.draining:
		return ErrDraining
	case <-c.ctx.Done():
		return context.Cause(c.ctx)
	}
}

func (l *Listener) logClose(c *Conn, err, cause error) {
	if cause != nil && (isNormalClose(err) || errors.Is(cause, ErrSlowReader)) {
		err = cause // the writer closed the connection; the handler's error is only a consequence
	}
	switch {
	case errors.Is(err, ErrWrongProtocol):
		l.count.wrongProtocol.Inc()
	case errors.Is(err, ErrSlowReader):
		l.count.slowReaders.Inc()
	case errors.Is(err, ErrHandshake), errors.Is(err, ErrAuth):
		count := l.count.handshakes
		if errors.Is(err, ErrAuth) {
			count = l.count.authFailures
		}
		count.Inc()
		if skipped, ok := l.authFailureLog.Allow(time.Now()); ok { // clients retry continuously
			l.log.Warn("connection rejected", "client", c.remote, "reason", err, "suppressed", skipped)
		}
		return
	}
	if isNormalClose(err) {
		l.log.Debug("connection closed", "client", c.remote, "reason", err)
		return
	}
	log := l.log.With("client", c.remote)
	if c.client != nil {
		log = log.With("client_info", c.client.String())
	}
	level := slog.LevelWarn
	if errors.Is(err, ErrWrongProtocol) { // routine: older command lines detect the protocol of an address by trying one
		level = slog.LevelInfo
	}
	log.Log(context.Background(), level, "connection closed on error", "reason", err, "frames", c.framesRead,
		"age", time.Since(c.opened).Round(time.Millisecond))
}

// isNormalClose reports whether err is a routine reason for a connection to close.
func isNormalClose(err error) bool {
	for _, quiet := range []error{
		io.EOF, ErrDraining, ErrClosed, ErrIdle, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE, context.Canceled,
	} {
		if errors.Is(err, quiet) {
			return true
		}
	}
	return err == nil
}

// Close stops accepting, lets every connection finish its grace period and its pending requests, and closes them.
// Halfway to the deadline of ctx it aborts the remaining requests, which leaves time to answer them. When ctx is done,
// the remaining connections are force-closed and ctx's error is returned. All of the listener's goroutines have exited
// when Close returns.
func (l *Listener) Close(ctx context.Context) error {
	l.mu.Lock()
	first := !l.closed
	l.closed = true
	if first {
		close(l.draining)
	}
	conns := slices.Collect(maps.Keys(l.conns))
	l.mu.Unlock()
	if first {
		_ = l.socket.Close() // an already closed or broken socket counts as closed
	}
	if deadline, ok := ctx.Deadline(); ok {
		abort := time.AfterFunc(time.Until(deadline)/2, func() {
			for _, c := range conns {
				c.abortRequests(ErrDraining)
			}
		})
		defer abort.Stop()
	}
	var draining sync.WaitGroup
	defer draining.Wait()
	for _, c := range conns {
		if l.opts.Protocol.hasGrace() {
			draining.Go(c.drain)
		} else {
			c.stopReading()
		}
	}
	done := make(chan struct{})
	go func() { l.running.Wait(); l.workers.stop(); close(done) }()
	select {
	case <-done:
		l.cancel()
		return nil
	case <-ctx.Done():
	}
	l.mu.Lock()
	conns = slices.Collect(maps.Keys(l.conns)) // before the cancellation, which makes handlers return
	l.mu.Unlock()
	for _, c := range conns {
		c.resetOnClose()
	}
	l.cancel()
	for _, c := range conns {
		c.Close(ErrDraining)
	}
	<-done
	if len(conns) == 0 {
		return nil // nothing was force-closed
	}
	return ctx.Err()
}
