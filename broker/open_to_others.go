package broker

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/protocol/wire"
)

// openToOthers are the listeners at which clients of other machines may do everything without showing who they are.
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

// takesAnonymous says whether a listener lets clients read and write who don't show who they are.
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

// isThisMachine says whether nobody but this machine reaches what is bound to a host.
func isThisMachine(host string) bool {
	address, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && address.Unmap().IsLoopback()
}

// warnIfOpen says it once at each start, and names the first step.
func (b *Broker) warnIfOpen() {
	if names := b.opts.openToOthers(); len(names) > 0 {
		b.log.Warn("whoever reaches the node may do everything: duolog user add makes a user, the first step to close it (docs/security.md#close-an-open-cluster)",
			"listeners", strings.Join(names, ","))
	}
}
