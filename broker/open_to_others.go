package broker

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/protocol/wire"
)

// unprotectedListeners returns the listeners on which remote clients have full access without authentication.
func (o *Options) openToOthers() (names []string) {
	if o.Permissions.On && !slices.Contains(authorizer.ParsePrincipals(o.Permissions.SuperUsers), wire.Anonymous) {
		return nil
	}
	for _, l := range o.Listeners {
		if o.takesAnonymous(l) && !isThisMachine(l.Host) {
			names = append(names, l.Name)
		}
	}
	return names
}

// acceptsAnonymous reports whether a listener lets unauthenticated clients read and write.
func (o *Options) takesAnonymous(l Listener) bool {
	known := l.SASL || l.TLS && o.tlsOf(l).ClientAuth == ownCertificate
	switch l.Protocol {
	case RocketMQ, NameServer, GRPC:
		known = o.Signatures.Required || o.RocketMQTLS.Mode == enforcing && o.RocketMQTLS.ClientAuth == ownCertificate && o.RocketMQTLS.CheckClients
	case HTTP:
		return !known && o.APIAccess == accessOpen
	case Controller:
		return false
	}
	return !known
}

// isLoopback reports whether a socket bound to host is reachable only from this machine.
func isThisMachine(host string) bool {
	address, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && address.Unmap().IsLoopback()
}

// warnIfOpen logs a warning at startup if there are unprotected listeners.
func (b *Broker) warnIfOpen() {
	if names := b.opts.openToOthers(); len(names) > 0 {
		b.log.Warn("remote clients have full access without authentication; to secure the cluster, start with duolog user add (docs/security.md#close-an-open-cluster)",
			"listeners", strings.Join(names, ","))
	}
}
