package fitness

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
)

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

// Config is a Monitor's access to its node.
type Config struct {
	Options  *config.Options    // as at startup
	Metadata func() *kraft.Node // returns nil until the metadata log is open
	Dirs     *logdirs.Set
	Peers    *peers.Network // nil without a controller listener
	Health   *health.State
}

// Monitor holds the verdicts on a node's log directories and on its contact with the cluster. It is safe for concurrent
// use.
type Monitor struct {
	opts     *config.Options
	metadata func() *kraft.Node
	dirs     *logdirs.Set
	peers    *peers.Network
	health   *health.State
	log      *slog.Logger

	disks   map[*logdirs.Dir]*diskFitness // immutable
	contact contact
}

// New returns a Monitor that finds no problem until its checks run. It serves the fitness requests of other nodes.
func New(c Config) *Monitor {
	m := &Monitor{
		opts: c.Options, metadata: c.Metadata, dirs: c.Dirs, peers: c.Peers, health: c.Health, log: c.Options.Logger,
		disks: map[*logdirs.Dir]*diskFitness{},
	}
	for _, d := range m.dirs.All() {
		m.disks[d] = &diskFitness{activity: &d.Activity}
	}
	if m.peers != nil {
		m.peers.Mesh().Handle(peers.ServiceDiskSpace, m.handleDiskSpace)
		m.peers.Mesh().Handle(peers.ServiceFitness, m.handleFitness)
	}
	return m
}

func (m *Monitor) id() image.NodeID { return image.NodeID(m.opts.NodeID) }

// recordFitness updates a verdict with the result of a check, and logs changes. p has no cause if the check passed.
func (m *Monitor) recordFitness(v *verdict, p stats.Problem, measurement string) {
	if p.Cause == "" || m.opts.Faults.Fitness.AlwaysFit {
		if ended, ok := v.pass(); ok {
			m.log.Info("node has recovered, and leads again after a probation period", "node", m.id(),
				"cause", ended.Cause, "probation", v.state().probation.Round(time.Second))
		}
		return
	}
	if v.fail(p, measurement) && !m.health.Stopping() {
		m.log.Error("node is unfit to lead", "node", m.id(), "cause", p.Cause, "why", describeProblem(p, measurement))
	}
}

func describeProblem(p stats.Problem, measurement string) string {
	if measurement == "" {
		return p.String()
	}
	return fmt.Sprintf("%v (%s)", p, measurement)
}

// Of returns the state that applies to the replicas in a directory.
func (m *Monitor) Of(d *logdirs.Dir) State {
	disk := m.disks[d].verdict.state()
	cluster := m.contact.verdict.state()
	switch {
	case disk.Persists, disk.unfit() && !cluster.unfit():
		return disk
	case cluster.unfit():
		return cluster
	}
	return State{probation: max(disk.probation, cluster.probation)}
}

// AvoidsElections implements raftlog.Options.Unfit for the replicas in a directory.
func (m *Monitor) AvoidsElections(d *logdirs.Dir) func() bool {
	return func() bool {
		s := m.Of(d)
		return s.unfit() || s.probation > 0
	}
}

// fitnessStates returns the states of all verdicts. Disks come first, because they can cause the other problems.
func (m *Monitor) fitnessStates() (all []State) {
	for _, d := range m.dirs.All() {
		all = append(all, m.disks[d].verdict.state())
	}
	return append(all, m.contact.verdict.state())
}

// Problems returns the reasons why this node is unfit to lead.
func (m *Monitor) Problems() (all []stats.Problem) {
	for _, s := range m.fitnessStates() {
		if s.unfit() {
			all = append(all, s.Problem)
		}
	}
	return all
}

// UnfitReason describes the node's problems, or returns "".
func (m *Monitor) UnfitReason() string {
	var problems []string
	for _, s := range m.fitnessStates() {
		if s.unfit() {
			problems = append(problems, describeProblem(s.Problem, s.measurement))
		}
	}
	if len(problems) == 0 {
		return ""
	}
	return fmt.Sprintf("node %d is unfit to lead: %s", m.id(), strings.Join(problems, "; "))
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
	dirSyncTime = &metrics.Family{
		Name: "duolog_log_dir_sync_seconds", Labels: []string{"dir"},
		Help: "Median duration of recent syncs in the log directory.",
	}
)

// ReportMetrics writes the fitness metrics. Every cause has a row, so that the series exist before the first problem.
func (m *Monitor) ReportMetrics(show metrics.Show) {
	row := func(s State, cause stats.Cause, dir string) {
		switch {
		case s.Problem.Cause != cause:
			show(nodeUnfit, 0, string(cause), dir, "")
		case cause == stats.BrokenLink:
			show(nodeUnfit, 1, string(cause), dir, strconv.Itoa(int(s.Problem.Peer)))
		default:
			show(nodeUnfit, 1, string(cause), dir, "")
		}
	}
	cluster := m.contact.verdict.state()
	probation := cluster.probation
	for _, d := range m.dirs.All() {
		disk := m.disks[d].verdict.state()
		row(disk, stats.DiskHung, d.Absolute)
		row(disk, stats.DiskSlow, d.Absolute)
		probation = max(probation, disk.probation)
	}
	for _, cause := range []stats.Cause{stats.Fenced, stats.StaleMetadata, stats.BrokenLink} {
		row(cluster, cause, "")
	}
	show(nodeProbation, probation.Seconds())
	for _, d := range m.dirs.All() {
		median, _ := m.disks[d].syncTimes()
		show(dirSyncTime, median.Seconds(), d.Absolute)
	}
}
