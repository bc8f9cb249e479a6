package broker

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/metrics"
)

// A replica is fit to lead if neither its log directory (fitness_disk.go) nor its node's contact with the cluster
// (fitness_cluster.go) has a problem. Leadership transfers, elections, /readyz, the log and the metrics all use these
// two verdicts. They are never stored; see docs/decisions/leader-fitness.md.

const (
	// fitnessInterval is the interval between checks. Thresholds count checks, so that a paused process does not act on
	// the transient state that it sees when it resumes.
	fitnessInterval = 500 * time.Millisecond
	// confirmChecks is the number of consecutive checks that must find a problem.
	confirmChecks = 3
	// recoveryChecks is the number of consecutive checks that must find none before a problem is over.
	recoveryChecks = 4

	// After a problem, leadership is declined for a probation period. A relapse within maxProbation of its end doubles
	// the next one, so that an intermittent fault moves leadership ever more rarely.
	minProbation = 15 * time.Second
	maxProbation = 5 * time.Minute
)

// verdict is the debounced result of a periodic fitness check. The zero value is fit.
type verdict struct {
	mu           sync.Mutex // guards the fields below
	problem      stats.Problem
	measurement  string // the evidence for problem; may be empty
	passed       int    // consecutive checks without a problem
	probation    time.Duration
	probationEnd time.Time
}

// fitnessState is a snapshot of a verdict.
type fitnessState struct {
	problem     stats.Problem // its cause is empty if there is none
	measurement string
	persists    bool          // the latest check found the problem
	probation   time.Duration // time left; 0 while there is a problem
}

func (s fitnessState) unfit() bool { return s.problem.Cause != "" }

func (v *verdict) state() fitnessState {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.problem.Cause == "" {
		return fitnessState{probation: max(time.Until(v.probationEnd), 0)}
	}
	return fitnessState{problem: v.problem, measurement: v.measurement, persists: v.passed == 0}
}

// fail records a check that found a problem, and reports whether the problem is new.
func (v *verdict) fail(p stats.Problem, measurement string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.problem.Cause == "" {
		switch healthy := time.Since(v.probationEnd); {
		case healthy > maxProbation:
			v.probation = minProbation
		case healthy > 0:
			v.probation = min(2*v.probation, maxProbation)
		}
	}
	changed := p != v.problem
	v.problem = p
	v.measurement = measurement
	v.passed = 0
	return changed
}

// pass records a check that found no problem. It returns the problem that thereby ends, if any.
func (v *verdict) pass() (ended stats.Problem, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.passed++
	if v.problem.Cause == "" || v.passed < recoveryChecks {
		return ended, false
	}
	ended = v.problem
	v.problem, v.measurement = stats.Problem{}, ""
	v.probationEnd = time.Now().Add(v.probation)
	return ended, true
}

// recordFitness updates a verdict with the result of a check, and logs changes. p has no cause if the check passed.
func (b *Broker) recordFitness(v *verdict, p stats.Problem, measurement string) {
	if p.Cause == "" || b.opts.Faults.Fitness.AlwaysFit {
		if ended, ok := v.pass(); ok {
			b.log.Info("node has recovered, and leads again after a probation period", "node", b.id(),
				"cause", ended.Cause, "probation", v.state().probation.Round(time.Second))
		}
		return
	}
	if v.fail(p, measurement) && !b.health.Stopping() {
		b.log.Error("node is unfit to lead", "node", b.id(), "cause", p.Cause, "why", describeProblem(p, measurement))
	}
}

func describeProblem(p stats.Problem, measurement string) string {
	if measurement == "" {
		return p.String()
	}
	return fmt.Sprintf("%v (%s)", p, measurement)
}

// fitness returns the state that applies to the replicas in a directory.
func (b *Broker) fitness(d *logdirs.Dir) fitnessState {
	disk := b.disks[d].verdict.state()
	cluster := b.contact.verdict.state()
	switch {
	case disk.persists, disk.unfit() && !cluster.unfit():
		return disk
	case cluster.unfit():
		return cluster
	}
	return fitnessState{probation: max(disk.probation, cluster.probation)}
}

// avoidsElections implements raftlog.Options.Unfit for the replicas in a directory.
func (b *Broker) avoidsElections(d *logdirs.Dir) func() bool {
	return func() bool {
		s := b.fitness(d)
		return s.unfit() || s.probation > 0
	}
}

// fitnessStates returns the states of all verdicts. Disks come first, because they can cause the other problems.
func (b *Broker) fitnessStates() (all []fitnessState) {
	for _, d := range b.dirs.All() {
		all = append(all, b.disks[d].verdict.state())
	}
	return append(all, b.contact.verdict.state())
}

// problems returns the reasons why this node is unfit to lead.
func (b *Broker) problems() (all []stats.Problem) {
	for _, s := range b.fitnessStates() {
		if s.unfit() {
			all = append(all, s.problem)
		}
	}
	return all
}

// Unfit reports whether the node has a problem.
func (n node) Unfit() bool { return len(n.b.problems()) > 0 }

// unfitReason describes the node's problems, or returns "".
func (b *Broker) unfitReason() string {
	var problems []string
	for _, s := range b.fitnessStates() {
		if s.unfit() {
			problems = append(problems, describeProblem(s.problem, s.measurement))
		}
	}
	if len(problems) == 0 {
		return ""
	}
	return fmt.Sprintf("node %d is unfit to lead: %s", b.id(), strings.Join(problems, "; "))
}

var (
	nodeUnfit = &metrics.Family{
		Name: "duolog_node_unfit", Labels: []string{"cause", "dir", "peer"},
		Help: "1 while a problem makes the node, or one of its log directories, unfit to lead.",
	}
	nodeProbation = &metrics.Family{
		Name: "duolog_node_probation_seconds",
		Help: "Time until a node that has recovered from a problem accepts leadership again.",
	}
	dirSyncTime = dirFamily("duolog_log_dir_sync_seconds", "Median duration of recent syncs in the log directory.")
)

// reportFitness writes the fitness metrics. Every cause has a row, so that the series exist before the first problem.
func (b *Broker) reportFitness(show metrics.Show) {
	row := func(s fitnessState, cause stats.Cause, dir string) {
		switch {
		case s.problem.Cause != cause:
			show(nodeUnfit, 0, string(cause), dir, "")
		case cause == stats.BrokenLink:
			show(nodeUnfit, 1, string(cause), dir, strconv.Itoa(int(s.problem.Peer)))
		default:
			show(nodeUnfit, 1, string(cause), dir, "")
		}
	}
	cluster := b.contact.verdict.state()
	probation := cluster.probation
	for _, d := range b.dirs.All() {
		disk := b.disks[d].verdict.state()
		row(disk, stats.DiskHung, d.Absolute)
		row(disk, stats.DiskSlow, d.Absolute)
		probation = max(probation, disk.probation)
	}
	for _, cause := range []stats.Cause{stats.Fenced, stats.StaleMetadata, stats.BrokenLink} {
		row(cluster, cause, "")
	}
	show(nodeProbation, probation.Seconds())
	for _, d := range b.dirs.All() {
		median, _ := b.disks[d].syncTimes()
		show(dirSyncTime, median.Seconds(), d.Absolute)
	}
}
