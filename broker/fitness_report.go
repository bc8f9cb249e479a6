package broker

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

	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/raftlog"
)

// fitnessTimeout limits a fitness request.
const fitnessTimeout = time.Second

// fitnessRequest asks a node for its fitness and its view of the cluster; see docs/format/peer.md.
type fitnessRequest struct {
	Log     []byte `json:"log,omitempty"` // a shard's uid; empty for the metadata log
	Leaders bool   `json:"leaders,omitempty"`
}

// fitnessReport is the response to a fitnessRequest.
type fitnessReport struct {
	// The node's replica of the log.
	Declines  string        `json:"declines,omitempty"` // why it must not lead
	Probation bool          `json:"probation,omitempty"`
	SyncTime  time.Duration `json:"syncNanos,omitempty"` // a high estimate

	// The node's view of the cluster.
	HasQuorum    bool                          `json:"hasQuorum,omitempty"`
	LeadsQuorum  bool                          `json:"leadsQuorum,omitempty"`
	Applied      raftlog.Index                 `json:"applied,omitempty"` // of the metadata log
	CallerFenced bool                          `json:"callerFenced,omitempty"`
	Unreachable  []int32                       `json:"unreachable,omitempty"`
	Leaders      map[image.ShardID]shardLeader `json:"leaders,omitempty"`

	legacy bool // the node serves no fitness requests, and most fields are unknown
}

type shardLeader struct {
	Node image.NodeID `json:"node"`
	Term int64        `json:"term"`
}

// fitnessOf requests another node's report.
func (b *Broker) fitnessOf(ctx context.Context, node image.NodeID, r fitnessRequest) (*fitnessReport, error) {
	ctx, cancel := context.WithTimeout(ctx, fitnessTimeout)
	defer cancel()
	request, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	response, err := b.peers.Mesh().Call(ctx, int32(node), peers.ServiceFitness, false, request)
	if peer.NotServed(err, peers.ServiceFitness) {
		return b.legacyFitnessOf(ctx, node, r), nil
	}
	if err != nil {
		return nil, err
	}
	report := &fitnessReport{}
	return report, json.Unmarshal(response, report)
}

// fitnessOfAll returns the reports of the other nodes that respond.
func (b *Broker) fitnessOfAll(
	ctx context.Context, requests map[image.NodeID]fitnessRequest,
) map[image.NodeID]*fitnessReport {
	reports := map[image.NodeID]*fitnessReport{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, node := range slices.Sorted(maps.Keys(requests)) {
		if node == b.id() {
			continue
		}
		calls.Go(func() {
			if report, err := b.fitnessOf(ctx, node, requests[node]); err == nil {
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
func (b *Broker) handleFitness(_ context.Context, from peer.Identity, body []byte) ([]byte, error) {
	var r fitnessRequest
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, fmt.Errorf("decoding fitness request: %w", err)
	}
	meta := b.metadata.Load()
	if meta == nil {
		return nil, errors.New("the node has not opened its metadata log yet")
	}
	report := b.replicaReport(r.Log)
	report.HasQuorum = meta.QuorumReachable()
	report.LeadsQuorum = meta.QuorumLeader() == b.id()
	report.Applied = meta.Applied() // first, so that the image is at least as new
	report.Unreachable = b.peers.Mesh().Unreachable()
	img := meta.Image()
	caller, known := img.Node(image.NodeID(from.Node))
	report.CallerFenced = !known || caller.Fenced
	if r.Leaders {
		report.Leaders = workingLeaders(img)
	}
	return json.Marshal(report)
}

// replicaReport describes whether the local replica of a log can lead.
func (b *Broker) replicaReport(log []byte) fitnessReport {
	dir := b.dirOf(log)
	state := b.fitness(dir)
	report := fitnessReport{SyncTime: b.disks[dir].highEstimate()}
	report.Probation = state.probation > 0 && !b.opts.Faults.Fitness.NoProbation
	phase, failure := b.health.Phase()
	switch {
	case phase != "":
		report.Declines = "the node is not ready: " + phase
	case state.unfit():
		report.Declines = state.problem.String()
	default:
		if err := cmp.Or(failure, b.peers.CheckReplica(log), dir.Disk.Full()); err != nil {
			report.Declines = err.Error()
		}
	}
	return report
}

// workingLeaders returns the leaders of the shards that accept writes.
func workingLeaders(img *image.Image) map[image.ShardID]shardLeader {
	var fenced []image.NodeID
	for n := range img.Nodes() {
		if n.Fenced {
			fenced = append(fenced, n.ID)
		}
	}
	leaders := map[image.ShardID]shardLeader{}
	for shard := range img.Shards() {
		if shard.Leader != image.NoNode && hasMajority(shard, fenced) {
			leaders[shard.ID] = shardLeader{shard.Leader, shard.Term}
		}
	}
	return leaders
}
