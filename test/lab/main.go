package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/apache/rocketmq-client-go/v2/rlog"

	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/lab/access"
	"github.com/duolog/duolog/test/lab/avro"
	"github.com/duolog/duolog/test/lab/bench"
	"github.com/duolog/duolog/test/lab/browser"
	"github.com/duolog/duolog/test/lab/conformance"
	"github.com/duolog/duolog/test/lab/demo"
	"github.com/duolog/duolog/test/lab/differential"
	"github.com/duolog/duolog/test/lab/docker"
	"github.com/duolog/duolog/test/lab/filtering"
	"github.com/duolog/duolog/test/lab/migration"
	"github.com/duolog/duolog/test/lab/nullbroker"
	"github.com/duolog/duolog/test/lab/quotas"
	"github.com/duolog/duolog/test/lab/readme"
	"github.com/duolog/duolog/test/lab/stalls"
	"github.com/duolog/duolog/test/lab/suites"
	"github.com/duolog/duolog/test/lab/tiering"
)

// commands lists the subcommands. Each parses its own flags.
var commands = []struct {
	name, does string
	run        func(ctx context.Context, args []string) error
}{
	{"bench", "benchmark a node, or compare two binaries", bench.Run},
	{"versus", "benchmark Apache Kafka, Apache RocketMQ and duolog under the same workloads", bench.Versus},
	{"mqtt", "benchmark Mosquitto and duolog under the same MQTT workloads", bench.MQTT},
	{
		nullbroker.Command, "run a broker that stores nothing, to measure the limit of the benchmark client",
		nullbroker.Run,
	},
	{bench.KfakeCommand, "run franz-go's test broker, for comparison with another Go broker", bench.Kfake},
	{"compaction", "compare log compaction in Apache Kafka and duolog", bench.Compaction},
	{"soak", "run a mixed workload for an hour; memory, goroutines and disk usage must stay flat", runSoak},
	{"starts", "start an empty node repeatedly", runStarts},
	{"install", "install the clients, the browser and the Docker engine that the checks use", runInstall},
	{"conformance", "test a broker with third-party clients", conformance.Run},
	{"ecosystem", "test a broker with Kafka ecosystem programs that need compacted topics", conformance.RunEcosystem},
	{"migration", "follow the migration guides with Apache Kafka and Apache RocketMQ under load", migration.Run},
	{"mirror-speed", "compare the copy rate of a mirror with that of MirrorMaker 2", migration.Speed},
	{"mqadmin", "run every mqadmin command against duolog and Apache RocketMQ", conformance.RunMqadmin},
	{"filtering", "measure the per-message cost of filters in Apache RocketMQ and duolog", filtering.Run},
	{"differential", "compare duolog's responses with Apache Kafka's or RocketMQ's, field by field", differential.Run},
	{
		"access", "compare every listener, mechanism and credential type with Apache Kafka and Apache RocketMQ",
		access.Run,
	},
	{"avro", "compare Avro's stored text, compatibility and encoding with Apache Avro's Java library", avro.Run},
	{"quotas", "measure produce and consume rates under a quota in Apache Kafka and duolog", quotas.Run},
	{"tiering", "measure tiered storage: producers, remote reads and disk replacement", tiering.Run},
	{"suites", "run the test suites of Kafka client libraries", suites.Run},
	{"demo", "run clients of both protocols on one log and verify every record", demo.Run},
	{"browser", "test the web console in Chromium", browser.Run},
	{"examples", "run every program in examples/ against a node", runExamples},
	{"readme", "run the commands in README.md verbatim", readme.Run},
	{"docker", "test the image and the compose files on a private Docker engine", docker.Run},
	{"cluster", "run three nodes on 127.0.0.1 until Ctrl-C", runCluster},
	{"peers", "run Apache Kafka and Apache RocketMQ on 127.0.0.1 until Ctrl-C", runPeers},
	{"rebalance", "measure the rebalance time of a large group", runRebalance},
	{"scale-out", "grow a cluster from one node to six under checked load, and measure write pauses", runScaleOut},
	{"rolling-restart", "restart three nodes in turn under Java clients, and measure stalls", stalls.RollingRestart},
	{"partition-moves", "move partitions under RocketMQ's Java clients, and measure stalls", stalls.PartitionMoves},
	{"console-scale", "measure console request latency on a large node, and its effect on a producer", runConsoleScale},
	{"schema-scale", "measure lookups, memory and start time of a node with many schema versions", runSchemaScale},
	{"load", "run real clients against a cluster and check their history", runLoad},
	{"judge", "check recorded client histories", runJudge},
}

func main() {
	if suites.InvokedAsDocker() {
		os.Exit(suites.Docker(os.Args[1:]))
	}
	rlog.SetLogLevel("fatal") // the RocketMQ client is verbose, and its errors carry the same information
	node.IgnoreProfiles()
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	cancel()
	if err != nil {
		fmt.Fprintln(os.Stderr, "FAILED ", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) > 0 {
		for _, c := range commands {
			if c.name == args[0] {
				return c.run(ctx, args[1:])
			}
		}
	}
	for _, c := range commands {
		fmt.Fprintf(os.Stderr, "  %-14s %s\n", c.name, c.does)
	}
	return fmt.Errorf("unknown command %q; use one of the commands above", args)
}
