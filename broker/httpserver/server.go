package httpserver

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service"
)

// Limits of the HTTP listener.
const (
	maxHTTPStreams     = 8 // concurrent requests per HTTP/2 connection
	maxHTTPHeaderBytes = 16 << 10
	httpTimeout        = 10 * time.Second
	httpIdleTimeout    = time.Minute
	profileTimeout     = 2 * time.Minute
)

// Config is a Server's access to its node.
type Config struct {
	Options    *config.Options         // as at startup
	Current    func() *config.Options  // with the dynamic settings
	Image      func() *image.Image     // returns an empty image until the metadata log is open
	Service    func() *service.Service // called only after the service layer has started
	Metrics    *metrics.Registry
	Health     *health.State
	Listeners  *listeners.Set
	Logins     *login.Authenticator
	Authorizer *authorizer.Authorizer
}

// Server serves the HTTP listeners.
type Server struct {
	opts       *config.Options
	now        func() *config.Options
	image      func() *image.Image
	service    func() *service.Service
	log        *slog.Logger
	metrics    *metrics.Registry
	health     *health.State
	listeners  *listeners.Set
	logins     *login.Authenticator
	authorizer *authorizer.Authorizer

	server  *http.Server
	serving sync.WaitGroup
}

// New returns a server for bound listeners. The caller must call Start, and then Close.
func New(c Config) *Server {
	return &Server{
		opts: c.Options, now: c.Current, image: c.Image, service: c.Service, log: c.Options.Logger, metrics: c.Metrics,
		health: c.Health, listeners: c.Listeners, logins: c.Logins, authorizer: c.Authorizer,
	}
}

// Start serves the HTTP listeners, long before the node is ready, and records the address in the data directory. web
// serves the API and the console, and may be nil.
func (s *Server) Start(web http.Handler) {
	mux := http.NewServeMux()
	for pattern, handler := range s.nodeRoutes() {
		mux.Handle(pattern, handler)
	}
	if web != nil {
		for _, pattern := range []string{"GET /{$}", "GET /assets/", "/api/"} {
			mux.Handle(pattern, web)
		}
	} else {
		mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
			writeText(w, http.StatusOK, "duolog "+s.opts.Version+": /healthz /readyz /metrics")
		})
	}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true) // so that gRPC clients can be sent an error
	s.server = &http.Server{
		Protocols: protocols, HTTP2: &http.HTTP2Config{MaxConcurrentStreams: maxHTTPStreams},
		Handler:  wire.RejectGRPC(wire.GRPCAdvice(s.listeners.Ports()), withWriteTimeout(mux)),
		ErrorLog: log.New(&httpErrorLog{log: s.log}, "", 0),
		BaseContext: func(l net.Listener) context.Context {
			return context.WithValue(context.Background(), listenerKey{}, l.(*httpListener).of)
		},
		ReadTimeout: httpTimeout, WriteTimeout: profileTimeout, IdleTimeout: httpIdleTimeout,
		MaxHeaderBytes: maxHTTPHeaderBytes, ConnState: s.listeners.Limits().TrackHTTP,
	}
	for _, d := range s.listeners.All() {
		if d.Protocol != config.HTTP {
			continue
		}
		accepting := &httpListener{Listener: s.listeners.TakeHTTP(d), of: d}
		s.serving.Go(func() {
			if err := s.server.Serve(accepting); !errors.Is(err, http.ErrServerClosed) {
				s.log.Error("HTTP listener stopped", "listener", d.Name, "err", err)
			}
		})
	}
	s.writeHTTPFile()
}

// httpListener identifies the listener that accepted a request. The request's context holds it under listenerKey.
type httpListener struct {
	net.Listener
	of *listeners.Listener
}

type listenerKey struct{}

// httpErrorLog writes the HTTP server's connection errors to the node's log.
type httpErrorLog struct {
	log   *slog.Logger
	limit loglimit.Limit
}

func (c *httpErrorLog) Write(line []byte) (int, error) {
	if skipped, ok := c.limit.Allow(time.Now()); ok {
		c.log.Warn("HTTP connection failed", "reason", strings.TrimSpace(string(line)), "failed_since_last_line",
			skipped)
	}
	return len(line), nil
}

// withWriteTimeout sets a shorter write deadline for all responses except profiles, which take as long as the client
// requests.
func withWriteTimeout(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, profiles) {
			// on error, the server's timeout applies
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(httpTimeout))
		}
		next.ServeHTTP(w, r)
	})
}

// Close stops the server and closes all its connections.
func (s *Server) Close() error {
	s.removeHTTPFile()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := s.server.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = s.server.Close()
	}
	s.serving.Wait()
	return err
}
