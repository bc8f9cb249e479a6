package rocketcompat

import (
	"iter"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// Advertised addresses. Each client receives the addresses that correspond to the listener it connected to.

// Protocols of listeners, as nodes register them.
const (
	protocolRemoting   = "ROCKETMQ"
	protocolNameServer = "NAMESRV"
	protocolKafka      = "PLAINTEXT"
	protocolGRPC       = "GRPC"
)

// brokerData presents a shard as a broker. Id 0 is the leader; there are no other ids, because followers do not serve
// clients. If the leader has no RocketMQ listener, a node that has one is advertised instead and forwards requests to
// the leader.
//
// gRPC clients are given only this node, which forwards requests for shards led by other nodes.
func (f *Front) brokerData(img *image.Image, endpoint Endpoint, s *image.Shard) (remoting.BrokerData, bool) {
	if f.clientProtocol(img, endpoint) == protocolGRPC {
		leader, known := img.Node(leaderOf(s))
		broker, ok := f.brokerAt(img, endpoint, s, f.cluster.NodeID())
		return broker, ok && known && !leader.Fenced
	}
	broker, ok := f.brokerAt(img, endpoint, s, leaderOf(s))
	if leader, known := img.Node(leaderOf(s)); ok || !known || leader.Fenced || speaksRemoting(leader) {
		return broker, ok
	}
	for node := range nodesFor(img, s) {
		if broker, ok = f.brokerAt(img, endpoint, s, node.ID); ok {
			break
		}
	}
	return broker, ok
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

func speaksRemoting(node *image.Node) bool {
	return slices.ContainsFunc(node.Listeners, func(l image.Listener) bool { return l.Protocol == protocolRemoting })
}

// NeedsProxy reports whether no node with a replica of the shard has a RocketMQ listener. Clients then reach the shard
// through other nodes, which open a port for it and forward requests.
func NeedsProxy(img *image.Image, s *image.Shard) bool {
	return !slices.ContainsFunc(s.Replicas, func(r image.Replica) bool {
		node, ok := img.Node(r.Node)
		return !ok || speaksRemoting(node)
	})
}

func (f *Front) brokerAt(
	img *image.Image, endpoint Endpoint, s *image.Shard, node image.NodeID,
) (remoting.BrokerData, bool) {
	endpoint.Listener = image.BaseListener(endpoint.Listener)
	address, ok := f.address(img, endpoint, node, s.ID)
	if !ok {
		return remoting.BrokerData{}, false
	}
	return remoting.BrokerData{
		Cluster: f.options().ClusterName, Name: s.Name, Addresses: map[int64]string{0: address},
	}, true
}

// address returns the address of a node's remoting port for a shard, as seen by a client connected to the given
// endpoint.
func (f *Front) address(img *image.Image, endpoint Endpoint, id image.NodeID, shard image.ShardID) (string, bool) {
	node, ok := img.Node(id)
	if !ok || node.Fenced && id != f.cluster.NodeID() {
		return "", false
	}
	l, ok := matchingListener(node, endpoint.Listener, f.clientProtocol(img, endpoint))
	if !ok {
		return "", false
	}
	if own, ok := node.Listener(image.ShardListener(l.Name, shard)); ok {
		l = own
	}
	if own, ok := node.Listener(image.VIPListener(l.Name)); ok && endpoint.VIP {
		l = own
	}
	return f.reachable(l, id, endpoint)
}

// clientProtocol returns the protocol of the listeners that a client can use. duolog's tools may connect through a
// Kafka listener, and then use only Kafka listeners.
func (f *Front) clientProtocol(img *image.Image, endpoint Endpoint) string {
	if own, ok := img.Node(f.cluster.NodeID()); ok {
		if l, _ := own.Listener(endpoint.Listener); l.Protocol == protocolKafka || l.Protocol == protocolGRPC {
			return l.Protocol
		}
	}
	return protocolRemoting
}

// reachable returns the address of a node's listener that a client connected to the given endpoint can dial.
func (f *Front) reachable(l image.Listener, id image.NodeID, endpoint Endpoint) (string, bool) {
	host := l.Host
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		if id != f.cluster.NodeID() || !endpoint.Local.IsValid() {
			return "", false
		}
		host = endpoint.Local.Addr().WithZone("").String() // the client has already reached this address
	}
	return net.JoinHostPort(host, strconv.Itoa(l.Port)), true
}

// kafkaAddress returns this node's Kafka address for a client connected to the given endpoint.
func (f *Front) kafkaAddress(img *image.Image, endpoint Endpoint) (string, bool) {
	node, ok := img.Node(f.cluster.NodeID())
	if !ok {
		return "", false
	}
	l, ok := matchingListener(node, endpoint.Listener, protocolKafka)
	if !ok {
		return "", false
	}
	return f.reachable(l, node.ID, endpoint)
}

// NameServers returns the name server addresses for clients that discover them over HTTP. local is the address on which
// the client reached this node.
func (f *Front) NameServers(local netip.Addr) []string {
	var list []string
	for node := range f.cluster.Image().Nodes() {
		l, ok := nameServerOf(node)
		if !ok || node.Fenced && node.ID != f.cluster.NodeID() {
			continue
		}
		host := l.Host
		if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
			if node.ID != f.cluster.NodeID() || !local.IsValid() {
				continue
			}
			host = local.Unmap().WithZone("").String()
		}
		list = append(list, net.JoinHostPort(host, strconv.Itoa(l.Port)))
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
		if l.Protocol == protocolRemoting && !ok {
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
	named := strings.NewReplacer(protocolNameServer, protocol, protocolRemoting, protocol).Replace(name)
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

// StoreHost is the address that delivered messages carry as their store host; see storeHost.
func (f *Front) StoreHost(endpoint Endpoint) netip.AddrPort {
	return f.storeHost(f.cluster.Image(), endpoint)
}

// storeHost returns the store host to put in messages. Clients connect to it to send messages back, so it is the
// address at which this client reaches this node.
func (f *Front) storeHost(img *image.Image, endpoint Endpoint) netip.AddrPort {
	if last := f.host.Load(); last != nil && last.img == img && last.endpoint == endpoint {
		return last.host
	}
	host := f.findStoreHost(img, endpoint)
	f.host.Store(&knownHost{img, endpoint, host})
	return host
}

// knownHost caches the last result of storeHost, which is called for every request and rarely changes.
type knownHost struct {
	img      *image.Image
	endpoint Endpoint
	host     netip.AddrPort
}

func (f *Front) findStoreHost(img *image.Image, endpoint Endpoint) netip.AddrPort {
	address, ok := f.address(img, endpoint, f.cluster.NodeID(), 0)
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
