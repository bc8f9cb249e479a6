package grpcapi

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"runtime/debug"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/service"
)

// Options configures a Server. Zero values select the defaults.
type Options struct {
	MaxRequestBytes int           // per call. Default 8 MiB
	MaxCalls        int           // in flight per connection. Default 1024
	IdleTimeout     time.Duration // closes a connection without calls. Default 2 minutes
	// SessionTimeout ends the session of a client without calls and without a Telemetry stream. Default 40 seconds:
	// clients send a heartbeat every 10 seconds, or every 30 in Rust.
	SessionTimeout time.Duration
	// MaxInFlightBytes limits the requests in progress on all connections. Default, and at least, two of the largest.
	MaxInFlightBytes int64
	Logger           *slog.Logger
	Metrics          *metrics.Registry // nil: metrics are not exported
}

func (o Options) withDefaults() Options {
	if o.MaxRequestBytes == 0 {
		o.MaxRequestBytes = 8 << 20
	}
	o.MaxInFlightBytes = max(o.MaxInFlightBytes, 2*int64(o.MaxRequestBytes))
	if o.MaxCalls == 0 {
		o.MaxCalls = 1024
	}
	if o.IdleTimeout == 0 {
		o.IdleTimeout = 2 * time.Minute
	}
	if o.SessionTimeout == 0 {
		o.SessionTimeout = 40 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	return o
}

const (
	// pingAfter is the idle time before the server sends a keepalive ping, and pingWait is the ping timeout.
	pingAfter = 30 * time.Second
	pingWait  = 20 * time.Second
	// minPingInterval is the minimum interval allowed between client pings.
	minPingInterval = time.Second
	// callWorkers is the number of long-lived goroutines that serve calls, which avoids regrowing a stack for each.
	// Further calls get new goroutines.
	callWorkers = 128
	// handshakeTime bounds the wait for HTTP/2's first frames.
	handshakeTime = 10 * time.Second
	// sessionTick is the interval of session sweeps and of batched announcements.
	sessionTick = time.Second
)

// Server serves the connections that a listener passes to Serve.
type Server struct {
	service    *service.Service
	registry   *clients.Registry
	opts       Options
	log        *slog.Logger
	counts     *counters
	grpc       *grpc.Server
	accepted   chan *connection // hands connections to the gRPC server
	sessions   sessions
	peers      peerMethods
	draining   context.Context // done when the listeners start to shut down
	startDrain context.CancelFunc
	closed     chan struct{}
	drain      sync.Once
	close      sync.Once
	running    sync.WaitGroup
}

// NewServer returns a gRPC server and starts its goroutines.
func NewServer(svc *service.Service, registry *clients.Registry, o Options) *Server {
	o = o.withDefaults()
	s := &Server{
		service: svc, registry: registry,
		opts: o, log: o.Logger, counts: newCounters(o.Metrics), accepted: make(chan *connection),
		closed: make(chan struct{}),
	}
	s.sessions.byKey, s.sessions.counts = map[sessionKey]*session{}, map[origin]int{}
	s.draining, s.startDrain = context.WithCancel(context.Background())
	s.servePeers()
	s.grpc = grpc.NewServer(append(transportOptions(&o), grpc.NumStreamWorkers(callWorkers),
		grpc.ConnectionTimeout(handshakeTime), grpc.UnaryInterceptor(s.unary), grpc.StreamInterceptor(s.stream),
		grpc.KeepaliveParams(keepalive.ServerParameters{
			MaxConnectionIdle: o.IdleTimeout, Time: pingAfter, Timeout: pingWait,
		}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{
			MinTime: minPingInterval, PermitWithoutStream: true,
		}),
	)...)
	s.grpc.RegisterService(newAdmission(&o).apply(*messagingService()), &messaging{server: s})
	s.running.Go(func() { _ = s.grpc.Serve((*handoffListener)(s)) }) // returns on Close
	s.every(renewTick, s.renewAll)
	s.every(sessionTick, s.sweepSessions)
	s.every(sessionTick, s.announceQueued)
	return s
}

// every calls f periodically until the server starts to shut down.
func (s *Server) every(interval time.Duration, f func(context.Context)) {
	s.running.Go(func() {
		for range ticks.Every(s.draining, interval) {
			f(context.Background())
		}
	})
}

// Close closes all connections, stops the server's goroutines, and hands its renewals to other nodes.
func (s *Server) Close() {
	s.close.Do(func() { close(s.closed) })
	s.startDrain()
	s.grpc.Stop()
	s.running.Wait()
	s.announceQueued(context.Background())
	closed := s.sessions.close()
	s.handOver(closed)
	for _, found := range closed {
		found.cancel(errShutdown)
		found.unregister()
	}
}

// Serve serves a connection until it closes. It is a wire.Handler.
func (s *Server) Serve(w *wire.Conn) error {
	stream, err := w.Stream()
	if err != nil {
		return err
	}
	c := &connection{Conn: stream, wire: w, server: s, ended: make(chan struct{})}
	defer c.leave()
	s.service.Guard.CloseIfRevoked(w, w.Principal())
	select {
	case s.accepted <- c:
	case <-s.closed:
		return wire.ErrDraining
	case <-w.Draining():
		return wire.ErrDraining
	}
	select {
	case <-c.ended:
		return nil
	case <-w.Draining():
	}
	s.startDrain()
	s.drain.Do(func() { s.running.Go(s.grpc.GracefulStop) }) // all listeners close together
	select {
	case <-c.ended:
	case <-w.Context().Done():
	}
	return wire.ErrDraining
}

// handoffListener is the net.Listener from which the gRPC server accepts connections.
type handoffListener Server

func (l *handoffListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close unblocks Accept.
func (l *handoffListener) Close() error {
	l.close.Do(func() { close(l.closed) })
	return nil
}

func (l *handoffListener) Addr() net.Addr { return &net.TCPAddr{} }

// unary counts calls and converts a panic into an error, so that it does not affect other calls.
func (s *Server) unary(
	ctx context.Context, r any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler,
) (response any, err error) {
	end, err := s.begin(ctx, info.FullMethod)
	if err != nil {
		return nil, err
	}
	defer end()
	defer s.recoverPanic(info.FullMethod, &err)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(connectionOf(ctx).wire.RequestContext(), cancel)
	defer stop()
	return next(ctx, r)
}

func (s *Server) stream(
	srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler,
) (err error) {
	end, err := s.begin(stream.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	defer end()
	defer s.recoverPanic(info.FullMethod, &err)
	return next(srv, stream)
}

// begin counts a call and delays the cleanup of its connection until the call has finished.
func (s *Server) begin(ctx context.Context, method string) (end func(), err error) {
	c := connectionOf(ctx)
	if c == nil || !c.enter() {
		return nil, status.Error(codes.Unavailable, "the connection is closed")
	}
	counted := s.counts.of(method).begin()
	return func() {
		counted()
		c.calls.Done()
	}, nil
}

func (s *Server) recoverPanic(method string, err *error) {
	if p := recover(); p != nil {
		s.log.Error("call panicked", "call", method, "panic", p, "stack", string(debug.Stack()))
		*err = status.Error(codes.Internal, fmt.Sprint("panic: ", p))
	}
}
