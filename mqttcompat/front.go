// Package mqttcompat is the front for MQTT 3.1.1 and 5.0. It runs the connections of one node; package cluster stores
// their state on shard leaders. docs/decisions/mqtt.md explains the design.
//
// A PUBLISH becomes a record, and is acknowledged after its commit. For delivery, each node reads a subscribed
// partition once (feed), matches the records against a trie of filters, and queues them for its sessions. A session
// whose queue is full stops following the feed and catches up from the log later (scanner), so it delays no other
// client.
package mqttcompat

import (
	"context"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt/report"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/rpc"
)

// Front serves MQTT connections. It is safe for concurrent use.
//
// Locks are taken in the order session.mu, Front.mu, and then any other.
type Front struct {
	svc     *service.Service
	cluster *cluster.Cluster
	count   counters
	current atomic.Pointer[Options]
	control *rpc.Method[controlRequest, report.SessionDetails]

	layouts     layouts
	hashing     chan struct{} // semaphore for password verification
	numbers     atomic.Uint64 // of connections
	queuedBytes atomic.Int64  // of all sessions
	rejectLog   loglimit.Limit

	filtersMu sync.RWMutex
	filters   trie[target] // guarded by filtersMu

	mu       sync.Mutex          // guards the maps
	sessions map[uint64]*session // by connection number, until the end of the connection is stored
	feeds    map[cluster.Queue]*feed
	shares   map[string]*share
	watching sync.Once
}

// New returns the front of a node. Every broker needs one, because it may lead a shard with MQTT state.
func New(svc *service.Service, o Options) *Front {
	f := &Front{
		svc: svc, count: newCounters(svc.Metrics), hashing: make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1)),
		sessions: map[uint64]*session{}, feeds: map[cluster.Queue]*feed{}, shares: map[string]*share{},
	}
	f.Configure(o)
	f.cluster = cluster.New(cluster.Config{
		Service: svc, PublishWill: f.publishWill, Options: func() *cluster.Options { return &f.options().Options },
	})
	svc.Ordering.StoresMQTT = f.storesMessages
	svc.Groups.Register(newShareGroups(f))
	f.control = rpc.Provide(svc.Calls, "mqtt control", f.serveControl)
	svc.Metrics.GaugeFunc("duolog_mqtt_queued_bytes", "Size of the queued and in-flight messages of connected clients.",
		func() float64 { return float64(f.queuedBytes.Load()) })
	f.cluster.Start()
	return f
}

// Configure changes the options. The limits that a connection has negotiated stay.
func (f *Front) Configure(o Options) {
	o = o.WithDefaults()
	f.current.Store(&o)
	f.layouts.configured.Notify()
}

func (f *Front) options() *Options { return f.current.Load() }

// closeTimeout limits how long Close waits for the final state of sessions to be stored.
const closeTimeout = 2 * time.Second

// Close stops all work. The listeners must already be closed.
func (f *Front) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for _, s := range f.allSessions() {
		select {
		case <-s.ended:
		case <-ctx.Done():
		}
	}
	f.cluster.Close()
}

func (f *Front) register(s *session) {
	f.watching.Do(func() { // a node without MQTT clients does no periodic work
		f.cluster.Go(f.watchLayout)
		if f.svc.Calls.Clustered() {
			f.cluster.Go(f.watchOwnership)
		}
		f.cluster.Go(f.watchFencing)
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sessions[s.connection.Number] = s
}

func (f *Front) unregister(s *session) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.sessions, s.connection.Number)
	close(s.ended)
}

func (f *Front) allSessions() []*session {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.sessions))
}

func (f *Front) nowMs() int64 { return f.svc.Now().UnixMilli() }
