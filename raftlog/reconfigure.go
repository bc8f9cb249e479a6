package raftlog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// Member is a replica that a log should have.
type Member struct {
	Replica ReplicaID
	Voter   bool // otherwise a learner
}

// UsedIDError means that a replica id can never be added, because ids are added once each, in ascending order. The
// caller must give the replica a new id. It matches ErrMembership.
type UsedIDError struct{ Replica, Highest ReplicaID }

func (e *UsedIDError) Error() string {
	return fmt.Sprintf("%v: replica id %d cannot be reused; ids up to %d have been used", ErrMembership, e.Replica,
		e.Highest)
}

// Unwrap returns ErrMembership.
func (e *UsedIDError) Unwrap() error { return ErrMembership }

// HasMembers reports whether the membership that this replica has applied is exactly the wanted one.
func (l *Log) HasMembers(wanted []Member) bool {
	conf := l.view.Load().conf
	return len(conf.Voters)+len(conf.Learners) == len(wanted) && !slices.ContainsFunc(wanted, func(w Member) bool {
		if w.Voter {
			return !slices.Contains(conf.Voters, uint64(w.Replica))
		}
		return !slices.Contains(conf.Learners, uint64(w.Replica))
	})
}

// promoteLag is how many entries a learner may lag and still be promoted. It catches up as a voter.
const promoteLag = 1000

// Reconfigure takes one step from the current membership towards the wanted one, and reports whether they are equal.
// This replica must be the leader.
//
// New replicas are added first, as learners, and promoted once they have caught up. Only then are surplus replicas
// removed, so that the number of copies never drops below the original. The leader does not remove itself: it transfers
// leadership, and its successor removes it. A step that would leave the log without a reachable majority is postponed.
func (l *Log) Reconfigure(ctx context.Context, wanted []Member) (inEffect bool, err error) {
	s := l.Status()
	if !s.Serving {
		return false, &NotLeaderError{Leader: s.Leader}
	}
	progress := l.Progress()
	complete, err := l.addMissing(ctx, &s, progress, wanted)
	if err != nil || !complete {
		return false, err
	}
	surplus, demote := s.surplus(progress, wanted)
	switch {
	case surplus == 0:
		return true, nil
	case !s.majorityWithout(progress, surplus):
		return false, nil
	case surplus == s.Replica:
		return false, l.Transfer(ctx, 0)
	case demote:
		return false, l.Demote(ctx, surplus)
	}
	return false, l.Remove(ctx, surplus)
}

// addMissing takes the next step to add or promote wanted members, and reports whether all of them are present and vote
// if they should.
func (l *Log) addMissing(
	ctx context.Context, s *Status, progress map[ReplicaID]Progress, wanted []Member,
) (complete bool, err error) {
	complete = true
	ordered := slices.SortedFunc(slices.Values(wanted), func(a, b Member) int {
		return cmp.Compare(a.Replica, b.Replica)
	}) // ids must be added in ascending order
	for _, w := range ordered {
		votes, learns := slices.Contains(s.Voters, w.Replica), slices.Contains(s.Learners, w.Replica)
		switch p := progress[w.Replica]; {
		case !votes && !learns:
			return false, l.AddLearner(ctx, w.Replica)
		case w.Voter && learns && p.Active && !p.Snapshot && p.Match > 0 && p.Match+promoteLag >= s.Last:
			return false, l.Promote(ctx, w.Replica)
		case w.Voter && learns:
			complete = false
		}
	}
	return complete, nil
}

// surplus returns the replica to remove or demote next, or 0. Unreachable replicas come first, and this replica last.
func (s *Status) surplus(progress map[ReplicaID]Progress, wanted []Member) (id ReplicaID, demote bool) {
	for _, has := range slices.Concat(s.Voters, s.Learners) {
		i := slices.IndexFunc(wanted, func(w Member) bool { return w.Replica == has })
		if i >= 0 && (wanted[i].Voter || !slices.Contains(s.Voters, has)) {
			continue
		}
		if id == 0 || id == s.Replica || has != s.Replica && !progress[has].Active {
			id, demote = has, i >= 0
		}
	}
	return id, demote
}

// majorityWithout reports whether a majority of the voters would be reachable without one replica.
func (s *Status) majorityWithout(progress map[ReplicaID]Progress, gone ReplicaID) bool {
	voters, reachable := 0, 0
	for _, id := range s.Voters {
		if id == gone {
			continue
		}
		voters++
		if id == s.Replica || progress[id].Active {
			reachable++
		}
	}
	return reachable > voters/2
}
