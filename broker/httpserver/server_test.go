package httpserver

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/wire"
)

// start serves HTTP at 127.0.0.1:8080 for a node that is opening its metadata log.
func start(t *testing.T, o config.Options) (*Server, *http.Client) {
	network := &memnet.Network{}
	o.Network = network
	o.FS = vfs.NewMemory()
	o.Logger = slog.New(slog.DiscardHandler)
	o.Listeners = []config.Listener{{Name: "HTTP", Protocol: config.HTTP, Host: "127.0.0.1", Port: 8080}}
	o = o.WithDefaults()
	must.OK(t, o.FS.MkdirAll(o.DataDir))
	current := func() *config.Options { return &o }
	empty := func() *image.Image { return new(image.Image) }
	registry := metrics.New()
	bound := listeners.New(listeners.Config{
		Options: &o, Current: current, Metadata: func() *kraft.Node { return nil }, Metrics: registry,
	})
	must.OK(t, bound.Bind())
	permissions := authorizer.New(authorizer.Options{Now: o.Now, Logger: o.Logger, Metrics: registry})
	permissions.Configure(authorizer.Settings{On: o.Security.Permissions.On})
	s := New(Config{
		Options: &o, Current: current, Image: empty, Metrics: registry, Health: health.New(), Listeners: bound,
		Logins: login.New(current, empty, o.Logger), Authorizer: permissions,
	})
	s.Start(nil)
	return s, &http.Client{Transport: &http.Transport{DialContext: network.DialContext, DisableKeepAlives: true}}
}

func TestRoutes(t *testing.T) {
	secured := config.Options{Security: config.SecurityOptions{Permissions: config.AuthorizerOptions{On: true}}}
	password := http.Header{"Authorization": {"Basic YWxpY2U6d3Jvbmc="}}
	proxied := http.Header{"Authorization": password["Authorization"], "Via": {"proxy"}}
	for _, test := range []struct {
		options config.Options
		ready   bool // but catching up
		path    string
		header  http.Header
		status  int
		text    string
	}{
		{path: "/", status: 200, text: "duolog dev: /healthz"},
		{path: "/healthz", status: 200, text: "ok\n"},
		{path: "/readyz", status: 503, text: "not ready: starting"},
		{path: "/readyz", ready: true, status: 503, text: "not ready: catching up"},
		{path: "/readyz?clients", ready: true, status: 200, text: "ready, but catching up"},
		{path: "/rocketmq/nsaddr", status: 503, text: "not ready"},
		{path: wire.DirectoryPath, status: 200, text: "127.0.0.1:8080"},
		{path: "/metrics", status: 200, text: "duolog_client_connections 0"},
		{path: "/debug/pprof/", status: 404, text: "http.profile.enable=true"},
		{options: config.Options{HTTP: config.HTTPOptions{Profiles: true}}, path: "/debug/pprof/", status: 200},
		{options: secured, path: "/healthz", status: 200},
		{options: secured, path: "/metrics", status: 403, text: "duolog acl explain User:ANONYMOUS describe cluster"},
		{options: secured, path: "/metrics", header: password, status: 403, text: "authentication failed"},
		{options: secured, path: "/metrics", header: proxied, status: 403, text: "was not verified"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s, client := start(t, test.options)
			defer func() { must.OK(t, s.Close()) }()
			if test.ready {
				s.health.SetReadinessCheck(func() string { return "catching up" }, nil)
				s.health.SetReady()
			}
			request, err := http.NewRequest(http.MethodGet, "http://127.0.0.1:8080"+test.path, nil)
			must.OK(t, err)
			maps.Copy(request.Header, test.header)
			response, err := client.Do(request)
			must.OK(t, err)
			text, err := io.ReadAll(response.Body)
			must.OK(t, errors.Join(err, response.Body.Close()))
			if response.StatusCode != test.status || !strings.Contains(string(text), test.text) {
				t.Errorf("%s returned %d %.200q, want %d %q", test.path, response.StatusCode, text, test.status,
					test.text)
			}
		})
	}
}

func TestAddressFileExistsWhileServing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := start(t, config.Options{})
		if address, ok := Address(s.opts.FS, s.opts.DataDir); !ok || address != "127.0.0.1:8080" {
			t.Errorf("the address is %q, %v", address, ok)
		}
		must.OK(t, s.Close())
		if address, ok := Address(s.opts.FS, s.opts.DataDir); ok {
			t.Errorf("after Close, the address is %q", address)
		}
	})
}

func TestAllowsSource(t *testing.T) {
	for _, test := range []struct {
		access, remote, local, header string
		want                          bool
	}{
		{config.AccessLocal, "127.0.0.2:1", "127.0.0.1:80", "", true},
		{config.AccessLocal, "192.0.2.1:1", "192.0.2.1:80", "", true},
		{config.AccessLocal, "192.0.2.2:1", "192.0.2.1:80", "", false},
		{config.AccessLocal, "127.0.0.1:1", "127.0.0.1:80", "X-Forwarded-For", false},
		{config.AccessLogin, "192.0.2.2:1", "192.0.2.1:80", "", true},
		{config.AccessOff, "127.0.0.1:1", "127.0.0.1:80", "", false},
	} {
		local := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(test.local))
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, local)
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
		r.RemoteAddr = test.remote
		if test.header != "" {
			r.Header.Set(test.header, "192.0.2.9")
		}
		if got := AllowsSource(&config.Options{HTTP: config.HTTPOptions{APIAccess: test.access}}, r); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
