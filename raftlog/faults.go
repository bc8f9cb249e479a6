package raftlog

import "github.com/duolog/duolog/raftlog/internal/segment"

// injectedFaults are deliberate bugs that the simulation must detect. Only its tests set them.
type injectedFaults struct {
	ackBeforeSync bool // acknowledge entries before they are synced
	trustPeers    bool // ignore a leader that assumes more entries than this replica has
	forgetVote    bool // do not write a term or vote that arrives without entries
}

// vote returns the hard state to persist, or nil if forgetVote drops it.
func (b *injectedFaults) vote(work *appendWork) *segment.HardState {
	if b.forgetVote && len(work.entries) == 0 {
		return nil
	}
	return work.hard
}
