// Package migration moves workloads from Apache Kafka and Apache RocketMQ to duolog and back by running the commands of
// the migration guides, and measures a mirror against MirrorMaker 2. All servers listen on 127.0.0.1.
package migration

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
)

// patience limits each wait for a condition.
const patience = 5 * time.Minute

// lab is one scenario with its own directory and duolog nodes. Its methods panic with a failure.
type lab struct {
	ctx      context.Context
	home     *clients.Installation
	binary   string
	dir      string
	node     *node.Node   // a running one, for the command line
	nodes    []*node.Node // of a cluster
	began    time.Time
	cleanups []func()
}

type failure struct{ error }

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func require(ok bool, format string, args ...any) {
	if !ok {
		check(fmt.Errorf(format, args...))
	}
}

// protect returns the failure of f.
func protect(f func()) (err error) {
	defer func() {
		if r := recover(); r != nil {
			failed, ok := r.(failure)
			if !ok {
				panic(r)
			}
			err = failed.error
		}
	}()
	f()
	return nil
}

// run runs a scenario. After a failure, it keeps the directory with the logs.
func run(ctx context.Context, binary, name string, scenario func(*lab)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := &lab{ctx: ctx, began: time.Now()}
	err := protect(func() {
		l.binary = must(filepath.Abs(binary))
		l.home = must(clients.Install(ctx, clients.Migration, ".cache/conformance", os.Stderr))
		l.dir = must(os.MkdirTemp("", "duolog-migration-"))
		l.logf("%s", name)
		scenario(l)
	})
	cancel()
	for _, cleanup := range slices.Backward(l.cleanups) {
		cleanup()
	}
	if err != nil {
		return fmt.Errorf("%s: %w (the logs are in %s)", name, err, l.dir)
	}
	return os.RemoveAll(l.dir)
}

type options struct {
	kills int
	short bool
}

// Run is the command `migration`.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("migration", flag.ContinueOnError)
	binary := flags.String("binary", "bin/duolog", "the binary to test")
	sources := flags.String("sources", "kafka,rocketmq,rocketmq4", "the sources to migrate from")
	var o options
	flags.IntVar(&o.kills, "kills", 3, "how many nodes are killed during the copy, and again during the copy back")
	flags.BoolVar(&o.short, "short", false,
		"leave out Kafka Streams, share groups, the restart of a source's broker, and the kills during the first copy")
	if err := flags.Parse(args); err != nil {
		return err
	}
	// The servers run too briefly to repay an optimizing compiler.
	if err := os.Setenv("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1"); err != nil {
		return err
	}
	scenarios := map[string]func(*lab){
		"kafka":     func(l *lab) { l.fromKafka(o) },
		"rocketmq":  func(l *lab) { l.fromRocketMQ(o, 5) },
		"rocketmq4": func(l *lab) { l.fromRocketMQ(o, 4) },
	}
	var errs []error
	for name := range strings.SplitSeq(*sources, ",") {
		if scenarios[name] == nil {
			return fmt.Errorf("unknown source %q", name)
		}
		if err := run(ctx, *binary, "migration from "+name, scenarios[name]); err != nil {
			fmt.Println(err)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (l *lab) logf(format string, args ...any) {
	fmt.Printf("%6.1fs %s\n", time.Since(l.began).Seconds(), fmt.Sprintf(format, args...))
}

func (l *lab) cleanup(f func()) { l.cleanups = append(l.cleanups, f) }

func (l *lab) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-l.ctx.Done():
		check(context.Cause(l.ctx))
	}
}

// eventually repeats f until it does not fail.
func (l *lab) eventually(f func()) {
	for deadline := time.Now().Add(patience); ; l.sleep(100 * time.Millisecond) {
		if err := protect(f); err == nil || time.Now().After(deadline) {
			check(err)
			return
		}
	}
}

// repeat calls step in the background. The returned function waits for the current call, and reports any failure.
func (l *lab) repeat(step func(round int)) (stop func()) {
	ctx, cancel := context.WithCancel(l.ctx)
	done := make(chan error, 1)
	go func() {
		done <- protect(func() {
			for round := 0; ctx.Err() == nil; round++ {
				step(round)
			}
		})
	}()
	return func() {
		cancel()
		check(<-done)
	}
}

// startNode starts an empty node.
func (l *lab) startNode() {
	dir := must(os.MkdirTemp(l.dir, "duolog-"))
	log := must(os.Create(dir + ".log"))
	l.node = must(node.Start(l.ctx, node.Options{Binary: l.binary, DataDir: dir, Log: log}))
	l.cleanup(func() {
		l.node.Kill()
		_ = log.Close() // only for diagnosis
	})
}

// startCluster starts three empty nodes, which evaluate the ACLs that a mirror copies.
func (l *lab) startCluster() {
	key := l.file("passwords.key", "the key of this run")
	settings := l.file("duolog.properties", "rocketmq.password.key.file="+key,
		"group.initial.rebalance.delay.ms=0", authorizer, superUsers)
	log := must(os.Create(filepath.Join(l.dir, "duolog.log")))
	l.nodes = must(node.StartCluster(l.ctx,
		node.Options{Binary: l.binary, DataDir: l.dir, Log: log, Args: []string{"--config", settings}}, 3))
	l.node = l.nodes[0]
	l.cleanup(func() {
		for _, n := range l.nodes {
			n.Kill()
		}
		_ = log.Close() // only for diagnosis
	})
}

// file writes lines to a file in the lab's directory, and returns its path.
func (l *lab) file(name string, lines ...string) string {
	path := filepath.Join(l.dir, name)
	check(os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return path
}

// addresses returns one address of each node, separated by commas.
func (l *lab) addresses(of func(*node.Node) string) string {
	var all []string
	for _, n := range l.nodes {
		all = append(all, of(n))
	}
	return strings.Join(all, ",")
}

// killNodes kills one node after another. Each restarts when progress has grown without it.
func (l *lab) killNodes(times int, during string, progress func() int64) {
	for i := range times {
		l.awaitProgress(progress)
		victim := i % len(l.nodes)
		l.nodes[victim].Kill()
		l.node = l.nodes[(victim+1)%len(l.nodes)]
		l.awaitProgress(progress)
		l.nodes[victim] = must(node.Start(l.ctx, l.nodes[victim].Again()))
	}
	l.logf("killed %d nodes during %s", times, during)
}

func (l *lab) awaitProgress(progress func() int64) {
	var before int64
	l.eventually(func() { before = progress() })
	l.eventually(func() { require(progress() > before, "the copy stays at %d offsets", before) })
}

// copied returns the offsets that the mirror has copied. It fails while a partition has no leader.
func (l *lab) copied() (total int64) {
	for _, t := range l.status().Topics {
		for _, p := range t.Details {
			require(p.Copied >= 0, "%s/%d has no leader", t.Name, p.Partition)
			total += p.Copied
		}
	}
	return total
}

// requireLanes fails while a partition is not copied back because it has no leader.
func (l *lab) requireLanes() {
	s := l.status()
	require(s.ReverseLag != nil && *s.ReverseLag >= 0, "some partitions are not being copied back: %q", s.Problems)
}

// duolog runs the command line against a node, in the lab's directory, and returns its standard output.
func (l *lab) duolog(args ...string) []byte {
	ctx, cancel := context.WithTimeout(l.ctx, patience)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, l.binary, append(args, "--bootstrap", l.node.Kafka)...)
	cmd.Dir, cmd.Stderr = l.dir, &stderr
	out, err := cmd.Output()
	require(err == nil, "duolog %s: %v\n%s%s", strings.Join(args, " "), err, out, &stderr)
	return out
}

func (l *lab) status() (s mirrorapi.Status) {
	check(json.Unmarshal(l.duolog("mirror", "status", "old", "--partitions", "-o", "json"), &s))
	return s
}

// requireHealthy waits until the mirror reports no problem.
func (l *lab) requireHealthy() {
	l.eventually(func() {
		s := l.status()
		require(len(s.Problems) == 0, "the mirror has problems: %q", s.Problems)
	})
}

// java starts a program of Kafka's ecosystem with a properties file, and returns its process id and a function that
// stops it in an orderly way.
func (l *lab) java(name, heap, class, properties string) (pid int, stop func()) {
	file := filepath.Join(l.dir, name+".properties")
	check(os.WriteFile(file, []byte(properties), 0o644))
	log := must(os.Create(filepath.Join(l.dir, name+".log")))
	cmd := exec.CommandContext(l.ctx, "java", "-Xmx"+heap, "-Dlog4j2.level=WARN", "-cp", l.home.Ecosystem+"/*", class,
		file)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = node.DieWithParent()
	check(errors.Join(cmd.Start(), log.Close()))
	return cmd.Process.Pid, func() {
		check(cmd.Process.Signal(syscall.SIGTERM))
		defer time.AfterFunc(patience, func() { _ = cmd.Process.Kill() }).Stop()
		_ = cmd.Wait() // a JVM reports the signal
	}
}
