package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/test/harness/node"
)

// A subject is a load under which nodes with default settings are CPU-profiled.
type subject struct {
	prefix  string // of the load's name
	nodes   contender
	load    load
	program *program // set if the client is a RocketMQ benchmark program
}

// withRate returns the load with a target rate.
func withRate(l load, rate string) load {
	l.args = append(slices.Clone(l.args), "--rate", rate)
	return l
}

var subjects = []subject{
	{nodes: ourSync, load: produceMany},
	{nodes: ourSync, load: produceSmall},
	{nodes: ourSync, load: raw(produceSmall)},
	{nodes: ourSync, load: produceRead},
	{nodes: ourSync, load: withRate(endToEnd, "95000")},
	{nodes: ourSync, load: consume},
	{nodes: ourSync, load: load{name: consumeCold.name, args: consume.args, fill: consume.fill, cold: true}},
	{prefix: "16 KiB: ", nodes: ourSync, load: smallBatches(produceOne)},
	{prefix: "16 KiB: ", nodes: ourSync, load: smallBatches(consume)},
	{prefix: "16 KiB: ", nodes: ourSync, load: smallBatches(consumeWide)},
	{prefix: "TLS: ", nodes: secured[2], load: produceOne},
	{prefix: "three nodes: ", nodes: ourCluster, load: raw(produceSmall)},
	{prefix: "three nodes: ", nodes: ourCluster, load: consume},
	{prefix: "100,000 queues: ", nodes: ourSync, load: load{name: "produce 1000 B", args: spread(100_000, queueLoad)}},
	{prefix: "100,000 queues: ", nodes: ourSync, load: load{name: "raw", args: spread(100_000, rawQueueLoad)}},
	{prefix: "RocketMQ: ", nodes: ourSync, load: send},
	{prefix: "RocketMQ: ", nodes: ourSync, load: withRate(sendAndPull, "6000")},
	{prefix: "RocketMQ: ", nodes: ourSync, load: pull},
	{prefix: "Java: ", nodes: ourSync, load: programs[0].load, program: &programs[0]},
	{prefix: "Java: ", nodes: ourSync, load: programs[1].load, program: &programs[1]},
}

// profiles reports the nodes' CPU breakdown for each subject.
func (s settings) profiles(ctx context.Context) (string, error) {
	var b strings.Builder
	b.WriteString("### CPU profiles\n\nGo's CPU profile of each load, with duolog's defaults. Kernel time is " +
		"attributed to the calling function.\n\n" +
		"| load | client CPU vs. node CPU | node CPU |\n|---|---|---|\n")
	s.args += " --http-profile-enable"
	var all []string
	for _, subject := range subjects {
		name := subject.prefix + subject.load.name
		files, m, err := s.profileOf(ctx, subject)
		if err != nil {
			return "", fmt.Errorf("%s: %w", name, err)
		}
		traces, err := pprof(ctx, "-traces", files)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "| %s | %.1f × | %s |\n", name, m.clientCPU.Seconds()/m.cpu.Seconds(), shares(string(traces)))
		all = append(all, files...)
	}
	if s.pgo == "" {
		return b.String(), nil
	}
	// otherwise the profile contains the binary's full path
	sum, err := pprof(ctx, "-proto", append([]string{s.binary}, all...))
	if err != nil {
		return "", err
	}
	return b.String(), os.WriteFile(s.pgo, sum, 0o644)
}

func pprof(ctx context.Context, format string, files []string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "go", append([]string{"tool", "pprof", "-symbolize=none", format}, files...)...)
	cmd.Stderr = os.Stderr
	return cmd.Output()
}

// profileOf runs a load on fresh nodes and returns their profile files and the last run.
func (s settings) profileOf(ctx context.Context, subject subject) (files []string, m measured, err error) {
	v, err := s.startContender(ctx, subject.nodes)
	if err != nil {
		return nil, m, err
	}
	defer func() { err = errors.Join(err, v.stop(), os.RemoveAll(v.dir)) }()
	if p := subject.program; p != nil {
		if p.backlog {
			if err := preload(ctx, v.nameServer); err != nil {
				return nil, m, err
			}
		}
		return s.profileWhile(ctx, v, p.warmUp(), func() (measured, error) {
			return p.run(ctx, v, s.javaArgs(p, v, 0))
		})
	}
	l := subject.load
	l.warm = false
	if err := s.prepare(ctx, []*server{v}, l); err != nil {
		return nil, m, err
	}
	if _, err := s.bench(ctx, v, timed(l.args, s.duration)...); err != nil { // creates the topics
		return nil, m, err
	}
	var w warmer
	for range s.rounds {
		err := l.run(v, &w, func() error {
			more, last, err := s.profileWhile(ctx, v, 0, func() (measured, error) {
				return s.bench(ctx, v, timed(l.args, s.duration)...)
			})
			files, m = append(files, more...), last
			return err
		})
		if err = errors.Join(err, l.tidy(ctx, v)); err != nil {
			return nil, m, err
		}
	}
	return files, m, nil
}

// profileWhile profiles each node for settings.duration, starting the given time after the run begins.
func (s settings) profileWhile(
	ctx context.Context, v *server, after time.Duration, run func() (measured, error),
) ([]string, measured, error) {
	dir, err := os.MkdirTemp(s.dir, "profile-")
	if err != nil {
		return nil, measured{}, err
	}
	var files []string
	var profiling errgroup.Group
	for i, address := range v.http {
		file := filepath.Join(dir, fmt.Sprint(i))
		files = append(files, file)
		profiling.Go(func() error {
			time.Sleep(after)
			profile, err := node.Get(ctx, address,
				fmt.Sprintf("/debug/pprof/profile?seconds=%.0f", max(s.duration.Seconds(), 1)))
			if err != nil {
				return err
			}
			return os.WriteFile(file, profile, 0o644)
		})
	}
	m, err := run()
	m.log("profiled", v)
	return files, m, errors.Join(err, profiling.Wait())
}
