package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/duolog/duolog/test/harness/node"
)

// queueCounts are how many queues one node has, in turns of the same load.
var queueCounts = []int{10, 10_000, 100_000}

// topicQueues is the most that one topic gets.
const topicQueues = 10_000

// queueLoad lets a batch hold as many records however few the queues are, and requests be alike: left to itself the client puts all that it has under
// way, 20 MB, into one request over ten thousand queues, and has nothing left to send until that is answered.
var queueLoad = words("--batch 65536 --request 1048576")

// rawQueueLoad has ten batches in a request, which ten queues can fill, and batches so small that a run reaches every queue.
var rawQueueLoad = words("--raw --batch 4200 --request 42000")

// crowd is what many queues cost.
type crowd struct {
	loads, raw [][][]measured // by server (ours, the null broker), queueCounts and round
	idle       float64        // of a core, with all of them
	restart    time.Duration
	rss        int64 // after the restart
}

// spread is the generator's arguments for a load over so many queues.
func spread(count int, load []string) []string {
	return append([]string{"produce", "--topic", fmt.Sprintf("queues-%d", count), "--topics", fmt.Sprint(max(count/topicQueues, 1)),
		"--partitions", fmt.Sprint(min(count, topicQueues))}, load...)
}

// overQueues lets the same load over few and over many queues take turns, and returns the runs by server, count and round.
func (s settings) overQueues(ctx context.Context, servers []*server, counts []int, load []string) ([][][]measured, error) {
	runs := make([][][]measured, len(servers))
	warmers := make([][]warmer, len(servers))
	for j := range runs {
		runs[j], warmers[j] = make([][]measured, len(counts)), make([]warmer, len(counts))
	}
	for range s.rounds {
		for j, v := range servers {
			for i, count := range counts {
				var m measured
				err := warmers[j][i].run(func() (err error) {
					m, err = s.bench(ctx, v, timed(spread(count, load), s.duration)...)
					return err
				})
				if err != nil {
					return nil, err
				}
				m.log(fmt.Sprint(count, " queues"), v)
				runs[j][i] = append(runs[j][i], m)
			}
		}
	}
	return runs, nil
}

// queueTurns are how often the loads of measureQueues take turns, so that the machine's moods hit all.
const queueTurns = 5

// measureQueues writes the same batches over ten queues and over ten thousand.
func measureQueues(ctx context.Context, s settings) error {
	s.duration, s.rounds = s.duration/queueTurns, queueTurns
	return withNode(ctx, s, func(n *node.Node) error {
		for _, requests := range []struct {
			load   []string
			remark string
		}{{queueLoad, "requests of 1 MiB at most"}, {queueLoad[:2], "requests as large as the client likes"}} {
			runs, err := s.overQueues(ctx, []*server{serverOf(n)}, queueCounts[:2], requests.load)
			if err != nil {
				return err
			}
			loads := medians(runs[0])
			for i, m := range loads {
				m.print(fmt.Sprintf("1 KB records over %d queues, 64 in a batch", queueCounts[i]))
			}
			row("10,000 queues against 10", fmt.Sprintf("%.1f %%", 100*loads[1].PerSecond/loads[0].PerSecond), "target 90 % or more; "+requests.remark)
		}
		return nil
	})
}

// manyQueues writes the same batches over few and over many queues of one node, leaves it alone, and starts it again.
func (s settings) manyQueues(ctx context.Context) (c crowd, err error) {
	dir, err := os.MkdirTemp(s.dir, "queues-")
	if err != nil {
		return c, err
	}
	n, err := node.Start(ctx, node.Options{Binary: s.binary, DataDir: dir, Args: []string{"--log-level=warn"}})
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, n.Stop()) }()
	limit, err := startNull(ctx)
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, limit.stop()) }()
	servers := []*server{serverOf(n), limit}
	if c.loads, err = s.overQueues(ctx, servers, queueCounts, queueLoad); err != nil {
		return c, err
	}
	s.duration *= 2
	if c.raw, err = s.overQueues(ctx, servers, queueCounts, rawQueueLoad); err != nil {
		return c, err
	}
	const rest, alone = 5 * time.Second, 10 * time.Second
	time.Sleep(rest) // what the load left to do gets done
	before, err := n.CPU()
	if err != nil {
		return c, err
	}
	time.Sleep(alone)
	after, err := n.CPU()
	if err != nil {
		return c, err
	}
	c.idle = (after - before).Seconds() / alone.Seconds()
	if err := n.Stop(); err != nil {
		return c, err
	}
	if n, err = node.Start(ctx, n.Again()); err != nil {
		return c, err
	}
	c.restart = n.Ready
	c.rss, _, err = n.RSS()
	return c, err
}
