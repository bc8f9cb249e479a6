package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// boundListener is a listener with a bound socket.
type boundListener struct {
	Listener
	socket net.Listener

	// Set for a per-shard RocketMQ port; see shard_listeners.go.
	shard     image.ShardID
	base      int            // index of the parent listener in b.listeners
	displaced bool           // its preferred port is in use
	wire      *wire.Listener // nil for HTTP
	tls       *clientTLS     // nil: TLS is not available

	// Set for an explicitly configured RocketMQ port; see vip_ports.go.
	sockets *wire.Sockets // the same object as socket
	vip     *vip          // nil: no bind attempted yet; guarded by Broker.mu
}

// Address describes a running listener: its bound and its advertised address.
type Address struct {
	Name              string
	Protocol          Protocol
	TLS, SASL         bool   // see Listener
	Bound, Advertised string // host:port
}

// bindListeners binds every address, so that a port conflict is detected before anything is written. Connections wait
// in the kernel's backlog until openListeners.
func (b *Broker) bindListeners() error {
	for _, l := range b.opts.Listeners {
		secured, err := b.opts.secureClients(l)
		if err != nil {
			return err
		}
		socket, err := b.bind(l)
		if errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("listener %s: %s is in use by another program; set another port in listeners", l.Name,
				net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
		}
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
		if l.TLS && l.Protocol == Controller {
			socket = b.tls.Listener(socket)
		}
		d := newBoundListener(l, socket)
		d.tls = secured
		b.listeners = append(b.listeners, d)
	}
	ports := b.ports()
	for _, d := range b.listeners {
		if d.Protocol == HTTP {
			continue
		}
		var err error
		if d.wire, err = wire.NewListener(d.socket, b.wireOptions(d, ports)); err != nil {
			return err
		}
		d.limit(b.now())
	}
	return nil
}

// bind binds a listener's address.
func (b *Broker) bind(l Listener) (net.Listener, error) {
	if !l.Implicit {
		return b.listen(l.Host, l.Port)
	}
	address := net.JoinHostPort(l.Host, strconv.Itoa(l.Port))
	socket, err := b.opts.Network.Listen(address)
	if !errors.Is(err, syscall.EADDRINUSE) {
		return socket, err
	}
	if socket, err = b.opts.Network.Listen(net.JoinHostPort(l.Host, "0")); err == nil {
		b.log.Warn("port of default listener is in use; bound a free port instead. To choose the port, add the "+
			"listener to listeners",
			"listener", l.Name, "port", l.Port, "instead", portOf(socket))
	}
	return socket, err
}

func newBoundListener(l Listener, socket net.Listener) *boundListener {
	d := &boundListener{Listener: l, socket: socket}
	if l.Protocol == RocketMQ && l.Port != 0 {
		d.sockets = wire.NewSockets(socket)
		d.socket = d.sockets
	}
	return d
}

// ports maps each protocol to its port, for the error message to clients that connect to the wrong port.
func (b *Broker) ports() map[wire.Protocol]int {
	ports := map[wire.Protocol]int{}
	for _, d := range b.listeners {
		if d.Protocol == Controller {
			continue
		}
		speaks := map[Protocol]wire.Protocol{Kafka: wire.Kafka, RocketMQ: wire.RocketMQ, NameServer: wire.RocketMQ,
			GRPC: wire.GRPC, HTTP: wire.HTTP}[d.Protocol]
		if _, known := ports[speaks]; !known {
			ports[speaks] = d.port()
		}
	}
	return ports
}

func (b *Broker) wireOptions(d *boundListener, ports map[wire.Protocol]int) wire.Options {
	o := wire.Options{
		Name: d.Name, Ports: ports, Logger: b.log, Metrics: b.metrics, TLS: d.tls.wire(), TLSAdvice: b.tlsAdvice(d),
		RequireAuth: d.SASL,
	}
	switch d.Protocol {
	case Kafka:
		o.Protocol, o.IdleTimeout, o.MaxFrameBytes = wire.Kafka, infiniteIfNegative(b.opts.KafkaIdle),
			b.opts.RequestBytes
	case RocketMQ, NameServer:
		o.IdleTimeout = infiniteIfNegative(b.opts.RocketMQIdle)
		o = remoting.ListenerOptions(o)
		o.MaxFrameBytes = max(o.MaxFrameBytes, b.opts.MaxMessageBytes+messageOverhead)
	case GRPC:
		o.Protocol, o.IdleTimeout = wire.GRPC, infiniteIfNegative(b.opts.RocketMQIdle)
	case Controller:
		o.Protocol = wire.Nodes
		memoryBudget(b.opts.MemoryBytes).peers(&o)
		return o
	}
	o.Delay = b.delay
	memoryBudget(b.opts.MemoryBytes).wire(&o, b.opts.maxMessageCapacity())
	return o
}

// delay returns how long the connection rate quota of an address delays a new connection.
func (b *Broker) delay(from netip.Addr) time.Duration {
	if meta := b.metadata.Load(); meta != nil {
		return b.quotas.Connect(meta.Image(), from)
	}
	return 0
}

// tlsAdvice returns the advice for clients that use TLS on a plaintext listener.
func (b *Broker) tlsAdvice(d *boundListener) string {
	switch d.Protocol {
	case Controller:
		return ""
	case RocketMQ, NameServer, GRPC:
		return "set tls.server.mode=permissive to accept TLS clients"
	}
	for _, other := range b.listeners {
		if other.Protocol == d.Protocol && other.TLS {
			return fmt.Sprintf("use listener %s on port %d for TLS", other.Name, other.port())
		}
	}
	return "this node has no TLS listener: set security.protocol=PLAINTEXT on the client, or add a listener " +
		"(listeners=SSL://…)"
}

// listener returns the first listener for a protocol, or nil.
func (b *Broker) listener(p Protocol) *boundListener {
	for _, d := range b.listeners {
		if d.Protocol == p {
			return d
		}
	}
	return nil
}

// port is the bound port.
func (d *boundListener) port() int { return portOf(d.socket) }

func portOf(socket net.Listener) int {
	if tcp, ok := socket.Addr().(*net.TCPAddr); ok {
		return tcp.Port
	}
	return 0
}

// advertised returns the host and port advertised to the clients of a listener that is bound to the given port.
func (o *Options) advertised(l Listener, bound int) (host string, port int) {
	host, port = l.AdvertisedHost, l.AdvertisedPort
	if host == "" && l.forRocketMQ() {
		host = o.RocketMQHost
	}
	if host == "" {
		host = l.Host
	}
	if isWildcard(host) {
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

// addresses returns the advertised addresses under options o, in listener order.
func (b *Broker) addresses(o *Options) []image.Listener {
	var all []image.Listener
	for i, d := range b.listeners {
		host, port := o.advertised(o.Listeners[i], d.port())
		all = append(all, image.Listener{Name: d.Name, Protocol: string(d.Protocol), Host: host, Port: port})
	}
	return all
}

// registered returns the addresses that the node registers under options o: its listeners and its per-shard ports.
func (b *Broker) registered(o *Options) []image.Listener {
	all := b.addresses(o)
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, d := range b.shardListeners {
		l := o.Listeners[d.base]
		if d.displaced {
			l.AdvertisedPort = 0
		} else if l.AdvertisedPort != 0 {
			l.AdvertisedPort += int(d.shard)
		}
		host, port := o.advertised(l, d.port())
		all = append(all, image.Listener{Name: d.Name, Protocol: string(d.Protocol), Host: host, Port: port})
	}
	return b.addVIP(all)
}

// Addresses returns the listeners in configuration order.
func (b *Broker) Addresses() []Address {
	var all []Address
	for i, d := range b.listeners {
		host, port := b.now().advertised(b.now().Listeners[i], d.port())
		all = append(all, Address{
			Name: d.Name, Protocol: d.Protocol, TLS: d.TLS, SASL: d.SASL, Bound: d.socket.Addr().String(),
			Advertised: net.JoinHostPort(host, strconv.Itoa(port)),
		})
	}
	return all
}

// openListeners starts accepting connections.
func (b *Broker) openListeners() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.accepting = true
	b.publishPorts()
	for _, d := range slices.Concat(b.listeners, b.shardListeners) {
		if d.wire != nil && d.Protocol != Controller {
			b.serve(d)
		}
	}
}

func (b *Broker) serve(d *boundListener) {
	handle := b.fronts.remoting
	switch d.Protocol {
	case Kafka:
		handle = b.fronts.kafkaOrTools
	case GRPC:
		handle = b.fronts.grpc.Serve
	}
	b.running.Go(func() {
		if err := d.wire.Serve(handle); err != nil {
			b.fail(fmt.Errorf("listener %s stopped: %w", d.Name, err))
		}
	})
}

// closeListeners lets in-flight requests complete until ctx is done, then closes the connections.
func (b *Broker) closeListeners(ctx context.Context) {
	b.mu.Lock()
	b.accepting = false
	listeners := slices.Concat(b.listeners, b.shardListeners)
	b.mu.Unlock()
	var closing sync.WaitGroup
	for _, d := range listeners {
		switch {
		case d.Protocol == Controller && b.peers != nil: // stays open until the logs are closed
		case d.wire != nil:
			closing.Go(func() {
				if err := d.wire.Close(ctx); err != nil {
					b.log.Warn("drain timed out; connections closed", "listener", d.Name, "err", err)
				}
			})
		case b.http == nil || d.Protocol != HTTP:
			_ = d.socket.Close() // bound but never served
		}
	}
	closing.Wait()
}
