package migration

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/peers"
)

func (l *lab) rocket(address string) *client.Client {
	c := must(client.Dial(l.ctx, address))
	l.cleanup(func() { _ = c.Close() }) // all responses have been read
	return c
}

func outgoing(body string, properties ...string) *client.Outgoing {
	m := &client.Outgoing{Body: []byte(body), Flag: int32(len(body))}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		m.Properties = append(m.Properties, client.Property{Name: name, Value: value})
	}
	return m
}

// fromRocketMQ moves a topic and a group with its retries and dead letters, and
// then delayed and half messages that the source delivers late.
func (l *lab) fromRocketMQ(jars string, timers bool, kills int) {
	home := *l.home
	home.RocketMQ = jars
	conf := filepath.Join(l.dir, "rocketmq", "conf")
	check(os.MkdirAll(conf, 0o755))
	for _, name := range []string{"logback_namesrv.xml", "logback_broker.xml"} { // version 4 requires them
		const quiet = `<configuration><root level="OFF"/></configuration>`
		check(os.WriteFile(filepath.Join(conf, name), []byte(quiet), 0o644))
	}
	const lateDelay = 20 * time.Second // outlasts the promotion
	servers := must(peers.StartRocketMQ(l.ctx, &home, l.dir, 0, fmt.Sprint("messageDelayLevel=1s ", lateDelay),
		"transactionTimeOut=600000", "mappedFileSizeCommitLog=67108864"))
	l.cleanup(func() { _ = servers.Stop() }) // its data is discarded
	l.startNode()
	source := l.rocket(servers.NameServer.Address)
	check(source.CreateTopic(l.ctx, "orders", 4))
	queues := must(source.Queues(l.ctx, "orders"))
	for _, q := range queues {
		check(source.StartGroup(l.ctx, q, "billing", 0))
	}
	stopLoad := l.repeat(func(round int) {
		q := queues[round%len(queues)]
		must(source.Send(l.ctx, q, outgoing(fmt.Sprint("order ", round), fmt.Sprint("TAGS=tag", round%3),
			fmt.Sprint("KEYS=key-", round), fmt.Sprint("round=", round))))
		switch round % 50 {
		case 0:
			must(source.Send(l.ctx, q, outgoing(fmt.Sprint("delayed ", round), "DELAY=1")))
		case 1, 2:
			l.sendHalf(servers.Broker.Address, fmt.Sprint("transaction ", round))(round%50 == 1)
		}
		l.sleep(time.Millisecond)
	})
	billing := map[string]int{}
	stopBilling := l.repeat(func(int) {
		l.consumeQueues(source, billing)
		l.sleep(100 * time.Millisecond)
	})

	g := l.readGuide("migrate-from-rocketmq.md", "namesrv-1:9876", servers.NameServer.Address)
	g.before("status")
	l.killRepeatedly(kills)
	failed := l.messages(source, queues[1], 0)[0]
	for _, level := range []int64{1, -1} { // a retry and a dead letter
		must(l.rocket(servers.Broker.Address).Call(l.ctx, remoting.NewRequest(remoting.ConsumerSendMessageBack).
			Field("group", "billing").IntField("offset", positionOf(failed.OffsetID)).IntField("delayLevel", level).
			Field("originMsgId", failed.ID).Field("originTopic", "orders").IntField("maxReconsumeTimes", 16)))
	}
	g.before("promote")
	stopBilling() // before the producers, so that the group has a backlog
	l.sleep(500 * time.Millisecond)
	stopLoad()
	late := []string{"late half", "late level"}
	commit := l.sendHalf(servers.Broker.Address, late[0])
	must(source.Send(l.ctx, queues[1], outgoing(late[1], "DELAY=2")))
	if timers {
		late = append(late, "late timer")
		must(source.Send(l.ctx, queues[2], outgoing(late[2], fmt.Sprint("TIMER_DELAY_MS=", lateDelay.Milliseconds()))))
	}
	g.next()

	status, target := l.status(), l.rocket(l.node.NameServer)
	require(status.Pending.Delayed >= int64(len(late)-1) && status.Pending.Half > 0, "pending: %+v", *status.Pending)
	for _, topic := range []string{"%RETRY%billing", "%DLQ%billing"} {
		require(l.compareQueues(source, target, topic) == 1, "%s must have one message", topic)
	}
	total := l.compareQueues(source, target, "orders")
	for _, q := range must(target.Queues(l.ctx, "orders")) {
		must(target.Send(l.ctx, q, outgoing(fmt.Sprint("after ", q.Partition))))
	}
	total += len(queues) + len(late)
	commit(true)
	l.eventually(func() {
		require(slices.ContainsFunc(l.status().Topics, func(t mirrorapi.Topic) bool { return t.Late > 0 }),
			"the late half message has not arrived")
	})
	l.restartNode()
	target, before := l.rocket(l.node.NameServer), len(billing)
	l.eventually(func() {
		l.consumeQueues(target, billing)
		require(len(billing) >= total, "the group consumed %d of %d messages", len(billing), total)
	})
	for body, times := range billing {
		require(times == 1, "the group consumed %q %d times", body, times)
	}
	for _, body := range late {
		require(billing[body] == 1, "the group did not consume %q", body)
	}
	require(0 < before && len(billing) == total, "the group consumed %d messages, want %d", len(billing), total)
	l.logf("the group consumed each of %d messages once, %d at the source and %d late", total, before, len(late))
	g.before("delete")
	l.eventually(g.next) // until the source has noticed that its half messages are decided
}

// sendHalf sends a half message to queue 0, and returns the function that decides it.
func (l *lab) sendHalf(broker, body string) (end func(commit bool)) {
	const prepared, committed, rolledBack = 4, 8, 12
	c := must(client.Dial(l.ctx, broker))
	send := remoting.NewRequest(remoting.SendMessage).Field("producerGroup", "payer").Field("topic", "orders").
		Field("defaultTopic", "TBW102").IntField("defaultTopicQueueNums", 4).IntField("queueId", 0).
		IntField("sysFlag", prepared).IntField("bornTimestamp", time.Now().UnixMilli()).IntField("flag", 0).
		Field("properties", fmt.Sprintf("TRAN_MSG\x01true\x02PGROUP\x01payer\x02UNIQ_KEY\x01%X\x02", body))
	send.Body = []byte(body)
	fields := must(c.Call(l.ctx, send)).Reader()
	position := positionOf(fields.String("msgId"))
	return func(commit bool) {
		decision := map[bool]int64{true: committed, false: rolledBack}[commit]
		must(c.Call(l.ctx, remoting.NewRequest(remoting.EndTransaction).Field("producerGroup", "payer").
			Field("topic", "orders").IntField("tranStateTableOffset", fields.Int64("queueOffset")).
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

// consumeQueues continues the group "billing" from its committed offsets, and counts how often it has seen each body.
func (l *lab) consumeQueues(c *client.Client, seen map[string]int) {
	for _, q := range must(c.Queues(l.ctx, "orders")) {
		if got := l.messages(c, q, must(c.Committed(l.ctx, q, "billing"))); len(got) > 0 {
			check(c.Commit(l.ctx, q, "billing", got[len(got)-1].Offset+1))
			for _, m := range got {
				seen[string(m.Body)]++
			}
		}
	}
}

// compareQueues checks that each message of the source is at the same offset here, and returns their number.
func (l *lab) compareQueues(source, target *client.Client, topic string) (total int) {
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
	copies := must(target.Queues(l.ctx, topic))
	for i, q := range must(source.Queues(l.ctx, topic)) {
		want, got := l.messages(source, q, 0), l.messages(target, copies[i], 0)
		require(len(got) == len(want), "queue %d has %d messages, but %d at the source", i, len(got), len(want))
		for j := range want {
			a, b := describe(got[j]), describe(want[j])
			require(a == b, "queue %d has %s, but the source has %s", i, a, b)
		}
		total += len(want)
	}
	l.logf("%s: %d messages are equal, with their properties and store times", topic, total)
	return total
}
