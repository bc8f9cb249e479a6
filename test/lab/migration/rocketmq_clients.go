package migration

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// rocketCluster says how clients connect to a cluster.
type rocketCluster struct {
	nameServers string // separated by commas
	as          client.Identity
}

// dial connects to the first name server that runs.
func (l *lab) dial(at rocketCluster) (c *client.Client) {
	tcp := func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	var err error
	for address := range strings.SplitSeq(at.nameServers, ",") {
		if c, err = client.DialAs(l.ctx, tcp, at.as, address); err == nil {
			break
		}
	}
	return must(c, err)
}

// rocket is dial for a client that lasts as long as the lab.
func (l *lab) rocket(at rocketCluster) *client.Client {
	c := l.dial(at)
	l.cleanup(func() { _ = c.Close() }) // all responses have been read
	return c
}

// session is a client with the routes of a topic. It reconnects after a failure.
type session struct {
	*application
	at     rocketCluster
	client *client.Client
	queues []client.Queue
}

// requestTimeout limits the wait for a node that has been killed.
const requestTimeout = 5 * time.Second

// try calls f, and returns its failure.
func (s *session) try(f func(ctx context.Context)) error {
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	err := protect(func() {
		if s.client == nil {
			s.client = s.dial(s.at)
			s.queues = must(s.client.Queues(ctx, s.topic))
			require(len(s.queues) == rocketQueues, "the route has %d queues", len(s.queues))
		}
		f(ctx)
	})
	if err != nil {
		s.close()
		s.sleep(100 * time.Millisecond)
	}
	return err
}

func (s *session) close() {
	if s.client != nil {
		_ = s.client.Close() // its requests have ended
		s.client = nil
	}
}

// produceMessages sends plain, delayed and transactional messages. It never repeats a send.
func (a *application) produceMessages(at rocketCluster, stage string) (stop func()) {
	s := &session{application: a, at: at}
	stopRounds := a.repeat(func(round int) {
		body, result := fmt.Sprint(a.topic, " ", stage, " ", round), acknowledged
		a.produced(unknown, body)
		err := s.try(func(ctx context.Context) {
			q := s.queues[round%len(s.queues)]
			switch kind := round % 51; {
			case kind == 0:
				must(s.client.Send(ctx, q, outgoing(body, "DELAY=1")))
			case kind <= 2 && stage == "before": // no producer would answer the check after a kill
				a.sendHalf(at, q, body)(kind == 1)
				result = []outcome{1: acknowledged, 2: aborted}[kind]
			default:
				must(s.client.Send(ctx, q, outgoing(body, fmt.Sprint("TAGS=tag", round%3),
					fmt.Sprint("KEYS=key-", round), fmt.Sprint("round=", round))))
			}
		})
		if err == nil {
			a.produced(result, body)
		}
		a.sleep(5 * time.Millisecond)
	})
	return func() {
		stopRounds()
		s.close()
	}
}

// consumeMessages continues the group from its offsets. It has committed all that it consumed when stop returns.
func (a *application) consumeMessages(at rocketCluster) (stop func()) {
	a.beginStage()
	s, positions := &session{application: a, at: at}, map[int]int64{}
	commit := func(ctx context.Context) {
		for i, position := range positions {
			check(s.client.Commit(ctx, s.queues[i], a.group, position))
		}
	}
	stopPolling := a.repeat(func(int) {
		_ = s.try(func(ctx context.Context) { // the next round repeats it
			for i, q := range s.queues {
				if _, started := positions[i]; !started {
					positions[i] = max(must(s.client.Committed(ctx, q, a.group)), 0)
				}
				page := must(s.client.Pull(ctx, q, client.PullOptions{Offset: positions[i], Max: a.pace}))
				for _, m := range page.Messages {
					a.consumed(delivery{fmt.Sprint(i), m.Offset}, string(m.Body))
					positions[i] = m.Offset + 1
				}
			}
			commit(ctx)
		})
		a.sleep(2 * pollPause)
	})
	return func() {
		stopPolling()
		a.eventually(func() { check(s.try(commit)) })
		s.close()
	}
}

func outgoing(body string, properties ...string) *client.Outgoing {
	m := &client.Outgoing{Body: []byte(body), Flag: int32(len(body))}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		m.Properties = append(m.Properties, client.Property{Name: name, Value: value})
	}
	return m
}

// sendHalf sends a half message to a queue, and returns the function that decides it.
func (l *lab) sendHalf(at rocketCluster, q client.Queue, body string) (end func(commit bool)) {
	const prepared, committed, rolledBack = 4, 8, 12
	c := l.dial(rocketCluster{q.Address(), at.as})
	send := remoting.NewRequest(remoting.SendMessage).Field("producerGroup", "payer").Field("topic", q.Topic).
		Field("defaultTopic", "TBW102").IntField("defaultTopicQueueNums", 4).IntField("queueId", int64(q.Number)).
		IntField("sysFlag", prepared).IntField("bornTimestamp", time.Now().UnixMilli()).IntField("flag", 0).
		Field("properties", fmt.Sprintf("TRAN_MSG\x01true\x02PGROUP\x01payer\x02UNIQ_KEY\x01%X\x02", body))
	send.Body = []byte(body)
	fields := must(c.Call(l.ctx, send)).Reader()
	position := positionOf(fields.String("msgId"))
	return func(commit bool) {
		decision := map[bool]int64{true: committed, false: rolledBack}[commit]
		must(c.Call(l.ctx, remoting.NewRequest(remoting.EndTransaction).Field("producerGroup", "payer").
			Field("topic", q.Topic).IntField("tranStateTableOffset", fields.Int64("queueOffset")).
			IntField("commitLogOffset", position).IntField("commitOrRollback", decision).
			Field("msgId", fmt.Sprintf("%X", body))))
		check(c.Close())
	}
}

// positionOf returns the commit log position in an offset message id with an IPv4 address.
func positionOf(id string) int64 { return must(strconv.ParseInt(id[16:], 16, 64)) }

// messages reads a queue from an offset to its end.
func (l *lab) messages(c *client.Client, q client.Queue, offset int64) (all []client.Message) {
	for _, end, err := c.Bounds(l.ctx, q); offset < end || err != nil; {
		check(err)
		page := must(c.Pull(l.ctx, q, client.PullOptions{Offset: offset, Max: 32}))
		all, offset = append(all, page.Messages...), page.Next
	}
	return all
}

// allMessages reads the queues of a topic.
func (l *lab) allMessages(c *client.Client, topic string) (queues [][]client.Message) {
	for _, q := range must(c.Queues(l.ctx, topic)) {
		queues = append(queues, l.messages(c, q, 0))
	}
	return queues
}

// compareQueues checks that each message of the source is at the same offset here. The source may have delivered
// further delayed messages since the promotion.
func (l *lab) compareQueues(source, target *client.Client, topic string) {
	describe := func(m client.Message) string {
		maps.DeleteFunc(m.Properties, func(name, _ string) bool { // these describe the cluster that serves the message
			return name == "CLUSTER" || name == "MSG_REGION" || name == "TRACE_ON"
		})
		if level, delayed := m.Properties["DELAY"]; delayed { // see docs/delayed-messages.md
			m.Properties["DELAY"] = strings.TrimPrefix(level, "+0")
		}
		return fmt.Sprintf("%d %q %s %q %q %d %s %d %d %d %v", m.Offset, m.Body, m.ID, m.Tag, m.Keys,
			m.Born.UnixMilli(), m.BornHost, m.Stored.UnixMilli(), m.Flag, m.Reconsumed, m.Properties)
	}
	here := l.allMessages(target, topic)
	there := l.allMessages(source, topic)
	total := 0
	require(len(here) == len(there), "%s has %d queues, but %d at the source", topic, len(here), len(there))
	for i := range there {
		for j, m := range there[i] {
			if strings.HasPrefix(string(m.Body), "late") {
				break
			}
			require(j < len(here[i]), "queue %d has %d messages, but %d at the source", i, len(here[i]), len(there[i]))
			a := describe(here[i][j])
			b := describe(m)
			require(a == b, "queue %d has %s, but the source has %s", i, a, b)
			total++
		}
	}
	l.logf("%s: %d messages are equal, with their properties and store times", topic, total)
}

// compareReturnedQueues checks that both sides have the same messages, and returns their bodies. Except in the topics
// of groups, they must be in the same queues, and in the same order unless the source has delivered them late.
func (l *lab) compareReturnedQueues(source, target *client.Client, topic string) (bodies []string) {
	var ordered, others [2][]string
	for side, c := range []*client.Client{target, source} {
		bodies = nil
		for i, queue := range l.allMessages(c, topic) {
			for _, m := range queue {
				line := fmt.Sprintf("%q %s %q %q %d %d %d %q", m.Body, m.ID, m.Tag, m.Keys, m.Born.UnixMilli(), m.Flag,
					m.Reconsumed, m.Properties["round"])
				bodies = append(bodies, string(m.Body))
				if strings.HasPrefix(topic, "%") {
					others[side] = append(others[side], line)
				} else if strings.HasPrefix(string(m.Body), "late") {
					others[side] = append(others[side], fmt.Sprint(i, line))
				} else {
					ordered[side] = append(ordered[side], fmt.Sprint(i, line))
				}
			}
		}
		ordered[side] = append(ordered[side], slices.Sorted(slices.Values(others[side]))...)
	}
	here, there := ordered[0], ordered[1]
	for i := range min(len(here), len(there)) {
		require(here[i] == there[i], "message %d of %s is %s, but %s at the source", i, topic, here[i], there[i])
	}
	require(len(here) == len(there), "%s has %d messages, but %d at the source", topic, len(here), len(there))
	return bodies
}
