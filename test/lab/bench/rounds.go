package bench

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/test/harness/node"
)

// A scenario is a sequence of loads that run on one fresh node.
type scenario struct {
	name  string
	loads []load
}

// scenarios are the loads of `make bench`.
var scenarios = []scenario{
	{"kafka", []load{
		{name: "1 producer, 1000 B", args: []string{"produce"}},
		{name: "consume 1000 B", args: []string{"consume"}},
	}},
	{"kafka", []load{
		{name: "1 producer, 100 B", args: []string{"produce", "--size", "100"}},
		{name: "consume 100 B", args: []string{"consume"}},
	}},
	{"readers", []load{
		{name: "1 producer, batches of 16 KiB", args: words("produce --batch 16384 --records 1000000 --time 1h")},
		{name: "1 reader", args: words("consume")},
		{name: "4 readers", args: words("consume"), readers: 4},
	}},
	{"readers", []load{
		{name: "RocketMQ: 300,000 messages", args: words("produce -p rocketmq --records 300000 --time 1h")},
		{name: "RocketMQ: 4 readers", args: words("consume -p rocketmq"), readers: 4},
	}},
	{"kafka-16", []load{{name: "16 producers, 1000 B", args: words("produce --clients 16")}}},
	{"producers", []load{synchronous(1)}},
	{"producers", []load{synchronous(16)}},
	{"producers", []load{synchronous(128)}},
	{"transactions", []load{
		{name: "transactions of 100 × 1000 B, 1 producer", args: []string{"transactions"}},
		{name: "transactions of 100 × 1000 B, 16 producers", args: []string{"transactions", "--clients", "16"}},
	}},
	{"session", []load{
		{
			name: "end to end, 1,000 partitions, 2,000/s",
			args: []string{"latency", "--partitions", "1000", "--rate", "2000", "--size", "100"},
		},
	}},
	{"cold", []load{
		{name: "1 producer, 1 GB", args: []string{"produce", "--records", "1000000", "--time", "1h"}},
		{name: "consume 1 GB, uncached", args: []string{"consume"}, cold: true},
	}},
	{"rocketmq", []load{
		{name: "RocketMQ: 64 synchronous senders, 1000 B", args: []string{"produce", "-p", "rocketmq"}},
		{name: "RocketMQ: pull 1000 B", args: []string{"consume", "-p", "rocketmq"}},
	}},
	{"rocketmq", []load{
		{
			name: "RocketMQ: 1024 sends in flight, 1000 B",
			args: []string{"produce", "-p", "rocketmq", "--in-flight", "1024"},
		},
		{name: "RocketMQ: pull 1000 B, sent so", args: []string{"consume", "-p", "rocketmq"}},
	}},
	{"share", []load{
		{name: "1 producer, 100 B, batches of 16 KiB", args: words("produce --size 100 --batch 16384")},
		{name: "share group, 100 B", args: words("lease")},
	}},
	{"pop", []load{
		{name: "RocketMQ: 256 synchronous senders, 1000 B", args: words("produce -p rocketmq --clients 4")},
		{name: "RocketMQ: POP 1000 B", args: words("lease -p rocketmq")},
	}},
	{"grpc", []load{
		{name: "gRPC: 64 synchronous senders, 1000 B", args: words("produce -p rocketmq --grpc " + grpcAddress)},
		{name: "gRPC: receive 1000 B", args: words("lease -p rocketmq --grpc " + grpcAddress)},
	}},
	{"delay", []load{
		{
			name: "RocketMQ: delayed by 1 s, 2,000/s",
			args: []string{"delay", "-p", "rocketmq", "--delay", "1s", "--rate", "2000"},
		},
	}},
}

// synchronous returns a load of many small producers. Each has its own connection and waits for the response to every
// record.
func synchronous(producers int) load {
	return load{
		name: fmt.Sprintf("%d × one 1000 B record at a time", producers),
		args: []string{"produce", "--partitions", "16", "--in-flight", "1", "--clients", fmt.Sprint(producers)},
	}
}

// run executes the scenario on a fresh node and returns the result of each load.
func (c *scenario) run(ctx context.Context, s settings) ([]measured, error) {
	var all []measured
	err := withNode(ctx, s, func(n *node.Node) error {
		for _, l := range c.loads {
			m, err := s.load(ctx, n, l)
			if err != nil {
				return err
			}
			all = append(all, m)
		}
		return nil
	})
	return all, err
}

// load runs the generator against a node.
func (s settings) load(ctx context.Context, n *node.Node, l load) (m measured, err error) {
	v := serverOf(n)
	args := l.args
	if !slices.Contains(args, "--time") {
		args = timed(args, s.duration)
	}
	if l.cold {
		if err := node.DropCaches(n.Again().DataDir); err != nil {
			return m, err
		}
	}
	err = s.profiled(ctx, n, strings.ReplaceAll(l.name, " ", "-"), func() error {
		m, err = s.runLoad(ctx, v, &l, args)
		return err
	})
	return m, err
}

// measureScenario prints the medians of one binary.
func (s settings) measureScenario(ctx context.Context, c scenario) error {
	runs := make([][]measured, len(c.loads))
	for range s.rounds {
		round, err := c.run(ctx, s)
		if err != nil {
			return err
		}
		for i, m := range round {
			runs[i] = append(runs[i], m)
		}
	}
	for i, m := range medians(runs) {
		m.print(c.loads[i].name)
	}
	return nil
}

// print writes rate, throughput, cost and latency.
func (m *measured) print(description string) {
	remark := fmt.Sprintf("%7.1f MB/s   %6.2f µs CPU/record   %4d MiB", float64(m.Bytes)/1e6/m.Seconds,
		m.cpuPerMillion(), m.rss>>20)
	if m.Transactions > 0 {
		remark += fmt.Sprintf("   %.0f transactions/s, and a commit takes", float64(m.Transactions)/m.Seconds)
	}
	if m.Latency != nil {
		remark += fmt.Sprintf("   p50 %.1f ms   p99 %.1f ms", m.Latency.P50, m.Latency.P99)
	}
	row(description, fmt.Sprintf("%.0f records/s", m.PerSecond), remark)
}

// compareBinaries alternates two binaries on each scenario, with a fresh node each time, and prints a line per load.
// Both use -binary as the generator.
func (s settings) compareBinaries(ctx context.Context) error {
	fmt.Printf("%s compared with %s; medians of %d alternating rounds\n\n", s.binary, s.against, s.rounds)
	fmt.Printf("%-42s %24s   %-28s %s\n", "", "µs CPU/record", "CPU: ratio (of the rounds)", "rate: ratio")
	for _, c := range scenarios {
		if !s.wants(c.name) {
			continue
		}
		var runs [2][][]measured // by binary, round and load
		for round := range s.rounds {
			for turn := range runs {
				which := (turn + round) % len(runs) // alternate the order: the second run finds a warmer machine
				other := s
				other.binary, other.generator = [2]string{s.binary, s.against}[which], s.binary
				m, err := c.run(ctx, other)
				if err != nil {
					return fmt.Errorf("%s: %w", c.name, err)
				}
				runs[which] = append(runs[which], m)
			}
		}
		for i, l := range c.loads {
			var cpus [2][]float64
			var ratios, rates []float64
			for round := range s.rounds {
				own, other := runs[0][round][i], runs[1][round][i]
				cpus[0] = append(cpus[0], own.cpuPerMillion())
				cpus[1] = append(cpus[1], other.cpuPerMillion())
				ratios = append(ratios, own.cpuPerMillion()/other.cpuPerMillion())
				rates = append(rates, own.PerSecond/other.PerSecond)
			}
			fmt.Printf("%-42s %10.2f against %6.2f   %.2f × (%.2f to %.2f)%8s %.2f ×\n", l.name, median(cpus[0]),
				median(cpus[1]),
				median(ratios), slices.Min(ratios), slices.Max(ratios), "", median(rates))
		}
	}
	return nil
}

func median(all []float64) float64 {
	sorted := slices.Sorted(slices.Values(all))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
