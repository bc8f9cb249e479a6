package sim

import (
	"fmt"
	"path"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/raftlog"
)

// TestSimDiskLoss takes one of its two disks from a node, among other faults. Three seeds cover the kinds of loss.
func TestSimDiskLoss(t *testing.T) {
	for seed := *first; seed < *first+uint64(max(*seeds*3/4, 1)); seed++ {
		p := NewProfile(seed)
		p.only("lose disk", "kill", "power", "armed", "stop")
		if *seeds > defaultSeeds {
			p.only("lose disk", "kill", "power", "power all", "armed", "stop", "isolate", "slow", "join", "reassign")
		} else {
			p.idle()
			p.producers, p.duration, p.pace = 2, 6*time.Second, 2*time.Second
		}
		p.extraDisk = true
		if r := simulate(t, seed, p); len(r.Violations) > 0 {
			t.Errorf("seed %d: %s", seed, formatTrace(r))
		}
	}
}

// replicasOf returns the raft ids of a node's replicas in a log directory, by shard.
func replicasOf(n *node, dir string) map[string]raftlog.ReplicaID {
	n.mu.Lock()
	defer n.mu.Unlock()
	ids := map[string]raftlog.ReplicaID{}
	names, _ := n.disk.List(path.Join(dir, "shards")) // none if it is missing
	for _, name := range names {
		id, _ := raftlog.ReadIdentity(n.disk, path.Join(dir, "shards", name)) // 0 fails the comparison
		ids[name] = id.Replica
	}
	return ids
}

// TestDiskLossCostsOnlyItsReplicas checks that the replicas of a lost disk get new ids, and that the others keep
// theirs.
func TestDiskLossCostsOnlyItsReplicas(t *testing.T) {
	for loss := range diskLosses {
		t.Run(fmt.Sprint(loss), func(t *testing.T) {
			p := NewProfile(1)
			p.idle()
			p.delay, p.diskTime, p.extraDisk = time.Millisecond, time.Millisecond, true
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(1, p, nil)
				if c := newClients(w); c.prepare() && w.converges() {
					checkDiskLoss(w, w.nodes()[1], loss)
				}
				w.end()
				if len(w.violations) > 0 {
					t.Error(formatTrace(&Report{Violations: w.violations, Events: w.events}))
				}
			})
		})
	}
}

func checkDiskLoss(w *World, n *node, loss diskLoss) {
	lostDir, keptDir := extraDir, "data"
	if loss == metadataDiskReplaced {
		lostDir, keptDir = keptDir, lostDir
	}
	lost, kept := replicasOf(n, lostDir), replicasOf(n, keptDir)
	if len(lost)*len(kept) != 2 {
		w.violate("the three replicas are not spread: %v and %v", lost, kept)
	}
	n.loseDisk(loss)
	w.sleep(10 * time.Second) // an idle disk's failure is noticed by the probe
	if !w.awaitNodes(n) || !w.converges() {
		return
	}
	inKept, inLost := replicasOf(n, keptDir), replicasOf(n, lostDir)
	for shard, id := range kept {
		if inKept[shard] != id {
			w.violate("replica %d of shard %s has become %d", id, shard, inKept[shard])
		}
	}
	for shard, id := range lost {
		if max(inKept[shard], inLost[shard]) <= id {
			w.violate("the lost replica %d of shard %s has no new id: %v, %v", id, shard, inKept, inLost)
		}
	}
	n.stop()
	n.start() // a failed disk is back, with outdated replicas, which converges expects to be deleted
	if w.awaitNodes(n) {
		w.converges()
	}
}
