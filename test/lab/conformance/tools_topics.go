package conformance

import (
	"fmt"
	"slices"
)

// topicsTool tests the lifecycle of a topic with kafka-topics.
func topicsTool(s *stage) {
	topic := s.own("topic")
	create := []string{"--create", "--topic", topic, "--partitions", "2", "--replication-factor", "1"}
	s.equal("create", s.mustTool("TopicCommand", append(create, "--config", "retention.ms=3600000")...),
		"Created topic "+topic+".\n")
	r := s.tool("", "TopicCommand", create...)
	s.equal("exit code of a second create", r.code, 1)
	s.contains("a second create", r.all(), "Topic '"+topic+"' already exists.")
	s.mustTool("TopicCommand", append(create, "--if-not-exists")...)
	s.contains("list", s.mustTool("TopicCommand", "--list"), topic+"\n")

	s.mustTool("TopicCommand", "--alter", "--topic", topic, "--partitions", "5")
	out := s.mustTool("TopicCommand", "--describe", "--topic", topic)
	s.matches("describe", out, `^Topic: `+topic+`\tTopicId: [\w-]{22}\tPartitionCount: 5\tReplicationFactor: `+
		fmt.Sprint(s.runner.nodes)+`\tConfigs: .*retention\.ms=3600000`,
		`^\tTopic: `+topic+`\tPartition: 4\tLeader: \d+\tReplicas: [\d,]+\tIsr: [\d,]+`)
	r = s.tool("", "TopicCommand", "--alter", "--topic", topic, "--partitions", "3")
	s.equal("exit code of fewer partitions", r.code, 1)
	s.matches("fewer partitions", r.all(), `InvalidPartitionsException`)

	s.mustTool("TopicCommand", "--delete", "--topic", topic)
	r = s.tool("", "TopicCommand", "--delete", "--topic", topic)
	s.equal("exit code of a second delete", r.code, 1)
	s.contains("a second delete", r.all(), "Topic '"+topic+"' does not exist as expected")
}

// topicsDescribe tests the describe filters of kafka-topics and its error cases.
func topicsDescribe(s *stage) {
	topic := s.newTopic("topic", 2)
	for _, filter := range []string{"--unavailable-partitions", "--under-replicated-partitions",
		"--under-min-isr-partitions"} {
		s.equal(filter, s.mustTool("TopicCommand", "--describe", "--topic", topic, filter), "")
	}
	r := s.tool("", "TopicCommand", "--describe", "--topic", s.own("missing"))
	s.equal("exit code for a missing topic", r.code, 1)
	s.contains("a missing topic", r.all(), "Topic '"+s.own("missing")+"' does not exist as expected")

	for _, bad := range []struct{ option, value, exception string }{
		{"--replication-factor", "9", "InvalidReplicationFactorException"},
		{"--config", "no.such.thing=1", "InvalidConfigurationException"},
	} {
		r = s.tool("", "TopicCommand", "--create", "--topic", s.own("bad"), bad.option, bad.value)
		s.equal(fmt.Sprintf("exit code of %s %s", bad.option, bad.value), r.code, 1)
		s.contains(bad.option, r.all(), bad.exception)
	}
}

// configsTool reads and changes topic and broker configs with kafka-configs.
func configsTool(s *stage) {
	topic := s.newTopic("topic", 1)
	entity := []string{"--entity-type", "topics", "--entity-name", topic}
	configs := func(args ...string) string {
		return s.mustTool("kafka.admin.ConfigCommand", append(entity, args...)...)
	}
	configs("--alter", "--delete-config", "retention.ms") // set by newTopic
	s.equal("untouched", configs("--describe"), "Dynamic configs for topic "+topic+" are:\n")
	s.equal("alter", configs("--alter", "--add-config", "retention.ms=60000,max.message.bytes=2000"),
		"Completed updating config for topic "+topic+".\n")
	out := configs("--describe")
	s.matches("altered", out,
		`^  retention\.ms=60000 sensitive=false synonyms=\{DYNAMIC_TOPIC_CONFIG:retention\.ms=60000`,
		`^  max\.message\.bytes=2000 sensitive=false synonyms=\{DYNAMIC_TOPIC_CONFIG:max\.message\.bytes=2000, (STATIC_BROKER_CONFIG:message\.max\.bytes=\d+, )?DEFAULT_CONFIG:message\.max\.bytes=\d+\}$`)
	r := s.kcat("x\n", "-P", "-t", topic, "-p", "0", "-X", "message.timeout.ms=5000")
	s.equal("exit code below the limit", r.code, 0)
	r = s.kcat(fmt.Sprintf("%03000d\n", 1), "-P", "-t", topic, "-p", "0", "-X", "message.timeout.ms=5000")
	s.equal("exit code above the limit", r.code, 1)
	s.contains("above the limit", r.stderr, "Broker: Message size too large")

	configs("--alter", "--delete-config", "retention.ms")
	s.lacks("one deleted", configs("--describe"), "retention.ms")
	s.matches("all configs", configs("--describe", "--all"), `^  retention\.ms=604800000 `,
		`^  cleanup\.policy=delete `)
	r = s.tool("", "kafka.admin.ConfigCommand", append(entity, "--alter", "--add-config", "retention.ms=often")...)
	s.equal("exit code of a bad value", r.code, 1)
	s.contains("a bad value", r.all(), "InvalidConfigurationException")
	out = s.mustTool("kafka.admin.ConfigCommand", "--entity-type", "brokers", "--entity-name", s.brokerID(),
		"--describe", "--all")
	s.matches("broker configs", out, `^All configs for broker \d+ are:$`, `^  message\.max\.bytes=4194304 `)
}

// brokersTool changes per-broker and cluster-wide dynamic configs with kafka-configs.
func brokersTool(s *stage) {
	for _, entity := range [][]string{{"--entity-type", "brokers", "--entity-name", s.brokerID()},
		{"--entity-type", "brokers", "--entity-default"}} {
		configs := func(args ...string) string {
			return s.mustTool("kafka.admin.ConfigCommand", append(entity, args...)...)
		}
		// large enough not to affect other scenarios
		configs("--alter", "--add-config", "log.retention.bytes=987654321012")
		s.matches("altered", configs("--describe"),
			`^  log\.retention\.bytes=987654321012 sensitive=false synonyms=\{DYNAMIC_(DEFAULT_)?BROKER_CONFIG:log\.retention\.bytes=987654321012`)
		configs("--alter", "--delete-config", "log.retention.bytes")
		s.lacks("deleted", configs("--describe"), "log.retention.bytes")
		r := s.tool("", "kafka.admin.ConfigCommand",
			append(entity, "--alter", "--add-config", "log.retention.bytes=much")...)
		s.equal("exit code of a bad value", r.code, 1)
		r = s.tool("", "kafka.admin.ConfigCommand", append(entity, "--alter", "--add-config", "node.id=7")...)
		s.equal("exit code for a read-only config", r.code, 1)
	}
}

// brokerID is the id of the first broker.
func (s *stage) brokerID() string {
	brokers, err := s.admin().ListBrokers(s.ctx)
	s.check(err, "list brokers")
	s.equal("number of brokers", len(brokers), s.runner.nodes)
	return fmt.Sprint(slices.Min(brokers.NodeIDs()))
}
