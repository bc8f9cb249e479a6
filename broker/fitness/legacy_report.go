package fitness

import (
	"context"
	"errors"

	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
)

// Nodes up to 0.2.0 serve no fitness requests. They know only peers.ServiceDiskSpace, which fails if a replica must not
// lead.

// legacyFitnessOf implements fitnessOf for such a node.
func (m *Monitor) legacyFitnessOf(ctx context.Context, node image.NodeID, r request) *Report {
	report := &Report{legacy: true}
	if _, err := m.peers.Mesh().Call(ctx, int32(node), peers.ServiceDiskSpace, false, r.Log); err != nil {
		report.Declines = err.Error()
	}
	return report
}

// handleDiskSpace keeps such a node from transferring leadership to an unfit replica.
func (m *Monitor) handleDiskSpace(_ context.Context, _ peer.Identity, log []byte) ([]byte, error) {
	switch report := m.replicaReport(log); {
	case report.Declines != "":
		return nil, errors.New(report.Declines)
	case report.Probation:
		return nil, errors.New("the node has only just recovered")
	}
	return nil, nil
}

// legacyWitness returns the commit index of such a node's metadata log as a report, or nil if it does not respond.
func (m *Monitor) legacyWitness(ctx context.Context, node image.NodeID) *Report {
	ctx, cancel := context.WithTimeout(ctx, fitnessTimeout)
	defer cancel()
	q, err := m.metadata().QuorumAt(ctx, node)
	if err != nil {
		return nil
	}
	return &Report{legacy: true, HasQuorum: true, Applied: q.Commit}
}
