package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/duolog/duolog/test/harness/node"
)

// compare starts a part's servers and runs every load against each in turn.
func (s settings) compare(ctx context.Context, p part) (t *table, err error) {
	t = &table{part: p}
	servers, stop, err := s.startServers(ctx, t)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	for i, l := range p.loads {
		if err := s.prepare(ctx, servers, l); err != nil {
			return nil, err
		}
		args := timed(l.args, s.duration)
		if l.long {
			args = timed(l.args, longTimes*s.duration)
		}
		if l.half {
			most, err := s.maxEndToEndRate(ctx, servers, l, args, t.slowest(i-1))
			if err != nil {
				return nil, err
			}
			args = append(args, "--rate", fmt.Sprint(int(most/2)))
		}
		runs, err := s.runRounds(ctx, servers, l, args)
		if err != nil {
			return nil, err
		}
		t.runs = append(t.runs, runs)
	}
	return t, nil
}

// startServers starts a table's servers and records their memory usage. stop stops them and removes their files.
func (s settings) startServers(ctx context.Context, t *table) (servers []*server, stop func() error, err error) {
	var started []*server
	stop = func() (err error) {
		for _, v := range started {
			err = errors.Join(err, v.stop(), os.RemoveAll(v.dir))
		}
		return err
	}
	for _, c := range t.servers {
		v, err := s.startContender(ctx, c)
		if err != nil {
			return nil, nil, errors.Join(fmt.Errorf("%s: %w", c.name, err), stop())
		}
		started = append(started, v)
		idle, err := v.resident()
		if err != nil {
			return nil, nil, errors.Join(err, stop())
		}
		t.idle = append(t.idle, idle)
	}
	return started, stop, nil
}

// timed returns a load's arguments with the duration, if the load accepts one.
func timed(args []string, d time.Duration) []string {
	if args[0] == "consume" {
		return args
	}
	return append(slices.Clone(args), "--time", d.String())
}

// runRounds returns the runs by server and round, omitting servers that do not support the load. Each round starts with
// a different server.
func (s settings) runRounds(
	ctx context.Context, servers []*server, l load, args []string,
) (runs [][]measured, err error) {
	defer func() { err = errors.Join(err, resumeAll(ctx, servers)) }()
	runs = make([][]measured, len(servers))
	if err := l.tidy(ctx, servers...); err != nil {
		return nil, err
	}
	warmers := make([]warmer, len(servers))
	for round := range s.rounds {
		for turn := range servers {
			i := (turn + round) % len(servers)
			if !servers[i].supports(&l) {
				continue
			}
			if err := servers[i].isolate(ctx, servers); err != nil {
				return nil, err
			}
			var m measured
			err := l.run(servers[i], &warmers[i], func() (err error) {
				m, err = s.runLoad(ctx, servers[i], &l, args)
				return err
			})
			if err != nil {
				return nil, err
			}
			if l.flatOut {
				m.Description = "produce"
			}
			m.log(l.name, servers[i])
			runs[i] = append(runs[i], m)
			if err := l.tidy(ctx, servers[i]); err != nil {
				return nil, err
			}
		}
	}
	return runs, nil
}

// run evicts the server's files from the page cache and touches free memory, if the load requires it, and then runs the
// load.
func (l *load) run(v *server, w *warmer, run func() error) error {
	if l.cold {
		if err := node.DropCaches(v.dir); err != nil {
			return err
		}
	}
	if l.long {
		return withFullCache(filepath.Dir(v.dir), run)
	}
	if l.bulk {
		return w.run(run)
	}
	return run()
}

// tidy deletes the written data if this is a bulk write load.
func (l *load) tidy(ctx context.Context, servers ...*server) error {
	if !l.bulk || l.args[0] == "consume" {
		return nil
	}
	for _, v := range servers {
		if err := v.tidy(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *measured) log(description string, v *server) {
	fmt.Printf("%s   %-40s %-32s %9.0f records/s %8.2f µs\n", time.Now().Format("15:04:05"), description, v.name,
		m.PerSecond, m.cpuPerMillion())
}

// prepare writes the data that a load reads, and warms up the servers.
func (s settings) prepare(ctx context.Context, servers []*server, l load) error {
	for _, v := range servers {
		if !v.supports(&l) {
			continue
		}
		if l.fill != nil {
			if _, err := s.bench(ctx, v, timed(l.fill, time.Hour)...); err != nil {
				return err
			}
		}
		if l.warm {
			if err := s.warmUp(ctx, v, l.args); err != nil {
				return err
			}
		}
		if l.tool != nil && v.jvm { // the tool sends other requests than the generator
			if _, err := s.runLoad(ctx, v, &l, l.args); err != nil {
				return err
			}
		}
	}
	return nil
}

const (
	warmingTurn  = 3 * time.Second
	warmingTurns = 40 // at most
	steadyTurns  = 6  // runs without an improvement by the factor steady
	steady       = 1.05
)

// warmUp runs a load on a JVM until its rate stops rising, which can take over a minute. Other servers get one run. The
// records are small, because all of them stay on disk until the end.
func (s settings) warmUp(ctx context.Context, v *server, args []string) error {
	args = timed(args, warmingTurn)
	if args[0] == "produce" || args[0] == "transactions" {
		args = append(args, "--topic", "warm-up", "--size", "100")
	}
	best, since := 0.0, 0
	for turn := 0; turn == 0 || v.jvm && turn < warmingTurns && since < steadyTurns; turn++ {
		m, err := s.bench(ctx, v, args...)
		if err != nil {
			return err
		}
		since++
		if m.PerSecond > steady*best {
			best, since = m.PerSecond, 0
		}
		m.log("warming up", v)
	}
	return nil
}

// maxEndToEndRate returns the end-to-end rate of the slowest server. Consumers share the machine with producers, so it
// is far below offered, the produce-only rate. Half of offered can saturate the machine, and the latency would then
// measure queueing in the generator.
func (s settings) maxEndToEndRate(
	ctx context.Context, servers []*server, l load, args []string, offered float64,
) (float64, error) {
	args = append(slices.Clone(args), "--rate", fmt.Sprint(int(offered)))
	most := offered
	for _, v := range servers {
		if !v.supports(&l) {
			continue
		}
		m, err := s.bench(ctx, v, args...)
		if err != nil {
			return 0, err
		}
		most = min(most, m.PerSecond)
	}
	return most, nil
}

// progress prints installation progress.
type progress struct{}

func (progress) Write(p []byte) (int, error) { return fmt.Print(string(p)) }
