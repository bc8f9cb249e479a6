// Package cluster is the part of the MQTT front that runs on shard leaders, and the calls that reach it from the node
// of a connection. It stores messages, sessions, retained messages and the members of shared subscriptions, using only
// existing commands of the engine; docs/format/mqtt.md lists the records.
//
// All changes take one path. A node submits operations to its link to a shard, which sends them in order and in
// batches. The shard's leader runs them in rounds, one at a time, and responds when the round is committed.
package cluster

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/leader"
	"github.com/duolog/duolog/service/rpc"
)

// ListenerProtocol is the protocol under which nodes register their MQTT listeners.
const ListenerProtocol = "MQTT"

// Options are the settings that shard leaders need.
type Options struct {
	Mapping          rules.Mapping
	MaxSessions      int   // per shard
	MaxRetainedBytes int64 // per shard
}

// Config holds the dependencies of a Cluster.
type Config struct {
	Service *service.Service
	Options func() *Options
	// PublishWill stores the will of a session. It is called again until it returns nil.
	PublishWill func(ctx context.Context, s *Session) error
}

// Cluster is a node's access to the MQTT state of all shards. It is safe for concurrent use.
type Cluster struct {
	Config
	svc     *service.Service
	process uint64 // identifies this process's links
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	enabled chan struct{} // closed once any node has an MQTT listener

	applyCalls   *rpc.Method[request, response]
	ownerCalls   *rpc.Method[[]string, []Ownership]
	readCalls    *rpc.Method[ReadRequest, Records]
	acquireCalls *rpc.Method[Acquisition, Records]
	settleCalls  *rpc.Method[Settlement, service.None]

	diverting sync.Mutex // orders publishes while partitions move; locked before mu and the links

	mu    sync.Mutex // guards the maps, and orders Go with Close
	links map[image.ShardID]*link
	hosts map[image.ShardID]*host
}

// New registers the calls that other nodes make. It starts no work.
func New(config Config) *Cluster {
	c := &Cluster{
		Config: config, svc: config.Service, process: rand.Uint64(), enabled: make(chan struct{}),
		links: map[image.ShardID]*link{}, hosts: map[image.ShardID]*host{},
	}
	c.ctx, c.stop = context.WithCancel(context.Background())
	calls := c.svc.Calls
	c.applyCalls = rpc.Provide(calls, "mqtt apply", c.serveApply).Bulk()
	c.ownerCalls = rpc.Provide(calls, "mqtt owners", c.serveOwners)
	c.readCalls = rpc.Provide(calls, "mqtt read", c.serveRead).Bulk()
	c.acquireCalls = rpc.Provide(calls, "mqtt acquire", c.serveAcquire).Bulk()
	c.settleCalls = rpc.Provide(calls, "mqtt settle", c.serveSettle)
	c.svc.Metrics.GaugeFunc("duolog_mqtt_sessions", "MQTT sessions in the shards that this node leads.",
		c.sum(func(l *shardLeader) int64 { return l.sessionCount.Load() }))
	c.svc.Metrics.GaugeFunc("duolog_mqtt_retained_messages", "Retained messages in the shards that this node leads.",
		c.sum(func(l *shardLeader) int64 { return l.retainedCount.Load() }))
	c.svc.Metrics.GaugeFunc("duolog_mqtt_retained_bytes", "Size of those retained messages.",
		c.sum(func(l *shardLeader) int64 { return l.retainedBytes.Load() }))
	return c
}

func (c *Cluster) sum(of func(*shardLeader) int64) func() float64 {
	return func() (total float64) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, h := range c.hosts {
			if l := h.leader.Load(); l != nil {
				total += float64(of(l))
			}
		}
		return total
	}
}

// Context is done when the cluster is closed.
func (c *Cluster) Context() context.Context { return c.ctx }

// Go runs f on a goroutine that Close cancels and waits for. After Close, it returns false instead.
func (c *Cluster) Go(f func(ctx context.Context)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.goLocked(f)
}

func (c *Cluster) goLocked(f func(ctx context.Context)) bool {
	if c.ctx.Err() != nil {
		return false
	}
	c.running.Go(func() { f(c.ctx) })
	return true
}

// Close stops all work, and fails the pending operations.
func (c *Cluster) Close() {
	c.mu.Lock()
	c.stop()
	c.mu.Unlock()
	c.running.Wait()
}

// Start makes this node publish wills and expire sessions for the shards that it leads, from the time that any node
// has an MQTT listener.
func (c *Cluster) Start() {
	c.Go(func(ctx context.Context) { c.svc.Leaders.Run(ctx, c.lead) })
	c.Go(func(ctx context.Context) {
		for img := c.svc.Image(); !controller.MQTT(img) || !hasListener(img); img = c.svc.Image() {
			select {
			case <-c.svc.Changed(img.Version()):
			case <-ctx.Done():
				return
			}
		}
		close(c.enabled)
	})
}

// lead is the [leader.Task] that serves a shard's MQTT state. In a cluster without MQTT listeners, it loads nothing
// until a request arrives for the shard.
func (c *Cluster) lead(ctx context.Context, term leader.Term) {
	h := c.host(term.Shard)
	select {
	case <-c.enabled:
	case <-h.requested:
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		h.lead(ctx, c, term)
	}
}

func hasListener(img *image.Image) bool {
	for node := range img.Nodes() {
		for _, l := range node.Listeners {
			if l.Protocol == ListenerProtocol {
				return true
			}
		}
	}
	return false
}

// host returns the host of a shard.
func (c *Cluster) host(shard image.ShardID) *host {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.hosts[shard]
	if h == nil {
		h = &host{requested: make(chan struct{})}
		c.hosts[shard] = h
	}
	return h
}

// leaderOf returns this node's leader of a shard.
func (c *Cluster) leaderOf(shard image.ShardID) (*shardLeader, error) {
	if store, ok := c.svc.Store(shard); ok {
		h := c.host(shard)
		h.firstRequest.Do(func() { close(h.requested) })
		if l := h.leader.Load(); l != nil && l.store == store {
			return l, nil
		}
	}
	return nil, fault.New(fault.Unavailable, "node %d does not lead shard %d", c.svc.ID(), shard)
}

// replica returns this node's replica of a shard.
func (c *Cluster) replica(shard image.ShardID) (*rocketcore.Store, error) {
	store, ok := c.svc.Store(shard)
	if !ok {
		return nil, fault.New(fault.Unavailable, "node %d has no replica of shard %d", c.svc.ID(), shard)
	}
	return store, nil
}

const (
	// callTimeout limits a call to a leader that stays in office.
	callTimeout = 10 * time.Second
	// leaderCheck is how often a call in progress checks whether its leader was replaced.
	leaderCheck = 250 * time.Millisecond
	// RetryDelay is the pause after a failed call.
	RetryDelay = 50 * time.Millisecond
)

// callLeader calls a shard's leader, and gives up as soon as another node leads: a call to a hung node would last
// until its timeout.
func callLeader[Request, Response any](
	ctx context.Context, c *Cluster, m *rpc.Method[Request, Response], shard image.ShardID, r *Request,
) (Response, error) {
	leaderNow := func() image.NodeID {
		if s, ok := c.svc.Image().Shard(shard); ok {
			return s.Leader
		}
		return image.NoNode
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if called := leaderNow(); called != c.svc.ID() {
		watch := time.AfterFunc(leaderCheck, func() {
			for range ticks.Every(ctx, leaderCheck) {
				if leaderNow() != called {
					cancel()
				}
			}
		})
		defer watch.Stop()
	}
	return m.Call(ctx, shard, r)
}

// Sleep waits for a duration, and returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
