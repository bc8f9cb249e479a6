package kraft

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/raftlog"
)

// Quorum is the status of the metadata quorum.
type Quorum struct {
	Leader image.NodeID // image.NoNode: none is known
	Term   raftlog.Term
	Commit raftlog.Index
	// Members is sorted by node; only a leader knows all of Last and Active. A node that rejoins with a new data
	// directory is listed twice, as in Kafka: its lost replica as an inactive voter, and the new one as a non-voter.
	Members []Member
}

// Member is a replica of the metadata log.
type Member struct {
	Node   image.NodeID
	Voter  bool
	Last   raftlog.Index // 0: unknown
	Active bool          // responded recently
}

// Quorum returns the leader's view of the quorum. If no leader responds, it returns this node's view, without a leader.
func (n *Node) Quorum(ctx context.Context) Quorum {
	leader := n.QuorumLeader()
	if leader == image.NoNode || leader == n.cfg.NodeID || n.cfg.Network == nil {
		return n.ownView()
	}
	q, err := n.QuorumAt(ctx, leader)
	// An older version that has just lost leadership responds with a follower's view.
	if err == nil && q.Leader == leader {
		return q
	}
	n.cfg.Logger.Debug("quorum leader did not return the quorum status", "leader", leader, "err", err)
	return n.ownView()
}

// QuorumAt returns another node's view of the quorum.
func (n *Node) QuorumAt(ctx context.Context, node image.NodeID) (Quorum, error) {
	body, err := n.cfg.Network.Call(ctx, node, []byte{requestQuorum})
	if err != nil {
		return Quorum{}, err
	}
	return decodeQuorum(body)
}

// activityWindow covers one raft heartbeat and its response. Raft clears its activity flags once per election timeout,
// so a replica is inactive only if two samples this far apart agree.
const activityWindow = 150 * time.Millisecond

// ownView names a leader only if it is this node: a follower does not know the state of the other replicas.
func (n *Node) ownView() Quorum {
	replicas := n.replicas()
	if n.log.IsLeader() && slices.ContainsFunc(replicas, func(r replica) bool { return !r.Active && !r.retired }) {
		before := replicas
		select {
		case <-time.After(activityWindow):
		case <-n.ctx.Done():
		}
		replicas = n.replicas()
		for i := range replicas {
			r := &replicas[i]
			r.Active = r.Active || slices.ContainsFunc(before, func(b replica) bool { return b.id == r.id && b.Active })
		}
	}
	s := n.log.Status()
	q := Quorum{Leader: image.NoNode, Term: s.Term, Commit: s.Commit, Members: membersOf(replicas)}
	if s.IsLeader {
		q.Leader = n.cfg.NodeID
	}
	return q
}

// replica is a replica of the metadata log that raft or the image knows.
type replica struct {
	Member
	id      raftlog.ReplicaID
	retired bool // raft still has it, the image does not: it was replaced or removed
	pending bool // the image makes it a voter, raft does not yet
}

// replicas returns all replicas, in the order of their admission.
func (n *Node) replicas() (all []replica) {
	s := n.log.Status()
	progress := n.log.Progress()
	desired, known := n.Image().Quorum()
	ids := slices.Concat(s.Voters, s.Learners)
	wantsVote := map[raftlog.ReplicaID]bool{}
	if known {
		for _, m := range desired.Members {
			ids, wantsVote[raftlog.ReplicaID(m.Replica)] = append(ids, raftlog.ReplicaID(m.Replica)), m.Voter
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		r := replica{id: id, Member: Member{Node: n.replicaNode(id), Voter: slices.Contains(s.Voters, id)}}
		wants, listed := wantsVote[id]
		r.retired, r.pending = known && !listed && id != s.Replica, wants && !r.Voter
		r.Last, r.Active = progress[id].Match, progress[id].Active || s.IsLeader && n.hasSession(r.Node)
		if id == s.Replica {
			r.Last, r.Active = s.Last, true
		}
		all = append(all, r)
	}
	return all
}

// membersOf leaves out retired replicas, except for voters whose successor does not vote yet. The image does not record
// the node of a retired replica: it is known for founders, and is otherwise the most recently admitted pending voter.
func membersOf(replicas []replica) (members []Member) {
	var pending, lost []image.NodeID
	for _, r := range replicas {
		if !r.retired {
			members = append(members, r.Member)
		} else if r.Voter {
			lost = append(lost, r.Node)
		}
		if r.pending {
			pending = append(pending, r.Node)
		}
	}
	slices.SortFunc(lost, func(a, b image.NodeID) int { return cmp.Compare(b, a) }) // image.NoNode last
	for _, node := range lost {
		i := slices.Index(pending, node)
		if node == image.NoNode {
			i = len(pending) - 1
		}
		if i >= 0 {
			members = append(members, Member{Node: pending[i], Voter: true})
			pending = slices.Delete(pending, i, i+1)
		}
	}
	slices.SortStableFunc(members, func(a, b Member) int { return cmp.Compare(a.Node, b.Node) })
	return members
}

// hasSession reports whether a node is unfenced and sends heartbeats. A node that stopped cleanly is fenced, although
// its session has not expired yet.
func (n *Node) hasSession(id image.NodeID) bool {
	known, ok := n.Image().Node(id)
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	return ok && !known.Fenced && n.watch.alive(known, n.uptime())
}

// replicaNode is the node of a replica of the metadata log, this one included.
func (n *Node) replicaNode(id raftlog.ReplicaID) image.NodeID {
	if id == n.Identity().MetadataReplica {
		return n.cfg.NodeID
	}
	return n.nodeOf(id)
}

func (q *Quorum) fields(e *enc.Codec) {
	enc.IntBetween(e, &q.Leader, -1, math.MaxInt32)
	enc.Uint(e, &q.Term)
	enc.Uint(e, &q.Commit)
	enc.List(e, &q.Members, maxMembers, func(m *Member) {
		enc.IntBetween(e, &m.Node, -1, math.MaxInt32)
		enc.Bool(e, &m.Voter)
		enc.Uint(e, &m.Last)
		enc.Bool(e, &m.Active)
	})
}

// maxMembers bounds the replicas of the metadata log, learners included.
const maxMembers = 10_000

func decodeQuorum(b []byte) (q Quorum, err error) {
	if err := enc.Decode(b, q.fields); err != nil {
		return Quorum{}, fmt.Errorf("decoding quorum status: %w", err)
	}
	return q, nil
}
