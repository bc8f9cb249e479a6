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
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcompat"
)

// Options are the settings and bounds of a Server. Zero values mean the defaults.
type Options struct {
	MaxRequestBytes int           // of one call. Default 8 MiB
	MaxCalls        int           // under way on one connection. Default 1024
	IdleTimeout     time.Duration // after which a connection without calls is closed. Default 2 minutes
	Logger          *slog.Logger
	Metrics         *metrics.Registry // nil: counted, shown nowhere
}

func (o Options) withDefaults() Options {
	if o.MaxRequestBytes == 0 {
		o.MaxRequestBytes = 8 << 20
	}
	if o.MaxCalls == 0 {
		o.MaxCalls = 1024
	}
	if o.IdleTimeout == 0 {
		o.IdleTimeout = 2 * time.Minute
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	return o
}

const (
	// pingAfter is how long a client may be silent before it is asked whether it still is there, and pingWait how long it has to answer.
	pingAfter = 30 * time.Second
	pingWait  = 20 * time.Second
	// pingsApart is how often clients may ask that.
	pingsApart = time.Second
	// callWorkers goroutines serve call after call, so their stacks need not grow each time. Further calls get new ones.
	callWorkers = 128
	// handshakeTime bounds the wait for HTTP/2's first frames.
	handshakeTime = 10 * time.Second
)

// Server serves the connections that a listener gives to its Serve.
type Server struct {
	front    *rocketcompat.Front
	opts     Options
	log      *slog.Logger
	counts   *counters
	grpc     *grpc.Server
	accepted chan *connection // on their way to grpc
	clients  sync.Map         // *client → nil
	closed   chan struct{}
	drain    sync.Once
	close    sync.Once
	running  sync.WaitGroup
}

// NewServer returns a server of a front's operations and starts its goroutines.
func NewServer(front *rocketcompat.Front, o Options) *Server {
	o = o.withDefaults()
	s := &Server{
		front: front, opts: o, log: o.Logger, counts: newCounters(o.Metrics), accepted: make(chan *connection), closed: make(chan struct{}),
	}
	s.grpc = grpc.NewServer(
		grpc.Creds(accepted{}), grpc.MaxRecvMsgSize(o.MaxRequestBytes), grpc.MaxConcurrentStreams(uint32(o.MaxCalls)),
		grpc.NumStreamWorkers(callWorkers),
		grpc.ConnectionTimeout(handshakeTime), grpc.UnaryInterceptor(s.unary), grpc.StreamInterceptor(s.stream),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: o.IdleTimeout, Time: pingAfter, Timeout: pingWait}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingsApart, PermitWithoutStream: true}),
	)
	s.grpc.RegisterService(messagingService(), &service{server: s})
	s.running.Go(func() { _ = s.grpc.Serve((*handedOver)(s)) }) // it ends by Close
	s.running.Go(s.renew)
	return s
}

// Close ends all connections and the server's goroutines.
func (s *Server) Close() {
	s.close.Do(func() { close(s.closed) })
	s.grpc.Stop()
	s.running.Wait()
}

// Serve serves a connection until it ends. It is a wire.Handler.
func (s *Server) Serve(w *wire.Conn) error {
	stream, err := w.Stream()
	if err != nil {
		return err
	}
	c := &connection{Conn: stream, wire: w, server: s, ended: make(chan struct{}), clients: map[string]*client{}}
	defer c.leave()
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
	s.drain.Do(func() { s.running.Go(s.grpc.GracefulStop) }) // all listeners close together
	select {
	case <-c.ended:
	case <-w.Context().Done():
	}
	return wire.ErrDraining
}

// handedOver is the listener from which grpc takes the connections.
type handedOver Server

func (l *handedOver) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close ends Accept.
func (l *handedOver) Close() error {
	l.close.Do(func() { close(l.closed) })
	return nil
}

func (l *handedOver) Addr() net.Addr { return &net.TCPAddr{} }

// unary counts calls, and turns a panic into the end of one. None is expected; others must not pay for it.
func (s *Server) unary(ctx context.Context, r any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (answer any, err error) {
	end, err := s.begin(ctx, info.FullMethod)
	if err != nil {
		return nil, err
	}
	defer end()
	defer s.survive(info.FullMethod, &err)
	return next(ctx, r)
}

func (s *Server) stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) (err error) {
	end, err := s.begin(stream.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	defer end()
	defer s.survive(info.FullMethod, &err)
	return next(srv, stream)
}

// begin counts a call, and holds up the end of its connection until it has ended itself.
func (s *Server) begin(ctx context.Context, method string) (end func(), err error) {
	c := connectionOf(ctx)
	if c == nil || !c.enter() {
		return nil, status.Error(codes.Unavailable, "the connection has ended")
	}
	counted := s.counts.of(method).begin()
	return func() {
		counted()
		c.calls.Done()
	}, nil
}

func (s *Server) survive(method string, err *error) {
	if p := recover(); p != nil {
		s.log.Error("call panicked", "call", method, "panic", p, "stack", string(debug.Stack()))
		*err = status.Error(codes.Internal, fmt.Sprint("panic: ", p))
	}
}
