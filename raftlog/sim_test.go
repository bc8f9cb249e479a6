package raftlog

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
)

var (
	simSeeds = flag.Int("sim.seeds", 6, "number of seeds that TestSim runs")
	simSeed  = flag.Uint64("sim.seed", 0, "run only this seed; 0 runs the first -sim.seeds seeds")
	simTrace = flag.Bool("sim.trace", false, "print every event of a simulation")
)

// TestSim runs whole clusters through random faults. A failing seed prints the command to reproduce it.
func TestSim(t *testing.T) {
	from, to := uint64(1), uint64(*simSeeds)
	if *simSeed != 0 {
		from, to = *simSeed, *simSeed
	}
	total := simCounts{}
	for seed := from; seed <= to; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			profile := newSimProfile(seed)
			if *simTrace {
				profile.logLevel = slog.LevelDebug
			}
			report := simulate(t, seed, profile)
			total.add(report.counts)
			if *simTrace || len(report.violations) > 0 {
				report.log(t, profile)
			}
			if len(report.violations) > 0 {
				t.Fatalf("%s\nrun it again: go test ./raftlog -run 'TestSim$' -sim.seed=%d -sim.trace", report.trace(),
					seed)
			}
		})
	}
	t.Logf("in all: %s", total)
}

// simulate runs one simulation on virtual time. A single processor and a seeded source for the raft library's election
// timeouts make it as deterministic as possible (see simWorld).
func simulate(t *testing.T, seed uint64, profile *simProfile) (report simReport) {
	cryptotest.SetGlobalRandom(t, seed)
	var echo func(string)
	if *simTrace {
		echo = func(line string) { fmt.Fprintln(os.Stderr, line) }
	}
	started := time.Now()
	bubble.Test(t, func(*testing.T) { report = newSimWorld(seed, profile, echo).run() })
	report.wall = time.Since(started)
	return report
}

func (r *simReport) log(t *testing.T, p *simProfile) {
	t.Logf("%s\n%s\n%v of virtual time in %v\n%s", p, r.counts, r.elapsed.Round(time.Millisecond),
		r.wall.Round(time.Millisecond),
		strings.Join(r.lines, "\n"))
}

// trace returns the violations and the events that preceded them.
func (r *simReport) trace() string {
	const tail = 150
	events := r.events[max(0, len(r.events)-tail):]
	return strings.Join(events, "\n") + "\n\nviolated:\n" +
		strings.Join(r.violations[:min(len(r.violations), 20)], "\n")
}

// simDetect runs seeds with an injected bug until one simulation fails, and logs how many it took.
func simDetect(t *testing.T, breakIt func(*simProfile)) {
	const seeds = 60
	for seed := uint64(1); seed <= seeds; seed++ {
		profile := newSimProfile(seed)
		breakIt(profile)
		report := simulate(t, seed, profile)
		if len(report.violations) > 0 {
			t.Logf("seed %d: %s", seed, report.violations[0])
			return
		}
	}
	t.Fatalf("%d simulations did not notice the breakage", seeds)
}

func TestSimDetectsAcknowledgementBeforeSync(t *testing.T) {
	simDetect(t, func(p *simProfile) {
		p.faults.ackBeforeSync = true
		p.options.Flush, p.diskTime, p.losses = FlushSync, 50*time.Millisecond, []vfs.Loss{vfs.DropUnsynced}
		p.think, p.pace, p.duration = 20*time.Millisecond, 4*time.Second, 15*time.Second
		p.only("power all")
	})
}

func TestSimDetectsMissingDedup(t *testing.T) {
	simDetect(t, func(p *simProfile) { p.noDedup = true })
}

func TestSimDetectsForgottenVote(t *testing.T) {
	simDetect(t, func(p *simProfile) {
		p.faults.forgetVote = true
		p.only("kill", "power all", "isolate", "split", "campaign")
	})
}

// TestSimDetectsAmnesia lets a replica with an empty disk rejoin under its old id: once with the guard, so that the
// replica detects the loss itself, and once without, so that entries are lost or the raft library finds the log too
// short.
func TestSimDetectsAmnesia(t *testing.T) {
	for _, guarded := range []bool{true, false} {
		simDetect(t, func(p *simProfile) {
			p.amnesia, p.faults.trustPeers = true, !guarded
			p.only("wipe", "isolate", "split", "kill")
		})
	}
}
