package conformance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

// Admin credentials of the broker under test. mqadmin reads them from conf/tools.yml.
const (
	rootUser   = "root"
	rootSecret = "the password of root"
)

// runSigned runs the scenarios against a duolog or Apache RocketMQ broker that requires signed requests.
func runSigned(ctx context.Context, r *runner, o options) error {
	tools := filepath.Join(r.dir, "conf", "tools.yml")
	if err := errors.Join(os.MkdirAll(filepath.Dir(tools), 0o755),
		os.WriteFile(tools, fmt.Appendf(nil, "accessKey: %s\nsecretKey: %s\n", rootUser, rootSecret),
			0o600)); err != nil {
		return err
	}
	chosen := func() []scenario {
		var all []scenario
		for _, c := range rocketClients {
			all = append(all, scenario{c.name + "/signed", func(s *stage) { s.signed(c) }})
		}
		return startingWith(append(all, scenario{"mqadmin/access", mqadminAccess}), o.only)
	}
	if o.peer == "rocketmq" {
		home, err := clients.Install(ctx, clients.Servers, o.cache, os.Stdout)
		if err != nil {
			return err
		}
		user := fmt.Sprintf(`{"username":"%s","password":"%s"}`, rootUser, rootSecret)
		rocketmq, err := peers.StartRocketMQ(ctx, home, r.dir, 0, "authenticationEnabled=true",
			"authorizationEnabled=true",
			"authenticationProvider=org.apache.rocketmq.auth.authentication.provider.DefaultAuthenticationProvider",
			"authenticationMetadataProvider=org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider",
			"authorizationProvider=org.apache.rocketmq.auth.authorization.provider.DefaultAuthorizationProvider",
			"authorizationMetadataProvider=org.apache.rocketmq.auth.authorization.provider.LocalAuthorizationMetadataProvider",
			"initAuthenticationUser="+user, `innerClientAuthenticationCredentials={"accessKey":"`+rootUser+
				`","secretKey":"`+rootSecret+`"}`)
		if err != nil {
			return err
		}
		r.nameServer, r.original = rocketmq.NameServer.Address, true
		return errors.Join(r.run(ctx, chosen()), rocketmq.Stop())
	}
	key, password := filepath.Join(r.dir, "passwords.key"), filepath.Join(r.dir, "root.password")
	if err := errors.Join(os.WriteFile(key, []byte("the key of the conformance run"), 0o600),
		os.WriteFile(password, []byte(rootSecret), 0o600)); err != nil {
		return err
	}
	addresses, err := node.FreeListeners()
	if err != nil {
		return err
	}
	n, err := node.Start(ctx, node.Options{Binary: o.binary, DataDir: r.dir + "/node", Listeners: addresses,
		Args: []string{
			"--authenticationEnabled", "--rocketmq-password-key-file=" + key,
			"--authorizer-class-name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"--super-users=User:ANONYMOUS;User:" + rootUser,
		}})
	if err != nil {
		return err
	}
	r.nameServer = n.NameServer
	s := &stage{ctx: ctx, runner: r, name: "root", dir: r.dir}
	if made := s.run("", o.binary, "user", "add", rootUser, "--rocketmq", "--password-file", password, "--bootstrap",
		n.Kafka); made.code != 0 {
		n.Kill()
		return fmt.Errorf("cannot create user: %s", made.all())
	}
	if err := r.run(ctx, chosen()); err != nil {
		n.Kill()
		return fmt.Errorf("%w\nnode log tail:\n%s", err, n.Log())
	}
	return n.Stop()
}

// signed sends before and after the user is authorized, then consumes. Package access tests invalid passwords.
func (s *stage) signed(c rocketClient) {
	topic := s.rocketName("topic")
	user := strings.ReplaceAll(s.rocketName("user"), "-", "")
	s.mqadmin("updateTopic", "-c", s.runner.cluster(), "-t", topic, "-r", "1", "-w", "1")
	s.mqadmin("createUser", "-c", s.runner.cluster(), "-u", user, "-p", "12345678")
	allow := func(resource, actions string) {
		s.mqadmin("createAcl", "-c", s.runner.cluster(), "-s", "User:"+user, "-r", resource, "-a", actions, "-d",
			"Allow")
	}
	allow("Topic:"+topic, "Get")
	s.equal("unauthorized send", s.sendSigned(c, topic, user, "12345678"), "code 16")
	allow("Topic:"+topic, "Pub,Sub,Get")
	allow("Group:"+s.rocketName("group"), "Sub")
	s.equal("authorized send", s.sendSigned(c, topic, user, "12345678"), "SEND_OK")
	s.equal("consumed message", s.consumeSigned(c, topic, user, "12345678"), "signed")
}

func (s *stage) sendSigned(c rocketClient, topic, user, secret string) string {
	if c.jars != nil {
		return strings.Trim(s.found(s.rocket(c, "signed", topic, user, secret, "false"))["sent"], `"`)
	}
	p, err := rocketmq.NewProducer(producer.WithNameServer(primitive.NamesrvAddr{s.runner.nameServer}),
		producer.WithGroupName(s.rocketName("producers")),
		producer.WithInstanceName(s.own(secret)), producer.WithRetry(0),
		producer.WithCredentials(primitive.Credentials{AccessKey: user, SecretKey: secret}))
	s.check(err, "a producer")
	s.check(p.Start(), "start a producer")
	defer func() { _ = p.Shutdown() }() // the send has completed
	r, err := p.SendSync(s.ctx, primitive.NewMessage(topic, []byte("signed")))
	if err != nil {
		if code := regexp.MustCompile(`(?i)code: ?(\d+)`).FindStringSubmatch(err.Error()); code != nil {
			return "code " + code[1]
		}
		return err.Error()
	}
	return status(r)
}

func (s *stage) consumeSigned(c rocketClient, topic, user, secret string) string {
	if c.jars != nil {
		return strings.Trim(s.found(s.rocket(c, "signed", topic, user, secret, "true"))["consumed"], `"`)
	}
	g, b := s.rocketGo(topic), &inbox{}
	g.consumer(g.group, topic, b.take,
		consumer.WithCredentials(primitive.Credentials{AccessKey: user, SecretKey: secret}))
	g.await(b, 1)
	return body(b.all()[0])
}

// mqadminAccess creates, lists and deletes a user and its ACLs.
func mqadminAccess(s *stage) {
	user, cluster := "reader", []string{"-c", s.runner.cluster()}
	tool := func(args ...string) string { return s.mqadmin(append(args, cluster...)...) }
	s.contains("a new user", tool("createUser", "-u", user, "-p", "12345678"), "success")
	s.matches("the users", tool("listUser"), rootUser+`\s.*Super`, user+`\s.*Normal`)
	s.contains("added ACL", tool("createAcl", "-s", "User:"+user, "-r", "Topic:orders*,Group:billing", "-a", "Sub",
		"-i", "10.0.0.7", "-d", "Allow"), "success")
	s.matches("ACL list", tool("getAcl", "-s", "User:"+user), `User:reader\s+Custom\s+Topic:orders\*\s+\[?Sub`,
		`Group:billing\s+\[?Sub`, `10\.0\.0\.7`, `Allow`)
	tool("updateAcl", "-s", "User:"+user, "-r", "Topic:orders*", "-a", "Pub", "-d", "Deny")
	s.matches("updated ACL", tool("listAcl", "-s", user), `Topic:orders\*\s+\[?Pub.*Deny`)
	tool("deleteAcl", "-s", "User:"+user, "-r", "Group:billing")
	s.lacks("remaining ACLs", tool("getAcl", "-s", "User:"+user), "billing")
	tool("deleteUser", "-u", user)
	s.lacks("remaining users", tool("listUser"), user)
}
