package raftlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/clock"
)

// Each of these tests injects one event into an otherwise healthy cluster. They use the simulation's replicas, network
// and ledger, without its random faults.

func quietProfile(voters int) *simProfile {
	p := newSimProfile(1)
	p.voters, p.diskTime = voters, 0
	p.conditions = simConditions{minDelay: 200 * time.Microsecond, maxDelay: time.Millisecond}
	p.options = Options{
		SegmentBytes: 64 << 10, CommandBytes: 40 << 10, BundleBytes: 4 << 10, ProposalBytes: 1 << 20,
		CheckpointBytes: 16 << 10,
		HashInterval:    8, SnapshotBytesPerSecond: -1, Foreground: true,
	}.WithDefaults()
	return p
}

// runCluster runs body in a cluster on virtual time, and fails if the ledger reports a violation.
func runCluster(t *testing.T, p *simProfile, body func(t *testing.T, w *simWorld)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		w := newSimWorld(1, p, nil)
		w.bootstrap()
		w.spawn(w.observe)
		defer func() {
			w.end()
			if len(w.violations) > 0 {
				t.Errorf("%s\n\nviolated: %s", strings.Join(w.events, "\n"), strings.Join(w.violations, "\n"))
			}
		}()
		body(t, w)
	})
}

// awaitLeader waits for a serving leader.
func (w *simWorld) awaitLeader(t *testing.T) (*simNode, *Log) {
	t.Helper()
	for range 400 {
		if n, l := w.leader(); l != nil && l.Status().Serving {
			return n, l
		}
		w.sleep(50 * time.Millisecond)
	}
	t.Fatalf("no leader:\n%s", strings.Join(w.describe(), "\n"))
	return nil, nil
}

// write proposes n commands through the leader, one after another, and waits for all of them.
func (w *simWorld) write(t *testing.T, l *Log, n, bytes int) {
	t.Helper()
	var tickets []*Ticket
	for range n {
		_, ticket := w.propose(l, simKey{client: 1, sequence: w.ledger.serial + 1}, make([]byte, bytes))
		tickets = append(tickets, ticket)
	}
	for _, ticket := range tickets {
		if _, err := ticket.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// agree waits until all running replicas have applied the same entries, and compares them.
func (w *simWorld) agree(t *testing.T) {
	t.Helper()
	_, l := w.awaitLeader(t)
	must.OK(t, l.ReadIndex(t.Context()))
	var want *simState
	for _, n := range w.allNodes() {
		follower, m := n.running()
		if follower == nil {
			continue
		}
		if err := follower.AwaitApplied(t.Context(), l.Applied()); err != nil {
			t.Fatalf("%s: %v", n, err)
		}
		w.sleep(time.Second) // hash checks may follow
		if got := m.state(); want == nil {
			want = &got
		} else if got.count != want.count || got.hash != want.hash || got.session != want.session {
			t.Fatalf("%s has %+v, others %+v", n, got, *want)
		}
	}
	w.ledger.recheck()
}

// followers returns the running replicas other than the leader.
func (w *simWorld) followers() (list []*simNode) {
	leader, _ := w.leader()
	for _, n := range w.allNodes() {
		if l, _ := n.running(); l != nil && n != leader {
			list = append(list, n)
		}
	}
	return list
}

func TestClusterReplicates(t *testing.T) {
	for _, voters := range []int{3, 5} {
		runCluster(t, quietProfile(voters), func(t *testing.T, w *simWorld) {
			_, l := w.awaitLeader(t)
			w.write(t, l, 200, 100)
			w.write(t, l, 3, 30<<10) // large enough for separate entries
			w.agree(t)
			for _, n := range w.followers() {
				follower, _ := n.running()
				_, err := follower.Propose(Command{Kind: simKind}).Wait(t.Context())
				var hint *NotLeaderError
				if !errors.As(err, &hint) || hint.Leader != l.cfg.Replica {
					t.Fatalf("a follower returned %v, want the leader %d", err, l.cfg.Replica)
				}
				if err := follower.ReadIndex(t.Context()); err != nil {
					t.Fatalf("barrier at a follower: %v", err)
				}
				if follower.Status().HashChecks == 0 {
					t.Fatal("no state hash was compared")
				}
			}
		})
	}
}

func TestPowerLossOfTheLeaderLosesNothing(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		old, l := w.awaitLeader(t)
		w.write(t, l, 100, 100)
		old.crash(vfs.DropUnsynced)
		start := time.Now()
		leader, l := w.awaitLeader(t)
		if took := time.Since(start); took > 3*time.Second {
			t.Fatalf("%v without a leader", took)
		}
		if leader == old {
			t.Fatal("a replica that is down leads")
		}
		w.write(t, l, 50, 100)
		old.start()
		w.agree(t)
	})
}

// TestEarlyElectionAfterLeaderExit checks that followers do not wait for an election timeout, and that a false exit
// report does no harm.
func TestEarlyElectionAfterLeaderExit(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		for round := range 10 {
			for _, n := range w.allNodes() {
				for l, _ := n.running(); l == nil; l, _ = n.running() { // it may crash during startup
					n.start()
				}
			}
			old, l := w.awaitLeader(t)
			w.write(t, l, 20, 100)
			w.agree(t)
			followers, dead := w.followers(), round%2 == 0
			if dead {
				old.crash(vfs.DropUnsynced)
			}
			for _, n := range followers {
				follower, _ := n.running()
				follower.PeerExited(old.id)
			}
			w.sleep(400 * time.Millisecond) // shorter than the election timeout
			leader, l := w.leader()
			if leader == nil || dead && leader == old {
				t.Fatalf("round %d: %v leads after %v is gone\n%s", round, leader, old,
					strings.Join(w.describe(), "\n"))
			}
			w.write(t, l, 20, 100)
			w.agree(t)
		}
	})
}

func TestPowerLossOfAllLosesNothing(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		for range 4 {
			_, l := w.awaitLeader(t)
			w.write(t, l, 60, 300)
			for _, n := range w.allNodes() {
				n.crash(vfs.DropUnsynced)
			}
			for _, n := range w.allNodes() {
				n.start()
			}
		}
		w.agree(t)
	})
}

func TestPartitionedLeaderGrantsNoRead(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		old, l := w.awaitLeader(t)
		w.write(t, l, 10, 10)
		for h := range 3 {
			w.net.sever(old.host, h)
			w.net.sever(h, old.host)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := l.ReadIndex(ctx); err == nil {
			t.Fatal("a leader without a quorum grants a read")
		}
		var next *Log
		for next == nil || next == l {
			w.sleep(100 * time.Millisecond)
			_, next = w.leader()
		}
		w.write(t, next, 10, 10)
		w.net.calm()
		must.OK(t, errors.Join(l.AwaitLeader(t.Context()), l.ReadIndex(t.Context())))
		w.agree(t)
	})
}

// TestLearnerOfAnIdleLog adds a learner and writes nothing afterwards, so no write triggers a checkpoint. (Found by
// simulation seed 4.)
func TestLearnerOfAnIdleLog(t *testing.T) {
	for _, entries := range []int{0, 1, 300} {
		t.Run(fmt.Sprint(entries), func(t *testing.T) {
			runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
				_, l := w.awaitLeader(t)
				w.write(t, l, entries, 1000)
				must.OK(t, l.Compact(l.Applied()))
				next := w.newNode(0, nil)
				next.start()
				w.sleep(5 * time.Second)
				if joined, _ := next.running(); joined.Status().Term != 0 {
					t.Fatal("a replica that was never added takes part")
				}
				must.OK(t, l.AddLearner(t.Context(), next.id))
				w.sleep(10 * time.Second)
				joined, _ := next.running()
				if got := joined.Metrics().Snapshots; got != 1 {
					t.Fatalf("%d snapshots were taken in\n%s", got, strings.Join(w.describe(), "\n"))
				}
				if !slices.Equal(l.Status().Learners, []ReplicaID{next.id}) {
					t.Fatalf("learners: %v", l.Status().Learners)
				}
				must.OK(t, l.Promote(t.Context(), next.id))
				w.write(t, l, 100, 100)
				w.agree(t)
			})
		})
	}
}

// TestSnapshotBelowUncommittedEntries covers a cluster in which one voter is gone and the other needs a snapshot before
// it can help commit the leader's last entries. (Found by simulation seed 35.)
func TestSnapshotBelowUncommittedEntries(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		lagging, lost := w.followers()[0], w.followers()[1]
		lagging.crash(vfs.ProcessCrash)
		for range 20 {
			w.write(t, l, 20, 1000)
			w.sleep(100 * time.Millisecond)
		}
		if err := l.Compact(l.Applied()); err != nil || l.Status().First < 20 {
			t.Fatalf("compacted to %d: %v", l.Status().First, err)
		}
		lost.crash(vfs.ProcessCrash)
		_, ticket := w.propose(l, simKey{2, 1}, []byte("not committed yet"))
		w.sleep(50 * time.Millisecond)
		w.calmed.Store(true) // no more crashes: pending proposals fail if the quorum is lost for long
		lagging.start()
		if _, err := ticket.Wait(t.Context()); err != nil {
			t.Fatalf("%v\n%s", err, strings.Join(w.describe(), "\n"))
		}
		w.agree(t)
	})
}

func TestReplicaIDsAreUsedOnce(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		gone := w.followers()[0]
		for _, c := range []struct {
			name string
			err  error
		}{
			{"adding a voter", l.AddLearner(t.Context(), gone.id)},
			{"promoting a voter", l.Promote(t.Context(), gone.id)},
			{"promoting a stranger", l.Promote(t.Context(), 99)},
			{"removing a stranger", l.Remove(t.Context(), 99)},
		} {
			if !errors.Is(c.err, ErrMembership) {
				t.Errorf("%s: %v", c.name, c.err)
			}
		}
		must.OK(t, l.Remove(t.Context(), gone.id))
		gone.retire()
		if err := l.AddLearner(t.Context(), gone.id); !errors.Is(err, ErrMembership) {
			t.Fatalf("an old id is taken again: %v", err)
		}
		other := w.followers()[0]
		must.OK(t, l.Remove(t.Context(), other.id))
		other.retire()
		if err := l.Remove(t.Context(), l.cfg.Replica); !errors.Is(err, ErrMembership) {
			t.Fatalf("the last voter is removed: %v", err)
		}
		w.write(t, l, 10, 10) // as the only voter
	})
}

// TestConcurrentMembershipChangeFails checks that a second change gets an error. The raft library replaces it with an
// empty entry while the first is unapplied.
func TestConcurrentMembershipChangeFails(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		done := []chan error{make(chan error, 1), make(chan error, 1)}
		l.inbox.call(func() {
			for i, c := range done {
				if err := l.host.proposeChange(raftpb.ConfChangeAddLearnerNode, uint64(8+i), c, nil); err != nil {
					c <- err
				}
				l.host.ready(l.host.rn.Ready())
			}
		})
		if err := <-done[0]; err != nil {
			t.Fatalf("the first change: %v", err)
		}
		if err := <-done[1]; !errors.Is(err, ErrMembership) {
			t.Fatalf("the second change: %v", err)
		}
	})
}

func TestTransferHandsOver(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		old, l := w.awaitLeader(t)
		w.write(t, l, 10, 10)
		to := w.followers()[0]
		var tickets []*Ticket
		proposed := make(chan struct{})
		w.spawn(func() {
			defer close(proposed)
			for i := range uint64(50) {
				_, ticket := w.propose(l, simKey{3, i + 1}, nil)
				tickets = append(tickets, ticket)
				w.sleep(time.Millisecond)
			}
		})
		w.sleep(10 * time.Millisecond)
		must.OK(t, l.Transfer(t.Context(), to.id))
		leader, _ := w.awaitLeader(t)
		if leader != to || leader == old {
			t.Fatalf("%s leads, want %s", leader, to)
		}
		<-proposed
		for i, ticket := range tickets {
			if _, err := ticket.Wait(t.Context()); err != nil && !errors.Is(err, ErrNotLeader) {
				t.Fatalf("command %d: %v", i, err)
			}
		}
		if err := l.Transfer(t.Context(), 0); !errors.Is(err, ErrNotLeader) {
			t.Fatalf("a follower hands over: %v", err)
		}
		w.agree(t)
	})
}

// TestTransferAtAnyMoment checks that a transfer finds a target even right after a quorum check, which marks all
// followers inactive.
func TestTransferAtAnyMoment(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		for range 50 {
			_, l := w.awaitLeader(t)
			w.sleep(time.Second + 23*time.Millisecond)
			must.OK(t, l.Transfer(t.Context(), 0))
		}
	})
}

// TestTransferToUnreachableVoter checks that a voter whose messages are lost does not take over. The leader continues,
// reports the failure in time, and can transfer once the network recovers.
func TestTransferToUnreachableVoter(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		w.write(t, l, 10, 10)
		to := w.followers()[0]
		var heals []func()
		for _, host := range w.hosts() {
			if host != to.host {
				heals = append(heals, w.net.sever(to.host, host))
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := l.Transfer(ctx, to.id); !errors.Is(err, errTransferTimeout) {
			t.Fatalf("a voter without a voice: %v", err)
		}
		w.write(t, l, 10, 10)
		handed := make(chan error, 1)
		w.spawn(func() { handed <- l.HandOver(ctx) })
		for _, f := range heals {
			f()
		}
		must.OK(t, <-handed)
		w.agree(t)
	})
}

func TestStalledReplicaFailsCommandsAfterTransfer(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		old, l := w.awaitLeader(t)
		w.write(t, l, 10, 10)
		old.slow.Store(int64(time.Minute))
		_, appended := w.propose(l, simKey{3, 1}, nil)
		w.sleep(l.opt.SlowAppend + time.Second)
		_, queued := w.propose(l, simKey{4, 1}, nil)
		if blocked := l.opt.Activity.Blocked(); !l.Stalled() || blocked < l.opt.SlowAppend {
			t.Fatalf("stalled: %v, blocked for %v", l.Stalled(), blocked)
		}
		must.OK(t, l.Transfer(t.Context(), 0))
		w.sleep(time.Second)
		if err := appended.Rejected(); !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("the appended command: %v", err)
		}
		if _, stored := appended.Times(); stored < l.opt.SlowAppend {
			t.Errorf("the appended command has waited %v for the disk", stored)
		}
		if err := queued.Rejected(); !errors.Is(err, ErrNotLeader) {
			t.Errorf("the queued command: %v", err)
		}
		old.slow.Store(0)
		w.sleep(2 * time.Minute)
		w.agree(t)
	})
}

func TestElectionAmongSlowDisks(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		w.write(t, l, 10, 10)
		for _, n := range w.nodes {
			n.slow.Store(int64(2 * time.Second))
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		must.OK(t, l.Transfer(ctx, 0))
		for _, n := range w.nodes {
			n.slow.Store(0)
		}
	})
}

func TestOneWrongClockRaisesAnAlarm(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		leader, l := w.awaitLeader(t)
		w.write(t, l, 10, 10)
		w.sleep(time.Second)
		leader.skew.Store(int64(time.Hour))
		w.sleep(time.Second)
		w.write(t, l, 10, 10)
		if got := time.UnixMilli(l.Status().LogTime); time.Until(got) > 10*time.Second {
			t.Fatalf("log time is %v ahead", time.Until(got))
		}
		w.sleep(clock.SkewConfirmAfter)
		if l.Status().Alarm == "" {
			t.Fatal("no alarm")
		}
		leader.skew.Store(0)
		w.sleep(time.Second)
		if got := l.Status().Alarm; got != "" {
			t.Fatalf("the alarm goes on: %s", got)
		}
	})
}

func TestDivergedStateIsDetected(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		bad, good := w.followers()[0], w.followers()[1]
		badLog, m := bad.running()
		m.mu.Lock()
		m.diverge = func(e *Entry) bool { return e.Index == 20 }
		m.mu.Unlock()
		bad.mu.Lock()
		bad.injectedErr = ErrDiverged
		bad.mu.Unlock()
		w.write(t, l, 10, 10)
		for range 30 {
			w.write(t, l, 1, 10)
		}
		w.sleep(100 * time.Millisecond)
		if err := badLog.Failed(); !errors.Is(err, ErrDiverged) {
			t.Fatalf("the diverged replica says %v", err)
		}
		if goodLog, _ := good.running(); goodLog.Failed() != nil || l.Failed() != nil {
			t.Fatalf("the others say %v and %v", goodLog.Failed(), l.Failed())
		}
		w.sleep(10 * time.Second) // it restarts from its older checkpoint and converges
		w.agree(t)
	})
}

// TestUncleanReplicaStaysRejected checks that in async mode a replica whose machine crashed cannot rejoin under its id,
// however often it is restarted. (Found by simulation seed 17.)
func TestUncleanReplicaStaysRejected(t *testing.T) {
	p := quietProfile(3)
	p.options.Flush = FlushAsync
	runCluster(t, p, func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		w.write(t, l, 10, 10)
		n := w.followers()[0]
		n.crash(vfs.ProcessCrash)
		n.start() // only the process crashed
		n.crash(vfs.DropUnsynced)
		for range 3 {
			if _, err := prepare(n.config(n.disk, newSimMachine(w.ledger, n.id), n.life)); !errors.Is(err, ErrUnclean) {
				t.Fatalf("got %v", err)
			}
		}
	})
}

// TestUncleanLoneVoterWithNewPeersIsRejected checks that a single voter may continue after a machine crash, unless
// peers have been added.
func TestUncleanLoneVoterWithNewPeersIsRejected(t *testing.T) {
	for _, peers := range []bool{false, true} {
		p := quietProfile(1)
		p.options.Flush, p.options.CheckpointBytes = FlushAsync, 1<<20
		runCluster(t, p, func(t *testing.T, w *simWorld) {
			n, l := w.awaitLeader(t)
			w.write(t, l, 10, 10)
			n.leave(simGone) // the test manages this node itself
			if peers {
				// keep the change out of every checkpoint
				n.disk.Inject(vfs.Rule{Kind: vfs.OpCreate, Name: "*.ckpt.tmp", Times: -1})
				if err := l.AddLearner(t.Context(), 2); err != nil && !errors.Is(err, ErrUnknownOutcome) {
					t.Fatal(err)
				}
			}
			n.disk.Crash()
			l.Crash()
			n.reboot(vfs.DropUnsynced)
			again, err := prepare(n.config(n.disk, newSimMachine(w.ledger, n.id), n.life))
			if err == nil {
				again.seg().Abandon()
			}
			if errors.Is(err, ErrUnclean) != peers {
				t.Fatalf("peers %t: %v", peers, err)
			}
		})
	}
}
