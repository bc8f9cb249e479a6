package sim

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/testing/bubble"
)

const defaultSeeds = 4

var (
	seeds    = flag.Int("sim.seeds", defaultSeeds, "number of seeds that TestSim runs")
	first    = flag.Uint64("sim.from", 1, "first seed")
	seedFlag = flag.Uint64("sim.seed", 0, "run only this seed; 0 runs -sim.seeds seeds")
	rate     = flag.Uint64("sim.rate", 0,
		"number of seeds to try with each injected bug, to measure its detection rate")
	trace = flag.Bool("sim.trace", false, "print every event of a simulation")
)

// Poison released memory, so that a use after release is detected.
func init() { memory.Poison(true) }

// TestSim runs whole clusters through random faults. A failing seed prints the command to reproduce it.
func TestSim(t *testing.T) {
	from, to := *first, *first+uint64(*seeds)-1
	if *seedFlag != 0 {
		from, to = *seedFlag, *seedFlag
	}
	for seed := from; seed <= to; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := NewProfile(seed)
			p.mqtt, p.tiered = seed%3 == 0, seed%5 == 0
			if *seedFlag == 0 {
				// These runs are not exactly reproducible and must pass everywhere. Bugs that take many seeds to find
				// are left to make sim.
				p.only("kill", "power", "power all", "armed", "stop", "slow", "wipe")
			}
			began := time.Now()
			r := simulate(t, seed, p)
			t.Logf("%d faults in %v of virtual time, %v; hash %016x", r.Faults, r.Elapsed.Round(time.Millisecond),
				time.Since(began).Round(time.Millisecond), r.Hash)
			if len(r.Violations) > 0 {
				t.Fatalf("%s\nrun it again: %s", formatTrace(r), replayCommand(seed))
			}
			var reported strings.Builder
			if err := r.History.Print(&reported); err != nil {
				t.Fatal(err)
			}
			t.Log(reported.String())
		})
	}
}

// replayCommand returns the command that repeats a seed of TestSim with the same faults.
func replayCommand(seed uint64) string {
	if *seedFlag != 0 {
		return fmt.Sprintf("make sim SEED=%d", seed)
	}
	return fmt.Sprintf("go test ./test/sim -run '^TestSim$' -count 20 -failfast -sim.from %d -sim.seeds 1", seed)
}

// TestSimRestoresCopies checks that a cluster restored from disk copies made at different times can lose any node
// afterwards.
func TestSimRestoresCopies(t *testing.T) {
	for seed := uint64(1); seed <= 3; seed++ {
		p := NewProfile(seed)
		p.copied = true
		p.only("kill")
		if r := simulate(t, seed, p); len(r.Violations) > 0 {
			t.Errorf("seed %d: %s", seed, formatTrace(r))
		}
	}
}

// injectAmnesia makes the nodes occasionally lose their recent shard data, in a cluster whose only traffic is delayed
// and half messages.
func (p *Profile) injectAmnesia() {
	p.amnesia = true
	p.duration, p.pace = 15*time.Second, 5*time.Second // runs long enough to store something
	p.only("power all")
	p.idle()
}

// expectDetection runs seeds with an injected bug until one simulation fails for an expected reason. It tries at most
// 30 seeds. If one in three detects the bug, all 30 miss it once in 190,000 runs. `go test ./test/sim -run Detects
// -sim.rate 100 -v` measures the rate.
func expectDetection(t *testing.T, breakIt func(*Profile), reasons ...string) {
	t.Helper()
	seeds, noticed := max(*rate, 30), 0
	var others []string
	for seed := uint64(1); seed <= seeds; seed++ {
		p := NewProfile(seed)
		breakIt(p)
		all := simulate(t, seed, p).Violations
		i := slices.IndexFunc(all, func(v string) bool {
			return slices.ContainsFunc(reasons, func(reason string) bool { return strings.Contains(v, reason) })
		})
		switch {
		case i < 0:
			for _, v := range all {
				others = append(others, fmt.Sprintf("seed %d: %s", seed, v))
			}
		case *rate == 0:
			t.Logf("seed %d: %s", seed, all[i])
			return
		default:
			noticed++
		}
	}
	t.Logf("%d of %d simulations detected the bug", noticed, seeds)
	if noticed == 0 {
		t.Fatalf("no simulation detected the bug; other violations:\n%s", strings.Join(others, "\n"))
	}
}

func TestSimDetectsMissingSync(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.noSync = true
		p.only("power all")
	}, append(lost, "after all faults ended")...) // a shard stays offline when all its replicas are corrupt
}

// lost lists the violations that show a loss of acknowledged records: the audit misses them, or the shard lacks a
// producer's earlier batches.
var lost = []string{"lost: ", "an in-sequence batch on queue"}

func TestSimDetectsAmnesia(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		producers := p.producers
		p.injectAmnesia()
		p.producers = producers
	}, lost...)
}

func TestSimDetectsLostProducerState(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.breaks.ForgetProducers = true
	}, "repeated: idempotent", " for a batch on queue ")
}

func TestSimDetectsStaleLeaderTimers(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.breaks.StaleFires = true
		p.only("kill", "isolate")
	}, "repeated: delayer")
}

func TestSimDetectsLostRecordsOfPlainProducers(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.injectAmnesia()
		p.plain = 2
	}, "lost: plain")
}

func TestSimDetectsGenerationRegression(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.injectAmnesia()
		p.members = 3
	}, "of group packing after generation")
}

func TestSimDetectsDuplicateRetries(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.breaks.RepeatOnce = true
		p.only("kill")
		p.idle()
		p.producers, p.retriers = 2, 1
	}, "~1/")
}

// TestSimDetectsRecalledTimers disables the check that also keeps a recalled message from being delivered.
func TestSimDetectsRecalledTimers(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.breaks.StaleFires = true
		p.only("kill", "isolate")
		p.idle()
	}, "withdrawn: ")
}

// compactionOnly makes the compacted topic nearly the only workload, and compacts it much more often than it is read.
func (p *Profile) compactionOnly() {
	p.only("kill")
	p.segment, p.deletions, p.cleaning = 50*time.Millisecond, 6*time.Second, 100*time.Millisecond
	p.idle()
	p.updaters = 2
}

func TestSimDetectsEarlyTombstoneRemoval(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.breaks.EarlyTombstones = true
		p.compactionOnly()
	}, "missed tombstone: ")
}

func TestSimDetectsCompactionDataLoss(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.breaks.ForgetNewest = true
		p.compactionOnly()
	}, "outdated: ")
}

// TestSimDetectsTransactionsWithoutSafeguards disables the safeguards of transactions, one at a time.
func TestSimDetectsTransactionsWithoutSafeguards(t *testing.T) {
	for _, c := range []struct {
		name    string
		breakIt func(*Profile)
		reasons []string
	}{
		{"fenced producer can end transactions", func(p *Profile) {
			p.txnFaults.EndAnyEpoch = true
		}, []string{"was fenced, but epoch"}},
		{"partitions are not verified", func(p *Profile) {
			p.txnFaults.VerifyAnything = true
		}, []string{"was fenced, but a batch", "transactions did not complete"}},
		{"decisions are lost in a crash", func(p *Profile) {
			p.txnFaults.ForgetDecisions = true
			p.pace, p.recoveryTimeout = 500*time.Millisecond, 20*time.Second
		}, []string{"transactions did not complete", "clients did not finish"}},
		{"offsets commit before the decision", func(p *Profile) {
			p.groupFaults.CommitPending = true
			p.producers, p.transactors, p.rivals = 1, 0, 2
		}, []string{"transactions: group "}},
		{"aborted transactions are not in the index", func(p *Profile) {
			p.breaks.ForgetAborted = true
		}, []string{"was not committed, but is visible"}},
		{"readers ignore the last stable offset", func(p *Profile) {
			p.breaks.UnstableReads = true
		}, []string{"saw unexpected record"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			expectDetection(t, func(p *Profile) {
				p.only("kill")
				p.idle()
				p.transactors, p.duration = 2, 6*time.Second
				c.breakIt(p)
			}, c.reasons...)
		})
	}
}

// TestSimDetectsPartitionsWithTwoOwners makes a group reassign partitions before their owners have released them.
func TestSimDetectsPartitionsWithTwoOwners(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.groupFaults.GiveUnreleased = true
		p.only("kill")
		p.idle()
		p.partitions, p.consumers, p.duration = 4, 3, 6*time.Second
	}, "still owns")
}

// TestSimMQTT runs the MQTT workload alone. With -sim.seeds above its default, all faults are enabled.
func TestSimMQTT(t *testing.T) {
	for seed := *first; seed < *first+uint64(*seeds); seed++ {
		p := NewProfile(seed)
		p.idle()
		if *seeds <= defaultSeeds {
			p.only("kill", "power", "power all", "stop", "isolate")
		}
		p.mqtt = true
		if r := simulate(t, seed, p); len(r.Violations) > 0 {
			t.Errorf("seed %d: %s", seed, formatTrace(r))
		}
	}
}

func TestSimDetectsLostMQTTState(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.injectAmnesia()
		p.mqtt = true
	}, "without message", " twice", "the session was lost")
}

// simulate runs one seed. A single processor and seeded cryptography make it as deterministic as Go allows; see the
// package comment.
func simulate(t *testing.T, seed uint64, p *Profile) (r *Report) {
	t.Helper()
	cryptotest.SetGlobalRandom(t, seed)
	seedRuntime(seed)
	var echo func(string)
	if *trace {
		echo = func(line string) { // must not allocate, so that tracing does not change the run
			_, _ = os.Stderr.WriteString(line) // also in the report
			_, _ = os.Stderr.WriteString("\n")
		}
	}
	bubble.Test(t, func(*testing.T) { r = Run(seed, p, echo) })
	return r
}

// formatTrace returns the violations and the events that preceded them.
func formatTrace(r *Report) string {
	events := r.Events[max(0, len(r.Events)-150):]
	return strings.Join(events, "\n") + "\n\nviolated:\n" +
		strings.Join(r.Violations[:min(len(r.Violations), 20)], "\n")
}
