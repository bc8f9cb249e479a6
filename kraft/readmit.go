package kraft

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/kraft/image"
)

// A node with several disks can lose the one with its identity and metadata log, and keep shard replicas on the others.
// Admission with a new directory id would reset those replicas. The node therefore keeps its directory id, and only
// replaces its replica of the metadata log, as after a fork.

// PreviousIdentity is the part of a node's identity that its other disks record.
type PreviousIdentity struct {
	ClusterID string
	Directory image.UUID
}

// readmit obtains an unused replica id for a node that has lost its metadata log. Only the quorum leader grants one.
func (n *Node) readmit(ctx context.Context, responses []introduction) error {
	failed := fmt.Errorf("no node of cluster %s responds", n.cfg.Previous.ClusterID)
	for _, member := range responses {
		if member.Cluster != n.cfg.Previous.ClusterID {
			continue
		}
		// The first request returns the current id, under which the node may have voted.
		replica, err := n.requestAdmission(ctx, member.Node, 0)
		if err == nil {
			lost := replica
			if replica, err = n.requestAdmission(ctx, member.Node, lost); err == nil && replica == lost {
				err = errors.New("the replica id was not replaced")
			}
		}
		if err == nil {
			n.cfg.Logger.Warn("metadata log is lost; replicating it from the other nodes", "dir", n.cfg.Dir)
			return n.saveMembership(member, replica)
		}
		failed = fmt.Errorf("node %d: %w", member.Node, err)
	}
	return failed
}
