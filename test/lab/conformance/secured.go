package conformance

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/test/harness/node"
)

// security holds the addresses and certificates of the secured listeners and their clients.
type security struct {
	ssl       string   // address of the first broker's SSL listener
	sasl      string   // address of its SASL_SSL listener
	addresses []string // addresses of both listeners on all brokers
	node, own string   // PEM files with the key and certificate of the broker and of the client alice
	authority string   // certificate of the CA that issued both
}

// newSecurity issues certificates into dir and allocates ports for the brokers.
func newSecurity(dir string, brokers int) (*security, error) {
	addresses, err := node.FreeAddresses(2 * brokers)
	if err != nil {
		return nil, err
	}
	ca, err := authority.New("conformance")
	if err != nil {
		return nil, err
	}
	s := &security{ssl: addresses[0], sasl: addresses[1], addresses: addresses,
		node: filepath.Join(dir, "node.pem"), own: filepath.Join(dir, "alice.pem"),
		authority: filepath.Join(dir, "ca.pem")}
	err = os.WriteFile(s.authority, []byte(ca.PEM), 0o600)
	for name, file := range map[string]string{"node": s.node, "alice": s.own} {
		certificate, key, issuing := ca.Issue(name, "127.0.0.1", time.Now().Add(24*time.Hour))
		err = errors.Join(err, issuing, os.WriteFile(file, []byte(key+certificate), 0o600))
	}
	return s, err
}

// settings returns the security settings shared by duolog and Apache Kafka.
func (s *security) settings() []string {
	return append([]string{"ssl.keystore.type=PEM", "ssl.keystore.location=" + s.node, "ssl.truststore.type=PEM",
		"ssl.truststore.location=" + s.authority,
		"ssl.client.auth=requested",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"}, permissionSettings...)
}

// flags returns the settings as flags of duolog start.
func (s *security) flags() (flags []string) {
	for _, setting := range s.settings() {
		name, value, _ := strings.Cut(setting, "=")
		flags = append(flags, "--"+strings.ReplaceAll(name, ".", "-")+"="+value)
	}
	return flags
}

// kafka returns the Apache Kafka settings for the secured listeners.
func (s *security) kafka() []string {
	if s == nil {
		return nil
	}
	listeners := "PLAINTEXT://{broker},CONTROLLER://{controller}," + s.listeners(0)
	const module = ".sasl.jaas.config=org.apache.kafka.common.security."
	return append(s.settings(), "listeners="+listeners, "advertised.listeners="+listeners,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL",
		"listener.name.sasl_ssl.plain"+module+`plain.PlainLoginModule required user_`+plainUser+`="pencil";`,
		"listener.name.sasl_ssl.scram-sha-256"+module+"scram.ScramLoginModule required;",
		"listener.name.sasl_ssl.scram-sha-512"+module+"scram.ScramLoginModule required;")
}

// listeners returns the secured listeners of a broker. Brokers are numbered from 0.
func (s *security) listeners(broker int) string {
	return "SSL://" + s.addresses[2*broker] + ",SASL_SSL://" + s.addresses[2*broker+1]
}

// Client timeouts allow for a busy machine; by default the console producer gives up after 1.5 s. Rejections still fail
// immediately.
const (
	kcatTimeout = "message.timeout.ms=120000"
	javaTimeout = "request.timeout.ms=60000\n"
)

// plainUser authenticates with PLAIN, for which Apache Kafka has a separate user list.
const plainUser = "carol"

func securedScenarios() []scenario {
	return []scenario{
		{"kcat/tls", kcatTLS}, {"java/tls", javaTLS}, {"kcat/login", kcatLogin}, {"java/login", javaLogin},
	}
}

// kcatTLS produces and consumes over TLS with librdkafka, and checks that connections fail if the CA is untrusted or
// only one side uses TLS.
func kcatTLS(s *stage) {
	topic, secured := s.newTopic("topic", 1), s.runner.secured
	kcat := func(stdin string, args ...string) result {
		return s.run(stdin, s.runner.installed.Kcat,
			append([]string{"-b", secured.ssl, "-t", topic, "-X", kcatTimeout}, args...)...)
	}
	byTLS := []string{"-X", "security.protocol=ssl", "-X", "ssl.ca.location=" + secured.authority}
	own := append(byTLS, "-X", "ssl.certificate.location="+secured.own, "-X", "ssl.key.location="+secured.own)
	s.equal("kcat's exit code", kcat("one\n", append(byTLS, "-P")...).code, 0)
	s.equal("kcat's exit code with a certificate", kcat("two\n", append(own, "-P")...).code, 0)
	s.equal("records consumed over TLS", kcat("", append(own, "-C", "-e", "-q")...).stdout, "one\ntwo\n")

	r := kcat("three\n", "-P", "-X", "security.protocol=ssl")
	s.equal("kcat's exit code without the CA", r.code, 1)
	s.contains("unknown CA", r.stderr, "certificate verify failed")
	s.equal("kcat's exit code without TLS", kcat("four\n", "-P").code, 1)
	r = s.run("five\n", s.runner.installed.Kcat,
		append([]string{"-b", s.runner.kafka, "-t", topic, "-P", "-X", kcatTimeout}, byTLS...)...)
	s.equal("kcat's exit code with TLS on a plaintext listener", r.code, 1)
	s.equal("final topic content", kcat("", append(byTLS, "-C", "-e", "-q")...).stdout, "one\ntwo\n")
}

// javaTLS runs the same checks with the Java client, through Kafka's tools.
func javaTLS(s *stage) {
	topic, secured := s.newTopic("topic", 1), s.runner.secured
	config := s.file("client.properties",
		javaTimeout+"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location="+secured.authority+
			"\nssl.keystore.type=PEM\nssl.keystore.location="+secured.own+"\n")
	tool := func(stdin, class string, args ...string) result {
		return s.run(stdin, "java",
			append(append(s.jvm(toolPackage+class), "--bootstrap-server", secured.ssl), args...)...)
	}
	s.equal("the console producer's exit code",
		tool("one\ntwo\n", "ConsoleProducer", "--topic", topic, "--sync", "--command-config", config).code, 0)
	r := tool("", "consumer.ConsoleConsumer", "--topic", topic, "--from-beginning", "--max-messages", "2",
		"--command-config", config)
	s.equal("console consumer output", r.stdout, "one\ntwo\n")
	r = tool("", "TopicCommand", "--list", "--command-config", s.file("stranger.properties", "security.protocol=SSL\n"))
	s.equal("exit code without the CA", r.code, 1)
	s.contains("unknown CA", r.all(), "SSL handshake failed")
}

// mechanisms are the SASL mechanisms under test.
var mechanisms = []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}

// newUser creates a user for a SASL mechanism, with the password "pencil".
func (s *stage) newUser(mechanism string) string {
	user := s.own("user")
	if mechanism == "PLAIN" {
		if s.runner.binary == "" {
			return plainUser
		}
		mechanism = "SCRAM-SHA-256" // duolog uses the SCRAM credential for PLAIN too
	}
	s.mustTool("kafka.admin.ConfigCommand", "--entity-type", "users", "--entity-name", user, "--alter", "--add-config",
		mechanism+"=[password=pencil]")
	return user
}

// kcatLogin produces with each SASL mechanism and checks that a wrong password is rejected.
func kcatLogin(s *stage) {
	topic, secured := s.newTopic("topic", 1), s.runner.secured
	for _, mechanism := range mechanisms {
		user := s.newUser(mechanism)
		write := func(password string) result {
			return s.run("by "+mechanism+"\n", s.runner.installed.Kcat, "-b", secured.sasl, "-t", topic, "-P", "-X",
				kcatTimeout, "-X", "security.protocol=sasl_ssl",
				"-X", "ssl.ca.location="+secured.authority, "-X", "sasl.mechanisms="+mechanism, "-X", "sasl.username="+
					user, "-X", "sasl.password="+password)
		}
		s.equal("kcat's exit code, by "+mechanism, write("pencil").code, 0)
		r := write("pen")
		s.equal("kcat's exit code with a wrong password, by "+mechanism, r.code, 1)
		s.contains("a wrong password", r.stderr, "SASL authentication error")
	}
	s.equal("stored records", s.mustKcat("", "-C", "-t", topic, "-e", "-q"),
		"by PLAIN\nby SCRAM-SHA-256\nby SCRAM-SHA-512\n")
}

// javaLogin runs the same checks with the Java client.
func javaLogin(s *stage) {
	topic, secured := s.newTopic("topic", 1), s.runner.secured
	for _, mechanism := range mechanisms {
		user, module := s.newUser(mechanism), "scram.Scram"
		if mechanism == "PLAIN" {
			module = "plain.Plain"
		}
		write := func(password string) result {
			config := s.file("client.properties",
				javaTimeout+"security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location="+
					secured.authority+"\nsasl.mechanism="+mechanism+
					"\nsasl.jaas.config=org.apache.kafka.common.security."+module+`LoginModule required username="`+
					user+
					`" password="`+password+"\";\n")
			return s.run("by "+mechanism+"\n", "java", append(s.jvm(toolPackage+"ConsoleProducer"),
				"--bootstrap-server", secured.sasl, "--topic", topic, "--sync", "--command-config", config)...)
		}
		s.equal("the console producer's exit code, by "+mechanism, write("pencil").code, 0)
		s.contains("a wrong password", write("pen").all(), "SaslAuthenticationException")
	}
	s.equal("stored records", s.mustKcat("", "-C", "-t", topic, "-e", "-q"),
		"by PLAIN\nby SCRAM-SHA-256\nby SCRAM-SHA-512\n")
}

// rocketTLS sends and consumes over TLS, on the port that also serves plaintext clients.
func (s *stage) rocketTLS(c rocketClient) {
	topic := s.rocketName("topic")
	by := []string{"-Dtls.enable=true"}
	s.expect(s.found(s.rocketBy(c, by, "send", topic, "40")), "states", `["SEND_OK"]`)
	s.sameMessages(s.rocketBy(c, by, "push", topic, "40", "*"), topic, allNumbers()...)
}
