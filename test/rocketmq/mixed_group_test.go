package rocketmq

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/grpc/metadata"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// groupMember is a consumer that runs until its context is done.
type groupMember struct {
	*virtualCluster
	id, group, topic string
	node             int
	stop             func() // waits until it has left

	mu       sync.Mutex
	received []string
	err      error // the first one
}

func (c *virtualCluster) startMember(kind, id, group, topic string, node int) *groupMember {
	return c.startConsumer(consumerKinds[kind], id, group, topic, node)
}

func (c *virtualCluster) startConsumer(
	consume func(*groupMember, context.Context), id, group, topic string, node int,
) *groupMember {
	ctx, cancel := context.WithCancel(c.t.Context())
	m, done := &groupMember{virtualCluster: c, id: id, group: group, topic: topic, node: node}, make(chan struct{})
	m.stop = func() { cancel(); <-done }
	go func() {
		defer close(done)
		consume(m, ctx)
	}()
	return m
}

// report records a result, and reports whether the member continues.
func (m *groupMember) report(ctx context.Context, err error, bodies ...string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.received = append(m.received, bodies...)
	if ctx.Err() == nil && m.err == nil {
		m.err = err
	}
	return err == nil && ctx.Err() == nil
}

func (m *groupMember) result() ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(slices.Values(m.received)), m.err
}

var consumerKinds = map[string]func(*groupMember, context.Context){
	"classic": func(m *groupMember, ctx context.Context) { m.poll(ctx, kgo.ConsumerGroup(m.group)) },
	"static": func(m *groupMember, ctx context.Context) {
		m.poll(ctx, kgo.ConsumerGroup(m.group), kgo.InstanceID(m.id))
	},
	"KIP-848": func(m *groupMember, ctx context.Context) {
		m.poll(ctx, kgo.ConsumerGroup(m.group), kgo.ServerSideBalancer())
	},
	"share":     func(m *groupMember, ctx context.Context) { m.poll(ctx, kgo.ShareGroup(m.group)) },
	"pull":      func(m *groupMember, ctx context.Context) { m.pull(ctx, "CLUSTERING") },
	"broadcast": func(m *groupMember, ctx context.Context) { m.pull(ctx, "BROADCASTING") },
	"POP":       (*groupMember).pop,
	"gRPC":      (*groupMember).receive,
}

func (m *groupMember) poll(ctx context.Context, options ...kgo.Opt) {
	k := m.kafka(append(options, kgo.ClientID(m.id), kgo.ConsumeTopics(m.topic))...)
	defer k.Close()
	for m.report(ctx, nil) {
		fetches := k.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) { m.report(ctx, nil, string(r.Value)) })
		if !m.report(ctx, fetches.Err()) {
			return
		}
	}
}

// register sends a remoting heartbeat to the member's node and, as RocketMQ's clients do, to every broker: a broker
// attributes a request to a member by its connection. The member stays registered until ctx is done, also after an
// error.
func (m *groupMember) register(ctx context.Context, kind, model string) (*client.Client, []client.Queue) {
	r := m.remoting(ctx, m.node)
	heartbeat := func() *remoting.Command {
		beat := remoting.NewRequest(remoting.HeartBeat)
		beat.Body = fmt.Appendf(nil, `{"clientID":%q,"consumerDataSet":[{"groupName":%q,"consumeType":%q,`+
			`"messageModel":%q,"subscriptionDataSet":[{"topic":%q,"subString":"*"}]}]}`, m.id, m.group, kind, model,
			m.topic)
		return beat
	}
	_, err := r.Call(ctx, heartbeat())
	m.report(ctx, err)
	brokers, err := r.Brokers(ctx)
	m.report(ctx, err)
	for _, b := range brokers {
		_, err := r.CallBroker(ctx, b, heartbeat())
		m.report(ctx, err)
	}
	queues, err := r.Queues(ctx, m.topic)
	m.report(ctx, err)
	return r, queues
}

// pull divides the queues by the member list, as RocketMQ's clients do.
func (m *groupMember) pull(ctx context.Context, model string) {
	r, queues := m.register(ctx, "CONSUME_PASSIVELY", model)
	next := make([]int64, len(queues))
	for ; m.report(ctx, nil); bubble.Sleep(time.Second) {
		var members remoting.ConsumerList
		list, err := r.Call(ctx, remoting.NewRequest(remoting.GetConsumerListByGroup).Field("consumerGroup", m.group))
		if !m.report(ctx, err) || !m.report(ctx, json.Unmarshal(list.Body, &members)) {
			return
		}
		for i, q := range queues {
			if model == "CLUSTERING" && members.IDs[i%len(members.IDs)] != m.id {
				continue
			}
			response, err := r.Call(ctx, remoting.NewRequest(remoting.PullMessage).Field("consumerGroup", m.group).
				Field("topic", q.Topic).Field("bname", q.Broker).IntField("queueId", int64(q.Number)).
				IntField("queueOffset", next[i]).Field("maxMsgNums", "32").Field("sysFlag", "0").
				Field("commitOffset", "0").Field("suspendTimeoutMillis", "0").Field("subVersion", "0"))
			if e, ok := errors.AsType[*client.ResponseError](err); ok && e.Code == remoting.PullNotFound {
				continue
			} else if ok && e.Code == remoting.PullOffsetMoved {
				next[i] = 0 // the tests reset only to the start
				continue
			}
			if !m.report(ctx, err) {
				return
			}
			for rest := response.Body; len(rest) > 0 && err == nil; next[i]++ {
				var body []byte
				body, rest, err = remoting.NextBody(rest)
				m.report(ctx, err, string(body))
			}
		}
	}
}

func (m *groupMember) pop(ctx context.Context) {
	r, queues := m.register(ctx, "CONSUME_POP", "CLUSTERING")
	for ; m.report(ctx, nil); bubble.Sleep(time.Second) {
		for _, q := range queues {
			m.report(ctx, r.Pop(ctx, q, client.PopOptions{Group: m.group, Max: 2, Invisible: time.Hour},
				func(_ rocketfmt.PopHandle, body []byte) { m.report(ctx, nil, string(body)) }))
		}
	}
}

func (m *groupMember) receive(ctx context.Context) {
	queues, err := m.remoting(ctx, m.node).Queues(ctx, m.topic)
	open, end := context.WithCancel(metadata.AppendToOutgoingContext(context.Background(), "x-mq-client-id", m.id))
	defer end()
	g, group := m.grpc(open, m.node), &v2.Resource{Name: m.group}
	stream, errStream := g.Telemetry(open)
	if !m.report(ctx, errors.Join(err, errStream)) {
		return
	}
	m.report(ctx, stream.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: &v2.Settings{
		ClientType: v2.ClientType_SIMPLE_CONSUMER.Enum(),
		PubSub: &v2.Settings_Subscription{Subscription: &v2.Subscription{
			Group: group, Subscriptions: []*v2.SubscriptionEntry{{Topic: &v2.Resource{Name: m.topic}}},
		}},
	}}}))
	for _, err = stream.Recv(); m.report(ctx, err); {
		var got []*v2.Message
		got, err = receiveOnce(ctx, g, m.id, m.group, queues[0])
		for _, message := range got {
			m.report(ctx, nil, string(message.GetBody()))
		}
	}
	<-ctx.Done()
	_, err = g.NotifyClientTermination(open, &v2.NotifyClientTerminationRequest{Group: group})
	m.report(ctx, err)
}

// write produces records to all partitions, and returns their sorted values. Even values have the header even=true.
func (c *virtualCluster) write(topics ...string) (values []string) {
	k := c.kafka(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	defer k.Close()
	var records []*kgo.Record
	for i := range 6 {
		values = append(values, fmt.Sprint(i))
	}
	for _, topic := range topics {
		for i, value := range values {
			records = append(records, &kgo.Record{Topic: topic, Value: []byte(value),
				Headers: []kgo.RecordHeader{{Key: "even", Value: fmt.Append(nil, i%2 == 0)}}})
		}
	}
	must.OK(c.t, k.ProduceSync(c.t.Context(), records...).FirstErr())
	return values
}

// For each pair of consumer kinds, both share the topic or the second is rejected, and the group gets each record once.
// The two members use different nodes.
func TestConsumerKindsInOneGroup(t *testing.T) {
	division := map[string]string{
		"classic": "partitions", "KIP-848": "partitions", "share": "leases", "POP": "leases", "gRPC": "leases",
		"pull": "queues", "broadcast": "",
	}
	bubble.Test(t, func(t *testing.T) {
		c := openVirtual(t, 3)
		c.createTopic("orders", 3)
		members := map[[2]string][]*groupMember{}
		for turn := range 2 {
			for first := range division {
				for second := range division {
					pair, group := [2]string{first, second}, first+"_"+second
					if pair == [2]string{"POP", "pull"} && turn == 0 {
						c.configureGroup(group, "consume.pop.topics", "orders")
					}
					members[pair] = append(members[pair],
						c.startMember(pair[turn], fmt.Sprint(group, turn), group, "orders", turn))
				}
			}
			bubble.Sleep(15 * time.Second)
		}
		want := c.write("orders")
		bubble.Sleep(10 * time.Second)
		for pair, both := range members {
			first, errFirst := both[0].result()
			second, errSecond := both[1].result()
			a, b := division[pair[0]], division[pair[1]]
			once := slices.Equal(slices.Sorted(slices.Values(slices.Concat(first, second))), want)
			var ok bool
			switch {
			case a == "" || b == "":
				ok = errSecond == nil && slices.Equal(first, want) && slices.Equal(second, want)
			case a == b:
				ok = errSecond == nil && once
			default:
				text := fmt.Sprint(errSecond)
				ok = once && len(second) == 0 && (strings.Contains(text, "already consumes topic") ||
					strings.Contains(text, "INCONSISTENT_GROUP_PROTOCOL") ||
					strings.Contains(text, "GROUP_ID_NOT_FOUND"))
			}
			if !ok || errFirst != nil {
				t.Errorf("%s gets %v (%v), then %s gets %v (%v)", pair[0], first, errFirst, pair[1], second, errSecond)
			}
		}
		var stopping sync.WaitGroup
		for _, both := range members {
			stopping.Go(both[0].stop)
			stopping.Go(both[1].stop)
		}
		stopping.Wait()
	})
}

func (c *virtualCluster) configureGroup(group, name, value string) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}
	k := c.kafka()
	defer k.Close()
	resp, err := req.RequestWith(c.t.Context(), k)
	must.OK(c.t, err)
	must.OK(c.t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

func (m *groupMember) want(values ...string) {
	m.t.Helper()
	if got, err := m.result(); err != nil || !slices.Equal(got, values) {
		m.t.Errorf("%s of group %s gets %v (%v), want %v", m.id, m.group, got, err, values)
	}
}

// Consumers of another kind are accepted for another topic, and after the first kind has left.
func TestClaimsAreLimitedToTopicAndMembers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := openVirtual(t, 1)
		c.createTopic("orders", 1)
		c.createTopic("refunds", 1)
		all := c.write("orders", "refunds")
		pull := c.startMember("pull", "a", "billing", "orders", 0)
		bubble.Sleep(5 * time.Second)
		other := c.startMember("classic", "b", "billing", "refunds", 0)
		bubble.Sleep(10 * time.Second)
		other.stop()
		pull.stop()
		next := c.startMember("classic", "c", "billing", "orders", 0)
		bubble.Sleep(10 * time.Second)
		next.stop()
		for _, m := range []*groupMember{pull, other, next} {
			m.want(all...)
		}
	})
}

func TestFiltersFollowMembership(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := openVirtual(t, 3)
		c.createTopic("orders", 3)
		c.createTopic("refunds", 3)
		for _, group := range []string{"billing-eu", "static", "modern", "shared-id", "own-topic"} {
			c.configureGroup(group, "consumer.filter", "even = 'true'")
		}
		tests := []struct {
			kind, id, group, topic string
			filtered               bool
		}{
			{"classic", "any", "billing-eu", "orders", true},
			{"static", "consumer-billing-eu-1", "billing", "orders", false},
			{"static", "consumer-static-pod", "static", "orders", true},
			{"KIP-848", "other", "modern", "orders", true},
			{"classic", "billing-eu", "audit", "orders", false},
			{"classic", "twin", "shared-id", "orders", false}, {"classic", "twin", "plain", "orders", false},
			{"classic", "twin", "own-topic", "refunds", true},
		}
		var members []*groupMember
		for _, test := range tests {
			members = append(members, c.startMember(test.kind, test.id, test.group, test.topic, 0))
		}
		bubble.Sleep(15 * time.Second)
		all := c.write("orders", "refunds")
		bubble.Sleep(10 * time.Second)
		for i, m := range members {
			m.stop()
			if tests[i].filtered {
				m.want("0", "2", "4")
			} else {
				m.want(all...)
			}
		}
	})
}

func TestToolsReachRunningConsumers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, ctx := openVirtual(t, 3), t.Context()
		c.createTopic("orders", 6)
		all := c.write("orders")
		pull := c.startMember("pull", "a", "billing", "orders", 1)
		silent := c.startMember("gRPC", "b", "audit", "orders", 2)
		kafka := c.startMember("classic", "c", "reports", "orders", 0)
		defer silent.stop()
		defer kafka.stop()
		bubble.Sleep(10 * time.Second)

		k, err := admin.DialWith(ctx, &admin.Security{Connect: c.Dial}, c.address(config.Kafka, 0), "tool")
		must.OK(t, err)
		defer k.Close()
		rocket := func(ctx context.Context) (*client.Client, error) {
			return client.DialKafka(ctx, c.Dial, c.address(config.Kafka, 0))
		}
		reset := admin.Reset{To: "earliest", Topics: map[string][]int32{"orders": nil}}
		if _, err := k.ResetGroup(ctx, rocket, "reports", reset); !errors.Is(err, admin.ErrConflict) {
			t.Errorf("reset of a group with a Kafka member: %v", err)
		}
		_, err = k.ResetGroup(ctx, rocket, "billing", reset)
		must.OK(t, err)
		bubble.Sleep(5 * time.Second)
		pull.stop()
		pull.want(slices.Sorted(slices.Values(slices.Concat(all, all)))...)

		for stacks, want := range map[bool]string{false: `"topic":"orders"`, true: "did not send stack traces"} {
			info, err := c.remoting(ctx, 0).Call(ctx, remoting.NewRequest(remoting.GetConsumerRunningInfo).
				Field("consumerGroup", "audit").Field("clientId", "b").BoolField("jstackEnable", stacks))
			must.OK(t, err)
			if !strings.Contains(string(info.Body), want) {
				t.Errorf("status with stacks=%v: %s, want %s", stacks, info.Body, want)
			}
		}
	})
}
