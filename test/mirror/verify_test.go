package mirror

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// verify runs a whole verification with further query parameters, and checks the names of its open findings.
func (n *node) verify(query string, want ...string) (all mirrorapi.Verification) {
	n.t.Helper()
	for more := true; more; more = all.Next != "" {
		var part mirrorapi.Verification
		body := n.api("GET /mirrors/old/verify?cursor=" + url.QueryEscape(all.Next) + query)
		must.OK(n.t, json.Unmarshal(body, &part))
		all.Add(&part)
	}
	var got []string
	for _, f := range all.Findings {
		if !f.Accepted {
			got = append(got, f.Name)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		n.t.Fatalf("the findings are %v, want %q", all.Findings, want)
	}
	return all
}

// promote promotes the mirror with query parameters, and checks that it finishes.
func (n *node) promote(query string) {
	n.t.Helper()
	n.api("POST /mirrors/old/promote" + query)
	settle()
	n.status(`"promoted":`, `!"promoting"`, `!"switching"`)
}

func (n *node) restart() {
	n.stop()
	n.start()
	settle()
}

// join starts a member of a Kafka group that commits nothing.
func (n *node) join(group, topic string, options ...kgo.Opt) *kgo.Client {
	k := n.kafka(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...)
	settle()
	return k
}

// heartbeat registers a RocketMQ consumer, which creates its group's retry topic.
func (n *node) heartbeat(group, topic string) *client.Client {
	c, _ := n.queue()
	queues, err := c.Queues(n.t.Context(), topic)
	must.OK(n.t, err)
	_, err = c.Heartbeat(n.t.Context(), queues[0], &client.Member{Group: group, ID: "consumer"})
	must.OK(n.t, err)
	settle()
	return c
}

func TestCopiesDefaultsByValue(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		target.stop()
		target.start("log.retention.ms=1000", "log.retention.bytes=1", "log.retention.check.interval.ms=1000")
		source.produce("orders", "a", "b")
		target.mirror(source, protocol)
		target.verify("")

		target.api(`PATCH /topics/orders {"unset":["retention.ms"]}`)
		target.api("POST /mirrors/old/promote", "409", "[config:orders:retention.ms]", "1000 on node 1")
		target.status(`"state":"mirroring"`, "!"+healthy)
		target.alter("retention.ms", "-1")
		target.promote("")
		bubble.Sleep(time.Minute)
		target.has("orders", "0=a 1=b")
	}, "log.retention.hours=8760")
}

func TestKeepsMessagesThatOutliveTheirRetention(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start("log.retention.check.interval.ms=3600000")
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		source.produce("orders", "a")
		source.alter("retention.ms", "5000")
		target.mirror(source, "rocketmq")
		target.verify("", "retention:orders")
		target.alter("retention.ms", "-1")
		target.verify("")
	})
}

func TestGroupMovesOneTopicAtATime(t *testing.T) {
	members := map[string]func(target *node){
		"classic":  func(target *node) { target.join("billing", "first") },
		"consumer": func(target *node) { target.join("billing", "first", kgo.ServerSideBalancer()) },
		"rocketmq": func(target *node) { target.heartbeat("billing", "first") },
		"share": func(target *node) {
			target.kafka(kgo.ShareGroup("billing"), kgo.ConsumeTopics("first"))
			settle()
		},
	}
	for kind, join := range members {
		t.Run(kind, func(t *testing.T) {
			pair(t, func(t *testing.T, source, target *node) {
				source.start()
				target.start()
				for _, topic := range []string{"first", "orders"} {
					source.api(fmt.Sprintf(`POST /topics {"name":%q,"partitions":1}`, topic))
					source.produce(topic, "a", "b", "c")
					source.commitIn(topic, "billing", 1)
				}
				target.mirror(source, "kafka")
				target.promote("?topic=first")
				join(target)
				target.api("GET /groups", `"type":"`+kind)
				source.commit("billing", 2)
				target.promote("?topic=orders")
				target.isAt("billing", 2)
			})
		})
	}
}

// trio starts a cluster of three nodes on the network of a source.
func trio(t *testing.T, source *node) (nodes []*node) {
	var voters []string
	for i := range 3 {
		n := &node{t: t, network: source.network, number: 2 + i, disk: vfs.NewFault(uint64(i))}
		n.outgoing = &faultyNetwork{Network: source.network}
		nodes = append(nodes, n)
		voters = append(voters, fmt.Sprint(i+1, "@", n.address("CONTROLLER")))
		t.Cleanup(n.stop)
	}
	var starting errgroup.Group
	for i, n := range nodes {
		starting.Go(func() error {
			return n.open(fmt.Sprint("node.id=", i+1), "shards.per.node=1", fmt.Sprint("log.retention.hours=", 170-i),
				"controller.quorum.voters="+strings.Join(voters, ","),
				n.listeners("PLAINTEXT", "ROCKETMQ", "HTTP", "CONTROLLER"))
		})
	}
	must.OK(t, starting.Wait())
	settle()
	return nodes
}

func TestDecisionsSurviveLeaderChanges(t *testing.T) {
	pair(t, func(t *testing.T, source, _ *node) {
		source.start("log.retention.hours=169")
		nodes := trio(t, source)
		target := nodes[0]
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		source.produce("orders", "a", "b", "c")
		for _, group := range []string{"follows", "reset"} {
			source.commit(group, 2)
		}
		target.mirror(source, "kafka")
		target.commit("reset", 0)
		target.api(`PATCH /topics/orders {"unset":["retention.ms"]}`)
		v := target.verify("", "config:orders:retention.ms", "offsets:reset:orders")
		if !strings.Contains(v.Findings[0].Text, "on node 3") {
			t.Errorf("the finding does not name the node: %v", v.Findings[0])
		}
		target.alter("retention.ms", "-1")
		target.api("POST /mirrors/old/accept?finding=offsets:*")
		for i, n := range nodes {
			n.stop()
			source.commit("follows", int64(1-i%2))
			bubble.Sleep(30 * time.Second)
			other := nodes[(i+1)%len(nodes)]
			other.verify("&records=true")
			other.isAt("follows", int64(1-i%2))
			other.isAt("reset", 0)
			n.start()
			settle()
		}
		source.commit("reset", 3)
		settle()
		target.isAt("reset", 3)
	})
}

func TestReportsClientsLeftAtTheSource(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		source.produce("orders", "a", "b")
		source.commit("billing", 1)
		target.mirror(source, protocol)
		member := source.join("billing", "orders")
		target.api("POST /mirrors/old/promote")
		settle()
		target.status(`"state":"promoting"`, "[members:billing:orders]")
		member.Close()
		settle()
		target.status(promoted, healthy)

		target.stop()
		source.commit("billing", 2)
		source.produce("orders", "forgotten")
		source.api(`POST /topics {"name":"new","partitions":1}`)
		source.api(`PATCH /topics/orders {"partitions":2}`)
		target.start()
		settle()
		target.verify("", "commits:billing:orders", "partitions:orders", "topic:new", "writes:orders")
		target.status("[topic:new]", "[writes:orders]")
		target.api("DELETE /mirrors/old", "409")
		target.api("POST /mirrors/old/accept?finding=*")
		target.restart()
		target.status(healthy, `"findings":[]`)

		source.produce("orders", "again")
		settle()
		target.api("DELETE /mirrors/old", "409", "[writes:orders]", "!topic:new")
		target.api("DELETE /mirrors/old?accept=writes:orders")
	}, "shards.per.node=1")
}

func TestPromotesWhileDelayedMessagesFallDue(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		c, q := source.queue()
		const count = 60
		for i := range count {
			_, err := c.Send(t.Context(), q, &client.Outgoing{
				Body: []byte("x"), Properties: []client.Property{{Name: "TIMER_DELAY_SEC", Value: fmt.Sprint(i + 1)}},
			})
			must.OK(t, err)
		}
		target.mirror(source, "rocketmq")
		target.promote("")
		target.api("DELETE /mirrors/old", "409", "[pending:orders]")
		bubble.Sleep(time.Minute)
		target.verify("&records=true")
		ends, err := target.admin().ListEndOffsets(t.Context(), "orders")
		if got := ends["orders"][0].Offset; err != nil || got != count {
			t.Errorf("the copy has %d messages (%v), want %d", got, err, count)
		}
	})
}

func TestPromotesDespiteDeletedTopics(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		for _, topic := range []string{"there", "here", "both"} {
			source.api(fmt.Sprintf(`POST /topics {"name":%q,"partitions":1}`, topic))
			source.produce(topic, "a")
		}
		target.mirror(source, protocol)
		source.api("DELETE /topics/there")
		source.api("DELETE /topics/both")
		target.api("DELETE /topics/here")
		target.api("DELETE /topics/both")
		target.promote("")
		target.status(healthy, `"topicStates":{"promoted":3}`)
		target.has("there", "0=a")
		target.has("here", "0=a")
		target.api("DELETE /mirrors/old")
	})
}

func TestPromotesAfterAConsumerRanOnBothSides(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		target.mirror(source, "rocketmq")
		target.heartbeat("billing", "orders")
		consumer := source.heartbeat("billing", "orders")
		v := target.verify("", "members:billing:orders")
		if !slices.ContainsFunc(v.Skipped, func(s mirrorapi.SkippedTopic) bool { return s.Name == "%RETRY%billing" }) {
			t.Errorf("the skipped topics are %v", v.Skipped)
		}
		must.OK(t, consumer.Close())
		target.promote("")
	})
}

func TestFailoverAppendsTheRestOfARocketMQSource(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		target.mirror(source, "rocketmq")
		target.api("POST /mirrors/old/pause")
		settle()
		source.produce("orders", "a")
		settle()
		target.api("POST /mirrors/old/failover")
		settle()
		target.has("orders", "0=a")
		target.verify("")
	})
}

func TestListsTopicsThatAreNotCopied(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		source.api(`POST /topics {"name":"PAY_REPLY_TOPIC","partitions":1}`)
		source.api(`POST /topics {"name":"scratch","partitions":1}`)
		target.api(source.request(protocol, `,"exclude":"scratch"`), `"created":true`,
			`{"name":"scratch","reason":"excluded"}`, `{"name":"PAY_REPLY_TOPIC","partitions":1`)
		target.api(`POST /topics {"name":"taken"}`)
		source.api(`POST /topics {"name":"taken"}`)
		settle()
		target.verify("", "topic:taken")
		target.verify("&topic=orders")
		target.promote("?topic=orders")
		target.api("POST /mirrors/old/promote", "409", "duolog topic delete taken")
		target.api(`PATCH /mirrors/old {"exclude":"PAY.*"}`, "409", "already mirrored")
		target.api(`PATCH /mirrors/old {"exclude":"scratch|taken"}`)
		v := target.verify("")
		if !slices.Contains(v.Skipped, mirrorapi.SkippedTopic{Name: "taken", Reason: "excluded"}) {
			t.Errorf("the skipped topics are %v", v.Skipped)
		}
	})
}

func TestReportsQueuesThatChangeTheirPosition(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start()
		target.start("shards.per.node=1")
		source.api(`POST /topics {"name":"orders","partitions":2}`)
		target.mirror(source, "rocketmq")
		target.verify("")
		source.api(`PATCH /topics/orders {"partitions":4}`)
		settle()
		target.api("POST /mirrors/old/promote", "409", "[routing:orders]")
		target.promote("?accept=routing:orders")
	})
}

func TestComparesRecords(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		for range 60 { // several reads
			source.produce("orders", strings.Repeat("x", 40_000))
		}
		target.mirror(source, protocol)
		if v := target.verify("&records=true"); v.Records != 60 {
			t.Errorf("compared %d records, want 60", v.Records)
		}
		target.api("GET /mirrors/old/verify?cursor=records/x", "400")
		target.api("POST /mirrors/old/pause")
		source.api("DELETE /topics/orders")
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		source.produce("orders", "other")
		want := map[string]string{"kafka": "recreated", "rocketmq": "the values differ"}[protocol]
		target.api("GET /mirrors/old/verify?cursor=records/0/0/0/", "records:orders:0", want)
	}, "shards.per.node=1")
}

func TestNamesMissingRights(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start(authorized...)
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		source.produce("orders", "a")
		source.commit("billing", 1)
		for _, rule := range []string{
			`"action":"all","resource":"topic:orders"`, `"action":"describe","resource":"group:other"`,
		} {
			source.api(`POST /acls {"user":"ANONYMOUS",` + rule + `}`)
		}
		source.stop()
		source.start("super.users=User:admin")
		target.api(source.request("kafka", ""), `"created":true`, "[groups]", "lacks Describe on the cluster")
		settle()
		target.verify("", "acls", "groups", "quotas", "topics")
		target.api("POST /mirrors/old/promote?topic=orders", "409", "[groups]", "![topics]")
		target.promote("?topic=orders&accept=acls,groups,quotas")
	})
}

func TestVerifiesBeforeTheUpgradeIsFinalized(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		target.level = 13
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		source.produce("orders", "a", "b")
		source.commit("billing", 2)
		target.mirror(source, "kafka")
		target.commit("billing", 0)
		target.api(`PATCH /mirrors/old {"exclude":"x"}`, "409", "upgrade finalize")
		target.api("POST /mirrors/old/accept?finding=offsets:billing:orders")
		target.verify("")
		target.restart()
		target.isAt("billing", 0)
		target.api("POST /mirrors/old/promote", "409")
		target.promote("?accept=offsets:billing:orders")
		source.commit("billing", 1)
		source.produce("orders", "forgotten")
		target.api("POST /mirrors/old/accept?finding=writes:orders")

		must.OK(t, target.broker.FinalizeUpgrade(t.Context()))
		settle()
		target.restart()
		target.verify("", "commits:billing:orders")
	})
}
