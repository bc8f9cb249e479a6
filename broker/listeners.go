package broker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/descriptors"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
)

// boundListener is a listener with a bound socket.
type boundListener struct {
	config.Listener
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
	Protocol          config.Protocol
	TLS, SASL         bool // see Listener
	WebSocket         bool
	RocketMQTLS       bool   // tls.server.mode requires TLS on this listener
	Bound, Advertised string // host:port
}

// bindListeners binds every address, so that a port conflict is detected before anything is written. Connections wait
// in the kernel's backlog until openListeners.
func (b *Broker) bindListeners() error {
	for _, l := range b.opts.Listeners {
		secured, err := secureClients(&b.opts, l)
		if err != nil {
			return err
		}
		socket, err := b.bind(l)
		if errors.Is(err, syscall.EADDRINUSE) {
			return b.portInUse(l)
		}
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
		if l.TLS && l.Protocol == config.Controller {
			socket = b.tls.Listener(socket)
		}
		d := newBoundListener(l, socket)
		d.tls = secured
		b.listeners = append(b.listeners, d)
	}
	ports := b.ports()
	for _, d := range b.listeners {
		if d.Protocol == config.HTTP {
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
func (b *Broker) bind(l config.Listener) (net.Listener, error) {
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

func newBoundListener(l config.Listener, socket net.Listener) *boundListener {
	d := &boundListener{Listener: l, socket: socket}
	if l.Protocol == config.RocketMQ && l.Port != 0 {
		d.sockets = wire.NewSockets(socket)
		d.socket = d.sockets
	}
	return d
}

// ports maps each protocol to its port, for the error message to clients that connect to the wrong port.
func (b *Broker) ports() map[wire.Protocol]int {
	ports := map[wire.Protocol]int{}
	for _, d := range b.listeners {
		speaks, isClient := clientProtocols[d.Protocol]
		if _, known := ports[speaks]; isClient && !known && !d.WebSocket {
			ports[speaks] = d.port()
		}
	}
	return ports
}

func (b *Broker) wireOptions(d *boundListener, ports map[wire.Protocol]int) wire.Options {
	o := wire.Options{
		Name: d.Name, Ports: ports, Logger: b.log, Metrics: b.metrics,
		TLS: d.tls.wire(b.checkUser), TLSAdvice: b.tlsAdvice(d),
		RequireAuth: d.SASL,
	}
	switch d.Protocol {
	case config.Kafka:
		o.Protocol = wire.Kafka
		o.IdleTimeout = infiniteIfNegative(b.opts.Kafka.Idle)
		o.MaxFrameBytes = b.opts.Kafka.RequestBytes
	case config.RocketMQ, config.NameServer:
		o.IdleTimeout = infiniteIfNegative(b.opts.RocketMQ.Idle)
		o = remoting.ListenerOptions(o)
		o.MaxFrameBytes = max(o.MaxFrameBytes, b.opts.Topics.MaxMessageBytes+config.MessageOverhead)
	case config.GRPC:
		o.Protocol, o.IdleTimeout = wire.GRPC, infiniteIfNegative(b.opts.RocketMQ.Idle)
	case config.Registry:
		o.Protocol = wire.HTTP
	case config.MQTT:
		o.Protocol = wire.MQTT
		if d.WebSocket {
			o.Protocol = wire.MQTTWebSocket
		}
	case config.Controller:
		o.Protocol = wire.Nodes
		o.Admit = b.connections.admitEvicting(b.connections.handshakes, d.Name)
		b.opts.LimitPeers(&o)
		return o
	}
	o.Delay, o.Directory = b.delay, func() wire.Directory { return b.directory(d) }
	o.Admit = b.connections.admitClient
	b.opts.LimitClients(&o)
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
	case config.Controller:
		return ""
	case config.RocketMQ, config.NameServer, config.GRPC:
		return "set tls.server.mode=permissive to accept TLS clients"
	case config.Registry:
		return "use an http:// URL, or add a listener REGISTRY_SSL"
	}
	for _, other := range b.listeners {
		if other.Protocol == d.Protocol && other.TLS && other.WebSocket == d.WebSocket {
			return fmt.Sprintf("use listener %s on port %d for TLS", other.Name, other.port())
		}
	}
	if d.Protocol == config.MQTT {
		return "turn off TLS in the client, or add a listener MQTT_SSL or MQTT_WSS"
	}
	return "this node has no TLS listener: set security.protocol=PLAINTEXT on the client, or add a listener " +
		"(listeners=SSL://…)"
}

// listener returns the first listener for a protocol, or nil.
func (b *Broker) listener(p config.Protocol) *boundListener {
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

// addresses returns the advertised addresses under options o, in listener order.
func (b *Broker) addresses(o *config.Options) []image.Listener {
	var all []image.Listener
	for i, d := range b.listeners {
		host, port := o.Advertised(o.Listeners[i], d.port())
		all = append(all, image.Listener{Name: d.Name, Protocol: string(d.Protocol), Host: host, Port: port})
	}
	return all
}

// registered returns the addresses that the node registers under options o: its listeners and its per-shard ports.
func (b *Broker) registered(o *config.Options) []image.Listener {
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
		host, port := o.Advertised(l, d.port())
		all = append(all, image.Listener{Name: d.Name, Protocol: string(d.Protocol), Host: host, Port: port})
	}
	return b.addVIP(all)
}

// Addresses returns the listeners in configuration order.
func (b *Broker) Addresses() []Address {
	var all []Address
	for i, d := range b.listeners {
		host, port := b.now().Advertised(b.now().Listeners[i], d.port())
		all = append(all, Address{
			Name: d.Name, Protocol: d.Protocol, TLS: d.TLS, SASL: d.SASL, Bound: d.socket.Addr().String(),
			Advertised: net.JoinHostPort(host, strconv.Itoa(port)), WebSocket: d.WebSocket,
			RocketMQTLS: d.ForRocketMQ() && b.opts.Security.RocketMQTLS.Mode == config.TLSEnforcing,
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
		if d.wire != nil && d.Protocol != config.Controller {
			b.serve(d)
		}
	}
}

func (b *Broker) serve(d *boundListener) {
	handle := b.fronts.remoting.Serve
	switch d.Protocol {
	case config.Kafka:
		handle = b.kafkaOrTools
	case config.GRPC:
		handle = func(c *wire.Conn) error { return b.grpcOrRegistry(c, &d.Listener) }
	case config.Registry:
		handle = func(c *wire.Conn) error { return b.serveRegistry(c, &d.Listener) }
	case config.MQTT:
		handle = b.fronts.mqtt.Serve
		if d.WebSocket {
			handle = b.fronts.mqtt.ServeWebSocket
		}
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
		case d.Protocol == config.Controller && b.peers != nil: // stays open until the logs are closed
		case d.wire != nil:
			closing.Go(func() {
				if err := d.wire.Close(ctx); err != nil {
					b.log.Warn("drain timed out; connections closed", "listener", d.Name, "err", err)
				}
			})
		case b.http == nil || d.Protocol != config.HTTP:
			_ = d.socket.Close() // bound but never served
		}
	}
	closing.Wait()
}

// warnIfOpen logs a warning at startup if there are unprotected listeners.
func (b *Broker) warnIfOpen() {
	if names := b.opts.UnprotectedListeners(); len(names) > 0 {
		b.log.Warn("remote clients have full access without authentication; to secure the cluster, start with duolog "+
			"user add (docs/security.md#close-an-open-cluster)",
			"listeners", strings.Join(names, ","))
	}
}

// limit applies the connection limits to a listener. The controller listener has only the total limit, none per IP
// address.
func (d *boundListener) limit(o *config.Options) {
	switch {
	case d.wire == nil:
	case d.Protocol == config.Controller:
		total := o.Connections.Max + descriptors.MaxHandshakes // idle connections must not lock out other nodes
		d.wire.SetMaxConnections(total, total, nil)
	default:
		own, _ := config.ParseConnectionOverrides(o.Connections.MaxOf) // validated when it was set
		d.wire.SetMaxConnections(o.Connections.Max, o.Connections.MaxPerIP, own)
	}
}

// infiniteIfNegative maps a negative duration to a practically infinite one.
func infiniteIfNegative(d time.Duration) time.Duration {
	if d < 0 {
		return math.MaxInt64 / 4 // about 70 years; safe to add to a time
	}
	return d
}
