package filtering

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// A subscription matches one in oneOf messages.
type subscription struct {
	name, kind, expression string
	oneOf                  int
}

var subscriptions = []subscription{
	{"no filter", "TAG", "*", 1},
	{"tag, 1 % match", "TAG", "tag-99", 100},
	{"SQL92, 1 % match", "SQL92", "region IN ('eu', 'us') AND customer IS NOT NULL AND euros >= 99", 100},
	{"SQL92, all match", "SQL92", "region IN ('eu', 'us') AND customer IS NOT NULL AND euros >= 0", 1},
}

// Run measures, and prints a table.
func Run(ctx context.Context, args []string) (err error) {
	f := flag.NewFlagSet("filtering", flag.ExitOnError)
	binary := f.String("binary", "bin/duolog", "the node's binary")
	cache := f.String("cache", ".cache/conformance", "where Apache RocketMQ is installed")
	rounds := f.Int("rounds", 5, "number of measured rounds")
	warm := f.Int("warm", 8, "number of JVM warm-up rounds")
	_ = f.Parse(args) // exits on error
	if *rounds < 1 || *warm < 0 {
		return errors.New("-rounds must be positive, and -warm not negative")
	}
	home, err := clients.Install(ctx, clients.Servers, *cache, os.Stdout)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "duolog-filtering-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	apache, err := peers.StartRocketMQ(ctx, home, dir, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, apache.Stop()) }()
	ours, err := node.Start(ctx,
		node.Options{Binary: *binary, DataDir: filepath.Join(dir, "node"), Args: []string{"--flush=async"}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ours.Stop()) }()
	servers := []*server{
		{name: "duolog", address: ours.RocketMQ, pid: ours.PID()},
		{
			name: "Apache RocketMQ " + clients.Version("rocketmq"), address: apache.Broker.Address,
			pid: apache.Broker.PID(),
		},
	}
	for _, s := range servers {
		if err := s.fill(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return compare(ctx, servers, *warm, *rounds)
}

func compare(ctx context.Context, servers []*server, warm, rounds int) error {
	costs := map[[2]string][]float64{}
	for round := -warm; round < rounds; round++ {
		fmt.Printf("round %2d", round)
		for _, sub := range subscriptions {
			for _, s := range servers {
				cost, err := s.measure(ctx, sub)
				if err != nil {
					return fmt.Errorf("%s, %s: %w", s.name, sub.name, err)
				}
				fmt.Printf(" %6.2f", cost)
				if key := [2]string{sub.name, s.name}; round >= 0 {
					costs[key] = append(costs[key], cost)
				}
			}
		}
		fmt.Println()
	}
	fmt.Printf("\nBroker CPU time per stored message in µs: median (min to max)\n\n| Subscription | %s | %s "+
		"|\n|---|---|---|\n", servers[0].name, servers[1].name)
	for _, sub := range subscriptions {
		fmt.Printf("| %s |", sub.name)
		for _, s := range servers {
			all := slices.Sorted(slices.Values(costs[[2]string{sub.name, s.name}]))
			fmt.Printf(" %.2f (%.2f–%.2f) |", all[rounds/2], all[0], all[rounds-1])
		}
		fmt.Println()
	}
	return nil
}
