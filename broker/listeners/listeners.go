package listeners

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/protocol/wire"
)

// Config is a Set's access to its node.
type Config struct {
	Options  *config.Options        // as at startup
	Current  func() *config.Options // with the dynamic settings
	Metadata func() *kraft.Node     // returns nil until the metadata log is open
	Metrics  *metrics.Registry
	Quotas   *quota.Limits
	// CheckUser returns an error if the user of a client certificate is removed or disabled.
	CheckUser func(principal string) error
	// LocalShards returns the shards with an open replica on this node, in ascending order.
	LocalShards func() []image.ShardID
	Run         func(task func(context.Context)) // starts a goroutine that the node waits for when it stops
	Fail        func(error)                      // fails the node
}

// Set holds the listeners of a node.
type Set struct {
	opts        *config.Options
	now         func() *config.Options
	metadata    func() *kraft.Node
	log         *slog.Logger
	metrics     *metrics.Registry
	quotas      *quota.Limits
	checkUser   func(principal string) error
	localShards func() []image.ShardID
	run         func(task func(context.Context))
	fail        func(error)

	limits    *Limits
	tls       *peer.TLS   // for connections between nodes; nil: plaintext
	listeners []*Listener // in configuration order; immutable after Bind

	shardPorts atomic.Pointer[map[string]image.ShardID] // by RocketMQ listener name

	mu                sync.Mutex // guards the fields below
	shardListeners    []*Listener
	releasedPorts     map[int]bool // shard ports for old clients that must not be bound again
	portsUnregistered bool         // some ports are not registered in the metadata yet
	accepting         bool
	handlerFor        func(*config.Listener) wire.Handler
}

// New returns a Set without bound ports, and registers the metrics of its limits.
func New(c Config) *Set {
	return &Set{
		opts: c.Options, now: c.Current, metadata: c.Metadata, log: c.Options.Logger, metrics: c.Metrics,
		quotas: c.Quotas, checkUser: c.CheckUser, localShards: c.LocalShards, run: c.Run, fail: c.Fail,
		limits: newLimits(c.Options, c.Metadata, c.Metrics),
	}
}

// Limits returns the limits that all listeners share.
func (s *Set) Limits() *Limits { return s.limits }

// All returns the configured listeners, followed by the shard ports.
func (s *Set) All() []*Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.listeners, s.shardListeners)
}

// Configure applies the connection limits in o to all listeners.
func (s *Set) Configure(o *config.Options) {
	for _, d := range s.All() {
		d.limit(o)
	}
}

// Listener is a listener with a bound socket.
type Listener struct {
	config.Listener
	Wire *wire.Listener // nil for HTTP

	socket net.Listener
	tls    *clientTLS // nil: TLS is not available
	taken  bool       // another component serves and closes it

	// Set for a per-shard RocketMQ port; see shard_ports.go.
	shard     image.ShardID
	base      int  // index of the parent listener in Set.listeners
	displaced bool // its preferred port is in use

	// Set for an explicitly configured RocketMQ port; see vip_ports.go.
	sockets *wire.Sockets // the same object as socket
	vip     *vip          // nil: no bind attempted yet; guarded by Set.mu
}

// ForClients reports whether the listener passes its connections to a front.
func (d *Listener) ForClients() bool { return d.Wire != nil && d.Protocol != config.Controller }

// Bind loads the certificates and binds every address, so that a port conflict is detected before anything is written.
// Connections wait in the kernel's backlog until Accept. Close must be called after a failure too.
func (s *Set) Bind() error {
	var err error
	if s.tls, err = secureNodes(s.opts); err != nil {
		return err
	}
	if err := s.bindListeners(); err != nil {
		return err
	}
	s.loadSelfSigned()
	s.warnIfOpen()
	s.warnIfControllerOpen()
	return nil
}

func (s *Set) bindListeners() error {
	for _, l := range s.opts.Listeners {
		secured, err := secureClients(s.opts, l)
		if err != nil {
			return err
		}
		socket, err := s.bind(l)
		if errors.Is(err, syscall.EADDRINUSE) {
			return s.portInUse(l)
		}
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
		if l.TLS && l.Protocol == config.Controller {
			socket = s.tls.Listener(socket)
		}
		d := newListener(l, socket)
		d.tls = secured
		s.listeners = append(s.listeners, d)
	}
	ports := s.Ports()
	for _, d := range s.listeners {
		if d.Protocol == config.HTTP {
			continue
		}
		var err error
		if d.Wire, err = wire.NewListener(d.socket, s.wireOptions(d, ports)); err != nil {
			return err
		}
		d.limit(s.now())
	}
	return nil
}

// bind binds a listener's address.
func (s *Set) bind(l config.Listener) (net.Listener, error) {
	if !l.Implicit {
		return s.listen(l.Host, l.Port)
	}
	address := net.JoinHostPort(l.Host, strconv.Itoa(l.Port))
	socket, err := s.opts.Network.Listen(address)
	if !errors.Is(err, syscall.EADDRINUSE) {
		return socket, err
	}
	if socket, err = s.opts.Network.Listen(net.JoinHostPort(l.Host, "0")); err == nil {
		s.log.Warn("port of default listener is in use; bound a free port instead. To choose the port, add the "+
			"listener to listeners",
			"listener", l.Name, "port", l.Port, "instead", portOf(socket))
	}
	return socket, err
}

func newListener(l config.Listener, socket net.Listener) *Listener {
	d := &Listener{Listener: l, socket: socket}
	if l.Protocol == config.RocketMQ && l.Port != 0 {
		d.sockets = wire.NewSockets(socket)
		d.socket = d.sockets
	}
	return d
}

// Ports maps each protocol to its port, for the error message to clients that connect to the wrong port.
func (s *Set) Ports() map[wire.Protocol]int {
	ports := map[wire.Protocol]int{}
	for _, d := range s.listeners {
		speaks, isClient := clientProtocols[d.Protocol]
		if _, known := ports[speaks]; isClient && !known && !d.WebSocket {
			ports[speaks] = d.BoundPort()
		}
	}
	return ports
}

// First returns the first listener for a protocol, or nil.
func (s *Set) First(p config.Protocol) *Listener {
	for _, d := range s.listeners {
		if d.Protocol == p {
			return d
		}
	}
	return nil
}

// BoundPort is the bound port.
func (d *Listener) BoundPort() int { return portOf(d.socket) }

func portOf(socket net.Listener) int {
	if tcp, ok := socket.Addr().(*net.TCPAddr); ok {
		return tcp.Port
	}
	return 0
}

// warnIfOpen logs a warning at startup if there are unprotected listeners.
func (s *Set) warnIfOpen() {
	if names := s.opts.UnprotectedListeners(); len(names) > 0 {
		s.log.Warn("remote clients have full access without authentication; to secure the cluster, start with duolog "+
			"user add (docs/security.md#close-an-open-cluster)",
			"listeners", strings.Join(names, ","))
	}
}

// warnIfControllerOpen logs a warning if the controller listener lets any host bypass the security of client listeners.
func (s *Set) warnIfControllerOpen() {
	profile := s.opts.SecurityProfile()
	if d := s.First(config.Controller); d != nil && profile.Secured() && !profile.NodeCertificates {
		s.log.Warn("the CONTROLLER listener does not authenticate nodes, so any host that can reach it has full "+
			"access; require TLS with certificates from duolog tls generate (docs/cluster.md#tls-between-nodes)",
			"listener", d.Name, "address", d.socket.Addr().String())
	}
}
