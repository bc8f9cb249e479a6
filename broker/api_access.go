package broker

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// Values of http.api.access. Firewalls often leave the HTTP port open for monitoring, so the default serves only local
// clients.
const (
	accessLocal = "local"
	accessLogin = "login"
	accessOpen  = "open"
	accessOff   = "off"
)

// Admit authenticates an API request and returns its caller, or the reason why the request is rejected.
func (a *API) Admit(r *http.Request) (Caller, error) {
	o := a.b.now()
	switch {
	case !a.ready.Load():
		return Caller{}, fmt.Errorf("%w: the node is starting or stopping", ErrNotReady)
	case o.APIAccess == accessOff:
		return Caller{}, fmt.Errorf("%w: http.api.access is off", ErrAPIClosed)
	case !o.apiAllowsSource(r):
		advice := "run duolog config set http.api.access=login to allow authenticated users"
		if !o.Permissions.On && len(o.logins()) == 0 && !o.Signatures.Required {
			advice += ", or set http.api.access=open to allow any client that can reach this port"
		}
		return Caller{}, fmt.Errorf("%w to remote clients, including a container's host: %s", ErrAPIClosed, advice)
	case r.TLS == nil && !o.knowsHost(r.Host): // with TLS, the browser verifies the host name
		return Caller{}, fmt.Errorf("%w %.100q: add it to http.api.hosts, or use the IP address", ErrUnknownHost,
			r.Host)
	case !a.b.isBroker():
		return Caller{}, fmt.Errorf("%w: this node is only a controller; send the request to a broker", ErrNotReady)
	}
	return a.b.identify(r)
}

// apiAllowsSource reports whether http.api.access allows the request's source address.
func (o *Options) apiAllowsSource(r *http.Request) bool {
	return o.APIAccess != accessOff && (o.APIAccess != accessLocal || isLocal(r))
}

// LoginRequired reports whether anonymous callers are rejected.
func (a *API) LoginRequired(r *http.Request) bool {
	o := a.b.now()
	return o.APIAccess != accessOpen && (o.APIAccess != accessLocal || o.loginRequired(listenerOf(r).Listener))
}

// loginRequired is false if another listener accepts anonymous clients and is bound at least as widely. The binding
// matters because a local proxy can make remote clients appear local.
func (o *Options) loginRequired(at Listener) bool {
	return !slices.ContainsFunc(o.Listeners, func(l Listener) bool {
		return o.acceptsAnonymous(l) && (isLoopback(at.Host) || !isLoopback(l.Host))
	})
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
	return c.Remote.Addr().IsLoopback() && c.Local.Addr().IsLoopback() ||
		c.Remote.IsValid() && c.Remote.Addr() == c.Local.Addr()
}

// knowsHost validates the Host header, to block sites that point their own name at this node (DNS rebinding).
func (o *Options) knowsHost(header string) bool {
	host := strings.TrimSuffix((&url.URL{Host: header}).Hostname(), ".")
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	known := append(split(o.APIHosts), "localhost", o.RocketMQHost)
	for _, l := range o.Listeners {
		known = append(known, l.Host, l.AdvertisedHost)
	}
	return host != "" && slices.ContainsFunc(known, func(name string) bool { return strings.EqualFold(name, host) })
}
