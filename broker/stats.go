package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/rocketcore"
)

// Cluster statistics are collected with one request to each node, which reports on the shards that it leads. Neither
// protocol can sort 10,000 topics by size, or 5,000 groups by lag, without querying every one of them.

// statsRequest is a request for a node's statistics. Exactly one field is set.
type statsRequest struct {
	Key                            string         `json:",omitempty"`
	Nodes, Topics, Groups, Clients bool           `json:",omitempty"`
	Due                            DueQuery       `json:",omitzero"`
	Disconnect                     netip.AddrPort `json:",omitzero"`
}

// statsResult is the response of one node, or the merged responses of all. It is immutable once complete.
type statsResult struct {
	Nodes       []NodeStats
	Topics      []TopicStats
	Groups      []GroupStats
	Clients     []Client
	Due         []DueCounts
	unreachable []int32
}

const (
	// statsTimeout limits the wait for a hung node.
	statsTimeout = 3 * time.Second
	// Results with at least cacheMinRows rows are cached for cacheTTL, so that many open consoles cost no more than
	// one.
	cacheMinRows = 1000
	cacheTTL     = 5 * time.Second
)

type statsCaches struct{ topics, groups cachedStats }

type cachedStats struct {
	stale atomic.Bool

	mu     sync.Mutex // guards the fields below; held during collection, so that other callers wait for the result
	result *statsResult
	until  time.Time
}

// Changed invalidates the cached statistics, so that the next listing reflects a caller's change.
func (a *API) Changed() {
	a.statsCache.topics.stale.Store(true)
	a.statsCache.groups.stale.Store(true)
}

func (a *API) collectCached(k *cachedStats, q statsRequest) *statsResult {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.stale.Swap(false) && time.Now().Before(k.until) {
		return k.result
	}
	k.result, k.until = a.collect(a.b.ctx, q), time.Time{}
	if len(k.result.Topics)+len(k.result.Groups) >= cacheMinRows {
		k.until = time.Now().Add(cacheTTL)
	}
	return k.result
}

func (a *API) collect(ctx context.Context, q statsRequest) *statsResult {
	nodes := slices.Collect(a.Image().Nodes())
	responses := make([]*statsResult, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		if !n.Fenced || n.ID == a.b.id() || n.Role == image.ControllerRole {
			// on error, the node is down or runs a build before 0.1.0
			wg.Go(func() { responses[i], _ = a.queryNode(ctx, n.ID, q) })
		}
	}
	wg.Wait()
	all := &statsResult{unreachable: []int32{}}
	for i, f := range responses {
		if f == nil {
			all.unreachable = append(all.unreachable, int32(nodes[i].ID))
			continue
		}
		all.Nodes, all.Topics, all.Groups = append(all.Nodes, f.Nodes...), append(all.Topics, f.Topics...),
			append(all.Groups, f.Groups...)
		all.Clients, all.Due = append(all.Clients, f.Clients...), append(all.Due, f.Due...)
	}
	return all
}

func (a *API) queryNode(ctx context.Context, node image.NodeID, q statsRequest) (*statsResult, error) {
	if node == a.b.id() {
		return a.collectLocal(ctx, q)
	}
	body, err := json.Marshal(q)
	if err != nil || a.b.peers == nil {
		return nil, cmp.Or(err, peer.ErrUnreachable)
	}
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	if body, err = a.b.peers.mesh.Call(ctx, int32(node), serviceStats, true, body); err != nil {
		return nil, err
	}
	f := new(statsResult)
	if err := json.Unmarshal(body, f); err != nil {
		return nil, err
	}
	return f, nil
}

func (a *API) handleStats(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	var q statsRequest
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	f, err := a.collectLocal(ctx, q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(f)
}

// collectLocal returns this node's statistics.
func (a *API) collectLocal(ctx context.Context, q statsRequest) (f *statsResult, err error) {
	f = new(statsResult)
	switch {
	case !a.ready.Load():
		err = ErrNotReady
	case q.Nodes:
		f.Nodes = []NodeStats{a.nodeStats()}
	case !a.b.isBroker():
	case q.Topics:
		f.Topics = a.topicStats()
	case q.Key != "":
		f.Topics, err = a.topicsWith(ctx, q.Key)
	case q.Groups:
		f.Groups = a.groupStats()
	case q.Clients:
		f.Clients = a.clients()
	case q.Disconnect.IsValid():
		f.Clients = a.disconnect(q.Disconnect)
	default:
		f.Due, err = a.countDue(ctx, q.Due)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// ledShards returns the shards that this node leads. A node reports only these, so that cluster-wide sums are correct.
func (a *API) ledShards() map[image.ShardID]*rocketcore.Store {
	all := maps.Clone(*a.b.shards.open.Load())
	maps.DeleteFunc(all, func(_ image.ShardID, s *rocketcore.Store) bool { return !s.Log().IsLeader() })
	return all
}
