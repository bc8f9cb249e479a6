package conformance

import (
	"bytes"
	"os"
	"os/exec"
	"strings"

	rmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/protocol/remoting"
)

// setPop switches a group to POP.
func (s *stage) setPop(topic, group string) {
	c := s.remotingClient()
	set := remoting.NewRequest(remoting.SetMessageRequestMode)
	set.Body = remoting.EncodeBody(remoting.RequestMode{Group: group, Topic: topic, Mode: remoting.ModePop})
	brokers, err := c.Brokers(s.ctx)
	s.check(err, "list the brokers")
	// Apache RocketMQ has one broker here; duolog applies the mode cluster-wide
	_, err = c.CallBroker(s.ctx, brokers[0], set)
	s.check(err, "switch %s to POP", group)
}

// popKinds pops delayed and transactional messages with the Java client, and one message whose invisible time expires.
func popKinds(s *stage) {
	topic, group := s.rocketSetUp("NORMAL", "") // brokers accept any message type from remoting clients
	s.setPop(topic, group)
	s.expect(s.found(s.rocket(rocketClients[1], "pop-kinds", topic)), "messages",
		`["asked, committed","committed","lapses","later"]`, "early", "false")
}

// popWorker starts a Java POP consumer that runs until the scenario ends. The returned function waits until it has
// received the given messages.
func (s *stage) popWorker(topic string) (awaitGot func(want ...string)) {
	worker := s.launch("pop", exec.Command("java", s.rocketArguments(rocketClients[1], "pop-worker", topic)...))
	return func(want ...string) {
		worker.expect("popped messages", compact(want), worker.finding("got"))
	}
}

// finding returns a function that reads the latest named result from the complete lines of the log.
func (c *companion) finding(name string) func() (any, error) {
	return func() (any, error) {
		said, err := os.ReadFile(c.log)
		return c.s.found(result{stdout: string(said[:bytes.LastIndexByte(said, '\n')+1])})[name], err
	}
}

// popDeadLetter fails a popped message and resends its dead letter. Apache RocketMQ creates no dead letter for the Java
// remoting client.
func popDeadLetter(s *stage) {
	topic, group := s.rocketSetUp("NORMAL", `"retryMaxTimes":0`)
	s.setPop(topic, group)
	s.produceValues(topic, "fails once")
	awaitGot := s.popWorker(topic)
	s.eventually("dead letters", 1, s.deadLetters(group))
	s.duolog("dlq", "resend", group)
	awaitGot("fails once, 0 times before", "fails once, 0 times before")
	s.eventually("the group has acknowledged it", true, func() (any, error) {
		return !strings.Contains(s.duolog("group", "describe", group), "WAITING"), nil
	})
}

// rocketSharesWithKafka puts a gRPC consumer, a share consumer and a POP consumer in one group. A message released by
// one is delivered to the next, and the delivery count is shared. The Java consumer runs last because it prefetches and
// would receive its own released message.
func rocketSharesWithKafka(s *stage) {
	topic := s.newTopic("topic", 1)
	group := s.rocketName("group")
	s.produceValues(topic, "for all")
	g := s.grpcGo(topic, group)
	c := g.consumer(rmq.SUB_ALL)
	got := g.receive(c, longInvisible)
	s.produceValues(topic, "plain")
	s.equal("message acknowledged by the gRPC consumer", grpcBody(g.take(c, 1)[0]), "plain")
	s.check(c.ChangeInvisibleDuration(got[0], 0), "release the message")

	s.awaitShareLag(group, topic, 2)
	s.matches("committed offset, end and lag", s.duolog("group", "describe", group), `^`+topic+` +0 +0 +2 +2 `)

	member := s.shareSession(group, topic)
	s.equal("records acquired by the share consumer", member.fetch(), "0-0, delivery 2")
	member.acknowledge(0, kgo.AckRelease)
	s.setPop(topic, group)
	s.popWorker(topic)("for all, 2 times before")
	s.awaitShareLag(group, topic, 0)
}
