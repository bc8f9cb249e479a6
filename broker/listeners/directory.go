package listeners

import (
	"net"
	"slices"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/protocol/wire"
)

// clientProtocols maps the types of client listeners to the protocol that they serve.
var clientProtocols = map[config.Protocol]wire.Protocol{
	config.Kafka: wire.Kafka, config.RocketMQ: wire.RocketMQ, config.NameServer: wire.RocketMQ,
	config.GRPC: wire.GRPC, config.HTTP: wire.HTTP, config.MQTT: wire.MQTT,
}

// Directory lists the client listeners for a tool that has connected to d. A listener that advertises the same host as
// d is probably reachable from the same network, so it comes first.
func (s *Set) Directory(d *Listener) wire.Directory {
	all := s.Addresses()
	own := slices.Index(s.listeners, d)
	if own < 0 {
		own = d.base // a per-shard port
	}
	ownHost, _, _ := net.SplitHostPort(all[own].Advertised)
	var near, far []wire.Endpoint
	for _, a := range all {
		protocol, ok := clientProtocols[a.Protocol]
		if !ok || a.WebSocket {
			continue
		}
		e := wire.Endpoint{Protocol: protocol, Address: a.Advertised, TLS: a.TLS, SASL: a.SASL}
		if host, _, _ := net.SplitHostPort(a.Advertised); host == ownHost {
			near = append(near, e)
		} else {
			far = append(far, e)
		}
	}
	return wire.Directory{Protocol: clientProtocols[d.Protocol], Listeners: append(near, far...)}
}
