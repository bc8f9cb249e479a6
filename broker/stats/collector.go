// Package stats computes cluster statistics for the HTTP API, and the topic, group and dashboard metrics.
//
// Cluster statistics are collected with one request to each node, which reports on the shards that it leads. Neither
// protocol can sort 10,000 topics by size, or 5,000 groups by lag, without querying every one of them.
package stats

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/rpc"
)

// Node is the collector's access to its node.
type Node struct {
	Options   func() *config.Options
	Metadata  *kraft.Node
	Stores    func() map[image.ShardID]*rocketcore.Store // the open replicas; the map is immutable
	Disk      func() *diskspace.Monitor                  // of the fullest log directory, which DataDir describes
	DataDir   func() (dir string, free, total int64)
	Outage    func() (all, local int) // unavailable partitions, and those with a local replica
	Problems  func() []Problem
	Listeners func() []Listener

	Calls *rpc.Registry
}

// Collector computes a node's statistics and merges them with those of the other nodes.
type Collector struct {
	ctx      context.Context // ends when the node stops
	node     Node
	kafka    *kafkacompat.Front // nil before Attach
	service  *service.Service
	registry *clients.Registry

	queryStats *rpc.Method[Request, *Response] // nil before Serve

	history        history
	topics, groups cachedStats
}

// New returns a collector for a node that stops when ctx is done.
func New(ctx context.Context, n Node) *Collector { return &Collector{ctx: ctx, node: n} }

// Serve answers the statistics requests of other nodes with serve. It must precede the first request to another node.
func (s *Collector) Serve(serve func(context.Context, Request) (*Response, error)) {
	s.queryStats = rpc.Provide(s.node.Calls, "statistics",
		func(ctx context.Context, _ rpc.Origin, q *Request) (*Response, error) {
			return serve(ctx, *q)
		}).Bulk()
}

// Attach adds a broker's fronts, and the metrics that depend on them. It must precede Local and Sample.
func (s *Collector) Attach(svc *service.Service, kafka *kafkacompat.Front, registry *clients.Registry) {
	r := svc.Metrics
	s.service = svc
	s.kafka = kafka
	s.registry = registry
	r.Rows(s.collectTopicMetrics)
	s.registerDashboardMetrics(r)
}

func (s *Collector) id() image.NodeID { return image.NodeID(s.node.Options().NodeID) }

func queue(t *image.Topic, number int) message.Queue {
	return message.Queue{Topic: message.TopicID(t.ID), Number: int32(number)}
}

// Request is a request for a node's statistics. Exactly one field is set.
type Request struct {
	Key                            string   `json:",omitempty"`
	Nodes, Topics, Groups, Clients bool     `json:",omitempty"`
	Due                            DueQuery `json:",omitzero"`
	// TopicsDue is not part of Due, so that a node of release 0.1.0 rejects it instead of counting all topics.
	TopicsDue  *TopicsDueQuery `json:",omitempty"`
	Disconnect netip.AddrPort  `json:",omitzero"`
}

// Response is the response of one node, or the merged responses of all. It is immutable once complete.
type Response struct {
	Nodes       []NodeStats
	Topics      []TopicStats
	Groups      []GroupStats
	Clients     []Client
	Due         []DueCounts
	Unreachable []int32 `json:"-"`
}

func (r *Response) hasProblems() bool {
	return slices.ContainsFunc(r.Nodes, func(n NodeStats) bool { return len(n.Problems) > 0 })
}

const (
	// fencedTimeout limits the wait for a fenced node, which is more likely down than unfit.
	fencedTimeout = 500 * time.Millisecond
	// statsTimeout limits the wait for a hung node.
	statsTimeout = 3 * time.Second
	// Results with at least cacheMinRows rows are cached for cacheTTL, so that many open consoles cost no more than
	// one.
	cacheMinRows = 1000
	cacheTTL     = 5 * time.Second
)

type cachedStats struct {
	stale atomic.Bool

	mu     sync.Mutex // guards the fields below; held during collection, so that other callers wait for the result
	result *Response
	until  time.Time
}

// Invalidate drops the cached statistics.
func (s *Collector) Invalidate() {
	s.topics.stale.Store(true)
	s.groups.stale.Store(true)
}

// Topics returns the topic statistics of all nodes, possibly from the cache.
func (s *Collector) Topics() *Response { return s.collectCached(&s.topics, Request{Topics: true}) }

// Groups returns the group statistics of all nodes, possibly from the cache.
func (s *Collector) Groups() *Response { return s.collectCached(&s.groups, Request{Groups: true}) }

func (s *Collector) collectCached(k *cachedStats, q Request) *Response {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.stale.Swap(false) && time.Now().Before(k.until) {
		return k.result
	}
	k.result, k.until = s.Collect(s.ctx, q), time.Time{}
	if len(k.result.Topics)+len(k.result.Groups) >= cacheMinRows {
		k.until = time.Now().Add(cacheTTL)
	}
	return k.result
}

// Collect returns the merged responses of all nodes.
func (s *Collector) Collect(ctx context.Context, q Request) *Response {
	nodes := slices.Collect(s.node.Metadata.Image().Nodes())
	responses := make([]*Response, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		serving := !n.Fenced || n.ID == s.id() || n.Role == image.ControllerRole
		if !serving && !q.Nodes {
			continue
		}
		wg.Go(func() {
			ctx := ctx
			if !serving {
				limited, cancel := context.WithTimeout(ctx, fencedTimeout)
				defer cancel()
				ctx = limited
			}
			// on error, the node is down or runs a build before 0.1.0
			response, err := s.Query(ctx, n.ID, q)
			if err == nil && (serving || response.hasProblems()) {
				responses[i] = response
			}
		})
	}
	wg.Wait()
	all := &Response{Unreachable: []int32{}}
	for i, f := range responses {
		if f == nil {
			all.Unreachable = append(all.Unreachable, int32(nodes[i].ID))
			continue
		}
		all.Nodes = append(all.Nodes, f.Nodes...)
		all.Topics = append(all.Topics, f.Topics...)
		all.Groups = append(all.Groups, f.Groups...)
		all.Clients, all.Due = append(all.Clients, f.Clients...), append(all.Due, f.Due...)
	}
	return all
}

// Query returns the response of one node.
func (s *Collector) Query(ctx context.Context, node image.NodeID, q Request) (*Response, error) {
	if node == s.id() {
		return s.Local(ctx, q)
	}
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	return s.queryStats.CallNode(ctx, node, &q)
}

// Local returns this node's statistics.
func (s *Collector) Local(ctx context.Context, q Request) (f *Response, err error) {
	f = new(Response)
	switch {
	case q.Nodes:
		f.Nodes = []NodeStats{s.nodeStats()}
	case s.kafka == nil: // a dedicated controller
	case q.Topics:
		f.Topics = s.topicStats()
	case q.Key != "":
		f.Topics, err = s.topicsWith(ctx, q.Key)
	case q.Groups:
		f.Groups = s.groupStats()
	case q.Clients:
		f.Clients = s.clients()
	case q.Disconnect.IsValid():
		f.Clients = s.disconnect(q.Disconnect)
	case q.TopicsDue != nil:
		f.Due, err = s.countDue(ctx, q.TopicsDue.DueQuery, q.TopicsDue.Topics)
	case q.Due.Topic != "":
		f.Due, err = s.countDue(ctx, q.Due, []string{q.Due.Topic})
	default:
		f.Due, err = s.countDue(ctx, q.Due, nil)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// ledShards returns the shards that this node leads. A node reports only these, so that cluster-wide sums are correct.
func (s *Collector) ledShards() map[image.ShardID]*rocketcore.Store {
	all := maps.Clone(s.node.Stores())
	maps.DeleteFunc(all, func(_ image.ShardID, s *rocketcore.Store) bool { return !s.Log().IsLeader() })
	return all
}
