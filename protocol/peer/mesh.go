package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/protocol/wire"
)

// Service identifies the handler of a request. Users of the package assign the numbers.
type Service uint8

// JoinService is the only service available to a node that has not joined a cluster.
const JoinService Service = 0

// Handler handles a request and owns body. An error reaches the caller as a [RemoteError]. The context is canceled when
// the caller's timeout expires or the connection closes.
type Handler func(ctx context.Context, from Identity, body []byte) ([]byte, error)

// Errors returned by Call, in addition to context errors.
var (
	// ErrUnreachable means that the request was not sent.
	ErrUnreachable = errors.New("node unreachable")
	// ErrNoResponse means that the connection broke or the call timed out, and the node may have received the request.
	// No error matches both ErrNoResponse and ErrUnreachable.
	ErrNoResponse = errors.New("no response from node")
	// ErrBusy means that the node is at its limit of concurrent requests and did not start this one.
	ErrBusy = errors.New("too many concurrent requests on node")
	// ErrClosed means that the mesh is closed.
	ErrClosed = errors.New("peer transport closed")
)

// RejectedError reports why another node rejected a connection from this node.
type RejectedError struct {
	Node    int32 // the rejecting node
	Message string
}

func (e *RejectedError) Error() string { return e.Message }

// RemoteError is an error returned by another node's handler.
type RemoteError struct {
	Node    int32
	Message string
}

func (e *RemoteError) Error() string { return fmt.Sprintf("node %d: %s", e.Node, e.Message) }

// Config configures a Mesh.
type Config struct {
	Identity Identity
	// Address resolves the address of a node. It is called for every connection attempt.
	Address func(node int32) (string, error)
	// Failed, if set, is called when a node could not be reached at an address, or rejected the connection. The address
	// is empty if none is known.
	Failed func(node int32, address string)
	// Dial connects to an address. Default TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// TLS, if set, secures outbound connections. Inbound connections are secured by its Listener.
	TLS *TLS
	// Deliver receives a log message. It must not block, and must hold a reference to the memory block if it retains
	// the message. It receives only messages from nodes of the same cluster.
	Deliver func(from Identity, log [16]byte, message []byte, where *memory.Block)
	// Accept, if set, can reject a node of this cluster, or a node without a cluster, by returning an error.
	Accept func(Identity) error
	// Gone, if set, is called when the process of a previously connected node has exited. It must not block.
	Gone    func(node int32)
	Options Options
	Logger  *slog.Logger      // default slog.Default
	Metrics *metrics.Registry // may be nil
}

// Mesh is one node's connections to all others. All methods may be called from any goroutine.
type Mesh struct {
	cfg      Config
	opts     Options
	count    counters
	handlers [256]atomic.Pointer[Handler]

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup // links and running request handlers

	mu       sync.Mutex // guards the fields below
	self     Identity
	links    map[linkKey]*link
	served   map[*wire.Conn]struct{}
	loggedAt map[string]time.Time // when each rejection reason was last logged
}

type linkKey struct {
	node int32
	bulk bool
}

// New returns a mesh without connections.
func New(cfg Config) *Mesh {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Dial == nil {
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}
	m := &Mesh{
		cfg: cfg, opts: cfg.Options.WithDefaults(), count: newCounters(cfg.Metrics), self: cfg.Identity,
		links: map[linkKey]*link{}, served: map[*wire.Conn]struct{}{},
		loggedAt: map[string]time.Time{},
	}
	m.ctx, m.stop = context.WithCancel(context.Background())
	return m
}

// Handle registers the handler of a service.
func (m *Mesh) Handle(s Service, h Handler) { m.handlers[s].Store(&h) }

// Identity returns this node's identity.
func (m *Mesh) Identity() Identity {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.self
}

// SetIdentity changes this node's identity. All connections are closed and re-established.
func (m *Mesh) SetIdentity(i Identity) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.self == i {
		return
	}
	m.self = i
	for c := range m.served {
		c.Close(errNewIdentity)
	}
	for _, l := range m.links {
		l.disconnect()
	}
}

// errNewIdentity closes connections without a log message.
var errNewIdentity = fmt.Errorf("%w: node identity changed", wire.ErrClosed)

// Send queues a message for a log; pieces must not be modified afterwards. Send never blocks. It returns false if the
// message was dropped because the node is unreachable or slow. A queued message can also be lost. Messages with the
// same node and bulk flag keep their order. If sent is not nil, it is called once the message is written and pieces is
// no longer referenced; it is not called for lost messages.
func (m *Mesh) Send(node int32, log [16]byte, bulk bool, pieces [][]byte, sent func()) bool {
	l := m.link(node, bulk)
	return l != nil && l.send(outgoing{frame: append([][]byte{messageFrameHead(log)}, pieces...), sent: sent}) == nil
}

// Call sends a request and waits for the response. With bulk, both use the bulk connection and do not delay urgent
// traffic.
func (m *Mesh) Call(ctx context.Context, node int32, s Service, bulk bool, body []byte) ([]byte, error) {
	l := m.link(node, bulk)
	if l == nil {
		return nil, ErrClosed
	}
	return l.call(ctx, s, body)
}

// ConnError returns the error of the last attempt to connect to a node, or nil if it succeeded or none has finished
// yet. It also triggers a new attempt.
func (m *Mesh) ConnError(node int32) error {
	l := m.link(node, false)
	if l == nil {
		return ErrClosed
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wake.Notify()
	return l.down
}

// Disconnect closes the connections to a node, so that its address is resolved again.
func (m *Mesh) Disconnect(node int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, l := range m.links {
		if key.node == node {
			l.disconnect()
		}
	}
}

// Unreachable returns, in ascending order, the nodes to which the last connection attempt failed. Unlike ConnError,
// it triggers no attempt.
func (m *Mesh) Unreachable() (nodes []int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, l := range m.links {
		l.mu.Lock()
		if l.down != nil && !key.bulk {
			nodes = append(nodes, key.node)
		}
		l.mu.Unlock()
	}
	slices.Sort(nodes)
	return nodes
}

// link returns the connection for a node, nil after Close.
func (m *Mesh) link(node int32, bulk bool) *link {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		return nil
	}
	key := linkKey{node, bulk}
	l := m.links[key]
	if l == nil {
		l = newLink(m, key)
		m.links[key] = l
		m.running.Go(l.run)
	}
	return l
}

// gone reports to Config.Gone that a node's process has exited.
func (m *Mesh) gone(key linkKey) {
	if m.cfg.Gone != nil && !key.bulk {
		m.cfg.Gone(key.node)
	}
}

// spawn runs f on a goroutine that Close waits for. It returns false after Close.
func (m *Mesh) spawn(f func()) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		return false
	}
	m.running.Go(f)
	return true
}

// Close closes all outbound connections and fails pending calls. Inbound connections are closed by their listener,
// which must be closed first.
func (m *Mesh) Close() {
	m.mu.Lock()
	m.stop()
	for _, l := range m.links {
		l.disconnect()
	}
	m.mu.Unlock()
	m.running.Wait()
}

// counters are the metrics of a mesh.
type counters struct {
	messages, dropped, calls, broken metrics.Counter
}

func newCounters(r *metrics.Registry) counters {
	return counters{
		messages: r.Counter("duolog_peer_messages_total", "Replicated log messages queued for sending."),
		dropped: r.Counter("duolog_peer_dropped_messages_total",
			"Replicated log messages dropped because the peer was unreachable or the send queue was full."),
		calls: r.Counter("duolog_peer_requests_total", "Requests to other nodes."),
		broken: r.Counter("duolog_peer_broken_connections_total",
			"Connections to other nodes that broke or could not be opened."),
	}
}
