package route

import (
	"net"
	"net/netip"
	"strconv"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
)

// An offset message id consists of a store host and a position. Every shard numbers its positions from the start, so
// the host must identify the shard. It is one of the shard's RocketMQ ports, to which RocketMQ's tools connect. If no
// such port has a known IP address, it is a placeholder, which only duolog's tools can resolve.

// ShardHost returns the store host of a shard's messages, for a client that is connected to the given endpoint.
func (r *Router) ShardHost(img *image.Image, endpoint Endpoint, s *image.Shard) netip.AddrPort {
	if last := r.host.Load(); last != nil && last.img == img && last.endpoint == endpoint && last.shard == s.ID {
		return last.host
	}
	host := r.findShardHost(img, endpoint, s)
	r.host.Store(&knownHost{img, endpoint, s.ID, host})
	return host
}

// BrokerHost is ShardHost for the shard that serves a request; see Shard.
func (r *Router) BrokerHost(img *image.Image, endpoint Endpoint, broker string) netip.AddrPort {
	s, err := r.Shard(img, endpoint, broker)
	if err != nil {
		return netip.AddrPort{} // identifies no shard
	}
	return r.ShardHost(img, endpoint, s)
}

// knownHost caches the last result of ShardHost, which is called for every request and rarely changes.
type knownHost struct {
	img      *image.Image
	endpoint Endpoint
	shard    image.ShardID
	host     netip.AddrPort
}

func (r *Router) findShardHost(img *image.Image, endpoint Endpoint, s *image.Shard) netip.AddrPort {
	identifies := func(host netip.AddrPort) bool {
		id, ok := shardOfPort(img, host)
		return ok && id == s.ID
	}
	if own, ok := img.Node(r.ID()); ok {
		if l, ok := shardPort(own, endpoint, s.ID); ok {
			ip, literal := listenerIP(l)
			if !literal {
				ip = endpoint.Local.Addr().WithZone("") // the client has reached this node there
			}
			// A RocketMQ client needs an address that it can connect to, even if another node has the same port.
			host := netip.AddrPortFrom(ip, uint16(l.Port))
			if ip.IsValid() && (endpoint.Shard == s.ID || identifies(host)) {
				return host
			}
		}
	}
	for node := range nodesFor(img, s) {
		if l, ok := shardPort(node, endpoint, s.ID); ok && !node.Fenced {
			if ip, literal := listenerIP(l); literal && identifies(netip.AddrPortFrom(ip, uint16(l.Port))) {
				return netip.AddrPortFrom(ip, uint16(l.Port))
			}
		}
	}
	if endpoint.Shard == s.ID && identifies(endpoint.Local) { // the port of the node that forwarded the request
		return endpoint.Local
	}
	return placeholderHost(s.ID)
}

// shardPort returns a node's RocketMQ listener for a shard that corresponds to a client's listener.
func shardPort(node *image.Node, endpoint Endpoint, shard image.ShardID) (image.Listener, bool) {
	l, ok := matchingListener(node, image.BaseListener(endpoint.Listener), ProtocolRemoting)
	if ok {
		l, ok = node.Listener(image.ShardListener(image.BaseListener(l.Name), shard))
	}
	if vip, moved := node.Listener(image.VIPListener(l.Name)); ok && moved && endpoint.VIP {
		l = vip
	}
	return l, ok
}

// listenerIP returns the address that a listener advertises, or false if it advertises a name or a wildcard.
func listenerIP(l image.Listener) (netip.Addr, bool) {
	ip, err := netip.ParseAddr(l.Host)
	return ip.Unmap().WithZone(""), err == nil && !ip.IsUnspecified()
}

// placeholderHost returns port 0 of an address in 0.0.0.0/8 that encodes a shard. A connection to it fails at once.
func placeholderHost(shard image.ShardID) netip.AddrPort {
	n := uint32(shard) + 1
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{0, byte(n >> 16), byte(n >> 8), byte(n)}), 0)
}

func shardOfPlaceholder(host netip.AddrPort) (image.ShardID, bool) {
	if !host.Addr().Is4() || host.Addr().IsUnspecified() || host.Port() != 0 {
		return image.NoShard, false
	}
	b := host.Addr().As4()
	return image.ShardID(int32(b[1])<<16|int32(b[2])<<8|int32(b[3])) - 1, b[0] == 0
}

// shardOfPort returns the shard whose RocketMQ port is at host. The IP addresses of listeners that advertise a name are
// unknown, so these match by port alone, and only if they agree on the shard.
func shardOfPort(img *image.Image, host netip.AddrPort) (image.ShardID, bool) {
	var exact, named agreement
	for node := range img.Nodes() {
		for _, l := range node.Listeners {
			if l.Protocol != ProtocolRemoting || l.Port != int(host.Port()) {
				continue
			}
			if ip, literal := listenerIP(l); !literal {
				named.add(image.ListenerShard(l.Name))
			} else if ip == host.Addr().Unmap() {
				exact.add(image.ListenerShard(l.Name))
			}
		}
	}
	if exact.found {
		return exact.shard, !exact.conflict
	}
	return named.shard, named.found && !named.conflict
}

// agreement collects the shards of several listeners.
type agreement struct {
	shard           image.ShardID
	found, conflict bool
}

func (a *agreement) add(shard image.ShardID) {
	a.conflict = a.conflict || a.found && a.shard != shard
	a.shard, a.found = shard, true
}

// ShardOfID returns the shard and the position that an offset message id names. It fails rather than guess, because
// another shard may have a different message at the same position.
func ShardOfID(img *image.Image, id string) (*image.Shard, message.Position, error) {
	host, position, err := rocketfmt.ParseOffsetMessageID(id)
	if err != nil {
		return nil, 0, err
	}
	shardID, ok := shardOfPlaceholder(host)
	if !ok && hadOneShard(img) {
		shardID, ok = 0, true // whatever the host, which may be an earlier address of the node
	}
	if !ok {
		shardID, ok = shardOfPort(img, host)
	}
	if !ok {
		address := net.JoinHostPort(host.Addr().String(), strconv.Itoa(int(host.Port())))
		return nil, 0, fault.New(fault.Internal, "the id contains the address %s, which does not identify a broker of "+
			"this cluster; look the message up by its key, or by partition and offset", address)
	}
	s, ok := img.Shard(shardID)
	if !ok {
		return nil, 0, fault.New(fault.Internal, "the broker that stored the message no longer exists; look the "+
			"message up by its key, or by partition and offset")
	}
	return s, message.Position(position), nil
}

// hadOneShard reports whether shard 0 is the only shard that the cluster has ever had.
func hadOneShard(img *image.Image) bool {
	for s := range img.Shards() {
		if s.ID != 0 {
			return false
		}
	}
	return !img.Retired(1)
}
