package broker

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// Values of http.api.access. An HTTP port is often open to monitoring where a firewall closes the others, so the default serves only this machine.
const (
	accessLocal = "local"
	accessLogin = "login"
	accessOpen  = "open"
	accessOff   = "off"
)

// Admit says who sends a request to the API, or why nobody is served so.
func (a *API) Admit(r *http.Request) (Caller, error) {
	o := a.b.now()
	switch {
	case !a.ready.Load():
		return Caller{}, fmt.Errorf("%w: it is starting or stopping", ErrNotReady)
	case o.APIAccess == accessOff:
		return Caller{}, fmt.Errorf("%w: http.api.access is off", ErrAPIClosed)
	case !o.apiReaches(r):
		advice := "duolog config set http.api.access=login lets users in"
		if !o.Permissions.On && len(o.logins()) == 0 && !o.Signatures.Required {
			advice += ", and http.api.access=open everybody who reaches this port"
		}
		return Caller{}, fmt.Errorf("%w to other machines, and to the host of a container: %s", ErrAPIClosed, advice)
	case r.TLS == nil && !o.knowsHost(r.Host): // with TLS the browser checks the name
		return Caller{}, fmt.Errorf("%w, %.100q: add it to http.api.hosts, or use the IP address", ErrUnknownHost, r.Host)
	case !a.b.serves():
		return Caller{}, fmt.Errorf("%w: it is only a controller; ask a broker", ErrNotReady)
	}
	return a.b.identify(r)
}

// apiReaches says whether the API is for where a request comes from.
func (o *Options) apiReaches(r *http.Request) bool {
	return o.APIAccess != accessOff && (o.APIAccess != accessLocal || isLocal(r))
}

// LoginRequired says whether anonymous callers are kept out.
func (a *API) LoginRequired(r *http.Request) bool {
	o := a.b.now()
	return o.APIAccess != accessOpen && (o.APIAccess != accessLocal || o.loginRequired(listenerOf(r).Listener))
}

// loginRequired is false if another listener serves anonymous clients and is bound as widely: a proxy on this machine may make others look local.
func (o *Options) loginRequired(at Listener) bool {
	return !slices.ContainsFunc(o.Listeners, func(l Listener) bool {
		return o.takesAnonymous(l) && (isThisMachine(at.Host) || !isThisMachine(l.Host))
	})
}

// isLocal says whether a request comes from this machine. A proxy on it, such as a sidecar, passes on those of others.
func isLocal(r *http.Request) bool {
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Proto", "X-Real-Ip", "Via"} {
		if r.Header.Get(name) != "" {
			return false
		}
	}
	c := anonymous(r)
	return c.Remote.Addr().IsLoopback() && c.Local.Addr().IsLoopback() || c.Remote.IsValid() && c.Remote.Addr() == c.Local.Addr()
}

// knowsHost keeps out the pages of a site that has pointed its own name at this node (DNS rebinding).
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
