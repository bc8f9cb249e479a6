package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
)

// Limits of the HTTP listener.
const (
	maxHTTPStreams     = 8 // concurrent requests per HTTP/2 connection
	maxHTTPHeaderBytes = 16 << 10
	httpTimeout        = 10 * time.Second
	httpIdleTimeout    = time.Minute
	profileTimeout     = 2 * time.Minute
)

func writeText(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	_, _ = fmt.Fprintln(w, text) // a disconnected client needs no response
}

// httpServer serves the HTTP listeners.
type httpServer struct {
	server  *http.Server
	serving sync.WaitGroup
}

// nodeRoutes returns the handlers outside the API and the console, by pattern.
func (b *Broker) nodeRoutes() map[string]http.Handler {
	profile := func(serve http.HandlerFunc) http.Handler {
		return b.requireClusterOp(image.ClusterAction, b.profiling(serve))
	}
	return map[string]http.Handler{
		"GET /healthz":                http.HandlerFunc(b.serveHealthz),
		"GET /readyz":                 http.HandlerFunc(b.serveReadyz),
		"GET /metrics":                b.requireClusterOp(image.DescribeOp, b.metrics.FilteredHandler(b.metricsFilter)),
		"GET /rocketmq/{name}":        http.HandlerFunc(b.serveNameServers),
		"GET " + wire.DirectoryPath:   http.HandlerFunc(b.serveDirectory),
		"GET " + profiles:             profile(pprof.Index),
		"GET " + profiles + "profile": profile(pprof.Profile),
		"GET " + profiles + "trace":   profile(pprof.Trace),
	}
}

// NodeRoutes lists the patterns of the HTTP routes outside the API and the console.
func (a *API) NodeRoutes() []string { return slices.Sorted(maps.Keys(a.b.nodeRoutes())) }

// serveHTTP starts the HTTP listeners, long before the node is ready.
func (b *Broker) serveHTTP() {
	mux := http.NewServeMux()
	for pattern, handler := range b.nodeRoutes() {
		mux.Handle(pattern, handler)
	}
	if b.api != nil {
		web := b.web(b.api)
		for _, pattern := range []string{"GET /{$}", "GET /assets/", "/api/"} {
			mux.Handle(pattern, web)
		}
	} else {
		mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
			writeText(w, http.StatusOK, "duolog "+b.opts.Version+": /healthz /readyz /metrics")
		})
	}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true) // so that gRPC clients can be sent an error
	s := &httpServer{server: &http.Server{
		Protocols: protocols, HTTP2: &http.HTTP2Config{MaxConcurrentStreams: maxHTTPStreams},
		Handler:  wire.RejectGRPC(wire.GRPCAdvice(b.listeners.Ports()), withWriteTimeout(mux)),
		ErrorLog: log.New(&httpErrorLog{log: b.log}, "", 0),
		BaseContext: func(l net.Listener) context.Context {
			return context.WithValue(context.Background(), listenerKey{}, l.(*httpListener).of)
		},
		ReadTimeout: httpTimeout, WriteTimeout: profileTimeout, IdleTimeout: httpIdleTimeout,
		MaxHeaderBytes: maxHTTPHeaderBytes, ConnState: b.listeners.Limits().TrackHTTP,
	}}
	for _, d := range b.listeners.All() {
		if d.Protocol != config.HTTP {
			continue
		}
		accepting := &httpListener{Listener: b.listeners.TakeHTTP(d), of: d}
		s.serving.Go(func() {
			if err := s.server.Serve(accepting); !errors.Is(err, http.ErrServerClosed) {
				b.log.Error("HTTP listener stopped", "listener", d.Name, "err", err)
			}
		})
	}
	b.http = s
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

// profiles is the path prefix of the pprof endpoints.
const profiles = "/debug/pprof/"

// profiling serves profiles while http.profile.enable is true.
func (b *Broker) profiling(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !b.now().HTTP.Profiles {
			writeText(w, http.StatusNotFound,
				"profiling is disabled; enable it with duolog config set http.profile.enable=true")
			return
		}
		serve(w, r)
	}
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

// close stops the server and closes all its connections.
func (s *httpServer) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := s.server.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = s.server.Close()
	}
	s.serving.Wait()
	return err
}

// serveNameServers serves RocketMQ clients that look up the name server address over HTTP (class TopAddressing). They
// request http://DOMAIN/rocketmq/nsaddr, where rocketmq.namesrv.domain sets the domain and a suffix names a unit.
func (b *Broker) serveNameServers(w http.ResponseWriter, r *http.Request) {
	if doing, failure := b.health.Phase(); doing != "" || failure != nil {
		writeText(w, http.StatusServiceUnavailable, "not ready")
		return
	}
	var local netip.Addr
	if address, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		if at, err := netip.ParseAddrPort(address.String()); err == nil {
			local = at.Addr()
		}
	}
	list := b.fronts.service.Router.NameServers(local)
	if len(list) == 0 {
		writeText(w, http.StatusNotFound, "no node has a NAMESRV or ROCKETMQ listener")
		return
	}
	writeText(w, http.StatusOK, strings.Join(list, ";"))
}

func (b *Broker) serveHealthz(w http.ResponseWriter, _ *http.Request) {
	status, text := b.health.Liveness()
	writeText(w, status, text)
}

// servesClients is the query parameter that makes /readyz report only whether this node serves clients.
const servesClients = "clients"

func (b *Broker) serveReadyz(w http.ResponseWriter, r *http.Request) {
	status, text := b.health.Readiness(r.URL.Query().Has(servesClients))
	writeText(w, status, text)
}

func (b *Broker) serveDirectory(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(b.listeners.Directory(listenerOf(r))) // a disconnected client needs no response
}
