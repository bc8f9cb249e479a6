package raftlog

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// The owner of a log decides whether its replica is fit to lead, and transfers leadership. The log keeps an unfit
// replica from winning the next election, and its callers from waiting for a disk that may never respond.

// errStalled is the result of a command that a stalled replica appended while it was the leader.
var errStalled = fmt.Errorf("%w: leadership moved while the local disk was blocked", ErrUnknownOutcome)

// unfit reports whether other replicas should win elections.
func (l *Log) unfit() bool { return l.opt.Unfit != nil && l.opt.Unfit() }

// withholds reports whether a message is dropped to give the other replicas a head start in an election. An unfit
// replica does campaign after that, because it may be the only one whose log is long enough.
func (h *host) withholds(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgPreVote || !h.l.unfit() {
		return false
	}
	return h.l.Leaderless() < 2*time.Duration(h.l.opt.ElectionTicks)*h.l.opt.Tick
}

// awaitsVoteSync reports whether the election timer is paused. Votes count only once they are synced, so no election
// would ever end among disks whose syncs take longer than the election timeout.
func (h *host) awaitsVoteSync() bool { return h.leader == raft.None && h.inFlight > 0 }

// Stalled reports whether this replica has completed no append for Options.SlowAppend, although one is in progress. Its
// state then lags by an unknown amount.
func (l *Log) Stalled() bool { return l.stalled.Load() }

// checkStall fails the commands that wait at a stalled replica once another one leads. This replica can neither apply
// them nor learn their outcome.
func (h *host) checkStall() {
	stalled := h.inFlight > 0 && time.Since(h.appendAt) > h.l.opt.SlowAppend
	h.l.stalled.Store(stalled)
	if stalled && h.followsPeer() {
		h.failAppended(errStalled)
	}
}

// followsPeer reports whether another replica is known to lead.
func (h *host) followsPeer() bool { return h.leader != raft.None && h.role != raft.StateLeader }

// failAppended fails the tickets of the entries that this replica appended as leader and has not applied. Entries that
// commit later are still applied; the others are not proposed again.
func (h *host) failAppended(err error) {
	for _, list := range h.waiting {
		for _, b := range list {
			h.failTickets(b.tickets, err)
			b.tickets = nil
		}
	}
}
