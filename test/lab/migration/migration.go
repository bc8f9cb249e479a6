// Package migration moves workloads from Apache Kafka and Apache RocketMQ to duolog by running the commands of the
// migration guides, and measures a mirror against MirrorMaker 2. All servers listen on 127.0.0.1.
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
const patience = 3 * time.Minute

// lab is one scenario with its own directory and duolog node. Its methods panic with a failure.
type lab struct {
	ctx      context.Context
	home     *clients.Installation
	binary   string
	dir      string
	node     *node.Node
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
	l := &lab{ctx: ctx, binary: binary, began: time.Now()}
	err := protect(func() {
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

// Run is the command `migration`.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("migration", flag.ContinueOnError)
	binary := flags.String("binary", "bin/duolog", "the binary to test")
	sources := flags.String("sources", "kafka,rocketmq,rocketmq4", "the sources to migrate from")
	kills := flags.Int("kills", 10, "how often the node is killed during the copy")
	if err := flags.Parse(args); err != nil {
		return err
	}
	scenarios := map[string]func(*lab){
		"kafka":     func(l *lab) { l.fromKafka(*kills) },
		"rocketmq":  func(l *lab) { l.fromRocketMQ(l.home.RocketMQ, true, *kills) },
		"rocketmq4": func(l *lab) { l.fromRocketMQ(l.home.RocketMQ4Servers, false, *kills) },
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

// restartNode kills the node and starts it again.
func (l *lab) restartNode() {
	l.node.Kill()
	l.node = must(node.Start(l.ctx, l.node.Again()))
}

// killRepeatedly kills and restarts the node, each time after the copy has advanced.
func (l *lab) killRepeatedly(times int) {
	copied := func() (total int64) {
		for _, t := range l.status().Topics {
			for _, p := range t.Details {
				require(p.Copied >= 0, "%s/%d has no leader", t.Name, p.Partition)
				total += p.Copied
			}
		}
		return total
	}
	for range times {
		var before int64
		l.eventually(func() { before = copied() })
		l.eventually(func() { require(copied() > before, "the copy stays at %d offsets", before) })
		l.restartNode()
	}
	l.logf("killed the node %d times during the copy", times)
}

// duolog runs the command line against the node, and returns its standard output.
func (l *lab) duolog(args ...string) []byte {
	ctx, cancel := context.WithTimeout(l.ctx, patience)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, l.binary, append(args, "--bootstrap", l.node.RocketMQ)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require(err == nil, "duolog %s: %v\n%s%s", strings.Join(args, " "), err, out, &stderr)
	return out
}

func (l *lab) status() (s mirrorapi.Status) {
	check(json.Unmarshal(l.duolog("mirror", "status", "old", "--partitions", "-o", "json"), &s))
	return s
}

// guide holds the commands of a guide that have not been run yet.
type guide struct {
	*lab
	commands []string
}

// readGuide returns the lines of a page that start with `duolog mirror`, with the example address replaced.
func (l *lab) readGuide(page, example, address string) *guide {
	g := &guide{lab: l}
	for line := range strings.Lines(string(must(os.ReadFile(filepath.Join("docs", page))))) {
		if strings.HasPrefix(line, "duolog mirror ") {
			require(!strings.Contains(line, "--from-") || strings.Contains(line, example), "unknown source in %s", line)
			g.commands = append(g.commands, strings.ReplaceAll(strings.TrimSpace(line), example, address))
		}
	}
	return g
}

// before runs the commands that precede the first one with the given verb.
func (g *guide) before(verb string) {
	n := slices.IndexFunc(g.commands, func(c string) bool { return strings.Fields(c)[2] == verb })
	require(n >= 0, "the guide has no further command %q", verb)
	for range n {
		g.next()
	}
}

// next runs the next command.
func (g *guide) next() {
	g.logf("$ %s\n%s", g.commands[0], g.duolog(strings.Fields(g.commands[0])[1:]...))
	g.commands = g.commands[1:]
}

// java starts a program of Kafka's ecosystem with a properties file, and returns its process id and a function that
// stops it in an orderly way.
func (l *lab) java(name, heap, class, properties string) (pid int, stop func()) {
	file := filepath.Join(l.dir, name+".properties")
	check(os.WriteFile(file, []byte(properties), 0o644))
	log := must(os.Create(filepath.Join(l.dir, name+".log")))
	cmd := exec.CommandContext(l.ctx, "java", "-Xmx"+heap, "-Dlog4j2.level=WARN", "-cp", l.home.Ecosystem+"/*", class,
		file)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, node.DieWithParent()
	check(errors.Join(cmd.Start(), log.Close()))
	return cmd.Process.Pid, func() {
		check(cmd.Process.Signal(syscall.SIGTERM))
		defer time.AfterFunc(patience, func() { _ = cmd.Process.Kill() }).Stop()
		_ = cmd.Wait() // a JVM reports the signal
	}
}
