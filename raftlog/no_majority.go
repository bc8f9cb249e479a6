package raftlog

import "time"

// A leader that loses its quorum steps down. The next leader decides whether its uncommitted entries are stored. That
// usually takes a second or two, but can take until a machine is repaired, and callers must not wait that long.

// Leaderless returns how long this replica has had no leader, because of an election or because a majority is
// unreachable. It returns 0 while there is a leader.
func (l *Log) Leaderless() time.Duration {
	if since := l.view.Load().leaderless; !since.IsZero() {
		return time.Since(since)
	}
	return 0
}

// NoMajority reports whether there has been no leader for longer than elections take (Options.NoMajorityAfter).
func (l *Log) NoMajority() bool {
	return l.opt.NoMajorityAfter >= 0 && l.Leaderless() > l.opt.NoMajorityAfter
}

// checkMajority fails the tickets of entries that this replica appended as leader, once the quorum is considered lost.
func (h *host) checkMajority() {
	before := h.noMajority
	h.noMajority = h.l.NoMajority()
	if before || !h.noMajority {
		return
	}
	h.l.leaderChanged.Notify()
	h.failAppended(ErrMajorityLost)
}

// notLeaderError returns the error for a command proposed on a non-leader.
func (h *host) notLeaderError() error {
	return &NotLeaderError{Leader: ReplicaID(h.leader), NoMajority: h.noMajority}
}
