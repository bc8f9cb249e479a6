package rocketcompat

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/env"
)

// A topic's queues can be hidden and shown again without data loss, and its permissions apply to RocketMQ clients.
func TestTopicShapes(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	set := func(read, write int, fields ...remoting.Field) {
		t.Helper()
		r := remoting.NewRequest(remoting.UpdateAndCreateTopic).Field("topic", "T").Field("defaultTopic", "TBW102").
			IntField("readQueueNums", int64(read)).IntField("writeQueueNums", int64(write)).
			Field("topicFilterType", "SINGLE_TAG").Field("order", "false")
		r.Fields = append(r.Fields, fields...)
		wantCode(t, c.call(r), remoting.Success)
	}
	route := func(read, write, perm int) {
		t.Helper()
		response := c.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "T"))
		wantCode(t, response, remoting.Success)
		want := fmt.Sprintf(
			`"queueDatas":[{"brokerName":"broker-a","perm":%d,"readQueueNums":%d,"topicSysFlag":0,"writeQueueNums":%d}]`, perm, read, write)
		if !strings.Contains(string(response.Body), want) {
			t.Errorf("route is %s, want %s", response.Body, want)
		}
	}
	set(4, 2)
	route(4, 2, 6)
	for range 20 {
		response := c.call(sendV2("T", -1, "x", ""))
		wantCode(t, response, remoting.Success)
		if q := number(t, response, "queueId"); q > 1 {
			t.Errorf("a message went to queue %d", q)
		}
	}
	wantCode(t, c.call(sendV2("T", 3, "x", "")), remoting.Success)
	wantCode(t, c.call(pullRequest("T", 3, 0)), remoting.Success)
	set(2, 2, with("perm", "2"))
	route(2, 2, 2)
	wantCode(t, c.call(sendV2("T", 3, "x", "")), remoting.InvalidParameter)
	response := c.call(pullRequest("T", 0, 0))
	wantCode(t, response, remoting.NoPermission)
	if field(t, response, "forbiddenType") != "3" {
		t.Error("it is not the topic that forbids it")
	}
	set(2, 4, with("perm", "4"), with("order", "true"))
	route(2, 4, 4)
	wantCode(t, c.call(pullRequest("T", 3, 0)), remoting.InvalidParameter)
	response = c.call(remoting.NewRequest(remoting.GetTopicConfig).Field("topic", "T"))
	if want :=
		`{"attributes":{"message.type":"NORMAL"},"order":true,"perm":4,"readQueueNums":2,"topicFilterType":"SINGLE_TAG","topicName":"T","topicSysFlag":0,"writeQueueNums":4}`; string(response.Body) != want {
		t.Errorf("config is %s", response.Body)
	}
	set(6, 6)
	route(6, 6, 6)
	wantCode(t, c.call(pullRequest("T", 3, 0)), remoting.Success)
	topic, _ := n.Image().Topic("T")
	if len(topic.Queues) != 6 || len(topic.Configs) != 0 {
		t.Errorf("topic is %+v", topic)
	}
	list := remoting.NewRequest(remoting.UpdateAndCreateTopicList)
	list.Body = []byte(
		`{"topicConfigList":[{"topicName":"A","readQueueNums":1,"writeQueueNums":1,"perm":6},{"topicName":"B","readQueueNums":2,"writeQueueNums":2,"perm":6}]}`)
	wantCode(t, c.call(list), remoting.Success)
	if a, ok := n.Image().Topic("B"); !ok || len(a.Queues) != 2 {
		t.Error("a topic of the list is not there")
	}
}

// KV configs are persisted, order topic configs appear in routes, and a broker can be closed to producers.
func TestNameServerConfigs(t *testing.T) {
	disk := vfs.NewMemory()
	n := openNode(t, disk, nil)
	n.topic("T", 1)
	c := dial(t, n.nameServer(), remoting.EncodingJSON)
	kv := func(code remoting.RequestCode, key, value string) *remoting.Command {
		r := remoting.NewRequest(code).Field("namespace", "ORDER_TOPIC_CONFIG")
		if key != "" {
			r.Field("key", key)
		}
		if value != "" {
			r.Field("value", value)
		}
		return c.call(r)
	}
	wantCode(t, kv(remoting.GetKVConfig, "T", ""), remoting.QueryNotFound)
	wantCode(t, kv(remoting.GetKVListByNamespace, "", ""), remoting.QueryNotFound)
	wantCode(t, kv(remoting.PutKVConfig, "T", "broker-a:1"), remoting.Success)
	wantCode(t, kv(remoting.PutKVConfig, "U", "broker-a:2"), remoting.Success)
	wantCode(t, kv(remoting.PutKVConfig, strings.Repeat("k", 256), "v"), remoting.InvalidParameter)
	wantCode(t, kv(remoting.PutKVConfig, "T", strings.Repeat("v", 40_000)), remoting.InvalidParameter)
	wantCode(t, kv(remoting.PutKVConfig, "T", ""), remoting.InvalidParameter)
	n.close()
	n = openNode(t, disk, nil)
	c = dial(t, n.nameServer(), remoting.EncodingJSON)
	response := kv(remoting.GetKVConfig, "T", "")
	wantCode(t, response, remoting.Success)
	if field(t, response, "value") != "broker-a:1" {
		t.Errorf("response is %+v", response)
	}
	response = kv(remoting.GetKVListByNamespace, "",
		"")
	if string(response.Body) != `{"table":{"T":"broker-a:1","U":"broker-a:2"}}` {
		t.Errorf("configs are %s", response.Body)
	}
	route := func() string {
		return string(c.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "T")).Body)
	}
	if got := route(); !strings.Contains(got, `"orderTopicConf":"broker-a:1"`) || !strings.Contains(got, `"perm":6`) {
		t.Errorf("route is %s", got)
	}
	wantCode(t, kv(remoting.DeleteKVConfig, "T", ""), remoting.Success)
	response = c.call(remoting.NewRequest(remoting.WipeWritePermOfBroker).Field("brokerName", "broker-a"))
	wantCode(t, response, remoting.Success)
	if number(t, response, "wipeTopicCount") != 1 {
		t.Errorf("response is %+v", response)
	}
	if got := route(); strings.Contains(got, "orderTopicConf") || !strings.Contains(got, `"perm":4`) {
		t.Errorf("route is %s", got)
	}
	wantCode(t, c.call(remoting.NewRequest(remoting.AddWritePermOfBroker).Field("brokerName", "broker-a")),
		remoting.Success)
	wantCode(t, c.call(remoting.NewRequest(remoting.AddWritePermOfBroker).Field("brokerName", "nobody")),
		remoting.SystemError)
	if got := route(); !strings.Contains(got, `"perm":6`) {
		t.Errorf("route is %s", got)
	}
}

// Checks the system topic lists and a broker's member group.
func TestSystemTopics(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.nameServer(), remoting.EncodingJSON)
	list := func(code remoting.RequestCode) (topics []string, address string) {
		response := c.call(remoting.NewRequest(code))
		wantCode(t, response, remoting.Success)
		var body struct {
			Address string   `json:"brokerAddr"`
			Topics  []string `json:"topicList"`
		}
		must.OK(t, json.Unmarshal(response.Body, &body))
		return body.Topics, body.Address
	}
	topics, address := list(remoting.GetSystemTopicListFromNameServer)
	for _, want := range []string{"TBW102", "duolog", "broker-a"} {
		if !slices.Contains(topics, want) {
			t.Errorf("topics are %q", topics)
		}
	}
	if address != n.broker() {
		t.Errorf("address is %q", address)
	}
	if topics, _ := list(remoting.GetSystemTopicListFromBroker); slices.Contains(topics, "T") ||
		!slices.Contains(topics, "TBW102") {
		t.Errorf("topics are %q", topics)
	}
	response := c.call(remoting.NewRequest(remoting.GetBrokerMemberGroup).Field("clusterName", "duolog").
		Field("brokerName", "broker-a"))
	if want := fmt.Sprintf(`{"brokerMemberGroup":{"brokerAddrs":{"0":%q},"brokerName":"broker-a","cluster":"duolog"}}`,
		n.broker()); string(response.Body) != want {
		t.Errorf("members are %s", response.Body)
	}
}

// Tools that search by cluster name get DefaultCluster, whatever they have requested before. Other clients get the
// configured cluster name.
func TestRouteClusterName(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("orders", 1)
	for _, test := range []struct {
		name     string
		language remoting.Language
		version  int32
		lists    bool
		want     string
	}{
		{"Dashboard", remoting.LanguageJava, 479, true, "DefaultCluster"},
		{"mqadmin queryMsgByKey -c DefaultCluster", remoting.LanguageJava, 479, false, "DefaultCluster"},
		{"exporter", remoting.LanguageJava, 409, true, "duolog"},
		{"duolog mqadmin", remoting.LanguageGo, 479, true, "duolog"},
	} {
		c := dial(t, n.nameServer(), remoting.EncodingJSON)
		query := func(r *remoting.Command) string {
			r.Language, r.Version = test.language, test.version
			return string(c.call(r).Body)
		}
		if test.lists {
			query(remoting.NewRequest(remoting.GetBrokerClusterInfo))
		}
		if route := query(remoting.NewRequest(remoting.GetRouteInfoByTopic).
			Field("topic", "orders")); !strings.Contains(route, `"cluster":"`+test.want+`"`) {
			t.Errorf("%s gets %s, want cluster %s", test.name, route, test.want)
		}
	}
}

func TestRouteClusterNameWithoutAlias(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), func(o *env.Options) { o.NoClusterAlias = true })
	n.topic("orders", 1)
	r := remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "orders")
	r.Language, r.Version = remoting.LanguageJava, 479
	route := string(dial(t, n.nameServer(), remoting.EncodingJSON).call(r).Body)
	if !strings.Contains(route, `"cluster":"duolog"`) {
		t.Errorf("the route is %s, want cluster duolog", route)
	}
}

// The names of the cluster and its brokers have routes, accept sends, and serve as templates for new topics. They
// appear in no topic list.
func TestTopicsNamedAfterTheCluster(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	for name, queues := range map[string]int{"duolog": 16, "DefaultCluster": 16, "broker-a": 1} {
		response := c.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", name))
		wantCode(t, response, remoting.Success)
		if want := fmt.Sprintf(`"perm":7,"readQueueNums":%d,`, queues); !strings.Contains(string(response.Body), want) {
			t.Errorf("the route of %s is %s", name, response.Body)
		}
		response = c.call(sendV2(name, int32(queues-1), "to "+name, ""))
		if field(t, response, "queueOffset") == "" {
			t.Errorf("a message to %s has no offset", name)
		}
		_, at, err := rocketfmt.ParseOffsetMessageID(field(t, response, "msgId"))
		must.OK(t, err)
		got := c.call(remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", at))
		wantCode(t, got, remoting.Success)
		if m, _, err := remoting.DecodeMessage(got.Body); err != nil || string(m.Body) != "to "+name || m.Topic == "" ||
			strings.Contains("%|", m.Topic) {
			t.Errorf("messages sent to %s: %+v, %v", name, m, err)
		}
		pulled := c.call(pullRequest(name, int32(queues-1), 0))
		wantCode(t, pulled, remoting.Success)
		wantCode(t, c.call(remoting.NewRequest(remoting.DeleteTopicInBroker).Field("topic", name)),
			remoting.InvalidParameter)
		byTemplate := sendV2("after-"+name, 0, "x", "")
		byTemplate.Fields[2].Value = name
		wantCode(t, c.call(byTemplate), remoting.Success)
		if made, ok := n.Image().Topic("after-" + name); !ok || len(made.Queues) != min(queues, 4) {
			t.Errorf("after the template %s there is %+v", name, made)
		}
	}
	response := c.call(remoting.NewRequest(remoting.GetAllTopicListFromNameServer))
	if want := `{"brokerAddr":null,"topicList":["after-DefaultCluster","after-broker-a","after-duolog"]}`; string(
		response.Body) != want {
		t.Errorf("topics are %s", response.Body)
	}
	for topic := range n.Image().Topics() {
		if name, ok := topic.KafkaName(); ok && !strings.HasPrefix(name, "after-") {
			t.Errorf("Kafka's clients see topic %q", name)
		}
	}
	info := c.call(remoting.NewRequest(remoting.GetBrokerClusterInfo))
	if want := `"clusterAddrTable":{"DefaultCluster":["broker-a"],"duolog":["broker-a"]}`; !strings.Contains(
		string(info.Body), want) {
		t.Errorf("the cluster is %s", info.Body)
	}
	n.topic("duolog", 3) // a user topic takes precedence from here on
	response = c.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "duolog"))
	if !strings.Contains(string(response.Body), `"perm":6,"readQueueNums":3,`) {
		t.Errorf("the route of a topic with the cluster's name is %s", response.Body)
	}
}

// Reserved properties and server flags from a client are dropped, and other properties are kept.
func TestReservedPropertiesAreDropped(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	dropped := []string{"POP_CK", "1ST_POP_TIME", "REAL_TOPIC", "REAL_QID", "TRANSACTION_CHECK_TIMES",
		"TRAN_PREPARED_QUEUE_OFFSET", "INNER_NUM",
		"INNER_MULTI_QUEUE_OFFSET", "DLQ_ORIGIN_TOPIC", "MIN_OFFSET", "CONSUME_START_TIME",
		"__RMQ.TRANSIENT.TOPIC_SYS_FLAG", "TIMER_OUT_MS", "TIMER_ROLL_TIMES"}
	kept := []string{
		"KEYS", "TAGS", "UNIQ_KEY", "__SHARDINGKEY", "CORRELATION_ID", "REPLY_TO_CLIENT", "TTL", "MSG_TYPE",
		"INSTANCE_ID", "BUYER_ID", "mine",
	}
	var properties strings.Builder
	for _, name := range slices.Concat(dropped, kept) {
		properties.WriteString(name + "\x01v\x02")
	}
	wantCode(t, c.call(sendV2("T", 0, "x", properties.String()).Field("f", "192")), remoting.Success)
	m := messages(t, c.call(pullRequest("T", 0, 0)))[0]
	for _, name := range dropped {
		if got := property(m.Properties, name); got != "" {
			t.Errorf("%s=%s is delivered", name, got)
		}
	}
	for _, name := range kept {
		if property(m.Properties, name) != "v" {
			t.Errorf("%s is lost", name)
		}
	}
	if m.SysFlag&(rocketfmt.SysInnerBatch|rocketfmt.SysNeedUnwrap) != 0 {
		t.Errorf("flag is %#x", m.SysFlag)
	}
}
