package listeners

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/descriptors"
	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft"
)

// Limits keeps connections within the process's descriptor limit. Clients, HTTP and other nodes have separate
// pools, so that probes and peers still connect when clients have filled theirs.
type Limits struct {
	opts     *config.Options
	metadata func() *kraft.Node
	log      *slog.Logger

	clients, http, handshakes *descriptors.Pool
	shards                    atomic.Int64 // local shard replicas
	protected                 atomic.Int64 // HTTP connections that cannot be evicted

	rejected     metrics.Counter
	lastRejected atomic.Pointer[time.Time]
	evicted      *metrics.CounterFamily
	evictionLog  loglimit.Limit
}

const raiseLimitAdvice = "raise the open file limit of the node's process (ulimit -n, LimitNOFILE=, --ulimit nofile=)"

func newLimits(o *config.Options, metadata func() *kraft.Node, m *metrics.Registry) *Limits {
	c := &Limits{
		opts: o, metadata: metadata, log: o.Logger,
		rejected: m.Counter("duolog_client_connections_rejected_total",
			"Client connections rejected or closed because the open file limit leaves no room for them."),
		evicted: m.Counters("duolog_idle_connections_evicted_total",
			"Idle connections to an HTTP or controller listener that were closed to admit a new one.", "listener"),
	}
	c.clients = descriptors.NewPool(func() int { return c.Plan().Clients })
	c.http = descriptors.NewPool(func() int { return c.Plan().HTTP })
	c.handshakes = descriptors.NewPool(func() int { return c.Plan().Handshakes })
	m.GaugeFunc("duolog_client_connections", "Open connections on all client listeners.",
		func() float64 { return float64(c.Clients()) })
	m.GaugeFunc("duolog_client_connections_limit",
		"Connections on all client listeners that the open file limit leaves room for.",
		func() float64 { return float64(c.Plan().Clients) })
	return c
}

// Clients returns the number of connections on all client listeners.
func (c *Limits) Clients() int { return c.clients.Len() }

// Protected returns the number of HTTP connections that cannot be evicted.
func (c *Limits) Protected() int { return int(c.protected.Load()) }

// Plan returns the current shares. They follow the limit, the shards and the nodes.
func (c *Limits) Plan() descriptors.Plan {
	o := c.opts
	needs := descriptors.Needs{
		Shards: int(c.shards.Load()), Listeners: len(o.Listeners), OpenFiles: descriptors.OpenFiles(),
	}
	for _, l := range o.Listeners {
		if l.Protocol == config.HTTP {
			needs.HTTPListeners++
		}
	}
	if meta := c.metadata(); meta != nil {
		for range meta.Image().Nodes() {
			needs.Nodes++
		}
	}
	return descriptors.Divide(o.DescriptorLimit(), needs)
}

// admitClient implements wire.Options.Admit for client listeners.
func (c *Limits) admitClient(_ <-chan struct{}, evict func()) (*descriptors.Slot, error) {
	if slot := c.clients.TryAcquire(evict); slot != nil {
		return slot, nil
	}
	c.countRejected(1)
	return nil, fmt.Errorf("node has reached its limit of %s", c.describeLimit())
}

func (c *Limits) countRejected(n int) {
	for range n {
		c.rejected.Inc()
	}
	c.lastRejected.Store(new(time.Now()))
}

func (c *Limits) describeLimit() string {
	p := c.Plan()
	return fmt.Sprintf("%d client connections, which follows from its limit of %d open files; %s", p.Clients, p.Limit,
		raiseLimitAdvice)
}

// admitEvicting returns the wire.Options.Admit of a listener on which a new connection replaces an idle one.
func (c *Limits) admitEvicting(pool *descriptors.Pool, listener string) admitFunc {
	evicted := c.evicted.With(listener)
	return func(done <-chan struct{}, evict func()) (*descriptors.Slot, error) {
		slot := pool.Acquire(done, func() {
			evict()
			evicted.Inc()
			if skipped, ok := c.evictionLog.Allow(time.Now()); ok {
				c.log.Warn("connection limit reached; closed an idle connection to admit a new one. Check for a "+
					"client that leaks connections", "listener", listener, "limit", pool.Len()+1,
					"open_file_limit", c.Plan().Limit, "suppressed", skipped)
			}
		})
		if slot == nil {
			return nil, net.ErrClosed
		}
		return slot, nil
	}
}

type admitFunc = func(done <-chan struct{}, evict func()) (*descriptors.Slot, error)

// SetShards records the number of local shard replicas, and makes room for their files.
func (c *Limits) SetShards(n int) {
	c.shards.Store(int64(n))
	c.trim()
}

// TrimTolerance keeps files that are open only briefly from closing client connections.
const TrimTolerance = 16

// trim closes the newest client connections if the reserve has grown, or the limit was lowered, since they were
// admitted.
func (c *Limits) trim() {
	if n := c.clients.Trim(TrimTolerance); n > 0 {
		c.countRejected(n)
		c.log.Warn("closed the newest client connections to keep descriptors for the logs", "closed", n,
			"limit", c.describeLimit())
	}
}

// Watch applies changes of the descriptor limit until ctx is done.
func (c *Limits) Watch(ctx context.Context) {
	for range ticks.Every(ctx, time.Second) {
		c.trim()
	}
}

// Problem describes a recent rejection, or returns "".
func (c *Limits) Problem() string {
	const recent = time.Minute
	if last := c.lastRejected.Load(); last == nil || time.Since(*last) > recent {
		return ""
	}
	return "connections were rejected in the last minute at the limit of " + c.describeLimit()
}

// pooledListener admits the connections of an HTTP listener to a pool.
type pooledListener struct {
	net.Listener
	admit  admitFunc
	closed chan struct{}
	once   sync.Once
}

func (l *pooledListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	closeConn := func() { _ = conn.Close() } // the server notices on its next read or write
	slot, err := l.admit(l.closed, closeConn)
	if err != nil {
		closeConn()
		return nil, err
	}
	return &pooledConn{Conn: conn, slot: slot}, nil
}

func (l *pooledListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

type pooledConn struct {
	net.Conn
	slot      *descriptors.Slot
	protected atomic.Bool // counted in Limits.protected
}

func (c *pooledConn) Close() error {
	defer c.slot.Release()
	return c.Conn.Close()
}

// TrackHTTP implements http.Server.ConnState. A request in flight protects its connection from eviction, but a quarter
// of the pool is never protected: a client decides how long its request takes, by withholding the body, not reading the
// response or polling, and must not be able to lock out the probes.
func (c *Limits) TrackHTTP(conn net.Conn, state http.ConnState) {
	if wrapper, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = wrapper.NetConn()
	}
	pooled, ok := conn.(*pooledConn)
	if !ok {
		return
	}
	if pooled.protected.Swap(false) {
		c.protected.Add(-1)
	}
	protected := state == http.StateActive && c.tryProtect()
	pooled.protected.Store(protected)
	pooled.slot.SetIdle(!protected)
}

// tryProtect counts one more protected HTTP connection, unless their share of the pool is used up.
func (c *Limits) tryProtect() bool {
	limit := int64(c.Plan().HTTP * 3 / 4)
	if c.protected.Add(1) > limit {
		c.protected.Add(-1)
		return false
	}
	return true
}
