package config

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/kraft/authorizer"
)

// Values of http.api.access. Firewalls often leave the HTTP port open for monitoring, so the default serves only local
// clients.
const (
	AccessLocal = "local"
	AccessLogin = "login"
	AccessOpen  = "open"
	AccessOff   = "off"
)

// UnprotectedListeners returns the listeners on which remote clients have full access without authentication.
func (o *Options) UnprotectedListeners() (names []string) {
	if o.Security.Permissions.On &&
		!slices.Contains(authorizer.ParsePrincipals(o.Security.Permissions.SuperUsers), sasl.Anonymous) {
		return nil
	}
	for _, l := range o.Listeners {
		if o.acceptsAnonymous(l) && !hostport.IsLoopback(l.Host) {
			names = append(names, l.Name)
		}
	}
	return names
}

// acceptsAnonymous reports whether a listener lets unauthenticated clients read and write.
func (o *Options) acceptsAnonymous(l Listener) bool {
	authenticated := l.SASL || l.TLS && o.TLSOf(l).ClientAuth == ClientAuthRequired
	switch l.Protocol {
	case RocketMQ, NameServer, GRPC:
		authenticated = o.Security.Signatures.Required || o.Security.RocketMQTLS.Mode == TLSEnforcing &&
			o.Security.RocketMQTLS.ClientAuth == ClientAuthRequired && o.Security.RocketMQTLS.CheckClients
	case HTTP:
		return !authenticated && o.HTTP.APIAccess == AccessOpen
	case Controller, Registry: // the registry is only as open as the other listeners; see LoginRequired
		return false
	}
	return !authenticated
}

// LoginRequired is false if another listener accepts anonymous clients and is bound at least as widely. The binding
// matters because a local proxy can make remote clients appear local.
func (o *Options) LoginRequired(at Listener) bool {
	return !slices.ContainsFunc(o.Listeners, func(l Listener) bool {
		return o.acceptsAnonymous(l) && (hostport.IsLoopback(at.Host) || !hostport.IsLoopback(l.Host))
	})
}

// RegistryLoginRequired is LoginRequired for the schema registry. On a gRPC listener that authenticates its clients,
// the registry does so too, because that port may be reachable from more networks than the open ones.
func (o *Options) RegistryLoginRequired(at Listener) bool {
	return o.LoginRequired(at) || at.Protocol == GRPC && !o.acceptsAnonymous(at)
}

// KnowsHost validates the Host header, to block sites that point their own name at this node (DNS rebinding).
func (o *Options) KnowsHost(header string) bool {
	host := strings.TrimSuffix((&url.URL{Host: header}).Hostname(), ".")
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	known := append(split(o.HTTP.APIHosts), "localhost", o.RocketMQ.Host)
	for _, l := range o.Listeners {
		known = append(known, l.Host, l.AdvertisedHost)
	}
	return host != "" && slices.ContainsFunc(known, func(name string) bool { return strings.EqualFold(name, host) })
}

// KnowsRegistryHost is KnowsHost for the schema registry. Applications reach it under service names, which are accepted
// if no public domain can have them.
func (o *Options) KnowsRegistryHost(header string) bool {
	host := strings.ToLower(strings.TrimSuffix((&url.URL{Host: header}).Hostname(), "."))
	dot := strings.LastIndexByte(host, '.')
	return dot < 0 || slices.Contains([]string{".local", ".localhost", ".internal", ".svc"}, host[dot:]) ||
		o.KnowsHost(header)
}

// AcceptsPasswords is false if a password would be weaker than the authentication of every other listener, unless the
// operator has opened the API.
func (o *Options) AcceptsPasswords() bool {
	return o.HTTP.APIAccess == AccessLogin || o.HTTP.APIAccess == AccessOpen ||
		slices.ContainsFunc(o.Listeners, func(l Listener) bool {
			byPassword := l.SASL && o.LoginsOf(l).Mechanisms != sasl.OAuthBearer &&
				(!l.TLS || o.TLSOf(l).ClientAuth != ClientAuthRequired)
			return o.acceptsAnonymous(l) || byPassword || l.ForRocketMQ() && o.Security.Signatures.Required
		})
}
