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
	// Identify says who this node is to those that it talks to. It is called again when that changes.
	Identify(Identity)
	// Serve sets who answers the other nodes: introduce those that may belong to no cluster yet, answer those of this cluster.
	Serve(introduce, answer func(ctx context.Context, body []byte) ([]byte, error))
	// Introduce asks a node that may belong to no cluster yet.
	Introduce(ctx context.Context, to image.NodeID, body []byte) ([]byte, error)
	// Call asks a node of this cluster. An error that wraps ErrNotSent says that the node knows nothing of it.
	Call(ctx context.Context, to image.NodeID, body []byte) ([]byte, error)
	// Transport carries the messages of a log. Home says on which node a replica is, image.NoNode if that is not known.
	Transport(log raftlog.UID, home func(raftlog.ReplicaID) image.NodeID) raftlog.Transport
	// Locate gives the network what this node knows of the others, which may be more than its configuration says.
	Locate(*Node)
	// Attach gives a log the messages that others send for it, from now on until it stops.
	Attach(log raftlog.UID, to *raftlog.Log)
}

// ErrNotSent says that a request did not reach the node.
var ErrNotSent = errors.New("the request did not reach the node")

// alone says that this node is the whole quorum of a new cluster.
func (c *Config) alone() bool {
	return c.Discover == nil && (c.Network == nil || len(c.Voters) == 0 || len(c.Voters) == 1 && c.Voters[0] == c.NodeID)
}

// home is the node of a replica of the metadata log.
func (n *Node) home(replica raftlog.ReplicaID) image.NodeID {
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

// tendInterval is the time between two looks at what the quorum and the nodes lack.
const tendInterval = 500 * time.Millisecond

// tend gives the metadata log the members that the image names, and nodes what they lack, while this node leads the quorum.
func (n *Node) tend(ctx context.Context) {
	var b balancer
	for ctx.Err() == nil {
		once, cancel := context.WithTimeout(ctx, forwardTimeout)
		if err := n.tendOnce(once, &b); err != nil && ctx.Err() == nil && !errors.Is(err, raftlog.ErrNotLeader) {
			n.cfg.Logger.Warn("cluster reconciliation failed; retrying", "err", err)
		}
		cancel()
		select {
		case <-time.After(tendInterval):
		case <-ctx.Done():
		}
	}
}

func (n *Node) tendOnce(ctx context.Context, b *balancer) error {
	q, known := n.Image().Quorum()
	if !known {
		_, err := n.Propose(ctx, &controller.FoundQuorum{Members: n.founders()})
		return err
	}
	members := make([]raftlog.Member, len(q.Members))
	for i, m := range q.Members {
		members[i] = raftlog.Member{Replica: raftlog.ReplicaID(m.Replica), Voter: m.Voter}
	}
	// A step of the quorum's membership that fails must not hold up the shards.
	_, err := n.log.Reconfigure(ctx, members)
	return errors.Join(err, n.raiseLevel(ctx), n.provide(ctx), n.balance(ctx, b))
}

// founders are the first members of the quorum.
func (n *Node) founders() (members []image.Member) {
	id := n.Identity()
	for i, f := range id.Founders {
		members = append(members, image.Member{Replica: uint64(i + 1), Node: f.Node, Directory: f.Directory, Voter: true})
	}
	if members == nil {
		members = []image.Member{{Replica: uint64(id.MetadataReplica), Node: id.NodeID, Directory: id.Directory, Voter: true}}
	}
	return members
}

// QuorumLeader is the node that leads the metadata quorum, as far as this one knows; image.NoNode if it knows none.
func (n *Node) QuorumLeader() image.NodeID {
	replica, _ := n.log.Leader()
	if replica == n.Identity().MetadataReplica {
		return n.cfg.NodeID
	}
	return n.home(replica)
}
