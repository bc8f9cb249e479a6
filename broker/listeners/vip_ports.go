package listeners

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// By default, RocketMQ Java clients up to 4.5.0 connect not to the port in a route but to that port minus two, the "VIP
// channel", on which RocketMQ brokers also listen. A node does the same for each RocketMQ port. If the lower port is
// taken, as with three shards on one node, the node advertises a different port to old clients, whose lower port it
// owns.

// vipBelow is the distance between the advertised port and the port to which old clients connect.
const vipBelow = 2

// vipAttempts is how many free ports are tried in search of a free pair.
const vipAttempts = 16

// vip holds the VIP channel of a RocketMQ port.
type vip struct {
	advertised int                  // the port advertised to old clients; 0: no suitable port
	sockets    map[int]net.Listener // by port
}

// openVIPPorts opens a VIP channel for every RocketMQ port that has none yet. Ephemeral ports get none, and a failure
// does not keep the node from serving. The caller holds mu.
func (s *Set) openVIPPorts() {
	for _, d := range slices.Concat(s.listeners, s.shardListeners) {
		if d.sockets == nil || d.vip != nil {
			continue
		}
		d.vip = s.bindVIP(d)
		at := []any{"listener", d.Name, "port", d.BoundPort()}
		switch d.vip.advertised {
		case d.BoundPort():
		case 0:
			s.log.Warn("no free VIP channel port; RocketMQ Java clients up to 4.5.0 need vipChannelEnabled=false",
				at...)
		default:
			s.portsUnregistered = true
			s.log.Info("VIP channel port is in use; advertising another port to RocketMQ Java clients up to 4.5.0",
				append(at, "advertised_port", d.vip.advertised)...)
		}
	}
}

// bindVIP finds a port whose VIP port is also available. It tries the listener's own port, then the port two above
// (whose VIP port is the listener's own), then any free port.
func (s *Set) bindVIP(d *Listener) *vip {
	for _, advertised := range [...]int{d.BoundPort(), d.BoundPort() + vipBelow} {
		if v := s.bindVIPPair(d, advertised); v != nil {
			return v
		}
	}
	for range vipAttempts {
		any, err := s.opts.Network.Listen(net.JoinHostPort(d.Host, "0"))
		if err != nil {
			break
		}
		advertised := portOf(any)
		_ = any.Close() // never used
		if v := s.bindVIPPair(d, advertised); v != nil {
			return v
		}
	}
	return &vip{}
}

// bindVIPPair binds a port to advertise and its VIP port, except for the listener's own port. It returns nil if either
// is in use.
func (s *Set) bindVIPPair(d *Listener, advertised int) *vip {
	v := &vip{advertised: advertised, sockets: map[int]net.Listener{}}
	for _, port := range [...]int{advertised - vipBelow, advertised} {
		if port == d.BoundPort() {
			continue
		}
		if port < 1 || port > 65535 || s.releasedPorts[port] {
			v.close()
			return nil
		}
		socket, err := s.opts.Network.Listen(net.JoinHostPort(d.Host, strconv.Itoa(port)))
		if err != nil {
			v.close()
			return nil
		}
		v.sockets[port] = socket
	}
	for _, socket := range v.sockets {
		d.sockets.Add(socket)
	}
	return v
}

func (v *vip) close() {
	for _, socket := range v.sockets {
		_ = socket.Close() // connections already accepted stay open
	}
}

// releaseVIPPort closes a VIP channel port because a regular listener needs it. It returns false if the port is not a
// VIP channel port. Old clients are then advertised another port.
func (s *Set) releaseVIPPort(port int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range slices.Concat(s.listeners, s.shardListeners) {
		if d.vip == nil || d.vip.sockets[port] == nil {
			continue
		}
		d.vip.close()
		d.vip, s.portsUnregistered = nil, true
		if s.releasedPorts == nil {
			s.releasedPorts = map[int]bool{}
		}
		s.releasedPorts[port] = true
		s.log.Info("released VIP channel port (RocketMQ Java clients up to 4.5.0) because another listener needs it",
			"listener", d.Name, "port", port)
		return true
	}
	return false
}

// GiveUpPort releases a VIP channel port for another node on this machine. When it returns, a replacement port is
// advertised, if one is available.
func (s *Set) GiveUpPort(ctx context.Context, port int) bool {
	if !s.releaseVIPPort(port) {
		return false
	}
	if err := s.OpenShardPorts(ctx); err != nil {
		s.log.Warn("failed to register VIP channel ports", "err", err)
	}
	return true
}

// portReleaseTimeout is how long a listener waits for a node on this machine to release a VIP channel port.
const portReleaseTimeout = 2 * time.Second

// listen binds a listener's socket. If the port is in use, it requests its release, which succeeds if a node uses it
// only as a VIP channel.
func (s *Set) listen(host string, port int) (net.Listener, error) {
	address := net.JoinHostPort(host, strconv.Itoa(port))
	socket, err := s.opts.Network.Listen(address)
	if !errors.Is(err, syscall.EADDRINUSE) {
		return socket, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), portReleaseTimeout)
	defer cancel()
	if !s.releaseVIPPort(port) && !s.requestPort(ctx, host, port) {
		return nil, err
	}
	again := time.NewTicker(10 * time.Millisecond)
	defer again.Stop()
	for {
		if socket, err = s.opts.Network.Listen(address); !errors.Is(err, syscall.EADDRINUSE) {
			return socket, err
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return nil, err
		}
	}
}

// requestPort requests the release of a local port from the process that listens on it. It returns false if that
// process is not a node, or needs the port.
func (s *Set) requestPort(ctx context.Context, host string, port int) bool {
	if hostport.IsWildcard(host) {
		host = "127.0.0.1"
	}
	c, err := client.DialBy(ctx, s.opts.Network.Dial, net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return false
	}
	defer func() { _ = c.Close() }() // nothing is pending on the connection
	_, err = c.Call(ctx, remoting.NewRequest(remoting.ReleasePort))
	return err == nil
}

// addVIP appends the ports advertised to old clients, where they differ from the listeners' own. The caller holds mu.
func (s *Set) addVIP(all []image.Listener) []image.Listener {
	for _, d := range slices.Concat(s.listeners, s.shardListeners) {
		if d.vip == nil || d.vip.advertised == 0 || d.vip.advertised == d.BoundPort() {
			continue
		}
		name := image.VIPListener(d.Name)
		for _, l := range all {
			if l.Name == d.Name {
				all = append(all, image.Listener{
					Name: name, Protocol: l.Protocol, Host: l.Host, Port: l.Port + d.vip.advertised - d.BoundPort(),
				})
				break
			}
		}
	}
	return all
}

// VIPAddresses returns the bound and advertised addresses for RocketMQ Java clients up to 4.5.0, by listener name.
func (s *Set) VIPAddresses() map[string]Address {
	advertised := map[string]image.Listener{}
	for _, l := range s.Registered(s.now()) {
		advertised[l.Name] = l
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]Address{}
	for _, d := range s.listeners {
		if d.vip == nil || d.vip.advertised == 0 {
			continue
		}
		l, moved := advertised[image.VIPListener(d.Name)]
		if !moved {
			l = advertised[d.Name]
		}
		all[d.Name] = Address{
			Name: d.Name, Protocol: d.Protocol,
			Bound:      net.JoinHostPort(boundHost(d), strconv.Itoa(d.vip.advertised-vipBelow)),
			Advertised: net.JoinHostPort(l.Host, strconv.Itoa(l.Port)),
		}
	}
	return all
}

// boundHost returns the host of a listener's socket address.
func boundHost(d *Listener) string {
	host, _, err := net.SplitHostPort(d.socket.Addr().String())
	if err != nil {
		return d.Host
	}
	return host
}
