package route

import (
	"iter"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// Advertised addresses. Each client receives the addresses that correspond to the listener it connected to.

// Protocols of listeners, as nodes register them.
const (
	ProtocolRemoting   = "ROCKETMQ"
	protocolNameServer = "NAMESRV"
	protocolKafka      = "PLAINTEXT"
	protocolGRPC       = "GRPC"
)

// BrokerAddress returns the address of a shard's leader; followers do not serve
// clients. If the leader has no RocketMQ listener, a node that has one is advertised instead and forwards requests to
// the leader. The same applies while a fenced leader is being replaced: a client that received a route without the
// broker would drop its queues until the next refresh.
//
// gRPC clients are given only this node, which forwards requests for shards led by other nodes.
func (r *Router) BrokerAddress(img *image.Image, endpoint Endpoint, s *image.Shard) (string, bool) {
	leader, known := img.Node(LeaderOf(s))
	available := known && (!leader.Fenced || canElect(img, s))
	if r.ClientProtocol(img, endpoint) == protocolGRPC {
		broker, ok := r.BrokerAt(img, endpoint, s, r.ID())
		return broker, ok && available
	}
	broker, ok := r.BrokerAt(img, endpoint, s, LeaderOf(s))
	if ok || !available || !leader.Fenced && speaksRemoting(leader) {
		return broker, ok
	}
	for node := range nodesFor(img, s) {
		if broker, ok = r.BrokerAt(img, endpoint, s, node.ID); ok {
			break
		}
	}
	return broker, ok
}

// canElect reports whether most of a shard's replicas are on unfenced nodes.
func canElect(img *image.Image, s *image.Shard) bool {
	live := 0
	for _, r := range s.Replicas {
		if node, ok := img.Node(r.Node); ok && !node.Fenced {
			live++
		}
	}
	return live > len(s.Replicas)/2
}

// nodesFor returns the nodes that can forward requests for a shard whose leader clients cannot reach. Nodes with a
// replica come first, because one of them may become the next leader.
func nodesFor(img *image.Image, s *image.Shard) iter.Seq[*image.Node] {
	return func(yield func(*image.Node) bool) {
		for _, r := range s.Replicas {
			if node, ok := img.Node(r.Node); ok && !yield(node) {
				return
			}
		}
		for node := range img.Nodes() {
			if _, ok := s.ReplicaOn(node.ID); !ok && !yield(node) {
				return
			}
		}
	}
}

// BrokerAt returns the address of a shard on a node.
func (r *Router) BrokerAt(img *image.Image, endpoint Endpoint, s *image.Shard, node image.NodeID) (string, bool) {
	endpoint.Listener = image.BaseListener(endpoint.Listener)
	return r.Address(img, endpoint, node, s.ID)
}

func speaksRemoting(node *image.Node) bool {
	return slices.ContainsFunc(node.Listeners, func(l image.Listener) bool { return l.Protocol == ProtocolRemoting })
}

// NeedsProxy reports whether no node with a replica of the shard has a RocketMQ listener. Clients then reach the shard
// through other nodes, which open a port for it and forward requests.
func NeedsProxy(img *image.Image, s *image.Shard) bool {
	return !slices.ContainsFunc(s.Replicas, func(r image.Replica) bool {
		node, ok := img.Node(r.Node)
		return !ok || speaksRemoting(node)
	})
}

// Address returns the address of a node's remoting port for a shard, as seen by a client connected to the given
// endpoint.
func (r *Router) Address(img *image.Image, endpoint Endpoint, id image.NodeID, shard image.ShardID) (string, bool) {
	node, ok := img.Node(id)
	if !ok || node.Fenced && id != r.ID() {
		return "", false
	}
	l, ok := matchingListener(node, endpoint.Listener, r.ClientProtocol(img, endpoint))
	if !ok {
		return "", false
	}
	if own, ok := node.Listener(image.ShardListener(l.Name, shard)); ok {
		l = own
	}
	if own, ok := node.Listener(image.VIPListener(l.Name)); ok && endpoint.VIP {
		l = own
	}
	return r.reachable(l, id, endpoint)
}

// ClientProtocol returns the protocol of the listeners that a client can use. duolog's tools may connect through a
// Kafka listener, and then use only Kafka listeners.
func (r *Router) ClientProtocol(img *image.Image, endpoint Endpoint) string {
	if own, ok := img.Node(r.ID()); ok {
		if l, _ := own.Listener(endpoint.Listener); l.Protocol == protocolKafka || l.Protocol == protocolGRPC {
			return l.Protocol
		}
	}
	return ProtocolRemoting
}

// IsGRPC reports whether a listener of any node serves gRPC clients.
func (r *Router) IsGRPC(listener string) bool {
	for node := range r.Image().Nodes() {
		if l, ok := node.Listener(listener); ok {
			return l.Protocol == protocolGRPC
		}
	}
	return false
}

// reachable returns the address of a node's listener that a client connected to the given endpoint can dial.
func (r *Router) reachable(l image.Listener, id image.NodeID, endpoint Endpoint) (string, bool) {
	host := l.Host
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		if id != r.ID() || !endpoint.Local.IsValid() {
			return "", false
		}
		host = endpoint.Local.Addr().WithZone("").String() // the client has already reached this address
	}
	return net.JoinHostPort(host, strconv.Itoa(l.Port)), true
}

// KafkaAddress returns this node's Kafka address for a client connected to the given endpoint.
func (r *Router) KafkaAddress(img *image.Image, endpoint Endpoint) (string, bool) {
	node, ok := img.Node(r.ID())
	if !ok {
		return "", false
	}
	l, ok := matchingListener(node, endpoint.Listener, protocolKafka)
	if !ok {
		return "", false
	}
	return r.reachable(l, node.ID, endpoint)
}

// NameServers returns the name server addresses for clients that discover them over HTTP. local is the address on which
// the client reached this node.
func (r *Router) NameServers(local netip.Addr) []string {
	var list []string
	for node := range r.Image().Nodes() {
		l, ok := nameServerOf(node)
		if !ok || node.Fenced && node.ID != r.ID() {
			continue
		}
		if address, ok := r.reachable(l, node.ID, Endpoint{Local: netip.AddrPortFrom(local.Unmap(), 0)}); ok {
			list = append(list, address)
		}
	}
	return list
}

// nameServerOf returns a node's listener for name server requests: a NAMESRV listener or, failing that, a broker
// listener, which serves the same requests.
func nameServerOf(node *image.Node) (found image.Listener, ok bool) {
	for _, l := range node.Listeners {
		if l.Protocol == protocolNameServer {
			return l, true
		}
		if l.Protocol == ProtocolRemoting && !ok {
			found, ok = l, true
		}
	}
	return found, ok
}

// matchingListener finds the node's listener of a protocol that corresponds to the client's listener. In order of
// preference: the same listener; one whose name differs only in the protocol, as in NAMESRV_HOST and ROCKETMQ_HOST; one
// with the same advertised host; any.
func matchingListener(node *image.Node, name, protocol string) (image.Listener, bool) {
	came, _ := node.Listener(name)
	if came.Protocol == protocol {
		return came, true
	}
	named := strings.NewReplacer(protocolNameServer, protocol, ProtocolRemoting, protocol).Replace(name)
	if l, ok := node.Listener(named); ok && l.Protocol == protocol {
		return l, true
	}
	var found image.Listener
	for _, l := range node.Listeners {
		if l.Protocol != protocol {
			continue
		}
		if l.Host == came.Host {
			return l, true
		}
		if found.Name == "" {
			found = l
		}
	}
	return found, found.Name != ""
}

// StoreHost returns the address at which a client reaches this node, for messages that are not stored. A stored message
// has the host of its shard; see ShardHost.
func (r *Router) StoreHost(img *image.Image, endpoint Endpoint) netip.AddrPort {
	address, ok := r.Address(img, endpoint, r.ID(), 0)
	if ok {
		if host, err := netip.ParseAddrPort(address); err == nil {
			return host
		}
	}
	_, portText, _ := net.SplitHostPort(address)
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return endpoint.Local
	}
	// the advertised host is a name: use the IP that the client reached
	return netip.AddrPortFrom(endpoint.Local.Addr(), uint16(port))
}

// Serving lists the unfenced nodes that serve RocketMQ clients.
func (r *Router) Serving() []image.NodeID {
	var nodes []image.NodeID
	for node := range r.Image().Nodes() {
		if _, serves := nameServerOf(node); serves && !node.Fenced {
			nodes = append(nodes, node.ID)
		}
	}
	return nodes
}
