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

	"github.com/duolog/duolog/internal/bubble"
	"github.com/duolog/duolog/internal/memory"
)

var (
	seeds    = flag.Int("sim.seeds", 4, "how many seeds TestSim runs")
	first    = flag.Uint64("sim.from", 1, "the first of them")
	seedFlag = flag.Uint64("sim.seed", 0, "the only seed that TestSim runs; 0: -sim.seeds of them")
	rate     = flag.Uint64("sim.rate", 0, "how many seeds each deliberate breakage is tried with, to tell how many of them notice it")
	trace    = flag.Bool("sim.trace", false, "print every event of a simulation")
)

// Who looks at memory that was released finds something else there.
func init() { memory.Poison(true) }

// TestSim runs whole clusters through random faults. Each seed says how to run it again when it fails.
func TestSim(t *testing.T) {
	from, to := *first, *first+uint64(*seeds)-1
	if *seedFlag != 0 {
		from, to = *seedFlag, *seedFlag
	}
	for seed := from; seed <= to; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := NewProfile(seed)
			if *seedFlag == 0 {
				// These do not repeat exactly, and must pass wherever they run. What takes many seeds to find is for make sim.
				p.only("kill", "power", "power all", "armed", "stop", "slow", "wipe")
			}
			began := time.Now()
			r := simulate(t, seed, p)
			t.Logf("%d faults in %v of virtual time, %v; hash %016x", r.Faults, r.Elapsed.Round(time.Millisecond), time.Since(began).Round(time.Millisecond), r.Hash)
			if len(r.Violations) > 0 {
				t.Fatalf("%s\nrun it again: make sim-seed SEED=%d", story(r), seed)
			}
			var told strings.Builder
			if err := r.History.Print(&told); err != nil {
				t.Fatal(err)
			}
			t.Log(told.String())
		})
	}
}

// TestSimRestoresCopies: a cluster whose disks are copies of different moments can lose any node afterwards.
func TestSimRestoresCopies(t *testing.T) {
	for seed := uint64(1); seed <= 3; seed++ {
		p := NewProfile(seed)
		p.copied = true
		p.only("kill")
		if r := simulate(t, seed, p); len(r.Violations) > 0 {
			t.Errorf("seed %d: %s", seed, story(r))
		}
	}
}

// forget lets the nodes forget their shards now and then, in a cluster that nobody uses but for timers and half messages.
func (p *Profile) forget() {
	p.amnesia = true
	p.duration, p.pace = 15*time.Second, 5*time.Second // lives in which there is something to learn
	p.only("power all")
	p.idle()
}

// notices runs seeds with a deliberate breakage until one simulation fails for one of the reasons that are expected. It takes 30 seeds at most: if one
// in three notices the breakage, which `go test ./test/sim -run Notices -sim.rate 100 -v` tells, all miss it in one of 190,000 runs.
func notices(t *testing.T, breakIt func(*Profile), reasons ...string) {
	t.Helper()
	seeds, noticed := max(*rate, 30), 0
	var others []string
	for seed := uint64(1); seed <= seeds; seed++ {
		p := NewProfile(seed)
		breakIt(p)
		all := simulate(t, seed, p).Violations
		i := slices.IndexFunc(all, func(v string) bool {
			return slices.ContainsFunc(reasons, func(why string) bool { return strings.Contains(v, why) })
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
	if t.Logf("%d of %d simulations notice the breakage", noticed, seeds); noticed == 0 {
		t.Fatalf("none notices the breakage; they notice\n%s", strings.Join(others, "\n"))
	}
}

func TestSimNoticesMissingSync(t *testing.T) {
	notices(t, func(p *Profile) {
		p.noSync = true
		p.only("power all")
	}, append(lost, "though all faults are over")...) // a shard stays offline when all its replicas are corrupt
}

// lost is how a simulation tells that acknowledged records are gone: the audit misses them, or the shard misses what a producer refers to.
var lost = []string{"lost: ", "is refused a batch on queue"}

func TestSimNoticesAmnesiacs(t *testing.T) {
	notices(t, func(p *Profile) {
		producers := p.producers
		p.forget()
		p.producers = producers
	}, lost...)
}

func TestSimNoticesForgottenProducers(t *testing.T) {
	notices(t, func(p *Profile) { p.breaks.ForgetProducers = true }, "repeated: idempotent", " for a batch on queue ")
}

func TestSimNoticesStaleLeadersTimers(t *testing.T) {
	notices(t, func(p *Profile) {
		p.breaks.StaleFires = true
		p.only("kill", "isolate")
	}, "repeated: delayer")
}

func TestSimNoticesLostRecordsOfPlainProducers(t *testing.T) {
	notices(t, func(p *Profile) {
		p.forget()
		p.plain = 2
	}, "lost: plain")
}

func TestSimNoticesGroupsThatGoBack(t *testing.T) {
	notices(t, func(p *Profile) {
		p.forget()
		p.members = 3
	}, "of group packing, after generation")
}

func TestSimNoticesFailuresThatCountTwice(t *testing.T) {
	notices(t, func(p *Profile) {
		p.breaks.RepeatOnce = true
		p.only("kill")
		p.idle()
		p.producers, p.retriers = 2, 1
	}, "~1/")
}

// TestSimNoticesRecalledTimers takes away what also keeps a recalled message from being delivered.
func TestSimNoticesRecalledTimers(t *testing.T) {
	notices(t, func(p *Profile) {
		p.breaks.StaleFires = true
		p.only("kill", "isolate")
		p.idle()
	}, "withdrawn: ")
}

// update has a compacted topic written to and hardly anything else, and compacts it much more often than its readers come by.
func (p *Profile) update() {
	p.only("kill")
	p.segment, p.deletions, p.cleaning = 50*time.Millisecond, 6*time.Second, 100*time.Millisecond
	p.idle()
	p.updaters = 2
}

func TestSimNoticesTombstonesThatGoEarly(t *testing.T) {
	notices(t, func(p *Profile) {
		p.breaks.EarlyTombstones = true
		p.update()
	}, "unheard: ")
}

func TestSimNoticesCompactionThatForgets(t *testing.T) {
	notices(t, func(p *Profile) {
		p.breaks.ForgetNewest = true
		p.update()
	}, "outdated: ")
}

// TestSimNoticesTransactionsWithoutSafeguards takes away, one at a time, what keeps transactions whole.
func TestSimNoticesTransactionsWithoutSafeguards(t *testing.T) {
	for _, c := range []struct {
		name    string
		breakIt func(*Profile)
		reasons []string
	}{
		{"whoever was fenced may end transactions", func(p *Profile) { p.txnFaults.EndAnyEpoch = true }, []string{"was fenced, and epoch"}},
		{"batches begin transactions that nobody knows", func(p *Profile) { p.txnFaults.VerifyAnything = true }, []string{"was fenced, and a batch", "transactions stay open"}},
		{"decisions are forgotten in a crash", func(p *Profile) {
			p.txnFaults.ForgetDecisions = true
			p.pace, p.patience = 500*time.Millisecond, 20*time.Second
		}, []string{"transactions stay open", "get no answers"}},
		{"offsets don't wait for the decision", func(p *Profile) {
			p.groupFaults.CommitPending = true
			p.producers, p.transactors, p.rivals = 1, 0, 2
		}, []string{"transactions: group "}},
		{"aborted transactions are not in the index", func(p *Profile) { p.breaks.ForgetAborted = true }, []string{"was not committed, and is shown"}},
		{"readers don't wait for open transactions", func(p *Profile) { p.breaks.UnstableReads = true }, []string{"which should not be there"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			notices(t, func(p *Profile) {
				p.only("kill")
				p.idle()
				p.transactors, p.duration = 2, 6*time.Second
				c.breakIt(p)
			}, c.reasons...)
		})
	}
}

// TestSimNoticesPartitionsWithTwoMembers has a group give partitions away before those who have them have let them go.
func TestSimNoticesPartitionsWithTwoMembers(t *testing.T) {
	notices(t, func(p *Profile) {
		p.groupFaults.GiveUnreleased = true
		p.only("kill")
		p.idle()
		p.partitions, p.consumers, p.duration = 4, 3, 6*time.Second
	}, "still has")
}

// simulate runs one seed. The bubble's one processor and seeded cryptography make it repeat as far as Go lets it; see the package comment.
func simulate(t *testing.T, seed uint64, p *Profile) (r *Report) {
	t.Helper()
	cryptotest.SetGlobalRandom(t, seed)
	exactly(seed)
	var echo func(string)
	if *trace {
		echo = func(line string) { // without allocating anything: who looks must not change what happens
			_, _ = os.Stderr.WriteString(line) // the report has it, too
			_, _ = os.Stderr.WriteString("\n")
		}
	}
	bubble.Test(t, func(*testing.T) { r = Run(seed, p, echo) })
	return r
}

// story is what was violated and the events before it.
func story(r *Report) string {
	events := r.Events[max(0, len(r.Events)-150):]
	return strings.Join(events, "\n") + "\n\nviolated:\n" + strings.Join(r.Violations[:min(len(r.Violations), 20)], "\n")
}
