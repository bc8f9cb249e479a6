package conformance

import (
	"fmt"
	"strings"
)

// toolScenarios run Apache Kafka's command-line tools, each in a JVM of its own, as bin/kafka-*.sh do.
func toolScenarios() []scenario {
	return []scenario{
		{"tools/console", consoleTools},
		{"tools/console-consumer", consoleConsumer},
		{"tools/topics", topicsTool},
		{"tools/topics-describe", topicsDescribe},
		{"tools/configs", configsTool},
		{"tools/broker-configs", brokersTool},
		{"tools/get-offsets", getOffsets},
		{"tools/delete-records", deleteRecords},
		{"tools/log-dirs", logDirs},
		{"tools/broker-api-versions", brokerAPIVersions},
		{"tools/cluster", clusterTools},
		{"tools/leaders", leaderTools},
		{"tools/latency", latency},
		{"tools/perf", perfTools},
		{"tools/verifiable", verifiableTools},
		{"tools/consumer-groups", consumerGroups},
		{"tools/consumer-groups-members", consumerGroupsMembers},
		{"tools/consumer-groups-reset-ends", resetEnds},
		{"tools/consumer-groups-reset-times", resetTimes},
		{"tools/consumer-groups-reset-file", resetFile},
		{"tools/consumer-groups-delete", deleteGroups},
		{"tools/group-records", groupRecords},
		{"tools/transactions", transactionsTool},
		{"tools/users", usersTool},
	}
}

const toolPackage = "org.apache.kafka.tools."

// tool runs a Kafka tool by class name. The package is omitted for classes in toolPackage.
func (s *stage) tool(stdin, class string, args ...string) result {
	if !strings.HasPrefix(class, "kafka.") {
		class = toolPackage + class
	}
	return s.run(stdin, "java", append(append(s.jvm(class), "--bootstrap-server", s.runner.kafka), args...)...)
}

// mustTool runs a tool that must succeed and returns its standard output.
func (s *stage) mustTool(class string, args ...string) string {
	r := s.tool("", class, args...)
	s.equal(class+"'s exit code", r.code, 0)
	return r.stdout
}

// consoleTools produces with the console producer and consumes with the console consumer.
func consoleTools(s *stage) {
	topic := s.newTopic("topic", 1)
	r := s.tool("h1:v1,h2:NULL\tk1\tone\nNULL\tNULL\ttwo\nh3:v3\tk3\tNULL\n", "ConsoleProducer", "--topic", topic,
		"--sync",
		"--compression-codec", "lz4", "--reader-property", "parse.key=true", "--reader-property", "parse.headers=true",
		"--reader-property", "null.marker=NULL", "--request-required-acks", "all")
	s.equal("the console producer's exit code", r.code, 0)
	s.equal("console producer output", r.stdout, "")
	out := s.mustTool("consumer.ConsoleConsumer", "--topic", topic, "--from-beginning", "--max-messages", "3",
		"--formatter-property", "print.key=true", "--formatter-property", "print.headers=true",
		"--formatter-property", "print.partition=true", "--formatter-property", "print.offset=true",
		"--formatter-property", "print.timestamp=true", "--formatter-property", "null.literal=nil")
	s.matches("the console consumer", out,
		`^CreateTime:\d+\tPartition:0\tOffset:0\th1:v1,h2:nil\tk1\tone$`,
		`^CreateTime:\d+\tPartition:0\tOffset:1\tNO_HEADERS\tnil\ttwo$`,
		`^CreateTime:\d+\tPartition:0\tOffset:2\th3:v3\tk3\tnil$`)
	s.equal("lines of the console consumer", strings.Count(out, "\n"), 3)
}

// consoleConsumer tests explicit offsets, groups, topic patterns and the idle timeout.
func consoleConsumer(s *stage) {
	topic := s.newTopic("topic", samplePartitions)
	records := samples(topic, "zstd", sampleCount)
	writeFranz(s, records)
	r := s.tool("", "consumer.ConsoleConsumer", "--topic", topic, "--partition", "2", "--offset", "12", "--timeout-ms",
		"15000",
		"--formatter-property", "print.offset=true", "--formatter-property", "print.value=false")
	s.contains("offsets read", r.stdout, "Offset:12\nOffset:13\n")
	s.contains("after the time-out", r.stderr, "Processed a total of 2 messages")

	group := s.own("group")
	out := s.mustTool("consumer.ConsoleConsumer", "--include", topic[:len(topic)-2]+".*", "--group", group,
		"--from-beginning",
		"--max-messages", fmt.Sprint(sampleCount), "--formatter-property", "print.partition=true",
		"--formatter-property", "print.value=false")
	s.equal("lines of the console consumer", strings.Count(out, "\n"), sampleCount)
	s.equal("lines of partition 1", strings.Count(out, "Partition:1\n"), sampleCount/samplePartitions)
	s.committed(group, records)
}

func getOffsets(s *stage) {
	topic := s.newTopic("topic", samplePartitions)
	writeFranz(s, samples(topic, "none", sampleCount-1)) // 14, 14 and 13
	lines := func(offsets ...int) string {
		var b strings.Builder
		for p, o := range offsets {
			fmt.Fprintf(&b, "%s:%d:%d\n", topic, p, o)
		}
		return b.String()
	}
	s.equal("latest", s.mustTool("GetOffsetShell", "--topic", topic), lines(14, 14, 13))
	s.equal("earliest", s.mustTool("GetOffsetShell", "--topic", topic, "--time", "earliest"), lines(0, 0, 0))
	s.equal("max-timestamp", s.mustTool("GetOffsetShell", "--topic", topic, "--time", "max-timestamp"),
		lines(13, 13, 12))
	s.equal("by time", s.mustTool("GetOffsetShell", "--topic-partitions", topic+":0-2", "--time",
		fmt.Sprint(sampleTime+10)), lines(4, 3))
	r := s.tool("", "GetOffsetShell", "--topic", s.own("missing"))
	s.equal("exit code for a missing topic", r.code, 1)
	s.contains("a missing topic", r.all(), "Could not match any topic-partitions with the specified filters")
}

func deleteRecords(s *stage) {
	topic := s.newTopic("topic", samplePartitions)
	writeFranz(s, samples(topic, "none", sampleCount))
	file := s.file("offsets.json", fmt.Sprintf(`{"version":1,"partitions":[
		{"topic":%[1]q,"partition":0,"offset":5},{"topic":%[1]q,"partition":1,"offset":-1},{"topic":%[1]q,"partition":2,"offset":99}]}`, topic))
	out := s.mustTool("DeleteRecordsCommand", "--offset-json-file", file)
	s.contains("delete-records", out, "Executing records delete operation", "Records delete operation completed:",
		"partition: "+topic+"-0\tlow_watermark: 5\n", "partition: "+topic+"-1\tlow_watermark: 14\n",
		"partition: "+topic+"-2\terror: org.apache.kafka.common.errors.OffsetOutOfRangeException: ")
	s.equal("earliest", s.mustTool("GetOffsetShell", "--topic", topic, "--time", "earliest"),
		fmt.Sprintf("%[1]s:0:5\n%[1]s:1:14\n%[1]s:2:0\n", topic))
	out = s.mustKcat("", "-C", "-t", topic, "-p", "0", "-o", "beginning", "-e", "-q", "-f", "%o ")
	s.equal("remaining entries", out, "5 6 7 8 9 10 11 12 13 ")
}

func logDirs(s *stage) {
	topic := s.newTopic("topic", samplePartitions)
	writeFranz(s, samples(topic, "none", sampleCount))
	out := s.mustTool("LogDirsCommand", "--describe", "--topic-list", topic)
	s.contains("log-dirs", out, "Querying brokers for log directories information", `{"brokers":[{"broker":`,
		`"error":null,"logDir":"`)
	s.matches("log-dirs", out, `{"partition":"`+topic+`-0","size":[1-9]\d{4,},"offsetLag":0,"isFuture":false}`)
}

func brokerAPIVersions(s *stage) {
	out := s.mustTool("BrokerApiVersionsCommand")
	s.matches("broker-api-versions", out, `^\S+:\d+ \(id: \d+ rack: null isFenced: false\) -> \($`,
		`^\tProduce\(0\): 0 to \d+ \[usable: \d+\],$`, `^\tMetadata\(3\): 0 to \d+ \[usable: 13\],$`)
	s.lacks("broker-api-versions", out, "ERROR")
}

// perfTools runs the producer and consumer performance tools. Throughput is not checked.
func perfTools(s *stage) {
	topic := s.newTopic("topic", 2)
	r := s.must("", "java",
		append(s.jvm(toolPackage+"ProducerPerformance"), "--bootstrap-server", s.runner.kafka, "--topic", topic,
			"--num-records", "20000", "--record-size", "100", "--throughput", "-1", "--command-property",
			"acks=all")...)
	s.matches("producer-perf", r.stdout, `^20000 records sent, [\d.,]+ records/sec .* ms 99\.9th\.$`)
	out := s.mustTool("ConsumerPerformance", "--topic", topic, "--num-records", "20000", "--timeout", "120000")
	s.matches("consumer-perf", out, `^start\.time, end\.time, `, `^20\d\d-.*, 20000, \d+`)
}

// verifiableTools runs the tools of Apache Kafka's system tests, which print each event as a JSON line.
func verifiableTools(s *stage) {
	topic := s.newTopic("topic", 2)
	out := s.mustTool("VerifiableProducer", "--topic", topic, "--max-messages", "500", "--acks", "-1")
	s.equal("acknowledged", strings.Count(out, `"name":"producer_send_success"`), 500)
	s.contains("verifiable producer", out, `"sent":500,"acked":500`)
	out = s.mustTool("VerifiableConsumer", "--topic", topic, "--group-id", s.own("group"), "--max-messages", "500",
		"--reset-policy", "earliest")
	s.contains("verifiable consumer", out, `"name":"partitions_assigned"`, `"name":"records_consumed"`,
		`"success":true`, `"name":"shutdown_complete"`)
}

// clusterTools describes the metadata quorum, the cluster id and the features.
func clusterTools(s *stage) {
	out := s.mustTool("MetadataQuorumCommand", "describe", "--status")
	s.matches("quorum status", out, `^ClusterId: +\S{22}$`, `^LeaderId: +\d+$`, `^LeaderEpoch: +\d+$`,
		`^HighWatermark: +\d+$`, `^CurrentVoters: +\[\{"id": `+s.brokerID()+`,`)
	out = s.mustTool("MetadataQuorumCommand", "describe", "--replication")
	s.matches("quorum replication", out, `^NodeId\s+DirectoryId\s+LogEndOffset\s+Lag\s`,
		`^\d+\s+\S+\s+\d+\s+0\s.*Leader`)
	r := s.must("", "java",
		append(s.jvm(toolPackage+"ClusterTool"), "cluster-id", "--bootstrap-server", s.runner.kafka)...)
	s.matches("cluster-id", r.stdout, `^Cluster ID: \S{22}$`)
	r = s.must("", "java",
		append(s.jvm(toolPackage+"FeatureCommand"), "--bootstrap-server", s.runner.kafka, "describe")...)
	s.matches("features", r.stdout, `^Feature: metadata\.version +SupportedMinVersion: .*FinalizedVersionLevel: `,
		`^Feature: duolog\.version +SupportedMinVersion: 1 .*FinalizedVersionLevel: \d\d`)
}

// leaderTools runs a leader election and reassigns partitions to their current replicas.
func leaderTools(s *stage) {
	topic := s.newTopic("topic", 2)
	out := s.mustTool("LeaderElectionCommand", "--election-type", "preferred", "--topic", topic, "--partition", "0")
	s.contains("leader-election", out, "Valid replica already elected for partitions "+topic+"-0")
	file := s.file("move.json", fmt.Sprintf(`{"version":1,"partitions":[{"topic":%q,"partition":0,"replicas":[%s]}]}`,
		topic, s.replicas(topic)))
	const reassign = "reassign.ReassignPartitionsCommand"
	s.contains("reassign",
		s.mustTool(reassign, "--reassignment-json-file", file, "--execute", "--throttle", "50000000"),
		"Successfully started partition reassignment for "+topic+"-0")
	s.contains("reassign --list", s.mustTool(reassign, "--list"), "No partition reassignments found.")
	s.contains("reassign --verify", s.mustTool(reassign, "--reassignment-json-file", file, "--verify"),
		"Reassignment of partition "+topic+"-0 is completed.")
	file = s.file("away.json",
		fmt.Sprintf(`{"version":1,"partitions":[{"topic":%q,"partition":0,"replicas":[99]}]}`, topic))
	r := s.tool("", reassign, "--reassignment-json-file", file, "--execute")
	s.equal("exit code of a reassignment to an unknown broker", r.code, 1)
	s.contains("reassignment to an unknown broker", r.all(), "Unknown broker id 99")
}

// replicas returns the comma-separated broker ids of the replicas of partition 0.
func (s *stage) replicas(topic string) string {
	seen, err := s.admin().ListTopics(s.ctx, topic)
	s.check(err, "look for %s", topic)
	var ids []string
	for _, id := range seen[topic].Partitions[0].Replicas {
		ids = append(ids, fmt.Sprint(id))
	}
	return strings.Join(ids, ",")
}

// latency writes records one by one and reads each back.
func latency(s *stage) {
	topic := s.newTopic("topic", 1)
	r := s.must("", "java",
		append(s.jvm(toolPackage+"EndToEndLatency"), "--bootstrap-server", s.runner.kafka, "--topic", topic,
			"--num-records", "200", "--producer-acks", "all", "--record-size", "128")...)
	s.matches("end-to-end latency", r.stdout, `^Avg latency: [\d.]+ ms$`, `^Percentiles: 50th = `)
}
