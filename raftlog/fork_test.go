package raftlog

import (
	"fmt"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// restore restarts a cluster from disk copies made one after another in replica order, with entries written in between.
// It returns the replicas with the older copies, and the one with the newest.
func (w *simWorld) restore(t *testing.T, between func(n *simNode)) (older []*simNode, youngest *simNode) {
	t.Helper()
	nodes := w.allNodes()
	copies := make([]*vfs.Fault, len(nodes))
	for i, n := range nodes {
		between(n)
		n.mu.Lock()
		copies[i] = n.disk.Copy(vfs.DropUnsynced)
		n.mu.Unlock()
	}
	for _, n := range nodes {
		n.crash(vfs.DropUnsynced)
	}
	w.ledger = w.ledger.withoutOutcomes()
	for i, n := range nodes {
		n.mu.Lock()
		n.disk, n.floor = copies[i], 0
		n.mu.Unlock()
	}
	return nodes[:len(nodes)-1], nodes[len(nodes)-1]
}

// withoutOutcomes returns a ledger with the same proposals but none of their outcomes, because everything after a copy
// is lost.
func (l *simLedger) withoutOutcomes() *simLedger {
	next := newSimLedger(l.violated)
	next.attempts, next.serial = l.attempts, l.serial
	return next
}

// TestForkIsDetected lets the replicas with older copies continue without the entries of the newest copy. The replica
// with that copy must neither count towards the quorum for their replacements nor become the leader.
func TestForkIsDetected(t *testing.T) {
	for name, between := range map[string]func(t *testing.T, w *simWorld, n *simNode){
		"one leader": func(*testing.T, *simWorld, *simNode) {},
		"a new leader before each copy": func(t *testing.T, w *simWorld, n *simNode) {
			if leader, l := w.awaitLeader(t); leader != n {
				must.OK(t, l.Transfer(t.Context(), n.id))
			}
		},
	} {
		for _, later := range []int{0, 5, 300} {
			t.Run(name, func(t *testing.T) {
				runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
					older, youngest := w.restore(t, func(n *simNode) {
						between(t, w, n)
						_, l := w.awaitLeader(t)
						w.write(t, l, 40, 100)
						w.sleep(time.Second)
					})
					for _, n := range older {
						n.start()
					}
					_, l := w.awaitLeader(t)
					w.write(t, l, later, 100)
					// it will apply entries that the others lack
					youngest.ownLedger.Store(newSimLedger(func(string) {}))
					youngest.start()
					w.sleep(10 * time.Second)
					if odd, _ := youngest.running(); odd.Fork() == nil { // it may have crashed during startup
						t.Fatalf("the fork is not noticed\n%s", strings.Join(w.describe(), "\n"))
					}
					leader, l := w.awaitLeader(t)
					if leader == youngest {
						t.Fatalf("the odd replica leads\n%s", strings.Join(w.describe(), "\n"))
					}
					w.write(t, l, 100, 100)
					if p := l.Progress()[youngest.id]; p.Match > 0 {
						t.Errorf("the leader believes that the odd replica has %d entries", p.Match)
					}
				})
			})
		}
	}
}

// TestNewestCopyLeads checks that replicas that start together lose no entry that any of them has.
func TestNewestCopyLeads(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, seed) // seeds the raft library's election timeouts
			runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
				older, youngest := w.restore(t, func(*simNode) {
					_, l := w.awaitLeader(t)
					w.write(t, l, 40, 100)
					w.sleep(time.Second)
				})
				w.calmed.Store(true) // no crashes during startup
				for _, n := range append(older, youngest) {
					n.start()
				}
				if leader, _ := w.awaitLeader(t); leader != youngest {
					t.Fatalf("%v leads, %v has more", leader, youngest)
				}
				w.agree(t)
			})
		})
	}
}
