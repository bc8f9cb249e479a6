package conformance

// Brokers with a secured listener have authorization enabled. Resources without ACLs are open to all, so other
// scenarios are unaffected. The anonymous user is a super user because Apache Kafka's brokers connect to each other
// anonymously.
var permissionSettings = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"allow.everyone.if.no.acl.found=true", "super.users=User:ANONYMOUS",
}

func permissionScenarios() []scenario {
	return []scenario{
		{"kcat/permissions", kcatPermissions}, {"java/permissions", javaPermissions}, {"tools/acls", aclTool},
		{"tools/quotas", quotasTool},
	}
}

// acls changes or lists ACLs with kafka-acls.
func (s *stage) acls(args ...string) string { return s.mustTool("AclCommand", args...) }

// closed creates a topic that only another principal may access.
func (s *stage) closed(name string) string {
	topic := s.newTopic(name, 1)
	s.acls("--add", "--allow-principal", "User:somebody", "--operation", "Read", "--topic", topic)
	return topic
}

// alice is the principal of the runner's client certificate.
const alice = "User:CN=alice"

// kcatPermissions produces to a topic protected by ACLs, before and after the producer is granted access.
func kcatPermissions(s *stage) {
	topic, secured := s.closed("topic"), s.runner.secured
	write := func(value string) result {
		return s.run(value+"\n", s.runner.installed.Kcat, "-b", secured.ssl, "-t", topic, "-P", "-X", kcatTimeout, "-X",
			"security.protocol=ssl",
			"-X", "ssl.ca.location="+secured.authority, "-X", "ssl.certificate.location="+
				secured.own, "-X", "ssl.key.location="+secured.own)
	}
	r := write("refused")
	s.equal("kcat's exit code without a permission", r.code, 1)
	s.contains("authorization error", r.stderr, "Topic authorization failed")
	s.acls("--add", "--allow-principal", alice, "--producer", "--topic", topic)
	s.equal("kcat's exit code with a permission", write("allowed").code, 0)
	s.acls("--add", "--deny-principal", alice, "--operation", "Write", "--topic", topic)
	s.equal("kcat's exit code with both", write("denied").code, 1)
	s.equal("stored records", s.mustKcat("", "-C", "-t", topic, "-e", "-q"), "allowed\n")
}

// javaPermissions runs the same check with the Java client, and also consumes as a group member.
func javaPermissions(s *stage) {
	topic := s.closed("topic")
	group := s.own("group")
	secured := s.runner.secured
	config := s.file("client.properties",
		javaTimeout+"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location="+secured.authority+
			"\nssl.keystore.type=PEM\nssl.keystore.location="+secured.own+"\n")
	tool := func(stdin, class string, args ...string) result {
		return s.run(stdin, "java", append(append(s.jvm(toolPackage+class), "--bootstrap-server", secured.ssl,
			"--command-config", config), args...)...)
	}
	read := func() result {
		return tool("", "consumer.ConsoleConsumer", "--topic", topic, "--group", group, "--from-beginning",
			"--max-messages", "1", "--timeout-ms", "60000")
	}
	s.contains("writing without a permission", tool("refused\n", "ConsoleProducer", "--topic", topic, "--sync").all(),
		"TopicAuthorizationException")
	s.acls("--add", "--allow-principal", alice, "--producer", "--topic", topic)
	s.equal("the console producer's exit code", tool("allowed\n", "ConsoleProducer", "--topic", topic, "--sync").code,
		0)
	s.contains("reading without a permission", read().all(), "TopicAuthorizationException")
	s.acls("--add", "--allow-principal", "User:somebody", "--operation", "Read", "--group", group)
	s.acls("--add", "--allow-principal", alice, "--operation", "Read", "--topic", topic)
	s.contains("joining without a permission", read().all(), "GroupAuthorizationException")
	s.acls("--add", "--allow-principal", alice, "--operation", "Read", "--group", s.own("gr"),
		"--resource-pattern-type", "prefixed")
	s.equal("console consumer output", read().stdout, "allowed\n")
}

// aclTool adds, lists and removes ACLs.
func aclTool(s *stage) {
	topic := s.own("topic")
	out := s.acls("--add", "--allow-principal", "User:alice", "--allow-host", "10.0.0.1", "--operation", "Read",
		"--operation", "DescribeConfigs", "--topic", topic)
	s.contains("added ACL", out, "(principal=User:alice, host=10.0.0.1, operation=READ, permissionType=ALLOW)")
	s.acls("--add", "--deny-principal", "User:bob", "--operation", "All", "--topic", s.own("to"),
		"--resource-pattern-type", "prefixed")
	out = s.acls("--list", "--topic", topic, "--resource-pattern-type", "match")
	for _, rule := range []string{
		"(principal=User:alice, host=10.0.0.1, operation=READ, permissionType=ALLOW)",
		"(principal=User:alice, host=10.0.0.1, operation=DESCRIBE_CONFIGS, permissionType=ALLOW)",
		"(principal=User:bob, host=*, operation=ALL, permissionType=DENY)",
	} {
		s.contains("ACL list", out, rule)
	}
	s.acls("--remove", "--force", "--allow-principal", "User:alice", "--allow-host", "10.0.0.1", "--operation", "Read",
		"--topic", topic)
	out = s.acls("--list", "--topic", topic)
	s.contains("remaining entries", out, "operation=DESCRIBE_CONFIGS")
	s.lacks("remaining entries", out, "operation=READ")
	s.acls("--remove", "--force", "--topic", topic, "--resource-pattern-type", "match")
	s.lacks("nothing", s.acls("--list", "--topic", topic, "--resource-pattern-type", "match"), "principal=User")
}
