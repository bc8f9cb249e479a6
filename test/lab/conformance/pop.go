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
	c, set := s.remotingClient(), remoting.NewRequest(remoting.SetMessageRequestMode)
	set.Body = remoting.EncodeBody(remoting.RequestMode{Group: group, Topic: topic, Mode: remoting.ModePop})
	brokers, err := c.Brokers(s.ctx)
	s.check(err, "list the brokers")
	_, err = c.AskBroker(s.ctx, brokers[0], set) // the original has one broker, and ours tell each other
	s.check(err, "switch %s to POP", group)
}

// popKinds has Java's client pop delayed and transactional messages, and one that it keeps for too long.
func popKinds(s *stage) {
	topic, group := s.rocketSetUp("NORMAL", "") // brokers take any kind from clients of the remoting protocol
	s.setPop(topic, group)
	s.expect(s.found(s.rocket(rocketClients[1], "pop-kinds", topic)), "messages", `["asked, committed","committed","lapses","later"]`, "early", "false")
}

// popWorker starts a Java consumer that pops until the scenario ends. The function that it returns waits until it has got these messages.
func (s *stage) popWorker(topic string) (awaitGot func(want ...string)) {
	worker := s.launch("pop", exec.Command("java", s.rocketArguments(rocketClients[1], "pop-worker", topic)...))
	return func(want ...string) {
		worker.expect("what the consumer has popped", compact(want), worker.finding("got"))
	}
}

// finding looks at the latest finding of a name, among the lines that are complete.
func (c *companion) finding(name string) func() (any, error) {
	return func() (any, error) {
		said, err := os.ReadFile(c.log)
		return c.s.found(result{stdout: string(said[:bytes.LastIndexByte(said, '\n')+1])})[name], err
	}
}

// popDeadLetter has a popped message fail, and sends its dead letter again. Apache's broker makes none for Java's remoting client.
func popDeadLetter(s *stage) {
	topic, group := s.rocketSetUp("NORMAL", `"retryMaxTimes":0`)
	s.setPop(topic, group)
	s.valuesOf(topic, "fails once")
	awaitGot := s.popWorker(topic)
	s.becomes("dead letters", 1, s.deadLetters(group))
	s.duolog("dlq", "resend", group)
	awaitGot("fails once, 0 times before", "fails once, 0 times before")
	s.becomes("the group has acknowledged it", true, func() (any, error) { return !strings.Contains(s.duolog("group", "describe", group), "WAITING"), nil })
}

// rocketSharesWithKafka has one group of a gRPC consumer, a member of a share group and a consumer that pops: what one gives back comes to the next,
// and all count. Java's consumer fetches ahead and would get back what it gives, so it comes last.
func rocketSharesWithKafka(s *stage) {
	topic, group := s.newTopic("topic", 1), s.rocketName("group")
	s.valuesOf(topic, "for all")
	g := s.grpcGo(topic, group)
	c := g.consumer(rmq.SUB_ALL)
	got := g.receive(c, longInvisible)
	s.valuesOf(topic, "plain")
	s.equal("what the gRPC consumer acknowledges", grpcBody(g.take(c, 1)[0]), "plain")
	s.check(c.ChangeInvisibleDuration(got[0], 0), "give back")

	s.leaves(group, topic, 2)
	s.matches("committed offset, end and lag", s.duolog("group", "describe", group), `^`+topic+` +0 +0 +2 +2 `)

	member := s.shareSession(group, topic)
	s.equal("what a member of the share group got", member.fetch(), "0-0, delivery 2")
	member.acknowledge(0, kgo.AckRelease)
	s.setPop(topic, group)
	s.popWorker(topic)("for all, 2 times before")
	s.leaves(group, topic, 0)
}
