package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/apache/rocketmq-client-go/v2/rlog"

	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/lab/access"
	"github.com/duolog/duolog/test/lab/avro"
	"github.com/duolog/duolog/test/lab/browser"
	"github.com/duolog/duolog/test/lab/conformance"
	"github.com/duolog/duolog/test/lab/demo"
	"github.com/duolog/duolog/test/lab/differential"
	"github.com/duolog/duolog/test/lab/docker"
	"github.com/duolog/duolog/test/lab/migration"
	"github.com/duolog/duolog/test/lab/readme"
	"github.com/duolog/duolog/test/lab/stalls"
	"github.com/duolog/duolog/test/lab/suites"
)

// command is a subcommand. Each parses its own flags.
type command struct {
	name, does string
	run        func(ctx context.Context, args []string) error
}

var commands = []command{
	{"bench", "run a benchmark; `bench list` names them", runBench},
	{"soak", "run a mixed workload for an hour; memory, goroutines and disk usage must stay flat", runSoak},
	{"starts", "start an empty node repeatedly", runStarts},
	{"install", "install the clients, the browser and the Docker engine that the checks use", runInstall},
	{"conformance", "test a broker with third-party clients", conformance.Run},
	{"ecosystem", "test a broker with Kafka ecosystem programs that need compacted topics", conformance.RunEcosystem},
	{"migration", "follow the migration guides with Apache Kafka and Apache RocketMQ under load", migration.Run},
	{"mqadmin", "run every mqadmin command against duolog and Apache RocketMQ", conformance.RunMqadmin},
	{"differential", "compare duolog's responses with Apache Kafka's or RocketMQ's, field by field", differential.Run},
	{
		"access", "compare every listener, mechanism and credential type with Apache Kafka and Apache RocketMQ",
		access.Run,
	},
	{"avro", "compare Avro's stored text, compatibility and encoding with Apache Avro's Java library", avro.Run},
	{"suites", "run the test suites of Kafka client libraries", suites.Run},
	{"demo", "run Kafka and RocketMQ clients on one log and verify every record", demo.Run},
	{"browser", "test the web console in Chromium", browser.Run},
	{"examples", "run every program in examples/ against a node", runExamples},
	{"readme", "run the commands in README.md verbatim", readme.Run},
	{"docker", "test the image and the compose files on a private Docker engine", docker.Run},
	{"cluster", "run three nodes on 127.0.0.1 until Ctrl-C", runCluster},
	{"peers", "run Apache Kafka and Apache RocketMQ on 127.0.0.1 until Ctrl-C", runPeers},
	{"scale-out", "grow a cluster from one node to six under checked load, and measure write pauses", runScaleOut},
	{"rolling-restart", "restart three nodes in turn under Java clients, and measure stalls", stalls.RollingRestart},
	{"partition-moves", "move partitions under RocketMQ's Java clients, and measure stalls", stalls.PartitionMoves},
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
	err := dispatch(ctx, commands, os.Args[1:])
	cancel()
	if err != nil {
		fmt.Fprintln(os.Stderr, "FAILED ", err)
		os.Exit(1)
	}
}

// dispatch runs the command that the first argument names.
func dispatch(ctx context.Context, commands []command, args []string) error {
	if len(args) > 0 {
		for _, c := range commands {
			if c.name == args[0] {
				return c.run(ctx, args[1:])
			}
		}
	}
	list(os.Stderr, commands)
	return fmt.Errorf("unknown command %q; use one of the commands above", args)
}

func list(w io.Writer, commands []command) {
	for _, c := range commands {
		fmt.Fprintf(w, "  %-16s %s\n", c.name, c.does)
	}
}
