package httpserver

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/route"
)

// ClientID is the client id of requests that arrive through the HTTP API.
const ClientID = "duolog-http"

// ErrUnknownHost rejects a request whose Host header does not name this node.
var ErrUnknownHost = errors.New("unknown host name")

// ListenerOf returns the listener that accepted a request.
func ListenerOf(r *http.Request) *listeners.Listener {
	return r.Context().Value(listenerKey{}).(*listeners.Listener)
}

func anonymous(r *http.Request) route.Caller {
	parse := func(address string) netip.AddrPort {
		a, _ := netip.ParseAddrPort(address) // formatted by net/http
		return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
	}
	return route.Caller{
		Principal: sasl.Anonymous, ClientID: ClientID, Remote: parse(r.RemoteAddr), Endpoint: route.Endpoint{
			Listener: image.APIListener, Shard: image.NoShard,
			Local: parse(fmt.Sprint(r.Context().Value(http.LocalAddrContextKey))),
		},
	}
}

// Identify authenticates a request by its Authorization header, or else by the client certificate. The header is
// not verified for sources that the API does not serve, so that they cannot guess passwords at /metrics.
func (s *Server) Identify(r *http.Request) (c route.Caller, err error) {
	c = anonymous(r)
	if r.Header.Get("Authorization") != "" && !hasEmptyCredentials(r) && AllowsSource(s.now(), r) {
		session, err := s.logins.LogInWithHeader(r)
		c.Principal = session.Principal
		return c, err
	}
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		if c.Principal, err = s.listeners.Principal(ListenerOf(r), r.TLS.PeerCertificates[0]); err != nil {
			return c, fmt.Errorf("%w: %w", login.ErrFailed, err)
		}
	}
	return c, nil
}

// explainIgnoredCredentials logs and returns the reason why Identify did not verify a request's Authorization header,
// or returns "". Prometheus shows only the status of a failed scrape, so the log is the operator's only hint.
func (s *Server) explainIgnoredCredentials(r *http.Request) string {
	o := s.now()
	if r.Header.Get("Authorization") == "" || AllowsSource(o, r) {
		return ""
	}
	reason := fmt.Sprintf("the password or token was not verified, because http.api.access is %s; set "+
		"http.api.access=login to accept credentials from this client, or use a client certificate", o.HTTP.APIAccess)
	s.logins.WarnFailure(r, reason)
	return reason
}

// AllowsSource reports whether http.api.access allows the request's source address.
func AllowsSource(o *config.Options, r *http.Request) bool {
	return o.HTTP.APIAccess != config.AccessOff && (o.HTTP.APIAccess != config.AccessLocal || isLocal(r))
}

// isLocal reports whether a request originates on this machine. Requests forwarded by a local proxy, such as a sidecar,
// do not count.
func isLocal(r *http.Request) bool {
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Proto", "X-Real-Ip", "Via"} {
		if r.Header.Get(name) != "" {
			return false
		}
	}
	c := anonymous(r)
	loopback := c.Remote.Addr().IsLoopback() && c.Local.Addr().IsLoopback()
	sameAddress := c.Remote.IsValid() && c.Remote.Addr() == c.Local.Addr()
	return loopback || sameAddress
}

// hasEmptyCredentials reports whether a request has Basic credentials without a name and a password. Some clients send
// them when they are configured with none, so they count as none.
func hasEmptyCredentials(r *http.Request) bool {
	if strings.EqualFold(strings.TrimSpace(r.Header.Get("Authorization")), "Basic") { // not even a colon
		return true
	}
	user, password, ok := r.BasicAuth()
	return ok && user == "" && password == ""
}
