package conformance

import (
	"fmt"
	"strings"
)

// libraryScenarios cover the features of confluent-kafka, kafkajs and the Java client beyond basic produce and consume.
func libraryScenarios() []scenario {
	return []scenario{
		{"confluent-kafka/topics", pythonTopics},
		{"confluent-kafka/groups", pythonGroups},
		{"confluent-kafka/seeks", pythonSeeks},
		{"confluent-kafka/refused", pythonRejected},
		{"confluent-kafka/cooperative", pythonCooperative},
		{"confluent-kafka/client-metrics", pythonClientMetrics},
		{"kafkajs/topics", jsTopics},
		{"kafkajs/groups", jsGroups},
		{"java/topics", javaTopics},
		{"java/seeks", javaSeeks},
		{"java/refused", javaRejected},
		{"java/cooperative", javaCooperative},
		{"java/client-metrics", javaClientMetrics},
	}
}

// asJSON builds a compact JSON object from name and value pairs that need no escaping. Names must be sorted.
func asJSON(pairs ...string) string {
	var members []string
	for i := 0; i < len(pairs); i += 2 {
		members = append(members, fmt.Sprintf("%q:%q", pairs[i], pairs[i+1]))
	}
	return "{" + strings.Join(members, ",") + "}"
}

func pythonTopics(s *stage) {
	prefix := s.own("t")
	a, b := prefix+"-a", prefix+"-b"
	s.expect(s.found(s.python("", "admin-topics", prefix)),
		"created", asJSON(a, "ok", b, "ok"),
		"created again", asJSON(a, "TOPIC_ALREADY_EXISTS"),
		"dry run", asJSON(prefix+"-dry", "ok"),
		"refused", asJSON("bad name", "TOPIC_EXCEPTION", prefix+"-c", "INVALID_CONFIG", prefix+"-p",
			"INVALID_PARTITIONS",
			prefix+"-r", "INVALID_REPLICATION_FACTOR"),
		"listed", fmt.Sprintf(`{"%s":3,"%s":1}`, a, b),
		"described", fmt.Sprintf(`[[0,true,%[1]d,%[1]d],[1,true,%[1]d,%[1]d],[2,true,%[1]d,%[1]d]]`, s.runner.nodes),
		"cluster", fmt.Sprintf(`[%d,true,true]`, s.runner.nodes),
		"end", `[0]`,
		"deleted", asJSON(a, "ok", b, "ok"),
		"deleted again", asJSON(a, "UNKNOWN_TOPIC_OR_PART"))
}

// readGroup creates a topic and consumes it with a group of the same name.
func (s *stage) readGroup() string {
	topic := s.newTopic("t", samplePartitions)
	records := samples(topic, "none", sampleCount)
	writeFranz(s, records)
	readFranz(s, topic, len(records), []string{topic})
	return topic
}

func pythonGroups(s *stage) {
	group := s.readGroup()
	s.expect(s.found(s.python("", "admin-groups", group)),
		"listed", fmt.Sprintf(`[["%s","EMPTY"]]`, group),
		"described", `["EMPTY",0]`,
		"offsets", `[[0,14],[1,14],[2,14]]`,
		"altered", `[[0,1]]`,
		"deleted", asJSON(group, "ok"),
		"deleted again", asJSON(group, "GROUP_ID_NOT_FOUND"))
}

func pythonSeeks(s *stage) {
	topic := s.newTopic("t", samplePartitions)
	writeFranz(s, samples(topic, "lz4", sampleCount))
	s.expect(s.found(s.python("", "seek", topic)),
		"bounds", `[0,14]`,
		"by time", `[2,-1]`,
		"assigned at", `2`,
		"sought", `0`,
		"committed", `[[3,"a note"],[-1001,null]]`,
		"beyond the end", `"_AUTO_OFFSET_RESET"`,
		"missing topic", `"UNKNOWN_TOPIC_OR_PART"`)
}

func pythonRejected(s *stage) {
	topic := s.newTopic("t", 1)
	s.expect(s.found(s.python("", "refuse", topic)), "refused", `["MSG_SIZE_TOO_LARGE","_UNKNOWN_PARTITION"]`)
}

// pythonCooperative consumes with librdkafka's cooperative rebalance protocol.
func pythonCooperative(s *stage) {
	topic := s.newTopic("t", samplePartitions)
	want := samples(topic, "none", sampleCount)
	writeFranz(s, want)
	group := s.own("group")
	s.sameRecords("read",
		s.decodeLines(s.python("", "read", group, fmt.Sprint(len(want)), "cooperative-sticky", topic).stdout), want)
	s.committed(group, want)
}

func jsTopics(s *stage) {
	prefix := s.own("t")
	topic := prefix + "-a"
	s.expect(s.found(s.js("", "admin-topics", prefix)),
		"created", `true`,
		"created again", `false`,
		"refused", `["INVALID_TOPIC_EXCEPTION"]`,
		"listed", fmt.Sprintf(`[%q]`, topic),
		"metadata", fmt.Sprintf(`[[%[1]q,[[0,0,%[2]d,%[2]d],[0,1,%[2]d,%[2]d],[0,2,%[2]d,%[2]d]]]]`, topic,
			s.runner.nodes),
		"offsets", `[[0,"0","0"],[1,"0","0"],[2,"0","0"]]`,
		"cluster", fmt.Sprintf(`[%d,true,true]`, s.runner.nodes),
		"deleted again", `["UNKNOWN_TOPIC_OR_PARTITION"]`)
}

func jsGroups(s *stage) {
	group := s.readGroup()
	s.expect(s.found(s.js("", "admin-groups", group)),
		"listed", `["consumer"]`,
		"described", `[["Empty","consumer",0]]`,
		"offsets", `[[0,"14"],[1,"14"],[2,"14"]]`,
		"set", `[[0,"1"],[1,"14"],[2,"14"]]`,
		"reset", `[[0,"-2"],[1,"-2"],[2,"-2"]]`, // -2 means the earliest offset to kafkajs
		"by time", `[[0,"2"],[1,"1"],[2,"1"]]`,
		"deleted", fmt.Sprintf(`[{"groupId":%q,"errorCode":0}]`, group),
		"deleted again", `["GROUP_ID_NOT_FOUND"]`)
}

func javaTopics(s *stage) {
	prefix := s.own("t")
	a := prefix + "-a"
	s.expect(s.found(s.java("", "admin-topics", prefix)),
		"created", asJSON(a, "ok"),
		"created again", asJSON(a, "TopicExistsException"),
		"dry run", asJSON(prefix+"-dry", "ok"),
		"refused", asJSON("bad name", "InvalidTopicException", prefix+"-c", "InvalidConfigurationException",
			prefix+"-p", "InvalidPartitionsException", prefix+"-r", "InvalidReplicationFactorException"),
		"listed", fmt.Sprintf(`[%q]`, a),
		"described", fmt.Sprintf(`[3,false,true,%[1]d,%[1]d]`, s.runner.nodes),
		"nodes", fmt.Sprint(s.runner.nodes),
		"empty max timestamp", `-1`,
		"deleted", asJSON(a, "ok"),
		"deleted again", asJSON(a, "UnknownTopicOrPartitionException"))
}

func javaSeeks(s *stage) {
	topic := s.newTopic("t", samplePartitions)
	writeFranz(s, samples(topic, "snappy", sampleCount))
	s.expect(s.found(s.java("", "seek", topic)),
		"partitions", `3`,
		"bounds", `[0,14]`,
		"by time", `[2,1760000000006,true,null]`,
		"sought", `[0,2]`,
		"other while paused", `[1,0]`,
		"committed", `[3,"a note",null]`,
		"lag", `true`,
		"beyond the end", `"OffsetOutOfRangeException"`)
}

func javaRejected(s *stage) {
	topic := s.newTopic("t", 1)
	s.expect(s.found(s.java("", "refuse", topic)), "refused",
		`["RecordTooLargeException","TimeoutException","InvalidTopicException"]`)
}

// javaCooperative consumes as a static member with the cooperative rebalance protocol.
func javaCooperative(s *stage) {
	topic := s.newTopic("t", samplePartitions)
	want := samples(topic, "none", sampleCount)
	writeFranz(s, want)
	group := s.own("group")
	r := s.java("", "read", group, fmt.Sprint(len(want)), "CooperativeStickyAssignor", "instance-1", topic)
	s.sameRecords("read", s.decodeLines(r.stdout), want)
	s.committed(group, want)
}

// pythonClientMetrics checks that librdkafka, which enables client metrics (KIP-714) by default, logs nothing when the
// broker subscribes to none.
func pythonClientMetrics(s *stage) {
	topic := s.newTopic("t", samplePartitions)
	records := samples(topic, "none", sampleCount)
	written := s.python(encodeLines(records), "write")
	read := s.python("", "read", s.own("group"), fmt.Sprint(len(records)), "range", topic)
	s.equal("librdkafka's log", written.stderr+read.stderr, "")
}

// javaClientMetrics runs the same check with the Java client, with warnings enabled.
func javaClientMetrics(s *stage) {
	r := s.must("", "java",
		s.launcher(s.runner.programs.java, "Client", "client-metrics", s.runner.kafka, s.newTopic("t", 1))...)
	s.equal("the client's output", r.all(), "=\tid\t\"ok\"\n")
}
