package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/duolog/duolog/test/harness/node"
)

// queueCounts are the numbers of queues on one node that are compared under the same load.
var queueCounts = []int{10, 10_000, 100_000}

// topicQueues is the maximum number of queues per topic.
const topicQueues = 10_000

// queueLoad fixes the batch and request sizes, so that they do not depend on the queue count. Otherwise the client puts
// all 20 MB of in-flight data into one request over 10,000 queues and stalls until the response arrives.
var queueLoad = words("--batch 65536 --request 1048576")

// rawQueueLoad sends ten batches per request, which ten queues can fill. The batches are small enough for a run to
// reach every queue.
var rawQueueLoad = words("--raw --batch 4200 --request 42000")

// queuesResult holds the measurements with many queues.
type queuesResult struct {
	loads, raw [][][]measured // by server (duolog, null broker), queue count and round
	idle       float64        // idle CPU with all queues, as a fraction of a core
	restart    time.Duration
	rss        int64 // after the restart
}

// spread returns the generator's arguments for a load over count queues.
func spread(count int, load []string) []string {
	return append([]string{"produce", "--topic", fmt.Sprintf("queues-%d", count), "--topics",
		fmt.Sprint(max(count/topicQueues, 1)),
		"--partitions", fmt.Sprint(min(count, topicQueues))}, load...)
}

// overQueues alternates the same load between queue counts and returns the runs by server, count and round.
func (s settings) overQueues(
	ctx context.Context, servers []*server, counts []int, load []string,
) ([][][]measured, error) {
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

// queueTurns is the number of rounds in measureQueues. Alternating spreads machine noise over all loads.
const queueTurns = 5

// measureQueues writes the same batches over ten queues and over ten thousand.
func measureQueues(ctx context.Context, s settings) error {
	s.duration, s.rounds = s.duration/queueTurns, queueTurns
	return withNode(ctx, s, func(n *node.Node) error {
		for _, requests := range []struct {
			load   []string
			remark string
		}{{queueLoad, "requests of 1 MiB at most"}, {queueLoad[:2], "unlimited request size"}} {
			runs, err := s.overQueues(ctx, []*server{serverOf(n)}, queueCounts[:2], requests.load)
			if err != nil {
				return err
			}
			loads := medians(runs[0])
			for i, m := range loads {
				m.print(fmt.Sprintf("1 KB records over %d queues, 64 in a batch", queueCounts[i]))
			}
			row("10,000 queues against 10", fmt.Sprintf("%.1f %%", 100*loads[1].PerSecond/loads[0].PerSecond),
				"target 90 % or more; "+requests.remark)
		}
		return nil
	})
}

// manyQueues writes the same batches over few and many queues of one node, measures the idle node, and restarts it.
func (s settings) manyQueues(ctx context.Context) (c queuesResult, err error) {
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
	time.Sleep(rest) // let background work finish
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
