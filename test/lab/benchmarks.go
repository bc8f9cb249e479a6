package main

import (
	"context"
	"os"
	"strings"

	"github.com/duolog/duolog/test/lab/bench"
	"github.com/duolog/duolog/test/lab/filtering"
	"github.com/duolog/duolog/test/lab/migration"
	"github.com/duolog/duolog/test/lab/nullbroker"
	"github.com/duolog/duolog/test/lab/quotas"
	"github.com/duolog/duolog/test/lab/tiering"
)

// benchmarks are the subcommands of bench.
var benchmarks = []command{
	{"node", "one node, or two binaries in alternating runs (the default)", bench.Run},
	{"peers", "Apache Kafka, Apache RocketMQ and duolog under the same workloads", bench.Versus},
	{"mqtt", "Mosquitto and duolog under the same MQTT workloads", bench.MQTT},
	{"compaction", "log compaction in Apache Kafka and duolog", bench.Compaction},
	{"filtering", "the per-message cost of filters in Apache RocketMQ and duolog", filtering.Run},
	{"quotas", "produce and consume rates under a quota in Apache Kafka and duolog", quotas.Run},
	{"mirror", "the copy rate of a mirror and of MirrorMaker 2", migration.Speed},
	{"tiering", "tiered storage: producers, remote reads and disk replacement", tiering.Run},
	{"rebalance", "the rebalance time of a large group", runRebalance},
	{"console", "console request latency on a large node, and its effect on a producer", runConsoleScale},
	{"schemas", "lookups, memory and start time of a node with many schema versions", runSchemaScale},
	{nullbroker.Command, "serve as a broker that stores nothing, to find the limit of a client", nullbroker.Run},
	{bench.KfakeCommand, "serve as franz-go's test broker, for comparison with another Go broker", bench.Kfake},
}

func runBench(ctx context.Context, args []string) error {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return bench.Run(ctx, args)
	}
	if args[0] == "list" {
		list(os.Stdout, benchmarks)
		return nil
	}
	return dispatch(ctx, benchmarks, args)
}
