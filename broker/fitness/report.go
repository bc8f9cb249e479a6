package fitness

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/raftlog"
)

// fitnessTimeout limits a fitness request.
const fitnessTimeout = time.Second

// request asks a node for its fitness and its view of the cluster; see docs/format/peer.md.
type request struct {
	Log     []byte `json:"log,omitempty"` // a shard's uid; empty for the metadata log
	Leaders bool   `json:"leaders,omitempty"`
}

// Report is the response to a request.
type Report struct {
	// The node's replica of the log.
	Declines  string        `json:"declines,omitempty"` // why it must not lead
	Probation bool          `json:"probation,omitempty"`
	SyncTime  time.Duration `json:"syncNanos,omitempty"` // a high estimate

	// The node's view of the cluster.
	HasQuorum    bool                     `json:"hasQuorum,omitempty"`
	LeadsQuorum  bool                     `json:"leadsQuorum,omitempty"`
	Applied      raftlog.Index            `json:"applied,omitempty"` // of the metadata log
	CallerFenced bool                     `json:"callerFenced,omitempty"`
	Unreachable  []int32                  `json:"unreachable,omitempty"`
	Leaders      map[image.ShardID]Leader `json:"leaders,omitempty"`

	legacy bool // the node serves no fitness requests, and most fields are unknown
}

// Leader is a shard's leader and its term.
type Leader struct {
	Node image.NodeID `json:"node"`
	Term int64        `json:"term"`
}

// fitnessOf requests another node's report.
func (m *Monitor) fitnessOf(ctx context.Context, node image.NodeID, r request) (*Report, error) {
	ctx, cancel := context.WithTimeout(ctx, fitnessTimeout)
	defer cancel()
	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	response, err := m.peers.Mesh().Call(ctx, int32(node), peers.ServiceFitness, false, body)
	if peer.NotServed(err, peers.ServiceFitness) {
		return m.legacyFitnessOf(ctx, node, r), nil
	}
	if err != nil {
		return nil, err
	}
	report := &Report{}
	return report, json.Unmarshal(response, report)
}

// ReportOf requests the report of another node on its replica of a log.
func (m *Monitor) ReportOf(ctx context.Context, node image.NodeID, log raftlog.UID) (*Report, error) {
	return m.fitnessOf(ctx, node, request{Log: log[:]})
}

// fitnessOfAll returns the reports of the other nodes that respond.
func (m *Monitor) fitnessOfAll(
	ctx context.Context, requests map[image.NodeID]request,
) map[image.NodeID]*Report {
	reports := map[image.NodeID]*Report{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, node := range slices.Sorted(maps.Keys(requests)) {
		if node == m.id() {
			continue
		}
		calls.Go(func() {
			if report, err := m.fitnessOf(ctx, node, requests[node]); err == nil {
				mu.Lock()
				defer mu.Unlock()
				reports[node] = report
			}
		})
	}
	calls.Wait()
	return reports
}

// handleFitness serves fitnessOf.
func (m *Monitor) handleFitness(_ context.Context, from peer.Identity, body []byte) ([]byte, error) {
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, fmt.Errorf("decoding fitness request: %w", err)
	}
	meta := m.metadata()
	if meta == nil {
		return nil, errors.New("the node has not opened its metadata log yet")
	}
	report := m.replicaReport(r.Log)
	report.HasQuorum = meta.QuorumReachable()
	report.LeadsQuorum = meta.QuorumLeader() == m.id()
	report.Applied = meta.Applied() // first, so that the image is at least as new
	report.Unreachable = m.peers.Mesh().Unreachable()
	img := meta.Image()
	caller, known := img.Node(image.NodeID(from.Node))
	report.CallerFenced = !known || caller.Fenced
	if r.Leaders {
		report.Leaders = workingLeaders(img)
	}
	return json.Marshal(report)
}

// replicaReport describes whether the local replica of a log can lead.
func (m *Monitor) replicaReport(log []byte) Report {
	dir := m.dirOf(log)
	state := m.Of(dir)
	report := Report{SyncTime: m.disks[dir].highEstimate()}
	report.Probation = state.probation > 0 && !m.opts.Faults.Fitness.NoProbation
	phase, failure := m.health.Phase()
	switch {
	case phase != "":
		report.Declines = "the node is not ready: " + phase
	case state.unfit():
		report.Declines = state.Problem.String()
	default:
		if err := cmp.Or(failure, m.peers.CheckReplica(log), dir.Disk.Full()); err != nil {
			report.Declines = err.Error()
		}
	}
	return report
}

// workingLeaders returns the leaders of the shards that accept writes.
func workingLeaders(img *image.Image) map[image.ShardID]Leader {
	var fenced []image.NodeID
	for n := range img.Nodes() {
		if n.Fenced {
			fenced = append(fenced, n.ID)
		}
	}
	leaders := map[image.ShardID]Leader{}
	for shard := range img.Shards() {
		if shard.Leader != image.NoNode && HasMajority(shard, fenced) {
			leaders[shard.ID] = Leader{shard.Leader, shard.Term}
		}
	}
	return leaders
}

// dirOf returns the directory of a log's local replica, or the data directory.
func (m *Monitor) dirOf(log []byte) *logdirs.Dir {
	if meta := m.metadata(); meta != nil && len(log) == len(raftlog.UID{}) {
		for shard := range meta.Image().Shards() {
			if shard.UID == image.UUID(log) {
				return m.dirs.Of(shard.ID)
			}
		}
	}
	return m.dirs.Data()
}

// HasMajority reports whether the metadata show a live leader and a majority in sync. While a shard moves, the new
// replicas do not vote until they have caught up, so a majority of the previous ones is sufficient.
func HasMajority(shard *image.Shard, down []image.NodeID) bool {
	majority := func(nodes []image.NodeID) bool {
		inSync := 0
		for _, node := range nodes {
			if r, kept := shard.KeptOn(node); kept && !slices.Contains(down, node) && !shard.Lags(r) {
				inSync++
			}
		}
		return inSync > len(nodes)/2
	}
	return !slices.Contains(down, shard.Leader) && (majority(shard.Nodes()) || majority(shard.Before))
}
