package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/raftlog"
)

var _ raftlog.RepairTransport = (*transport)(nil)

// RepairPeers returns all other nodes: a node whose metadata log is corrupt cannot look up which of them has a replica.
func (t *transport) RepairPeers() (peers []raftlog.RepairPeer) {
	nodes := t.p.Others()
	if t.p.metadata() == nil {
		nodes = t.p.discoverNodes()
	}
	for _, node := range nodes {
		peers = append(peers, func(ctx context.Context, request []byte) ([]byte, error) {
			return t.p.mesh.Call(ctx, node, ServiceRepair, true, append(t.uid[:len(t.uid):len(t.uid)], request...))
		})
	}
	return peers
}

// nodeListTimeout limits the request for another node's node list.
const nodeListTimeout = time.Second

// discoverNodes returns all other nodes while this node has no metadata: the configured ones, and those that they know.
// A node that joined later may be the leader, or a voter whose term the repair must confirm.
func (p *Network) discoverNodes() []int32 {
	if len(p.opts.Cluster.Bootstrap) > 0 {
		p.bootstrapAddress(p.opts.NodeID) // discovers the nodes at the bootstrap addresses
	}
	ctx, cancel := context.WithTimeout(p.ctx, nodeListTimeout)
	defer cancel()
	nodes := p.Others()
	lists := make([][]byte, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		// A node that is down or runs an earlier release contributes nothing.
		calls.Go(func() { lists[i], _ = p.mesh.Call(ctx, node, ServiceNodes, false, nil) })
	}
	calls.Wait()
	for _, list := range lists {
		for ; len(list) >= 4; list = list[4:] {
			nodes = append(nodes, int32(binary.LittleEndian.Uint32(list)))
		}
	}
	slices.Sort(nodes)
	return slices.DeleteFunc(slices.Compact(nodes), func(n int32) bool { return n == p.opts.NodeID })
}

// handleNodes serves the ids of all other nodes that this node knows.
func (p *Network) handleNodes(context.Context, peer.Identity, []byte) (list []byte, _ error) {
	for _, node := range p.Others() {
		list = binary.LittleEndian.AppendUint32(list, uint32(node))
	}
	return list, nil
}

// serveRepair passes a repair request to the log that it names.
func (p *Network) serveRepair(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	var uid raftlog.UID
	if copy(uid[:], body) < len(uid) {
		return nil, errors.New("the repair request is truncated")
	}
	if log := p.log(uid); log != nil {
		return log.ServeRepair(ctx, body[len(uid):])
	}
	return raftlog.ServeClosedRepair(p.integrity, p.opts.FS, uid, body[len(uid):])
}

// errCorruptReplica rejects a leadership transfer to a corrupt replica.
var errCorruptReplica = errors.New("the replica has a corrupt file")

// CheckReplica returns an error if the replica of the log with this uid is corrupt. Builds before 0.1.0 send no uid;
// then any corrupt replica counts.
func (p *Network) CheckReplica(uid []byte) error {
	corrupt := len(p.integrity.Corruptions()) > 0
	if len(uid) == len(raftlog.UID{}) {
		log := p.log(raftlog.UID(uid))
		corrupt = log != nil && log.Corrupt()
	}
	if corrupt {
		return errCorruptReplica
	}
	return nil
}
