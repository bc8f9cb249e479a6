package bench

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
)

// settings are the run's flags.
type settings struct {
	binary    string
	generator string // defaults to binary
	dir       string
	duration  time.Duration
	rounds    int
	only      string

	// Used only by Run.
	against string
	starts  int
	logGiB  float64
	args    string
	profile string

	// Used only by Versus.
	cache     string
	document  string
	pgo       string
	installed *clients.Installation
}

// flags returns the flags that Run and Versus share.
func (s *settings) flags(name string) *flag.FlagSet {
	f := flag.NewFlagSet(name, flag.ExitOnError)
	f.StringVar(&s.binary, "binary", "bin/duolog", "the node's binary, and the generator")
	f.StringVar(&s.dir, "dir", "",
		"parent of the data directories; must be on a real disk (default: the system's temporary directory)")
	return f
}

// Run benchmarks a node, or compares two binaries in alternating runs.
func Run(ctx context.Context, args []string) error {
	var s settings
	f := s.flags("bench")
	f.StringVar(&s.against, "against", "",
		"second binary to compare with; reports the ratio of node CPU time per record for each workload")
	f.IntVar(&s.rounds, "rounds", 1, "runs per workload; the median is reported")
	f.DurationVar(&s.duration, "time", 10*time.Second, "how long each load lasts")
	f.IntVar(&s.starts, "starts", 20, "number of times to start an empty node")
	f.Float64Var(&s.logGiB, "log-gib", 1, "size of the log for the restart and for find, in GiB")
	f.StringVar(&s.only, "only", "",
		"run only the measurements with these comma-separated name prefixes: "+measurementNames())
	f.StringVar(&s.args, "args", "", "additional node flags, space separated")
	f.StringVar(&s.profile, "profile", "", "directory for a CPU profile of the node under each load")
	_ = f.Parse(args) // exits on error
	fmt.Printf("duolog bench   %s   %s %s   %d CPUs   GOMAXPROCS of the node: the same\n",
		time.Now().Format("2006-01-02 15:04"), runtime.Version(), runtime.GOARCH, runtime.NumCPU())
	if s.against != "" {
		return s.compareBinaries(ctx)
	}
	for _, m := range measurements() {
		if !s.wants(m.name) {
			continue
		}
		if err := m.run(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	return nil
}

// wants reports whether a measurement is selected.
func (s *settings) wants(name string) bool {
	return s.only == "" ||
		slices.ContainsFunc(strings.Split(s.only, ","), func(p string) bool { return strings.HasPrefix(name, p) })
}

// A measurement prints its own lines.
type measurement struct {
	name string
	run  func(ctx context.Context, s settings) error
}

// measurements returns the single-binary measurements in execution order.
func measurements() []measurement {
	all := []measurement{{"start", measureStarts}}
	for _, c := range scenarios {
		all = append(all,
			measurement{c.name, func(ctx context.Context, s settings) error { return s.measureScenario(ctx, c) }})
	}
	return append(all, measurement{"allocations", measureAllocations}, measurement{"queues", measureQueues},
		measurement{"restart", measureRestart},
		measurement{"find", measureFind})
}

func measurementNames() string {
	var names []string
	for _, m := range measurements() {
		names = append(names, m.name)
	}
	return strings.Join(slices.Compact(names), ", ")
}

// startTimeout is how long any node may take to be ready.
const startTimeout = 2 * time.Minute

// withNode runs f against a fresh node that is stopped afterwards.
func withNode(ctx context.Context, s settings, f func(n *node.Node) error) error {
	dir, err := os.MkdirTemp(s.dir, "duolog-bench-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // a leftover temporary directory is harmless
	n, err := start(ctx, s.node(dir))
	if err != nil {
		return err
	}
	if err := f(n); err != nil {
		n.Kill()
		return fmt.Errorf("%w\nthe node's log:\n%s", err, n.Log())
	}
	return n.Stop()
}

// node returns the options of a node with its data in dir.
func (s settings) node(dir string) node.Options {
	args := append([]string{"--log-level=warn"}, strings.Fields(s.args)...)
	if s.profile != "" {
		args = append(args, "--http-profile-enable")
	}
	return node.Options{Binary: s.binary, DataDir: dir, Args: args}
}

func start(ctx context.Context, o node.Options) (*node.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return node.Start(ctx, o)
}

// row prints one line of the table.
func row(description, value, remark string) {
	fmt.Println(strings.TrimRight(fmt.Sprintf("%-46s %26s   %s", description, value, remark), " "))
}

// profiled runs a workload and, if profiling is enabled, saves the node's CPU profile.
func (s settings) profiled(ctx context.Context, n *node.Node, name string, load func() error) error {
	var profiling errgroup.Group
	if s.profile != "" {
		profiling.Go(func() error { return s.saveProfile(ctx, n, name) })
	}
	if err := load(); err != nil {
		return err
	}
	return profiling.Wait()
}

// saveProfile fetches a CPU profile from the node during the workload.
func (s settings) saveProfile(ctx context.Context, n *node.Node, name string) error {
	seconds := max(1, int(s.duration.Seconds())-1)
	profile, err := node.Get(ctx, n.HTTP, fmt.Sprintf("/debug/pprof/profile?seconds=%d", seconds))
	if err != nil {
		return err
	}
	return s.writeProfile(name, profile)
}

// writeProfile writes a profile to the profile directory.
func (s settings) writeProfile(name string, profile []byte) error {
	if err := os.MkdirAll(s.profile, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(s.profile, name+".pprof"), profile, 0o644)
}
