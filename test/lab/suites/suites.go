package suites

import (
	"context"
	"path/filepath"
	"slices"
)

// suite is one client's tests and the cluster that they need.
type suite struct {
	name     string
	tests    tests
	settings []string // flags of `duolog start`
	nodes    int      // cluster size that the tests expect
	// test environment; ADDRESSES, PROXY and LOGINS expand to the node, toxiproxy and SASL addresses
	env        map[string]string
	logins     bool // add a SASL listener and loginUser
	proxied    bool // the nodes are reached through toxiproxy, and tests may stop them
	exceptions []exception
}

// tests builds and runs a client's tests.
type tests interface {
	// build prepares the tests and returns the client version.
	build(ctx context.Context, at folders) (version string, err error)
	// run runs the tests that match r.only, or all if it is empty, and returns each result: PASS, FAIL or SKIP. Their
	// output goes to r.log.
	run(ctx context.Context, at folders, r run) (map[string]string, error)
}

// folders are a suite's directories: cache is shared between suites, own is private.
type folders struct{ cache, own string }

func (at folders) source() string { return filepath.Join(at.own, "source") }

// run is one run of a suite.
type run struct {
	only    string // regular expression
	log     string // file
	env     []string
	brokers string // addresses
}

// exception describes tests that are expected not to pass, and why.
type exception struct {
	tests  string // regular expression for whole names
	how    string // FAIL or SKIP
	reason string
}

var suites = []suite{
	{
		name: "sarama", nodes: 5, proxied: true,
		tests: goTests{module: "github.com/IBM/sarama", pkg: ".", tags: "functional", edits: []edit{
			// ports are assigned dynamically
			{"functional_test.go", `fmt.Sprintf("127.0.0.1:%d", 29090+i)`, "proxy.ListenAddr"},
		}},
		settings: []string{"--auto-create-topics-enable=false", "--group-initial-rebalance-delay-ms=1"},
		env:      map[string]string{"TOXIPROXY_ADDR": "http://PROXY", "KAFKA_VERSION": "4.3.1"},
		exceptions: []exception{
			{
				"TestFuncAdminAlterPartitionReassignments", "FAIL",
				"the test assigns replicas per partition; in duolog a partition uses its shard's replicas and cannot " +
					"be placed on a single node",
			},
			{"TestFuncJavaInterop.*|TestJava.*", "SKIP", "the tests run Java programs in Kafka broker containers"},
			{"TestReadOnlyAndAllCommittedMessages", "SKIP", "disabled in sarama"},
		},
	},
	{
		name: "franz-go", nodes: 3,
		tests:    goTests{module: "github.com/twmb/franz-go", pkg: "./pkg/kgo"},
		settings: []string{"--message-max-bytes=10485760"}, // one of them produces 9 MiB
		env: map[string]string{"KGO_SEEDS": "ADDRESSES", "KGO_TEST_RF": "3", "KGO_TEST_RECORDS": "50000",
			"KGO_TEST_MAX_TOPIC_PARTS": "8", "KGO_TEST_UNSAFE": "1", "KGO_TEST_SCRAM_SEEDS": "LOGINS",
			"KGO_TEST_SCRAM": loginUser + ":" + loginPassword},
		logins: true,
		exceptions: []exception{
			{"TestOAuthAuth", "SKIP", "requires a broker that accepts unsigned tokens"},
			{
				"TestIssueProduceBrokerTooOldFailsRecords", "SKIP",
				"requires a broker that rejects the oldest Produce versions",
			},
		},
	},
	{
		name: "librdkafka", nodes: 3, tests: librdkafka{groups + transactions + offsets + "0045 0132"},
		settings: rdkafkaNodes,
		env:      map[string]string{"BROKERS": "ADDRESSES"}, // for Kafka's tools
	},
	{
		// 0045 is excluded as flaky: with any broker, a client that unsubscribes before handling a revocation never
		// rejoins
		name: "librdkafka-consumer", nodes: 3, tests: librdkafka{groups + transactions + offsets},
		settings: rdkafkaNodes,
		env:      map[string]string{"BROKERS": "ADDRESSES", "TEST_CONSUMER_GROUP_PROTOCOL": "consumer"},
	},
	{
		name: "librdkafka-noautocreate", nodes: 3, tests: librdkafka{topics + "0045"}, settings: rdkafkaNoAutoCreate,
		env: map[string]string{"BROKERS": "ADDRESSES", "TEST_SCENARIO": "noautocreate"},
	},
	{
		name: "librdkafka-noautocreate-consumer", nodes: 3, tests: librdkafka{topics}, settings: rdkafkaNoAutoCreate,
		env: map[string]string{
			"BROKERS": "ADDRESSES", "TEST_SCENARIO": "noautocreate", "TEST_CONSUMER_GROUP_PROTOCOL": "consumer",
		},
	},
}

// librdkafka test numbers by subject. Tests that take minutes come first.
const (
	transactions = "0098 0090 0103 0129 "
	offsets      = "0015 0029 0030 0031 0034 0054 0099 0118 0130 0140 "
	groups       = "0113 0018 0026 0033 0056 0083 0102 0112 0122 "
	topics       = "0107 0111 " // topics created late, or deleted and recreated
)

// rdkafkaNodes are the node settings for librdkafka's tests. Some tests fail if a group's coordinator changes, and a
// fresh cluster rebalances leaders once.
var rdkafkaNodes = []string{"--num-partitions=4", "--auto-leader-rebalance-enable=false"}

// rdkafkaNoAutoCreate are the settings for tests that control when topics are created and deleted.
var rdkafkaNoAutoCreate = slices.Concat(rdkafkaNodes, []string{"--auto-create-topics-enable=false"})
