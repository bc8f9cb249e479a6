package broker

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// admin is a RocketMQ tool that addresses one broker at a time.
type admin struct {
	t       *testing.T
	nodes   []*Broker
	client  *client.Client
	brokers []client.Broker
}

func newAdmin(t *testing.T, nodes []*Broker) *admin {
	t.Helper()
	a := &admin{t: t, nodes: nodes}
	var err error
	for _, address := range nodes[0].Addresses() {
		if address.Protocol == config.NameServer {
			a.client, err = client.Dial(testContext(t), address.Bound)
		}
	}
	must.OK(t, err)
	t.Cleanup(func() { _ = a.client.Close() })
	if a.brokers, err = a.client.Brokers(testContext(t)); err != nil || len(a.brokers) != len(nodes) {
		t.Fatalf("brokers are %v, %v", a.brokers, err)
	}
	return a
}

// send sends a request to one broker and returns the response code.
func (a *admin) send(broker int, r *remoting.Command) remoting.ResponseCode {
	a.t.Helper()
	_, err := a.client.CallBroker(testContext(a.t), a.brokers[broker], r)
	var rejected *client.ResponseError
	if errors.As(err, &rejected) {
		return rejected.Code
	}
	must.OK(a.t, err)
	return remoting.Success
}

func (a *admin) must(broker int, r *remoting.Command) {
	a.t.Helper()
	if code := a.send(broker, r); code != remoting.Success {
		a.t.Fatalf("%v at broker %d returned %v", remoting.RequestCode(r.Code), broker, code)
	}
}

// catchUp waits until all nodes have applied the last change, because the next request may go to another node.
func (a *admin) catchUp() {
	a.t.Helper()
	for _, b := range a.nodes {
		must.OK(a.t, b.meta.Barrier(testContext(a.t)))
	}
}

// route formats a topic's queues as NUMBER:read/write/perm.
func (a *admin) route(topic string) string {
	a.t.Helper()
	a.catchUp()
	response, err := a.client.Call(testContext(a.t),
		remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", topic))
	var rejected *client.ResponseError
	if errors.As(err, &rejected) {
		return rejected.Code.String()
	}
	must.OK(a.t, err)
	var route struct {
		QueueDatas []struct {
			BrokerName                          string
			ReadQueueNums, WriteQueueNums, Perm int
		}
	}
	must.OK(a.t, json.Unmarshal(response.Body, &route))
	var all []string
	for _, q := range route.QueueDatas {
		all = append(all, fmt.Sprintf("%s:%d/%d/%d", strings.TrimPrefix(q.BrokerName, "broker-"), q.ReadQueueNums,
			q.WriteQueueNums, q.Perm))
	}
	return strings.Join(all, " ")
}

func setTopic(topic string, queues, perm int) *remoting.Command {
	return remoting.NewRequest(remoting.UpdateAndCreateTopic).Field("topic", topic).Field("defaultTopic", "TBW102").
		IntField("readQueueNums", int64(queues)).IntField("writeQueueNums", int64(queues)).
		IntField("perm", int64(perm)).
		Field("topicFilterType", "SINGLE_TAG").IntField("topicSysFlag", 0).BoolField("order", false)
}

func deleteTopic(topic string) *remoting.Command {
	return remoting.NewRequest(remoting.DeleteTopicInBroker).Field("topic", topic)
}

// RocketMQ's tools configure and delete a topic on each broker separately.
func TestPerBrokerTopicAdmin(t *testing.T) {
	a := newAdmin(t, openTogether(t, threeNodes(t)))
	partitions := func(name string, want int) {
		t.Helper()
		topic, ok := a.nodes[0].meta.Image().Topic(name)
		if !ok || len(topic.Queues) != want {
			t.Errorf("topic %s is %+v, want %d partitions", name, topic, want)
		}
	}
	steps := []struct {
		broker int
		order  *remoting.Command
		want   string
	}{
		{1, setTopic("T", 2, 6), "1:2/2/6"},
		{0, setTopic("T", 2, 6), "0:2/2/6 1:2/2/6"},
		{2, setTopic("T", 4, 6), "0:2/2/6 1:2/2/6 2:4/4/6"},
		{1, setTopic("T", 2, 4), "0:2/2/6 1:2/2/4 2:4/4/6"},
		{2, setTopic("T", 1, 6), "0:2/2/6 1:2/2/4 2:1/1/6"},
		{2, setTopic("T", 2, 4), "0:2/2/6 1:2/2/4 2:2/2/4"},
		{0, setTopic("T", 2, 4), "0:2/2/4 1:2/2/4 2:2/2/4"},
		{0, setTopic("T", 3, 6), "0:3/3/6 1:2/2/4 2:2/2/4"},
		{1, deleteTopic("T"), "0:3/3/6 2:2/2/4"},
		{1, deleteTopic("T"), "0:3/3/6 2:2/2/4"},
		{
			0, remoting.NewRequest(remoting.DeleteTopicInNameServer).Field("topic", "T").Field("clusterName", "duolog"),
			"0:3/3/6 2:2/2/4",
		},
		{1, setTopic("T", 1, 6), "0:3/3/6 1:1/1/6 2:2/2/4"},
	}
	for i, s := range steps {
		a.must(s.broker, s.order)
		if a.route("T") != s.want {
			t.Errorf("step %d: the route is %q, want %q", i, a.route("T"), s.want)
		}
	}
	partitions("T", 9)
	for i, want := range []string{"1:1/1/6 2:2/2/4", "2:2/2/4", "TOPIC_NOT_EXIST"} {
		a.must(i, deleteTopic("T"))
		if a.route("T") != want {
			t.Errorf("deleted on %d brokers, the route is %q, want %q", i+1, a.route("T"), want)
		}
	}
	if topic, ok := a.nodes[0].meta.Image().Topic("T"); ok {
		t.Errorf("deleted on every broker, there is %+v", topic)
	}
}

// Deleting a topic on one broker removes only that broker's messages.
func TestDeletionOnOneBroker(t *testing.T) {
	a := newAdmin(t, openTogether(t, threeNodes(t)))
	for i := range a.brokers {
		a.must(i, setTopic("T", 1, 6))
	}
	a.catchUp()
	queues, err := a.client.Queues(testContext(t), "T")
	if err != nil || len(queues) != 3 {
		t.Fatalf("queues are %v, %v", queues, err)
	}
	for _, q := range queues {
		if _, err := a.client.Send(testContext(t), q, &client.Outgoing{Body: []byte("x")}); err != nil {
			t.Fatal(err)
		}
	}
	a.must(1, deleteTopic("T"))
	if _, err := a.client.Send(testContext(t), queues[1], &client.Outgoing{Body: []byte("x")}); err == nil {
		t.Error("a broker takes messages of a topic that was deleted there")
	}
	a.must(1, setTopic("T", 1, 6))
	for i, want := range []int64{1, 0, 1} {
		first, end, err := a.client.Bounds(testContext(t), queues[i])
		if err != nil || end-first != want {
			t.Errorf("broker %d has messages %d to %d, want %d of them; %v", i, first, end, want, err)
		}
	}
}

func setGroup(fields string) *remoting.Command {
	r := remoting.NewRequest(remoting.UpdateAndCreateSubscriptionGroup)
	r.Body = []byte(`{"groupName":"g"` + fields + `}`)
	return r
}

// A group can be disabled on one broker, and its offsets deleted there.
func TestPerBrokerGroupAdmin(t *testing.T) {
	a := newAdmin(t, openTogether(t, threeNodes(t)))
	for i := range a.brokers {
		a.must(i, setTopic("T", 1, 6))
		a.must(i, remoting.NewRequest(remoting.UpdateConsumerOffset).Field("consumerGroup", "g").Field("topic", "T").
			Field("queueId", "0").Field("commitOffset", "0"))
	}
	synced := func() {
		for _, b := range a.nodes {
			must.OK(t, b.meta.Barrier(testContext(t)))
		}
	}
	pulls := func(want string) {
		t.Helper()
		synced()
		var codes []string
		for i := range a.brokers {
			codes = append(codes, a.send(i, remoting.NewRequest(remoting.PullMessage).Field("consumerGroup", "g").
				Field("topic", "T").IntField("queueId", 0).
				IntField("queueOffset", 0).IntField("maxMsgNums", 1).IntField("sysFlag", 4).IntField("commitOffset", 0).
				IntField("suspendTimeoutMillis", 0).
				Field("subscription", "*").IntField("subVersion", 0)).String())
		}
		if got := strings.Join(codes, " "); got != want {
			t.Errorf("pulls returned %s, want %s", got, want)
		}
	}
	a.must(1, setGroup(`,"consumeEnable":false`))
	pulls("PULL_NOT_FOUND NO_PERMISSION PULL_NOT_FOUND")
	a.must(0, setGroup(`,"consumeEnable":false`))
	a.must(2, setGroup(`,"consumeEnable":false`))
	pulls("NO_PERMISSION NO_PERMISSION NO_PERMISSION")
	if g, _ := a.nodes[0].meta.Image().Group("g"); g == nil || g.Configs["consume.enable"] != "false" ||
		len(g.Configs) != 6 {
		t.Errorf("after the same update on all brokers the group is %+v", g)
	}
	remove := remoting.NewRequest(remoting.DeleteSubscriptionGroup).Field("groupName", "g").Field("cleanOffset", "true")
	a.must(2, remove)
	pulls("NO_PERMISSION NO_PERMISSION PULL_NOT_FOUND")
	progressOf := func(group, want string) {
		t.Helper()
		var codes []string
		for i := range a.brokers {
			codes = append(codes, a.send(i, remoting.NewRequest(remoting.QueryConsumerOffset).
				Field("consumerGroup", group).Field("topic", "T").Field("queueId", "0").
				Field("setZeroIfNotFound", "false")).String())
		}
		if got := strings.Join(codes, " "); got != want {
			t.Errorf("offset requests returned %s, want %s", got, want)
		}
	}
	progress := func(want string) { t.Helper(); progressOf("g", want) }
	progress("SUCCESS SUCCESS QUERY_NOT_FOUND")
	a.must(1, remoting.NewRequest(remoting.CloneGroupOffset).Field("srcGroup", "g").Field("destGroup", "clone").
		Field("topic", "T"))
	progressOf("clone", "QUERY_NOT_FOUND SUCCESS QUERY_NOT_FOUND")
	a.must(0, remove)
	progress("QUERY_NOT_FOUND SUCCESS QUERY_NOT_FOUND")
	for i := range a.brokers {
		a.must(i, deleteTopic("T"))
	}
	a.must(1, remove)
	await(t, "no broker knows the group", func() bool {
		// the last offsets disappear once this replica applies the deletion
		return a.send(0, remoting.NewRequest(remoting.GetSubscriptionGroupConfig).Field("group", "g")) ==
			remoting.SubscriptionGroupNotExist
	})
}
