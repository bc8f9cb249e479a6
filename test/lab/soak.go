package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/test/harness/node"
)

// soak runs the real binary under a long mixed workload while retention deletes records written minutes earlier, and
// prints its memory, goroutines and disk usage. Normal and delayed messages are sent over both protocols, and every
// acknowledged message must be consumed.
//
// It fails if a message is missing, if memory, goroutines or disk usage still grow in the second half, or if the node
// logs a warning.
type soak struct {
	binary   string
	duration time.Duration
	rate     float64
	samples  int
}

func runSoak(ctx context.Context, args []string) error {
	var s soak
	f := flag.NewFlagSet("soak", flag.ExitOnError)
	f.StringVar(&s.binary, "binary", "bin/duolog", "the node's binary")
	f.DurationVar(&s.duration, "time", time.Hour, "how long the load lasts")
	f.Float64Var(&s.rate, "rate", 2000,
		"records per second over the Kafka protocol; RocketMQ gets a quarter of this rate and delayed messages a tenth")
	f.IntVar(&s.samples, "samples", 30, "maximum number of samples to print, at most one per second")
	_ = f.Parse(args) // exits on error
	s.samples = min(s.samples, int(s.duration.Seconds()))
	err := s.run(ctx)
	if err == nil {
		fmt.Println("OK  all messages received; memory, goroutines and disk usage are flat; no warnings logged")
	}
	return err
}

// retention returns the retention period: a twentieth of the run, so that deletion is active for most of it.
func (s soak) retention() time.Duration { return max(s.duration/20, 2*time.Second) }

func (s soak) run(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp("", "duolog-soak-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	log := &logWarnings{}
	n, err := node.Start(ctx, node.Options{Binary: s.binary, DataDir: dir, Log: log, Args: []string{
		"--log-level=warn", "--log-segment-bytes=16777216",
		fmt.Sprintf("--log-retention-ms=%d", s.retention().Milliseconds()),
		fmt.Sprintf("--log-retention-check-interval-ms=%d", max(s.retention()/10, time.Second).Milliseconds()),
		"--slow-request-ms=30000",
	}})
	if err != nil {
		return err
	}
	loading, stop := context.WithCancel(ctx)
	defer stop()
	loads, loading := errgroup.WithContext(loading)
	for _, o := range s.loads(n) {
		loads.Go(func() error {
			r, err := workload.EndToEnd(loading, o, nil)
			if err != nil {
				return fmt.Errorf("%s by %s: %w", o.Topic, o.Protocol, err)
			}
			fmt.Printf("%-18s %-9s %10d records   p50 %.1f ms   p99 %.1f ms   max %.0f ms\n", o.Topic, o.Protocol,
				r.Records, r.Latency.P50, r.Latency.P99, r.Latency.Max)
			return nil
		})
	}
	series, sampling := s.watch(loading, n, dir)
	if err := errors.Join(loads.Wait(), sampling); err != nil {
		n.Kill()
		return fmt.Errorf("%w\nthe node's log:\n%s", err, n.Log())
	}
	return errors.Join(series.check(), n.Stop(), log.check())
}

// loads returns the workloads, which run concurrently.
func (s soak) loads(n *node.Node) []workload.Options {
	base := workload.Options{Time: s.duration, Size: 1000, Queues: 4, Clients: 1}
	var all []workload.Options
	for _, by := range []struct {
		protocol workload.Protocol
		address  string
		share    float64
	}{{workload.Kafka, n.Kafka, 1}, {workload.RocketMQ, n.NameServer, .25}} {
		o := base
		o.Protocol, o.Address = by.protocol, by.address
		o.Topic, o.Rate = "plain-"+string(by.protocol), s.rate*by.share
		all = append(all, o)
		o.Topic = "delayed-" + string(by.protocol)
		o.Rate = s.rate * by.share / 10
		o.Delay = s.retention() / 4
		all = append(all, o)
	}
	return all
}

// logWarnings collects the node's log lines. Any line is a failure.
type logWarnings struct{ lines []string }

func (c *logWarnings) Write(p []byte) (int, error) {
	for line := range strings.Lines(string(p)) {
		if len(c.lines) < 20 {
			c.lines = append(c.lines, strings.TrimSpace(line))
		}
	}
	return len(p), nil
}

func (c *logWarnings) check() error {
	if len(c.lines) == 0 {
		return nil
	}
	return fmt.Errorf("the node logged warnings:\n%s", strings.Join(c.lines, "\n"))
}
