package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/apache/rocketmq-client-go/v2/rlog"

	"github.com/duolog/duolog/test/lab/access"
	"github.com/duolog/duolog/test/lab/bench"
	"github.com/duolog/duolog/test/lab/browser"
	"github.com/duolog/duolog/test/lab/conformance"
	"github.com/duolog/duolog/test/lab/demo"
	"github.com/duolog/duolog/test/lab/differential"
	"github.com/duolog/duolog/test/lab/docker"
	"github.com/duolog/duolog/test/lab/filtering"
	"github.com/duolog/duolog/test/lab/nullbroker"
	"github.com/duolog/duolog/test/lab/readme"
	"github.com/duolog/duolog/test/lab/suites"
)

// commands are what there is to run, each with its own flags.
var commands = []struct {
	name, does string
	run        func(ctx context.Context, args []string) error
}{
	{"bench", "measure a node, or two binaries in turns", bench.Run},
	{"versus", "measure Apache Kafka, Apache RocketMQ and us under the same loads", bench.Versus},
	{nullbroker.Command, "a broker that keeps nothing: the limit of a benchmark's client", nullbroker.Run},
	{bench.KfakeCommand, "franz-go's broker, to compare with another one in Go", bench.Kfake},
	{"compaction", "Apache Kafka and we compact the same records", bench.Compaction},
	{"soak", "mixed load for an hour; memory, goroutines and disk must stay flat", runSoak},
	{"starts", "start an empty node again and again", runStarts},
	{"conformance", "clients that others wrote judge a broker", conformance.Run},
	{"ecosystem", "programs of Kafka's world that need compacted topics judge a broker", conformance.RunEcosystem},
	{"mqadmin", "every verb of mqadmin against us and Apache RocketMQ", conformance.RunVerbs},
	{"filtering", "what filters cost Apache RocketMQ and us for each message", filtering.Run},
	{"differential", "where our answers differ from Apache Kafka's, field by field", differential.Run},
	{"access", "every listener, mechanism and kind of credentials, compared with the originals' answers", access.Run},
	{"suites", "the tests that authors of Kafka clients wrote for these", suites.Run},
	{"demo", "clients of both protocols share one log, every record counted", demo.Run},
	{"browser", "Chromium uses the web console", browser.Run},
	{"examples", "every program in examples/ against a node", runExamples},
	{"readme", "follow README.md word for word", readme.Run},
	{"docker", "the image and the compose files under a Docker engine of their own", docker.Run},
	{"cluster", "three nodes on 127.0.0.1, until Ctrl-C", runCluster},
	{"peers", "Apache Kafka and Apache RocketMQ on 127.0.0.1, until Ctrl-C", runPeers},
	{"rebalance", "how long a large group takes to share its partitions out anew", runRebalance},
	{"console-scale", "how long the console's requests take on a large node, and what they cost a producer", runConsoleScale},
	{"load", "real clients use a cluster, and what they saw is judged", runLoad},
	{"judge", "judge what clients saw by their logs", runJudge},
}

func main() {
	if suites.PlaysDocker() {
		os.Exit(suites.Docker(os.Args[1:]))
	}
	rlog.SetLogLevel("fatal") // the RocketMQ client logs much, and nothing that errors don't say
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
	return fmt.Errorf("name one of these commands; %q is none", args)
}
