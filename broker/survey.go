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
type question struct {
	Key                            string         `json:",omitempty"`
	Nodes, Topics, Groups, Clients bool           `json:",omitempty"`
	Due                            DueQuery       `json:",omitzero"`
	Disconnect                     netip.AddrPort `json:",omitzero"`
}

// statsResult is the response of one node, or the merged responses of all. It is immutable once complete.
type findings struct {
	Nodes   []NodeFigures
	Topics  []TopicFigures
	Groups  []GroupFigures
	Clients []Client
	Due     []DueCounts
	silent  []int32
}

const (
	// statsTimeout limits the wait for a hung node.
	surveyTimeout = 3 * time.Second
	// Results with at least cacheMinRows rows are cached for cacheTTL, so that many open consoles cost no more than
	// one.
	keptRows = 1000
	keptFor  = 5 * time.Second
)

type surveyCache struct{ topics, groups keptSurvey }

type keptSurvey struct {
	stale atomic.Bool

	mu    sync.Mutex // guards the fields below; held during collection, so that other callers wait for the result
	found *findings
	until time.Time
}

// Changed invalidates the cached statistics, so that the next listing reflects a caller's change.
func (a *API) Changed() {
	a.surveys.topics.stale.Store(true)
	a.surveys.groups.stale.Store(true)
}

func (a *API) keptSurvey(k *keptSurvey, q question) *findings {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.stale.Swap(false) && time.Now().Before(k.until) {
		return k.found
	}
	k.found, k.until = a.survey(a.b.ctx, q), time.Time{}
	if len(k.found.Topics)+len(k.found.Groups) >= keptRows {
		k.until = time.Now().Add(keptFor)
	}
	return k.found
}

func (a *API) survey(ctx context.Context, q question) *findings {
	nodes := slices.Collect(a.Image().Nodes())
	answers := make([]*findings, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		if !n.Fenced || n.ID == a.b.id() || n.Role == image.ControllerRole {
			asking.Go(func() { answers[i], _ = a.ask(ctx, n.ID, q) }) // on error, the node is down or runs a build before 0.1.0
		}
	}
	asking.Wait()
	all := &findings{silent: []int32{}}
	for i, f := range answers {
		if f == nil {
			all.silent = append(all.silent, int32(nodes[i].ID))
			continue
		}
		all.Nodes, all.Topics, all.Groups = append(all.Nodes, f.Nodes...), append(all.Topics, f.Topics...), append(all.Groups, f.Groups...)
		all.Clients, all.Due = append(all.Clients, f.Clients...), append(all.Due, f.Due...)
	}
	return all
}

func (a *API) ask(ctx context.Context, node image.NodeID, q question) (*findings, error) {
	if node == a.b.id() {
		return a.find(ctx, q)
	}
	body, err := json.Marshal(q)
	if err != nil || a.b.peers == nil {
		return nil, cmp.Or(err, peer.ErrUnreachable)
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	if body, err = a.b.peers.mesh.Call(ctx, int32(node), serviceSurvey, true, body); err != nil {
		return nil, err
	}
	f := new(findings)
	if err := json.Unmarshal(body, f); err != nil {
		return nil, err
	}
	return f, nil
}

func (a *API) answerSurvey(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	f, err := a.find(ctx, q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(f)
}

// collectLocal returns this node's statistics.
func (a *API) find(ctx context.Context, q question) (f *findings, err error) {
	f = new(findings)
	switch {
	case !a.ready.Load():
		err = ErrNotReady
	case q.Nodes:
		f.Nodes = []NodeFigures{a.nodeFigures()}
	case !a.b.serves():
	case q.Topics:
		f.Topics = a.topicFigures()
	case q.Key != "":
		f.Topics, err = a.topicsWith(ctx, q.Key)
	case q.Groups:
		f.Groups = a.groupFigures()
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
func (a *API) led() map[image.ShardID]*rocketcore.Store {
	all := maps.Clone(*a.b.shards.open.Load())
	maps.DeleteFunc(all, func(_ image.ShardID, s *rocketcore.Store) bool { return !s.Log().IsLeader() })
	return all
}
