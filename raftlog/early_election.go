package raftlog

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// earlyElectionTicks staggers the campaigns of followers whose leader has exited, to avoid a split vote.
const earlyElectionTicks = 4

// earlyElection is a follower's state for campaigning after its leader has exited. The host owns it.
type earlyElection struct {
	last uint64 // current or last leader; another follower may notice the exit first and request a vote
	gone bool   // the leader's process has exited, and there is no new leader
	wait int    // ticks until this replica campaigns
}

// PeerExited reports that a peer's process appears to have exited. If that peer was the leader, its followers do not
// wait for an election timeout: the voter with the lowest id campaigns immediately, and the next one if that fails. If
// the leader is in fact alive, it loses its leadership, which costs an election but no entries.
func (l *Log) PeerExited(id ReplicaID) {
	l.inbox.call(func() { l.host.peerGone(uint64(id)) })
}

func (h *host) peerGone(id uint64) {
	if h.role != raft.StateFollower || h.early.last != id {
		return
	}
	before := 0
	for _, voter := range h.l.view.Load().conf.Voters {
		if voter != id && voter < uint64(h.l.cfg.Replica) {
			before++
		}
	}
	h.early.gone, h.early.wait = true, before*earlyElectionTicks
	h.campaignEarly()
}

// campaignEarly campaigns when it is this replica's turn.
func (h *host) campaignEarly() {
	switch {
	case !h.early.gone:
	case h.role != raft.StateFollower, h.l.unfit():
		h.early.gone = false
	case h.early.wait > 0:
		h.early.wait--
	default:
		h.early.gone = false
		// Simulate a leadership transfer, so that the others vote even though they recently heard from the old leader.
		h.step(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum()})
	}
}
