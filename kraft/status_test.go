package kraft

import (
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// sampleQuorum calls check with the status that a node reports, every few milliseconds while change runs and for three
// seconds afterwards. It returns the last status.
func sampleQuorum(t *testing.T, n *Node, change func(), check func(q Quorum)) (last Quorum) {
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
				last = n.Quorum(t.Context())
				check(last)
			}
		}
	}()
	change()
	<-time.After(3 * time.Second) // virtual time
	close(stop)
	<-stopped
	return last
}

func nodesOf(q Quorum, voters bool) (nodes []image.NodeID) {
	for _, m := range q.Members {
		if m.Voter == voters {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

func TestQuorumStatusDuringDiskReplacement(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		c.start(t, 1, 2, 3)
		for round := range 2 { // the second time, the lost replica is not a founder
			c.kill(t, 3)
			delete(c.disks, 3)
			time.Sleep(5 * time.Second)
			rejoining := false
			last := sampleQuorum(t, c.nodes[1], func() { c.start(t, 3) }, func(q Quorum) {
				observers := nodesOf(q, false)
				if !slices.Equal(nodesOf(q, true), []image.NodeID{1, 2, 3}) || len(observers) > 1 {
					t.Errorf("round %d: %+v", round, q)
				}
				rejoining = rejoining || slices.Equal(observers, []image.NodeID{3})
			})
			if !rejoining || len(last.Members) != 3 || !last.Members[2].Active {
				t.Errorf("round %d: node 3 was shown as rejoining: %v; the last status is %+v", round, rejoining, last)
			}
		}
	})
}

func TestQuorumStatusDuringVoterChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		c.start(t, 1, 2, 3)
		c.start(t, 4)
		leader, follower := c.leader(t)
		for _, change := range []controller.SetVoter{{Node: 4, Voter: true}, {Node: leader.ID(), Voter: false}} {
			last := sampleQuorum(t, follower, func() {
				_, err := follower.Propose(t.Context(), &change)
				must.OK(t, err)
			}, func(q Quorum) {
				inactive := slices.ContainsFunc(q.Members, func(m Member) bool { return !m.Active })
				if len(q.Members) != 4 || inactive && q.Leader != image.NoNode {
					t.Errorf("after %+v: %+v", change, q)
				}
			})
			if last.Leader == image.NoNode || !slices.Contains(nodesOf(last, change.Voter), change.Node) {
				t.Errorf("%+v ends with %+v", change, last)
			}
		}
	})
}

// A follower knows nothing about other followers, and must not present them as inactive under a named leader.
func TestQuorumStatusWithUnresponsiveLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		c.start(t, 1, 2, 3)
		leader, follower := c.leader(t)
		c.kill(t, leader.ID())
		if q := follower.Quorum(t.Context()); q.Leader != image.NoNode || len(q.Members) != 3 {
			t.Errorf("%+v", q)
		}
	})
}
