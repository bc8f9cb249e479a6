package group

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/ticks"
)

// Nodes gives a coordinator access to the nodes that serve RocketMQ clients. Its methods are safe for concurrent use.
type Nodes interface {
	// Serving lists the live nodes. It must be fast.
	Serving() []int32
	// Clients returns the changes of a node's client list after a cursor, or an empty result after a timeout.
	Clients(ctx context.Context, node int32, after Cursor) (Changes, error)
}

// noNodes is a cluster without RocketMQ clients.
type noNodes struct{}

func (noNodes) Serving() []int32 { return nil }

func (noNodes) Clients(context.Context, int32, Cursor) (Changes, error) {
	return Changes{}, errors.New("unknown node")
}

// clientCollector merges the clients of a coordinator's groups from all nodes.
type clientCollector struct {
	*Clients
	nodes   Nodes
	now     func() time.Time
	ctx     context.Context
	spawn   func(func())
	sources map[int32]*source // guarded by Clients.mu
}

// source is a node whose client list is being followed.
type source struct {
	stop  context.CancelFunc
	since time.Time
	read  bool // its full listing has been received; guarded by Clients.mu
}

// nodeScanInterval is how often the set of live nodes is checked.
const nodeScanInterval = time.Second

// gather follows the nodes' client lists until ctx is done.
func gather(ctx context.Context, nodes Nodes, now func() time.Time, spawn func(func())) *clientCollector {
	g := &clientCollector{
		Clients: NewClients(rand.Uint64()), nodes: nodes, now: now, ctx: ctx, spawn: spawn,
		sources: map[int32]*source{},
	}
	g.scanNodes()
	spawn(func() {
		for range ticks.Every(ctx, nodeScanInterval) {
			g.scanNodes()
		}
	})
	return g
}

// scanNodes starts following new nodes and stops following dead ones, whose clients reconnect to other nodes.
func (g *clientCollector) scanNodes() {
	serving := g.nodes.Serving()
	g.mu.Lock()
	defer g.mu.Unlock()
	for node, s := range g.sources {
		if !slices.Contains(serving, node) {
			s.stop()
		}
	}
	for _, node := range serving {
		if g.sources[node] == nil {
			ctx, stop := context.WithCancel(g.ctx)
			s := &source{stop: stop, since: g.now()}
			g.sources[node] = s
			g.spawn(func() { g.follow(ctx, node, s) })
		}
	}
}

// follow tracks one node's client list.
func (g *clientCollector) follow(ctx context.Context, node int32, s *source) {
	defer s.stop()
	f := NewFollower()
	f.Follow(ctx, func(ctx context.Context, p Cursor) (Changes, error) {
		return g.nodes.Clients(ctx, node, p)
	}, func(clients []Client) {
		g.Set(clients...)
		g.markSynced(s, f.whole)
	})
	g.Set(f.Leave()...)
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.sources, node) // the next scan starts over if the node is back
	g.changed.Notify()
}

func (g *clientCollector) markSynced(s *source, whole bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if whole && !s.read {
		s.read = true
		g.changed.Notify()
	}
}

// unresponsiveNodeTimeout is how long the coordinator waits for the client list of a live but unresponsive node.
const unresponsiveNodeTimeout = 10 * time.Second

// complete reports whether the clients of all nodes are known. Until then, a new coordinator publishes no clients:
// members that it has not seen yet would appear departed, and others would take their queues.
func (g *clientCollector) complete() bool {
	serving := g.nodes.Serving()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, node := range serving {
		if s := g.sources[node]; s == nil || !s.read && g.now().Sub(s.since) < unresponsiveNodeTimeout {
			return false
		}
	}
	return true
}

// Clients returns the changes after a cursor in the merged client list of the shard's groups, or an empty result after
// a timeout.
func (h *Host) Clients(ctx context.Context, after Cursor) (Changes, error) {
	g, err := h.collector()
	if err != nil {
		return Changes{}, err
	}
	return g.afterWhen(ctx, after, g.complete)
}

func (h *Host) collector() (g *clientCollector, err error) {
	err = h.with(func(l *leadership) { g = l.clients })
	return g, err
}
