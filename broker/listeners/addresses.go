package listeners

import (
	"net"
	"strconv"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/kraft/image"
)

// Address describes a running listener: its bound and its advertised address.
type Address struct {
	Name              string
	Protocol          config.Protocol
	TLS, SASL         bool // see Listener
	WebSocket         bool
	RocketMQTLS       bool   // tls.server.mode requires TLS on this listener
	Bound, Advertised string // host:port
}

// Advertised returns the advertised addresses under options o, in listener order.
func (s *Set) Advertised(o *config.Options) []image.Listener {
	var all []image.Listener
	for i, d := range s.listeners {
		host, port := o.Advertised(o.Listeners[i], d.BoundPort())
		all = append(all, image.Listener{Name: d.Name, Protocol: string(d.Protocol), Host: host, Port: port})
	}
	return all
}

// Registered returns the addresses that the node registers under options o: its listeners and its per-shard ports.
func (s *Set) Registered(o *config.Options) []image.Listener {
	all := s.Advertised(o)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.shardListeners {
		l := o.Listeners[d.base]
		if d.displaced {
			l.AdvertisedPort = 0
		} else if l.AdvertisedPort != 0 {
			l.AdvertisedPort += int(d.shard)
		}
		host, port := o.Advertised(l, d.BoundPort())
		all = append(all, image.Listener{Name: d.Name, Protocol: string(d.Protocol), Host: host, Port: port})
	}
	return s.addVIP(all)
}

// Addresses returns the listeners in configuration order.
func (s *Set) Addresses() []Address {
	var all []Address
	for i, d := range s.listeners {
		host, port := s.now().Advertised(s.now().Listeners[i], d.BoundPort())
		all = append(all, Address{
			Name: d.Name, Protocol: d.Protocol, TLS: d.TLS, SASL: d.SASL, Bound: d.socket.Addr().String(),
			Advertised: net.JoinHostPort(host, strconv.Itoa(port)), WebSocket: d.WebSocket,
			RocketMQTLS: d.ForRocketMQ() && s.opts.Security.RocketMQTLS.Mode == config.TLSEnforcing,
		})
	}
	return all
}

// PeerAddress returns the address at which other nodes reach this one.
func (s *Set) PeerAddress() string {
	d := s.First(config.Controller)
	host, port := s.opts.Advertised(d.Listener, d.BoundPort())
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// BoundPorts returns the ports of the configured listeners, in their order.
func (s *Set) BoundPorts() []int {
	var ports []int
	for _, d := range s.listeners {
		ports = append(ports, d.BoundPort())
	}
	return ports
}
