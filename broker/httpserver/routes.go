package httpserver

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
)

// nodeRoutes returns the handlers outside the API and the console, by pattern.
func (s *Server) nodeRoutes() map[string]http.Handler {
	profile := func(serve http.HandlerFunc) http.Handler {
		return s.requireClusterOp(image.ClusterAction, s.profiling(serve))
	}
	return map[string]http.Handler{
		"GET /healthz":                http.HandlerFunc(s.serveHealthz),
		"GET /readyz":                 http.HandlerFunc(s.serveReadyz),
		"GET /metrics":                s.requireClusterOp(image.DescribeOp, s.metrics.FilteredHandler(s.metricsFilter)),
		"GET /rocketmq/{name}":        http.HandlerFunc(s.serveNameServers),
		"GET " + wire.DirectoryPath:   http.HandlerFunc(s.serveDirectory),
		"GET " + profiles:             profile(pprof.Index),
		"GET " + profiles + "profile": profile(pprof.Profile),
		"GET " + profiles + "trace":   profile(pprof.Trace),
	}
}

// Routes lists the patterns of the routes outside the API and the console.
func (s *Server) Routes() []string { return slices.Sorted(maps.Keys(s.nodeRoutes())) }

func (s *Server) serveHealthz(w http.ResponseWriter, _ *http.Request) {
	status, text := s.health.Liveness()
	writeText(w, status, text)
}

// servesClients is the query parameter that makes /readyz report only whether this node serves clients.
const servesClients = "clients"

func (s *Server) serveReadyz(w http.ResponseWriter, r *http.Request) {
	status, text := s.health.Readiness(r.URL.Query().Has(servesClients))
	writeText(w, status, text)
}

func (s *Server) serveDirectory(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(s.listeners.Directory(ListenerOf(r))) // a disconnected client needs no response
}

// profiles is the path prefix of the pprof endpoints.
const profiles = "/debug/pprof/"

// profiling serves profiles while http.profile.enable is true.
func (s *Server) profiling(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !s.now().HTTP.Profiles {
			writeText(w, http.StatusNotFound,
				"profiling is disabled; enable it with duolog config set http.profile.enable=true")
			return
		}
		serve(w, r)
	}
}

// serveNameServers serves RocketMQ clients that look up the name server address over HTTP (class TopAddressing). They
// request http://DOMAIN/rocketmq/nsaddr, where rocketmq.namesrv.domain sets the domain and a suffix names a unit.
func (s *Server) serveNameServers(w http.ResponseWriter, r *http.Request) {
	if doing, failure := s.health.Phase(); doing != "" || failure != nil {
		writeText(w, http.StatusServiceUnavailable, "not ready")
		return
	}
	var local netip.Addr
	if address, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		if at, err := netip.ParseAddrPort(address.String()); err == nil {
			local = at.Addr()
		}
	}
	list := s.service().Router.NameServers(local)
	if len(list) == 0 {
		writeText(w, http.StatusNotFound, "no node has a NAMESRV or ROCKETMQ listener")
		return
	}
	writeText(w, http.StatusOK, strings.Join(list, ";"))
}

func writeText(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	_, _ = fmt.Fprintln(w, text) // a disconnected client needs no response
}
