package broker

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/protocol/wire"
)

// unprotectedListeners returns the listeners on which remote clients have full access without authentication.
func (o *Options) unprotectedListeners() (names []string) {
	if o.Permissions.On && !slices.Contains(authorizer.ParsePrincipals(o.Permissions.SuperUsers), wire.Anonymous) {
		return nil
	}
	for _, l := range o.Listeners {
		if o.acceptsAnonymous(l) && !isLoopback(l.Host) {
			names = append(names, l.Name)
		}
	}
	return names
}

// acceptsAnonymous reports whether a listener lets unauthenticated clients read and write.
func (o *Options) acceptsAnonymous(l Listener) bool {
	authenticated := l.SASL || l.TLS && o.tlsOf(l).ClientAuth == clientAuthRequired
	switch l.Protocol {
	case RocketMQ, NameServer, GRPC:
		authenticated = o.Signatures.Required || o.RocketMQTLS.Mode == enforcing &&
			o.RocketMQTLS.ClientAuth == clientAuthRequired && o.RocketMQTLS.CheckClients
	case HTTP:
		return !authenticated && o.APIAccess == accessOpen
	case Controller:
		return false
	}
	return !authenticated
}

// isLoopback reports whether a socket bound to host is reachable only from this machine.
func isLoopback(host string) bool {
	address, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && address.Unmap().IsLoopback()
}

// warnIfOpen logs a warning at startup if there are unprotected listeners.
func (b *Broker) warnIfOpen() {
	if names := b.opts.unprotectedListeners(); len(names) > 0 {
		b.log.Warn("remote clients have full access without authentication; to secure the cluster, start with duolog "+
			"user add (docs/security.md#close-an-open-cluster)",
			"listeners", strings.Join(names, ","))
	}
}
