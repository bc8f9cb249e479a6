package conformance

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// A grpcClient is a RocketMQ gRPC client. Its driver in programs/grpc takes a test case name, an address, a topic and a
// group.
type grpcClient struct {
	name    string
	command func(s *stage) []string
}

var grpcClients = []grpcClient{
	{"rocketmq-grpc-java", func(s *stage) []string { return s.grpcJava(s.runner.installed.RocketMQGRPC) }},
	{"rocketmq-grpc-python", func(s *stage) []string {
		return []string{s.runner.installed.Python, filepath.Join(s.runner.installed.Dir, "programs/rocketmq_grpc.py")}
	}},
	{"rocketmq-grpc-node", func(s *stage) []string {
		return []string{"node", filepath.Join(s.runner.installed.Node, "grpc.js")}
	}},
}

// grpcJava returns the command of the Java driver with the client in the given jar directory.
func (s *stage) grpcJava(jars string) []string {
	return append([]string{"java"}, quickStart("-Duser.home="+s.dir, "-Drocketmq.log.root="+s.dir, "-cp",
		s.runner.programs.grpc+":"+jars+"/*", "GrpcClient")...)
}

// A grpcCase is a test case that each gRPC client runs against duolog and Apache RocketMQ's proxy, with identical
// results. GrpcClient.java defines the steps.
type grpcCase struct {
	name        string
	messageType string   // message type of the topic
	group       string   // group settings, as members of a JSON object
	want        []string // expected results, as pairs of name and compact JSON
}

var grpcCases = []grpcCase{
	{name: "sends", want: []string{"messages", grpcMessages()}},
	{name: "tag", want: []string{"messages", `["Wert-1","Wert-3","Wert-5","Wert-7","Wert-9"]`}},
	{name: "sql", want: []string{"messages", `["Wert-6","Wert-9"]`}},
	{name: "returns", want: []string{"again", `["lapses, attempt 2"]`, "not before its time", `["true"]`}},
	{
		name: "fifo", messageType: "FIFO", group: `"consumeMessageOrderly":true`,
		want: []string{"a", `["0123456789"]`, "b", `["0123456789"]`, "c", `["0123456789"]`},
	},
	{name: "delay", messageType: "DELAY", want: []string{"delivered", `["later not early"]`}},
	{name: "recall", messageType: "DELAY", want: []string{"recalled the message", `["true"]`}},
	{name: "transactions", messageType: "TRANSACTION", want: []string{"messages", `["asked, committed","committed"]`}},
	{name: "push", group: twoQuickRetries, want: []string{
		"attempts",
		`["bad, attempt 1","bad, attempt 2","bad, attempt 3","good at last, attempt 1","good at last, attempt 2","good, attempt 1"]`,
	}},
}

const twoQuickRetries = `"retryMaxTimes":2,"groupRetryPolicy":{"type":"EXPONENTIAL","exponentialRetryPolicy":{"initial":1000,"max":1000,"multiplier":2}}`

// grpcMessages returns ten messages in the drivers' output format.
func grpcMessages() string {
	var all []string
	for i := range 10 {
		colour := "blue"
		if i%3 == 0 {
			colour = "red"
		}
		all = append(all, fmt.Sprintf("Wert-%d %s all,key-%d {colour=%s, number=%d} 1", i, []string{"even", "odd"}[i%2],
			i, colour, i))
	}
	return compact(all)
}

func grpcScenarios() []scenario {
	return append([]scenario{
		{"rocketmq-grpc-java-oldest/mixed", oldestOnMixedTopic}, {"rocketmq-spring-grpc/mixed", rocketSpringGRPC},
	}, grpcCaseScenarios(grpcCases)...)
}

// grpcCaseScenarios returns the scenarios that run the cases with the clients of all languages.
func grpcCaseScenarios(cases []grpcCase) (list []scenario) {
	for _, c := range grpcClients {
		for _, tc := range cases {
			list = append(list, scenario{c.name + "/" + tc.name, func(s *stage) { s.runGRPCCase(c, tc) }})
		}
	}
	for _, tc := range cases {
		if report := grpcGoCases[tc.name]; report != nil {
			list = append(list, scenario{"rocketmq-grpc-go/" + tc.name, func(s *stage) {
				g := s.grpcGo(s.rocketSetUp(tc.messageType, tc.group))
				report(g)
				s.expect(g.found, tc.want...)
			}})
		}
	}
	return list
}

func (s *stage) runGRPCCase(c grpcClient, tc grpcCase) {
	topic, group := s.rocketSetUp(tc.messageType, tc.group)
	command := append(c.command(s), tc.name, s.runner.grpc, topic, group)
	if s.runner.cuts {
		command = append(command, "retry")
	}
	if tc.name != "push" {
		s.expect(s.found(s.must("", command[0], command[1:]...)), tc.want...)
		return
	}
	program := s.launch("push", exec.Command(command[0], command[1:]...))
	program.expect("the attempts", tc.want[1], program.finding(tc.want[0]))
	program.expect("dead letters", 1, s.deadLetters(group))
}

// remotingClient returns a client for scenario setup and verification. It avoids starting a JVM for mqadmin.
func (s *stage) remotingClient() *client.Client {
	c, err := client.Dial(s.ctx, s.runner.nameServer)
	s.check(err, "connect to the name server")
	s.atEnd(func() { _ = c.Close() }) // no requests are pending
	return c
}

// rocketSetUp creates the scenario's topic and group on every broker. See grpcCase for messageType and settings.
func (s *stage) rocketSetUp(messageType, settings string) (topic, group string) {
	const queues = 4
	topic = s.rocketName("topic")
	group = s.rocketName("group")
	if settings != "" {
		settings = "," + settings
	}
	c := s.remotingClient()
	brokers, err := c.Brokers(s.ctx)
	s.check(err, "list the brokers")
	for _, b := range brokers {
		_, err := c.CallBroker(s.ctx, b,
			remoting.NewRequest(remoting.UpdateAndCreateTopic).Field("topic", topic).Field("defaultTopic", "TBW102").
				IntField("readQueueNums", queues).IntField("writeQueueNums", queues).
				IntField("perm", rocketfmt.PermRead|rocketfmt.PermWrite).
				Field("topicFilterType", "SINGLE_TAG").BoolField("order", false).
				Field("attributes", "+message.type="+cmp.Or(messageType, "NORMAL")))
		s.check(err, "create %s", topic)
		create := remoting.NewRequest(remoting.UpdateAndCreateSubscriptionGroup)
		create.Body = fmt.Appendf(nil, `{"groupName":%q%s}`, group, settings)
		_, err = c.CallBroker(s.ctx, b, create)
		s.check(err, "create %s", group)
	}
	s.eventually("the queues of the route", queues*len(brokers), func() (any, error) {
		all, err := c.Queues(s.ctx, topic)
		return len(all), err
	})
	return topic, group
}

// deadLetters returns a function that counts a group's dead letters.
func (s *stage) deadLetters(group string) func() (any, error) {
	c := s.remotingClient()
	return func() (any, error) {
		queues, err := c.Queues(s.ctx, "%DLQ%"+group)
		count := 0
		for _, q := range queues {
			first, end, failed := c.Bounds(s.ctx, q)
			count, err = count+int(end-first), cmp.Or(err, failed)
		}
		return count, err
	}
}
