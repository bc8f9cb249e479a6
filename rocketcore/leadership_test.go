package rocketcore

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestHolders checks that the leader lists the replicas that have a reader's offsets, but not a lagging one, and that
// the lagging replica detects that it has no leader.
func TestHolders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := context.Background()
		n := newNetwork(t)
		n.openAll(t)
		leader := n.leader(t)
		q := testQueue(1, 0)
		openQueues(t, leader, q)
		fill := func(count int) {
			t.Helper()
			for i := range count {
				if _, err := leader.Append(Append{Queue: q, Batch: batchOf(int64(i), "x")}).Wait(ctx); err != nil {
					t.Fatal(err)
				}
			}
		}
		until := func(description string, is func() bool) {
			t.Helper()
			for range 1000 {
				if is() {
					return
				}
				<-time.After(100 * time.Millisecond) // virtual time
			}
			t.Fatalf("%s: that did not come about", description)
		}
		holders := func(below message.Offset) string {
			ids, err := leader.Holders(q, below)
			if err != nil {
				t.Fatal(err)
			}
			slices.Sort(ids)
			return fmt.Sprint(ids)
		}
		near, far := leader.cfg.Replica%3+1, (leader.cfg.Replica+1)%3+1
		both := []raftlog.ReplicaID{near, far}
		slices.Sort(both)

		fill(10)
		until("both follow", func() bool { return holders(10) == fmt.Sprint(both) })
		follower := n.stores[far]
		if ids, err := follower.Holders(q, 0); err != nil || len(ids) > 0 {
			t.Errorf("a follower names %v: %v", ids, err)
		}

		n.mu.Lock()
		delete(n.stores, far) // isolate the replica
		n.mu.Unlock()
		fill(1)
		if got := holders(11); got != fmt.Sprint([]raftlog.ReplicaID{near}) {
			t.Errorf("replicas %s have record 10", got)
		}
		until("a replica that hears nothing has no leader", func() bool { return !follower.HasLeader() })
		fill(2 * maxInSyncLag)
		if got := holders(5); got != fmt.Sprint([]raftlog.ReplicaID{near}) {
			t.Errorf("replicas %s keep up", got)
		}

		n.mu.Lock()
		n.stores[far] = follower
		n.mu.Unlock()
		end := message.Offset(11 + 2*maxInSyncLag)
		until("it is back", func() bool { return follower.HasLeader() && holders(end) == fmt.Sprint(both) })
		until("it has applied everything", func() bool {
			b, err := follower.Bounds(q)
			return err == nil && b.End == end && !follower.CatchesUp()
		})
	})
}
