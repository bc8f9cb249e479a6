package config

import (
	"cmp"
	"context"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/hostport"
)

// Advertised returns the host and port advertised to the clients of a listener that is bound to the given port.
func (o *Options) Advertised(l Listener, bound int) (host string, port int) {
	host, port = l.AdvertisedHost, l.AdvertisedPort
	if host == "" && l.ForRocketMQ() {
		host = o.RocketMQ.Host
	}
	if host == "" {
		host = l.Host
	}
	if hostport.IsWildcard(host) {
		host = ownAddress()
	}
	if port == 0 {
		port = bound
	}
	return host, port
}

// ownAddress returns this machine's first routable address, for wildcard listeners without an entry in
// advertised.listeners.
func ownAddress() string {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return "127.0.0.1"
	}
	return bestAddress(addresses)
}

// bestAddress returns the first routable IPv4 address, or else the first IPv6 address. More clients support IPv4.
func bestAddress(all []net.Addr) string {
	best := ""
	for _, a := range all {
		ip, ok := a.(*net.IPNet)
		if !ok || !ip.IP.IsGlobalUnicast() {
			continue
		}
		if ip.IP.To4() != nil {
			return ip.IP.String()
		}
		best = cmp.Or(best, ip.IP.String())
	}
	return cmp.Or(best, "127.0.0.1")
}

// IsOwnAddress reports whether an address that resolves to this node cannot resolve to another: it is a local IP
// address, the machine's host name, or a host name from this node's settings.
func (o *Options) IsOwnAddress(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	names := []string{"localhost"}
	if machine, err := os.Hostname(); err == nil {
		names = append(names, machine)
	}
	for _, l := range o.Listeners {
		names = append(names, l.Host, l.AdvertisedHost)
	}
	for _, name := range names {
		name = strings.ToLower(name)
		if name != "" && (host == name || strings.HasPrefix(host, name+".") || strings.HasPrefix(name, host+".")) {
			return true
		}
	}
	ip := net.ParseIP(host)
	own, err := net.InterfaceAddrs()
	return ip != nil && (ip.IsLoopback() || err == nil && slices.ContainsFunc(own, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip)
	}))
}

// LocalURL returns the local address of an HTTP listener bound to port: host:port, prefixed with https:// if the
// listener uses TLS.
func (l Listener) LocalURL(port int) string {
	host, scheme := l.Host, ""
	if hostport.IsWildcard(host) {
		host = "127.0.0.1"
	}
	if l.TLS {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(port))
}

// Network binds a node's listeners and dials other nodes. An address is host:port, and port 0 selects a free port. If
// the port is in use, Listen returns an error that wraps syscall.EADDRINUSE.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// tcp is the system's network.
type tcp struct{}

func (tcp) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

func (tcp) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}
