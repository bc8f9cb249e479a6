package raftlog

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/offline"
)

// Each corruption hits a replica at a position that depends on its id.
var corruptions = []struct {
	name    string
	inPlace bool
	hit     func(n *repairNode)
}{
	{"payload in a closed segment", true, func(n *repairNode) { n.flipPayload(int(n.id)) }},
	{"payload in the active segment", true, func(n *repairNode) { n.flipPayload(44 + int(n.id)) }},
	{"several payloads", true, func(n *repairNode) { n.flipPayload(int(n.id)); n.flipPayload(10 + int(n.id)) }},
	{"frame header", true, func(n *repairNode) { file, off := n.frameOf(int(n.id)); n.flip(file, off+17) }},
	{"segment header", true, func(n *repairNode) { n.flip(n.files("log", ".log")[1], 40) }},
	{"boot frame", true, func(n *repairNode) { n.flip(n.files("log", ".log")[0], 4096+frameHeaderBytes+1) }},
	{"lost sector", false, func(n *repairNode) { n.zeroFrame(int(n.id)) }},
	{"checkpoints", false, func(n *repairNode) {
		for _, file := range n.files("ckpt", ".ckpt") {
			n.flip(file, 30)
		}
	}},
}

// TestRepair corrupts one, two or all replicas at once, while they run or while they are stopped.
func TestRepair(t *testing.T) {
	for _, k := range corruptions {
		for _, victims := range [][]ReplicaID{{1}, {1, 2}, {1, 2, 3}} {
			for _, stopped := range []bool{false, true} {
				if len(victims) == 3 && !k.inPlace {
					continue // see TestRepairWithoutHealthyReplicaKeepsData
				}
				t.Run(fmt.Sprintf("%s/replicas=%d/stopped=%t", k.name, len(victims), stopped), func(t *testing.T) {
					runRepairCluster(t, 3, func(c *repairCluster) {
						if stopped {
							c.stop(1, 2, 3)
						}
						for _, id := range victims {
							k.hit(c.node(id))
						}
						if stopped {
							c.start(1, 2, 3)
						}
						for _, id := range victims {
							c.node(id).scrub()
						}
						c.awaitHealthy(1, 2, 3)
						c.write(1)
						c.awaitHealthy(1, 2, 3)
						for _, id := range victims {
							n := c.node(id)
							if detected, repaired := n.integrity.Counts(); detected == 0 || repaired != detected {
								c.t.Errorf("replica %d: %d files detected, %d repaired", id, detected, repaired)
							}
							if inPlace := n.generation() == layout.FirstGeneration; inPlace != k.inPlace {
								c.t.Errorf("replica %d: repaired in place: %t, want %t", id, inPlace, k.inPlace)
							}
						}
					})
				})
			}
		}
	}
}

func TestCorruptLeaderHandsOverToHealthyReplica(t *testing.T) {
	runRepairCluster(t, 3, func(c *repairCluster) {
		c.node(1).flipPayload(5)
		l := c.node(1).open()
		if err := l.ScanTo(l.Status().First, l.Applied(), func(*Entry) error {
			return nil
		}); !errors.Is(err, ErrCorrupt) {
			c.t.Fatalf("scan: %v, want ErrCorrupt", err)
		}
		c.awaitHealthy(1)
		if c.leader() == l {
			c.t.Error("the corrupt replica kept its leadership")
		}
	})
}

// TestRepairWaitsForHealthyReplica checks that two replicas that need a full copy keep their quorum and their data
// while the third is down. Its copy lacks the entries they wrote in the meantime.
func TestRepairWaitsForHealthyReplica(t *testing.T) {
	runRepairCluster(t, 3, func(c *repairCluster) {
		c.stop(3)
		for _, id := range []ReplicaID{1, 2} {
			c.node(id).zeroFrame(int(id))
			c.node(id).scrub()
		}
		<-time.After(time.Minute)
		c.write(30)
		if !c.node(1).open().Corrupt() || !c.node(2).open().Corrupt() {
			c.t.Fatal("a replica was repaired without a sound one")
		}
		c.start(3)
		c.awaitHealthy(1, 2, 3)
	})
}

// TestRepairKeepsVoteAndNewerEntries repairs from a replica that lags and cannot catch up.
func TestRepairKeepsVoteAndNewerEntries(t *testing.T) {
	runRepairCluster(t, 3, func(c *repairCluster) {
		c.stop(3)
		c.write(30)
		c.stop(2)
		n := c.node(1)
		hard, last := n.hardState(), n.open().Last()
		c.stop(1)
		n.zeroFrame(1)
		c.start(3)
		c.await("replica 3 opens", func() bool { return c.node(3).open() != nil })
		cfg := n.config(nil)
		_, cause := Open(cfg)
		must.OK(c.t, Repair(c.t.Context(), cfg, cause))
		report := get(offline.Verify(n.disk, repairDir))
		if report.Last != last || uint64(report.Term) != hard.Term || uint64(report.Vote) != hard.Vote {
			c.t.Errorf("last entry %d, term %d, vote %d; want %d and %+v", report.Last, report.Term, report.Vote, last,
				hard)
		}
		c.start(1)
		c.awaitHealthy(1, 3)
	})
}

// TestRepairBetweenClosedReplicas covers entries held by only two replicas, neither of which can be opened.
func TestRepairBetweenClosedReplicas(t *testing.T) {
	runRepairCluster(t, 3, func(c *repairCluster) {
		c.stop(3)
		c.write(10)
		c.stop(1, 2)
		c.node(1).flipPayload(52)
		c.node(2).flipPayload(55)
		c.start(1, 2)
		c.awaitHealthy(1, 2)
	})
}

// TestRepairOfCheckpointsAndSuffix covers a majority that fails to open because of its checkpoints and also has a
// corrupt entry in the active segment. No leader can be elected, so the entries must be patched before the copy.
func TestRepairOfCheckpointsAndSuffix(t *testing.T) {
	runRepairCluster(t, 3, func(c *repairCluster) {
		c.stop(1, 2, 3)
		for _, n := range c.nodes[:2] {
			n.flipPayload(43 + int(n.id))
			n.flipPayload(45 + int(n.id))
			for _, file := range n.files("ckpt", ".ckpt") {
				n.flip(file, 30)
			}
		}
		c.start(1, 2, 3)
		c.awaitHealthy(1, 2, 3)
	})
}

func TestRepairWithoutHealthyReplicaKeepsData(t *testing.T) {
	runRepairCluster(t, 3, func(c *repairCluster) {
		for _, n := range c.nodes[:3] {
			n.zeroFrame(int(n.id))
			n.scrub()
		}
		<-time.After(2 * time.Minute)
		c.write(1)
		for _, n := range c.nodes[:3] {
			if !n.open().Corrupt() || n.generation() != layout.FirstGeneration {
				c.t.Errorf("replica %d was replaced by a corrupt copy", n.id)
			}
		}
	})
}

// TestRepairOfUnreadableTail checks that a replica that cannot determine what it acknowledged waits until all other
// voters respond.
func TestRepairOfUnreadableTail(t *testing.T) {
	for name, hit := range map[string]func(*repairNode){
		"lost sector": func(n *repairNode) { n.zeroFrame(45) },
		"missing segment": func(n *repairNode) {
			files := n.files("log", ".log")
			must.OK(n.c.t, n.disk.Remove(files[len(files)-1]))
		},
	} {
		t.Run(name, func(t *testing.T) {
			runRepairCluster(t, 3, func(c *repairCluster) {
				n := c.node(2)
				must.OK(c.t, n.open().Checkpoint())
				c.stop(2, 3)
				hit(n)
				c.start(2)
				<-time.After(time.Minute)
				if n.open() != nil || n.generation() != layout.FirstGeneration {
					c.t.Fatal("the replica rejoined although a voter is down")
				}
				c.start(3)
				c.awaitHealthy(2)
				c.stop(1)
				c.write(1)
				c.awaitHealthy(2, 3)
			})
		})
	}
}

func TestLaggingFollowerOfCorruptLeader(t *testing.T) {
	runRepairCluster(t, 3, func(c *repairCluster) {
		c.stop(3)
		c.write(30)
		c.node(1).flipPayload(55)
		c.start(3)
		c.awaitHealthy(1, 2, 3)
	})
}

// TestNewReplicaOfCorruptLeader covers a corrupt file that only the snapshot transfer reads.
func TestNewReplicaOfCorruptLeader(t *testing.T) {
	runRepairCluster(t, 3, func(c *repairCluster) {
		c.node(1).flipPayload(5)
		c.start(4)
		must.OK(c.t, c.leader().AddLearner(c.t.Context(), 4))
		c.awaitHealthy(4, 1)
	})
}

// TestRepairSourceFindsOwnCorruption checks that a source that turns out to be corrupt repairs itself, and that the
// copy is retried.
func TestRepairSourceFindsOwnCorruption(t *testing.T) {
	runRepairCluster(t, 3, func(c *repairCluster) {
		c.stop(3)
		c.node(1).flipPayload(30)
		c.node(2).zeroFrame(5)
		c.node(2).scrub()
		c.awaitHealthy(2, 1)
	})
}

// TestCrashDuringReplacement cuts the power at every file operation of a replacement.
func TestCrashDuringReplacement(t *testing.T) {
	for op, crashed := 0, true; crashed; op++ {
		runRepairCluster(t, 3, func(c *repairCluster) {
			n := c.node(2)
			c.stop(3)
			c.write(3)
			n.zeroFrame(5)
			n.disk.CrashAt(vfs.After(len(n.disk.Ops()) + op))
			n.scrub()
			c.await("the replica crashes or is replaced", func() bool {
				l := n.open()
				return n.disk.Crashed() || l != nil && l.files.Load().generation > layout.FirstGeneration
			})
			crashed = n.disk.Crashed()
			c.stop(2)
			n.disk = n.disk.Reboot(vfs.DropUnsynced)
			c.start(2, 3)
			c.awaitHealthy(2)
			if !crashed && op < 20 {
				c.t.Errorf("a replacement takes only %d file operations", op)
			}
		})
	}
}

func TestFalseCorruptionReportHasNoEffect(t *testing.T) {
	runRepairCluster(t, 3, func(c *repairCluster) {
		n := c.node(1)
		for _, file := range []string{n.files("log", ".log")[0], "files/gone.sealed", "../../current", ""} {
			_ = n.open().ReportCorruption(file, ErrCorrupt)
		}
		<-time.After(time.Second)
		if detected, _ := n.integrity.Counts(); detected != 0 || !n.open().IsLeader() {
			c.t.Errorf("%d files detected, leads: %t", detected, n.open().IsLeader())
		}
	})
}

func TestScrubRewritesOffsetsTable(t *testing.T) {
	runRepairCluster(t, 1, func(c *repairCluster) {
		n := c.node(1)
		table := n.files("log", ".tab")[0]
		want := string(get(vfs.ReadFile(n.disk, table, 1<<20)))
		n.flip(table, 80)
		n.scrub()
		c.await("the table is rewritten", func() bool {
			return string(get(vfs.ReadFile(n.disk, table, 1<<20))) == want
		})
	})
}

func TestLoneReplicaAdvisesOfflineRepair(t *testing.T) {
	runRepairCluster(t, 1, func(c *repairCluster) {
		n := c.node(1)
		n.integrity.OfflineRepair = "duolog log repair --data-dir data"
		n.flipPayload(5)
		file, off := n.frameOf(5)
		n.scrub()
		c.await("the corruption is recorded", n.open().Corrupt)
		got := n.integrity.Corruptions()[0]
		for _, want := range []string{fmt.Sprintf("%s at byte %d ", file, off), n.integrity.OfflineRepair} {
			if !got.Unreplicated || !strings.Contains(got.Err.Error(), want) {
				c.t.Errorf("got %+v, want an unreplicated file and %q", got, want)
			}
		}
		c.write(1)
	})
}

func TestServeRepairRejectsBadRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, _ := openLone(t, vfs.NewMemory())
		defer closeLog(t, l)
		for _, request := range []string{
			``, `{"op":"other"}`, `{"op":"entry","index":2,"offset":-1}`, `{"op":"entry","index":2,"length":-1}`,
			`{"op":"read","length":1000000000}`, `{"op":"entry","index":999}`, `{"op":"entry","index":2,"term":999}`,
			`{"op":"read","file":"../current","length":10}`, `{"op":"offer","term":999}`,
		} {
			if _, err := l.ServeRepair(t.Context(), []byte(request)); err == nil {
				t.Errorf("%s is accepted", request)
			}
		}
	})
}
