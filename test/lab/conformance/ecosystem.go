package conformance

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/peers"
)

// ecosystemScenarios run Kafka ecosystem programs that keep state in compacted topics or write in transactions. Most
// are killed or stopped and must resume from the state stored in the broker.
func ecosystemScenarios() []scenario {
	return []scenario{
		{"streams/word-count", streamsWordCount}, // the longest
		{"mirrormaker/both-ways", mirrorBothWays},
		{"clients/compacted-topic", compactedTopic},
		{"connect/files", connectFiles},
		{"connect/exactly-once", connectExactlyOnce},
		{"debezium/postgresql", debeziumPostgreSQL},
		{"quix/count", quixCount},
		{"spring/in-transaction", springInTransaction},
		{"flink/exactly-once", flinkExactlyOnce},
	}
}

// RunEcosystem runs the ecosystem scenarios. It is separate from Run because they are expensive: most start a server in
// its own JVM.
func RunEcosystem(ctx context.Context, args []string) error {
	var o options
	f := flag.NewFlagSet("ecosystem", flag.ExitOnError)
	f.StringVar(&o.binary, "binary", "bin/duolog", "path to the duolog binary")
	f.StringVar(&o.cache, "cache", ".cache/conformance", "directory in which the programs are installed")
	f.StringVar(&o.peer, "peer", "", "start and test this Apache broker instead of duolog: kafka")
	f.StringVar(&o.only, "only", "", "run only scenarios whose names start with one of these, separated by commas")
	f.IntVar(&o.workers, "workers", 3, "number of scenarios to run in parallel")
	f.IntVar(&o.nodes, "nodes", 1, "number of duolog nodes in the cluster")
	f.BoolVar(&o.verbose, "v", false, "print the node logs")
	_ = f.Parse(args) // exits on error
	if o.peer != "" && o.peer != "kafka" {
		return fmt.Errorf("invalid -peer %s: the ecosystem scenarios support only kafka", o.peer)
	}
	return runEcosystem(ctx, o)
}

func runEcosystem(ctx context.Context, o options) (err error) {
	installing, cancel := context.WithTimeout(ctx, installTimeout)
	home, err := clients.Install(installing, clients.Ecosystem, o.cache, os.Stdout)
	cancel()
	if err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(ctx, timeout)
	defer cancel()
	dir, err := os.MkdirTemp("", "duolog-ecosystem-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r := &runner{installed: home, dir: dir, nodes: 1, workers: o.workers, programs: &programs{
		java: home.Kafka + "/*", python: filepath.Join(dir, "counts.py"),
		spring: filepath.Join(home.Dir, "programs/spring"), flink: filepath.Join(home.Dir, "programs/flink"),
	}}
	if _, err := writeSource("ecosystem/counts.py", r.programs.python); err != nil {
		return err
	}
	for folder, jars := range map[string]string{"spring": home.Spring, "flink": home.Flink} {
		if err := compileJava(ctx, "programs/"+folder, filepath.Join(home.Dir, "programs", folder), jars); err != nil {
			return err
		}
	}
	other, err := peers.StartKafka(ctx, home, filepath.Join(dir, "other"), 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, other.Stop()) }()
	r.other = other.Address
	chosen := func() []scenario { return startingWith(ecosystemScenarios(), o.only) }
	if o.peer == "kafka" {
		return runOnKafka(ctx, r, chosen, "log.cleaner.backoff.ms=200")
	}
	return runOnNodes(ctx, r, o, chosen, "--group-initial-rebalance-delay-ms=0", "--log-cleaner-backoff-ms=200")
}
