package peers

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// Transport returns the raft transport of a log.
func (p *Network) Transport(uid raftlog.UID, nodeOf func(raftlog.ReplicaID) image.NodeID) raftlog.Transport {
	return &transport{p: p, uid: uid, nodeOf: nodeOf}
}

// transport connects one log to its other replicas.
type transport struct {
	p      *Network
	uid    raftlog.UID
	nodeOf func(raftlog.ReplicaID) image.NodeID
}

var _ raftlog.Fetcher = (*transport)(nil)

// node returns the node that hosts a replica.
func (t *transport) node(replica raftlog.ReplicaID) image.NodeID {
	if node := t.nodeOf(replica); node != image.NoNode {
		return node
	}
	return t.p.senderNode(replicaKey{t.uid, replica})
}

func (t *transport) Send(to raftlog.ReplicaID, m raftlog.Message) {
	node := t.node(to)
	if node != image.NoNode && t.p.mesh.Send(int32(node), t.uid, m.Bulk(), m.Buffers(), m.Release) {
		return
	}
	if log := t.p.log(t.uid); log != nil {
		log.Unreachable(to)
	}
}
