package kraft

import (
	"context"
	"errors"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// Network reaches the other nodes of the cluster. Its methods may be called from any goroutine.
type Network interface {
	// Identify sets the identity that this node presents to its peers. It is called again when the identity changes.
	Identify(Identity)
	// Serve registers the request handlers: introduce for nodes that may have no cluster yet, handle for members of
	// this cluster.
	Serve(introduce, handle func(ctx context.Context, body []byte) ([]byte, error))
	// Introduce sends a request to a node that may not belong to a cluster yet.
	Introduce(ctx context.Context, to image.NodeID, body []byte) ([]byte, error)
	// Call sends a request to a member of this cluster. An error that wraps ErrNotSent means that the node did not
	// receive it.
	Call(ctx context.Context, to image.NodeID, body []byte) ([]byte, error)
	// Transport returns the raft transport of a log. The function maps a replica to its node, or to image.NoNode if
	// that is unknown.
	Transport(log raftlog.UID, home func(raftlog.ReplicaID) image.NodeID) raftlog.Transport
	// Locate gives the network access to this node's metadata, which may list more nodes than the configuration.
	Locate(*Node)
	// Attach routes incoming messages for a log to it until it stops.
	Attach(log raftlog.UID, to *raftlog.Log)
}

// ErrNotSent means that a request did not reach the node.
var ErrNotSent = errors.New("the request did not reach the node")

// alone reports whether this node is the only voter of a new cluster.
func (c *Config) alone() bool {
	return c.Discover == nil &&
		(c.Network == nil || len(c.Voters) == 0 || len(c.Voters) == 1 && c.Voters[0] == c.NodeID)
}

// nodeOf returns the node that hosts a replica of the metadata log.
func (n *Node) nodeOf(replica raftlog.ReplicaID) image.NodeID {
	if q, ok := n.Image().Quorum(); ok {
		for _, m := range q.Members {
			if m.Replica == uint64(replica) {
				return m.Node
			}
		}
	}
	founders := n.Identity().Founders
	if replica == 0 || uint64(replica) > uint64(len(founders)) {
		return image.NoNode
	}
	return founders[replica-1].Node
}

// reconcileInterval is the interval between reconciliation rounds.
const reconcileInterval = 500 * time.Millisecond

// runReconciler runs while this node leads the quorum. It converges the metadata log's membership on the image, and
// assigns missing shards and replicas to nodes.
func (n *Node) runReconciler(ctx context.Context) {
	var b balancer
	for ctx.Err() == nil {
		once, cancel := context.WithTimeout(ctx, forwardTimeout)
		if err := n.reconcileCluster(once, &b); err != nil && ctx.Err() == nil &&
			!errors.Is(err, raftlog.ErrNotLeader) {
			n.cfg.Logger.Warn("cluster reconciliation failed; retrying", "err", err)
		}
		cancel()
		select {
		case <-time.After(reconcileInterval):
		case <-ctx.Done():
		}
	}
}

func (n *Node) reconcileCluster(ctx context.Context, b *balancer) error {
	q, known := n.Image().Quorum()
	if !known {
		_, err := n.Propose(ctx, &controller.FoundQuorum{Members: n.founders()})
		return err
	}
	members := make([]raftlog.Member, len(q.Members))
	for i, m := range q.Members {
		members[i] = raftlog.Member{Replica: raftlog.ReplicaID(m.Replica), Voter: m.Voter}
	}
	// A failed change of the quorum's membership must not hold up the shards.
	_, err := n.log.Reconfigure(ctx, members)
	return errors.Join(err, n.applyRequiredMoves(ctx), n.evacuateSlots(ctx), n.balance(ctx, b))
}

// founders returns the initial members of the quorum.
func (n *Node) founders() (members []image.Member) {
	id := n.Identity()
	for i, f := range id.Founders {
		members = append(members,
			image.Member{Replica: uint64(i + 1), Node: f.Node, Directory: f.Directory, Voter: true})
	}
	if members == nil {
		members = []image.Member{
			{Replica: uint64(id.MetadataReplica), Node: id.NodeID, Directory: id.Directory, Voter: true},
		}
	}
	return members
}

// QuorumLeader returns the leader of the metadata quorum as known to this node, or image.NoNode.
func (n *Node) QuorumLeader() image.NodeID {
	replica, _ := n.log.Leader()
	if replica == n.Identity().MetadataReplica {
		return n.cfg.NodeID
	}
	return n.nodeOf(replica)
}
