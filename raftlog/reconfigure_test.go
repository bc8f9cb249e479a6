package raftlog

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
)

// reconfigure calls Reconfigure on the current leader until the membership is the wanted one.
func (w *simWorld) reconfigure(t *testing.T, wanted ...Member) {
	t.Helper()
	for range 1000 {
		_, l := w.awaitLeader(t)
		inEffect, err := l.Reconfigure(t.Context(), wanted)
		if err != nil && !errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrMembership) &&
			!errors.Is(err, ErrUnknownOutcome) {
			t.Fatal(err)
		}
		if inEffect {
			return
		}
		w.sleep(100 * 1e6)
	}
	_, l := w.awaitLeader(t)
	t.Fatalf("voters %v, learners %v, wanted %v", l.Status().Voters, l.Status().Learners, wanted)
}

// TestReconfigure replaces a voter that has lost its disk, demotes another, and moves the whole log away from its
// leader.
func TestReconfigure(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		w.write(t, l, 50, 100)
		lost := w.followers()[0]
		lost.crash(vfs.DropUnsynced)
		next := w.newNode(0, nil)
		next.start()
		var wanted []Member
		for _, id := range l.Status().Voters {
			if id != lost.id {
				wanted = append(wanted, Member{id, true})
			}
		}
		w.reconfigure(t, append(wanted, Member{next.id, true})...)
		_, l = w.awaitLeader(t)
		if voters := l.Status().Voters; len(voters) != 3 || slices.Contains(voters, lost.id) {
			t.Fatalf("voters %v", voters)
		}
		w.write(t, l, 50, 100)
		leader := l.Status().Replica
		for i := range wanted {
			wanted[i].Voter = wanted[i].Replica != leader
		}
		w.reconfigure(t, append(wanted, Member{next.id, true})...)
		_, l = w.awaitLeader(t)
		if s := l.Status(); s.Replica == leader || len(s.Voters) != 2 ||
			!slices.Equal(s.Learners, []ReplicaID{leader}) {
			t.Fatalf("voters %v, learners %v after replica %d was to learn only", s.Voters, s.Learners, leader)
		}
		w.write(t, l, 50, 100)
		if err := l.Demote(context.Background(), leader); !errors.Is(err, ErrMembership) {
			t.Errorf("a learner is demoted: %v", err)
		}
	})
}
