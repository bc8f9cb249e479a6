package bench

import (
	"fmt"
	"slices"
	"strings"
)

// A load is one row of a table.
type load struct {
	name string
	args []string // for duolog bench; grpcAddress is a placeholder for the server's address
	fill []string // writes the data that this and later loads read
	cold bool     // evict the files from the page cache first
	half bool     // run at half the slowest server's rate; never bulk, because freeing memory would distort p99
	warm bool     // warm up each server until its rate is steady
	// fills the page cache at hundreds of MB/s (see warmer); if it writes, all topics are deleted after each run
	bulk    bool
	bare    bool // also run against the bare broker
	long    bool // run longTimes as long as other loads
	flatOut bool // the target rate is unreachable; the achieved rate is the result

	tool    *tool // the client, if it is not the generator
	readers int   // clients that each read the whole topic at the same time; 0 means one
}

const grpcAddress = "ADDRESS"

// A part is a section of docs/benchmark-details.md: a set of servers that run the same loads in turn.
type part struct {
	name, title, method string
	servers             []contender
	pairs               []pair
	loads               []load
}

// A pair is a column of ratios between two servers, given by their indexes in the part.
type pair struct {
	title      string
	own, other int
}

// syncPairs compares four servers: the Apache broker by default and with fsync, then duolog without fsync and by
// default.
var syncPairs = []pair{{"neither syncs", 2, 0}, {"both sync", 3, 1}, {"defaults: only duolog syncs", 3, 0}}

// defaults compares three servers: the Apache broker by default, then duolog without fsync and by default.
var defaults = []pair{{"neither syncs", 1, 0}, {"defaults: only duolog syncs", 2, 0}}

var (
	ourAsync    = contender{ours + ", `flush=async`", ourNodes(1, "--flush=async")}
	ourSync     = contender{ours, ourNodes(1)}
	ourCluster  = contender{ours, ourNodes(clusterNodes)}
	apacheKafka = contender{"Apache Kafka", kafkaNodes(1)}
	secured     = []contender{
		{"Apache Kafka, secured", securedKafka}, {ours + ", secured, `flush=async`", securedNode("--flush=async")},
		{ours + ", secured", securedNode()},
	}
)

// clusterNodes is the number of nodes, and of replicas, where clusters are compared.
const clusterNodes = 3

var words = strings.Fields

var (
	produceOne = load{
		name: "produce 1000 B, 1 producer", args: words("produce --topic large"), warm: true, bulk: true,
	}
	produceMany = load{
		name: "produce 1000 B, 16 producers", args: words("produce --topic large --clients 16"), bulk: true,
	}
	produceSmall = load{
		name: "produce 100 B, 16 producers", args: words("produce --topic small --size 100 --clients 16"), bulk: true,
	}
	produceRead = load{
		name: "produce 1000 B while a consumer reads",
		args: words("latency --topic latency --rate 1e8 --records 1000000"), bulk: true, flatOut: true, bare: true,
	}
	consumeCold = load{name: "consume 1000 B, uncached", args: consume.args, cold: true, bulk: true}
	endToEnd    = load{
		name: "end to end 1000 B, at half load", args: words("latency --topic latency"), half: true, bare: true,
	}
	consume = load{
		name: "consume 1000 B, cached", args: words("consume --topic read"),
		fill: words("produce --topic read --records 1000000"), warm: true, bare: true,
	}
	consumeWide = load{
		name: "consume 64 partitions, uncached", args: words("consume --topic wide"), cold: true, bulk: true,
		fill: words("produce --topic wide --records 1000000 --partitions 64"),
	}

	send = load{
		name: "send 1000 B, 64 synchronous threads", args: words("produce -p rocketmq"), warm: true, bare: true,
	}
	sendAndPull = load{
		name: "end to end, at half load", args: words("latency -p rocketmq --topic latency --in-flight 256"),
		half: true, bare: true,
	}
	pull = load{
		name: "consume 1000 B", args: words("consume -p rocketmq --topic read"),
		fill: words("produce -p rocketmq --topic read --records 300000"), warm: true, bare: true,
	}
)

// raw returns a variant of a load that bypasses the client library's per-record work. It must follow the original load,
// which fills the topic and warms up the servers.
func raw(l load) load {
	l.name = "raw: " + l.name
	l.args = append(slices.Clone(l.args), "--raw")
	l.fill = nil
	l.warm = false
	return l
}

// longTimes makes a load write several times the kernel's dirty page limit, which is a fifth of memory.
const longTimes = 10

// sustained returns a variant of a load that runs until the page cache no longer helps.
func sustained(l load) load {
	l.long, l.warm = true, true
	return l
}

// smallBatches is a load whose records are written in batches of 16 KiB.
func smallBatches(l load) load {
	writes := &l.args
	if l.fill != nil {
		writes = &l.fill
	}
	*writes, l.bare = append(slices.Clone(*writes), "--batch", "16384"), !l.cold
	return l
}

// waiting returns a load of producers that each wait for the response to every record.
func waiting(name string, producers int) load {
	args := words(fmt.Sprint("produce --topic waiting --in-flight 1 --clients ", producers))
	return load{name: name, args: args, warm: true, bare: true}
}

// Loads that write in bulk come before those that need a topic filled.
var parts = []part{
	{
		name: "clients", title: "Java's client and librdkafka with their defaults",
		method: "Each run transfers a million records of 1000 B, and includes the client's warm-up. The consumers " +
			"read batches of 16 KiB from the page cache.",
		servers: []contender{apacheKafka, ourAsync, ourSync}, pairs: defaults,
		loads: []load{
			{
				name: "Java producer", args: words("produce --topic large --batch 16384"), tool: javaProducer,
				warm: true, bulk: true,
			},
			{name: "librdkafka producer", args: produceOne.args, tool: kcatProducer, bulk: true},
			{
				name: "Java consumer", args: consume.args, fill: smallBatches(consume).fill, tool: javaConsumer,
				warm: true,
			},
			{name: "4 Java consumers", args: consume.args, tool: javaConsumer, readers: 4},
			{name: "librdkafka consumer", args: consume.args, tool: kcatConsumer},
		},
	},
	{
		name: "waiting", title: "Producers that wait for each record",
		servers: []contender{apacheKafka, ourAsync, ourSync, bareAsync, bareSync, null},
		pairs:   slices.Concat(defaults, limits(3)),
		loads:   []load{waiting("1 producer", 1), waiting("200 producers", 200)},
	},
	{
		name: "kafka", title: "Kafka protocol", pairs: slices.Concat(syncPairs, limits(4)),
		servers: []contender{
			apacheKafka, {"Kafka, `flush.messages=1`", kafkaNodes(1, "log.flush.interval.messages=1")}, ourAsync,
			ourSync, bareAsync, bareSync, null,
		},
		loads: []load{produceOne, endToEnd, produceMany, produceSmall, produceRead, consume, consumeCold},
	},
	{
		name: "sustained", title: "Sustained produce",
		method: "These runs last ten times as long. They exceed the kernel's dirty page limit, so Apache Kafka's " +
			"writeback happens within the run.",
		servers: []contender{apacheKafka, ourAsync, ourSync}, pairs: defaults,
		loads: []load{sustained(produceMany)},
	},
	{
		name: "batches", title: "Batches of 16 KiB",
		method: "16 KiB is the Java producer's default batch size. The other sections use franz-go's default of up " +
			"to 1 MB.",
		servers: []contender{apacheKafka, ourAsync, ourSync, bareAsync, bareSync, null},
		pairs:   slices.Concat(defaults, limits(3)),
		loads: []load{
			smallBatches(produceOne), smallBatches(produceSmall), smallBatches(produceRead), smallBatches(consume),
			{name: "4 readers, cached", args: consume.args, readers: 4, bare: true}, consumeCold,
			smallBatches(consumeWide),
		},
	},
	{
		name: "go", title: "Another broker in Go",
		method:  "kfake is franz-go's test broker, here with file storage. It runs in one process and has no replicas.",
		servers: []contender{{"kfake", kfakeNode()}, {"kfake, `SyncWrites`", kfakeNode("-sync")}, ourAsync, ourSync},
		pairs:   syncPairs,
		loads:   []load{produceOne, produceMany, produceSmall, consume},
	},
	{
		name: "tls", title: "TLS and ACLs",
		method:  "Clients present a certificate, and each request is authorized by one of 1,000 ACLs.",
		servers: slices.Concat(secured, []contender{{ours + ", unsecured", ourNodes(1)}, securedNull}),
		pairs:   slices.Concat([]pair{{"duolog secured vs. unsecured", 2, 3}}, defaults, []pair{limit(4)}),
		loads:   []load{produceOne, consume},
	},
	{
		name: "pinned", title: "TLS and ACLs, with one CPU each for broker and client",
		servers: pinned(slices.Concat(secured, []contender{securedNull})...),
		pairs:   slices.Concat(defaults, []pair{limit(3)}),
		loads:   []load{produceOne, raw(produceOne), consume},
	},
	{
		name: "transactions", title: "Kafka transactions of 100 records",
		method: "Each producer writes to four partitions, commits, waits for the response and starts the next " +
			"transaction.",
		servers: []contender{apacheKafka, ourAsync, ourSync}, pairs: defaults,
		loads: []load{
			{name: "1000 B, 16 producers", args: words("transactions --clients 16"), warm: true},
			{name: "1000 B, 1 producer", args: words("transactions")},
		},
	},
	{
		name: "share", title: "Share groups",
		method:  "Four members acknowledge the records of each poll and wait for the broker's confirmation.",
		servers: []contender{apacheKafka, ourAsync, ourSync}, pairs: defaults,
		loads: []load{
			{
				name: "100 B, in batches of 16 KiB", args: words("lease --topic small"),
				fill: words("produce --topic small --size 100 --batch 16384 --records 4000000"), warm: true,
			},
			{
				name: "1000 B, in batches of 16 KiB", args: words("lease --topic large"),
				fill: words("produce --topic large --batch 16384 --records 1000000"),
			},
		},
	},
	{
		name: "rocketmq", title: "RocketMQ protocol", pairs: slices.Concat(syncPairs, limits(4)),
		servers: []contender{
			{"RocketMQ, ASYNC_FLUSH", rocketMQ("ASYNC_FLUSH")}, {"RocketMQ, SYNC_FLUSH", rocketMQ("SYNC_FLUSH")},
			ourAsync, ourSync, bareAsync, bareSync, null,
		},
		loads: []load{
			send, sendAndPull,
			{name: "send 1000 B, 1 synchronous thread", args: words("produce -p rocketmq --in-flight 1"), bare: true},
			pull,
			{
				name: "delayed by 1 s, 500 a second",
				args: words("delay -p rocketmq --topic delay --rate 500 --delay 1s"),
			},
		},
	},
	{
		name: "pop", title: "POP and gRPC",
		method: "Four consumers receive 32 messages at a time and acknowledge each in a separate request. " +
			"RocketMQ's CPU and memory include the proxy.",
		servers: []contender{{"RocketMQ with its proxy", rocketMQWithProxy}, ourAsync, ourSync}, pairs: defaults,
		loads: []load{
			{
				name: "POP 1000 B", args: words("lease -p rocketmq --topic read"),
				fill: words("produce -p rocketmq --topic read --records 300000"), warm: true,
			},
			{
				name: "gRPC: send 1000 B, 64 synchronous threads",
				args: words("produce -p rocketmq --grpc " + grpcAddress), warm: true,
			},
			{
				name: "gRPC: receive 1000 B", args: words("lease -p rocketmq --topic read --grpc " + grpcAddress),
				warm: true,
			},
		},
	},
	{
		name: "cluster", title: "Three nodes, three replicas, Kafka protocol",
		method: "The null broker is one process, and replicates nothing.",
		servers: []contender{
			{apacheKafka.name, kafkaNodes(clusterNodes)}, {ourAsync.name, ourNodes(clusterNodes, "--flush=async")},
			ourCluster, null,
		},
		pairs: slices.Concat(defaults, []pair{limit(3)}),
		loads: []load{produceOne, endToEnd, produceMany, produceSmall, consume},
	},
}
