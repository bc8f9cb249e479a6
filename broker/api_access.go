package broker

import (
	"fmt"
	"net/http"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/service/route"
)

// Admit authenticates an API request and returns its caller, or the reason why the request is rejected.
func (a *API) Admit(r *http.Request) (route.Caller, error) {
	o := a.b.now()
	switch {
	case !a.ready.Load():
		return route.Caller{}, fmt.Errorf("%w: the node is starting or stopping", ErrNotReady)
	case o.HTTP.APIAccess == config.AccessOff:
		return route.Caller{}, fmt.Errorf("%w: http.api.access is off", ErrAPIClosed)
	case !apiAllowsSource(o, r):
		advice := "run duolog config set http.api.access=login to allow authenticated users"
		if !o.Security.Permissions.On && len(o.KafkaLogins()) == 0 && !o.Security.Signatures.Required {
			advice += ", or set http.api.access=open to allow any client that can reach this port"
		}
		return route.Caller{}, fmt.Errorf("%w to remote clients, including a container's host: %s", ErrAPIClosed,
			advice)
	case r.TLS == nil && !o.KnowsHost(r.Host): // with TLS, the browser verifies the host name
		return route.Caller{}, fmt.Errorf("%w %.100q: add it to http.api.hosts, or use the IP address", ErrUnknownHost,
			r.Host)
	case !a.b.isBroker():
		return route.Caller{}, fmt.Errorf("%w: this node is only a controller; send the request to a broker",
			ErrNotReady)
	}
	return a.b.identify(r)
}

// apiAllowsSource reports whether http.api.access allows the request's source address.
func apiAllowsSource(o *config.Options, r *http.Request) bool {
	return o.HTTP.APIAccess != config.AccessOff && (o.HTTP.APIAccess != config.AccessLocal || isLocal(r))
}

// LoginRequired reports whether anonymous callers are rejected.
func (a *API) LoginRequired(r *http.Request) bool {
	o := a.b.now()
	return o.HTTP.APIAccess != config.AccessOpen &&
		(o.HTTP.APIAccess != config.AccessLocal || o.LoginRequired(listenerOf(r).Listener))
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
