package access

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// open is the unsecured Kafka listener, on which the test has full access.
const open = "PLAINTEXT"

// kafkaSettings returns the settings shared by duolog and Apache Kafka.
func (l *lab) kafkaSettings() []string {
	return []string{
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + l.secrets.node, "ssl.truststore.type=PEM",
		"ssl.truststore.location=" + l.secrets.authority,
		"ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/",
		"sasl.enabled.mechanisms=" + strings.Join(saslMechanisms, ","),
		"sasl.oauthbearer.jwks.endpoint.url=file://" + l.secrets.keySet, "sasl.oauthbearer.expected.audience=kafka",
		"sasl.oauthbearer.expected.issuer=shop",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"auto.create.topics.enable=false",
	}
}

// securedListeners allocates ports for the secured Kafka listeners and returns them as a suffix for a listener list.
func (l *lab) securedListeners() (list string, err error) {
	names := []string{"SSL", "SASL_PLAINTEXT", "SASL_SSL"}
	free, err := node.FreeAddresses(len(names))
	for i, address := range free {
		l.listeners[names[i]] = address
		list += "," + names[i] + "://" + address
	}
	return list, err
}

func (l *lab) noteRocketMQ(nameServer, grpc string) {
	l.listeners["remoting"] = nameServer
	l.listeners["remoting+TLS"] = nameServer
	l.listeners["gRPC"] = grpc
	l.listeners["gRPC+TLS"] = grpc
}

// startNode starts a duolog node. One user and the Kafka ACLs apply to clients of all protocols.
func (l *lab) startNode(ctx context.Context, binary string) error {
	plain, err := node.FreeListeners()
	secured, also := l.securedListeners()
	key, file := filepath.Join(l.dir, "passwords.key"), filepath.Join(l.dir, "server.properties")
	settings := append(l.kafkaSettings(), "authenticationEnabled=true", "autoCreateTopicEnable=false",
		"rocketmq.password.key.file="+key)
	if err := errors.Join(err, also, os.WriteFile(key, []byte("the key of this run"), 0o600),
		os.WriteFile(file, []byte(strings.Join(settings, "\n")), 0o600)); err != nil {
		return err
	}
	n, err := node.Start(ctx, node.Options{
		Binary: binary, DataDir: filepath.Join(l.dir, "node"), Listeners: plain + secured,
		Args: []string{"--config", file},
	})
	if err != nil {
		return err
	}
	l.stops, l.listeners[open] = append(l.stops, n.Stop), n.Kafka
	l.noteRocketMQ(n.NameServer, n.GRPC)
	for _, credentials := range []string{expired, right} {
		add := exec.CommandContext(ctx, binary, "user", "add", user, "--rocketmq", "--password-file", "-",
			"--bootstrap", n.Kafka)
		add.Stdin = strings.NewReader(passwords[credentials])
		if out, err := add.CombinedOutput(); err != nil {
			return fmt.Errorf("duolog user add: %w: %s", err, out)
		}
	}
	return l.administer(ctx, addKafkaACLs)
}

func (l *lab) startKafka(ctx context.Context) error {
	secured, err := l.securedListeners()
	if err := errors.Join(err, os.Setenv("JDK_JAVA_OPTIONS",
		"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://"+l.secrets.keySet)); err != nil {
		return err
	}
	listeners := "PLAINTEXT://{broker},CONTROLLER://{controller}" + secured
	settings := append(l.kafkaSettings(), "listeners="+listeners, "advertised.listeners="+listeners,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,SASL_PLAINTEXT:SASL_PLAINTEXT")
	const security = "org.apache.kafka.common.security."
	for _, of := range []string{"listener.name.sasl_plaintext.", "listener.name.sasl_ssl."} {
		settings = append(settings,
			of+"plain.sasl.jaas.config="+security+
				fmt.Sprintf("plain.PlainLoginModule required user_%s=%q;", user, passwords[right]),
			of+"scram-sha-256.sasl.jaas.config="+security+"scram.ScramLoginModule required;",
			of+"scram-sha-512.sasl.jaas.config="+security+"scram.ScramLoginModule required;",
			of+"oauthbearer.sasl.jaas.config="+security+"oauthbearer.OAuthBearerLoginModule required;",
			of+"oauthbearer.sasl.server.callback.handler.class="+security+
				"oauthbearer.OAuthBearerValidatorCallbackHandler")
	}
	kafka, err := peers.StartKafka(ctx, l.installed, l.dir, 0, settings...)
	if err != nil {
		return err
	}
	l.stops, l.listeners[open] = append(l.stops, kafka.Stop), kafka.Address
	return errors.Join(l.administer(ctx, addKafkaUser), l.administer(ctx, addKafkaACLs))
}

func (l *lab) startRocketMQ(ctx context.Context) error {
	const auth = "org.apache.rocketmq.auth."
	inner := fmt.Sprintf(`{"accessKey":%q,"secretKey":%q}`, root, rootSecret)
	rocketmq, err := peers.StartRocketMQ(ctx, l.installed, l.dir, 0, "authenticationEnabled=true",
		"authorizationEnabled=true",
		"authenticationMetadataProvider="+auth+"authentication.provider.LocalAuthenticationMetadataProvider",
		"authorizationMetadataProvider="+auth+"authorization.provider.LocalAuthorizationMetadataProvider",
		fmt.Sprintf(`initAuthenticationUser={"username":%q,"password":%q}`, root, rootSecret),
		"innerClientAuthenticationCredentials="+inner)
	if err != nil {
		return err
	}
	l.stops = append(l.stops, rocketmq.Stop)
	if err := setUpRocketMQ(ctx, rocketmq); err != nil {
		return err
	}
	proxy, err := peers.StartProxy(ctx, l.installed, l.dir, rocketmq, `"authenticationEnabled":true`,
		`"authorizationEnabled":true`,
		`"authenticationMetadataProvider":"org.apache.rocketmq.proxy.auth.ProxyAuthenticationMetadataProvider"`,
		`"authorizationMetadataProvider":"org.apache.rocketmq.proxy.auth.ProxyAuthorizationMetadataProvider"`,
		`"enableAclRpcHookForClusterMode":true`, fmt.Sprintf(`"innerClientAuthenticationCredentials":%q`, inner))
	if err != nil {
		return err
	}
	l.stops = append(l.stops, proxy.Stop)
	l.noteRocketMQ(rocketmq.NameServer.Address, proxy.Address)
	return nil
}
