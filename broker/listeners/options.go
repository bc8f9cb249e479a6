package listeners

import (
	"fmt"
	"math"
	"net/netip"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/descriptors"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

func (s *Set) wireOptions(d *Listener, ports map[wire.Protocol]int) wire.Options {
	o := wire.Options{
		Name: d.Name, Ports: ports, Logger: s.log, Metrics: s.metrics,
		TLS: d.tls.wire(s.checkUser), TLSAdvice: s.tlsAdvice(d),
		RequireAuth: d.SASL,
	}
	switch d.Protocol {
	case config.Kafka:
		o.Protocol = wire.Kafka
		o.IdleTimeout = IdleTimeout(s.opts.Kafka.Idle)
		o.MaxFrameBytes = s.opts.Kafka.RequestBytes
	case config.RocketMQ, config.NameServer:
		o.IdleTimeout = IdleTimeout(s.opts.RocketMQ.Idle)
		o = remoting.ListenerOptions(o)
		o.MaxFrameBytes = max(o.MaxFrameBytes, s.opts.Topics.MaxMessageBytes+config.MessageOverhead)
	case config.GRPC:
		o.Protocol, o.IdleTimeout = wire.GRPC, IdleTimeout(s.opts.RocketMQ.Idle)
	case config.Registry:
		o.Protocol = wire.HTTP
	case config.MQTT:
		o.Protocol = wire.MQTT
		if d.WebSocket {
			o.Protocol = wire.MQTTWebSocket
		}
	case config.Controller:
		o.Protocol = wire.Nodes
		o.Admit = s.limits.admitEvicting(s.limits.handshakes, d.Name)
		s.opts.LimitPeers(&o)
		return o
	}
	o.Delay, o.Directory = s.delay, func() wire.Directory { return s.Directory(d) }
	o.Admit = s.limits.admitClient
	s.opts.LimitClients(&o)
	return o
}

// delay returns how long the connection rate quota of an address delays a new connection.
func (s *Set) delay(from netip.Addr) time.Duration {
	if meta := s.metadata(); meta != nil {
		return s.quotas.Connect(meta.Image(), from)
	}
	return 0
}

// tlsAdvice returns the advice for clients that use TLS on a plaintext listener.
func (s *Set) tlsAdvice(d *Listener) string {
	switch d.Protocol {
	case config.Controller:
		return ""
	case config.RocketMQ, config.NameServer, config.GRPC:
		return "set tls.server.mode=permissive to accept TLS clients"
	case config.Registry:
		return "use an http:// URL, or add a listener REGISTRY_SSL"
	}
	for _, other := range s.listeners {
		if other.Protocol == d.Protocol && other.TLS && other.WebSocket == d.WebSocket {
			return fmt.Sprintf("use listener %s on port %d for TLS", other.Name, other.BoundPort())
		}
	}
	if d.Protocol == config.MQTT {
		return "turn off TLS in the client, or add a listener MQTT_SSL or MQTT_WSS"
	}
	return "this node has no TLS listener: set security.protocol=PLAINTEXT on the client, or add a listener " +
		"(listeners=SSL://…)"
}

// limit applies the connection limits to a listener. The controller listener has only the total limit, none per IP
// address.
func (d *Listener) limit(o *config.Options) {
	switch {
	case d.Wire == nil:
	case d.Protocol == config.Controller:
		total := o.Connections.Max + descriptors.MaxHandshakes // idle connections must not lock out other nodes
		d.Wire.SetMaxConnections(total, total, nil)
	default:
		own, _ := config.ParseConnectionOverrides(o.Connections.MaxOf) // validated when it was set
		d.Wire.SetMaxConnections(o.Connections.Max, o.Connections.MaxPerIP, own)
	}
}

// IdleTimeout converts an idle setting, which is negative for none, to a timeout.
func IdleTimeout(d time.Duration) time.Duration {
	if d < 0 {
		return math.MaxInt64 / 4 // about 70 years; safe to add to a time
	}
	return d
}
