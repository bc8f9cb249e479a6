package rocketcompat

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
)

// Both listeners serve all requests, and an unknown request does not close the connection.
func TestBothListenersServeAllRequests(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 3)
	want := fmt.Sprintf(
		`{"brokerDatas":[{"brokerAddrs":{"0":"%s"},"brokerName":"broker-a","cluster":"duolog","enableActingMaster":false}],`+
			`"filterServerTable":{},"queueDatas":[{"brokerName":"broker-a","perm":6,"readQueueNums":3,"topicSysFlag":0,"writeQueueNums":3}]}`, n.broker())
	for _, address := range []string{n.broker(), n.nameServer()} {
		for _, encoding := range encodings {
			c := dial(t, address, encoding)
			response := c.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "T"))
			wantCode(t, response, remoting.Success)
			if string(response.Body) != want {
				t.Errorf("route is %s, want %s", response.Body, want)
			}
			wantCode(t, c.call(sendV2("T", 0, "x", "")), remoting.Success)
			for code, want := range map[remoting.RequestCode]remoting.ResponseCode{
				9999:                             remoting.RequestCodeNotSupported,
				remoting.QueryBrokerOffset:       remoting.RequestCodeNotSupported,
				remoting.QueryMessage:            remoting.InvalidParameter,
				remoting.LockBatchMQ:             remoting.InvalidParameter,
				remoting.GetKVConfig:             remoting.InvalidParameter,
				remoting.RegisterBroker:          remoting.NoPermission,
				remoting.ConsumerSendMessageBack: remoting.InvalidParameter,
			} {
				if response := c.call(remoting.NewRequest(code)); remoting.ResponseCode(response.Code) != want ||
					response.Remark == "" {
					t.Errorf("%v: %v %q, want %v", code, remoting.ResponseCode(response.Code), response.Remark, want)
				}
			}
			response = c.call(remoting.NewRequest(remoting.GetAllTopicListFromNameServer))
			if string(response.Body) != `{"brokerAddr":null,"topicList":["T"]}` {
				t.Errorf("topics are %s", response.Body)
			}
			response = c.call(remoting.NewRequest(remoting.GetBrokerClusterInfo))
			if !strings.Contains(string(response.Body), `"duolog":["broker-a"]`) {
				t.Errorf("cluster is %s", response.Body)
			}
		}
	}
}

func TestToolsManageTopics(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	create := func(queues int, changes ...remoting.Field) *remoting.Command {
		r := remoting.NewRequest(remoting.UpdateAndCreateTopic).Field("topic", "made").Field("defaultTopic", "TBW102").
			IntField("readQueueNums", int64(queues)).IntField("writeQueueNums", int64(queues)).Field("perm", "6").
			Field("topicFilterType", "SINGLE_TAG").Field("topicSysFlag", "0").Field("order", "false")
		r.Fields = append(r.Fields, changes...)
		return c.call(r)
	}
	wantCode(t, create(2, with("attributes", "+message.type=NORMAL")), remoting.Success)
	wantCode(t, create(2), remoting.Success)
	wantCode(t, create(5, with("attributes", "+message.type=FIFO")), remoting.Success)
	wantCode(t, create(0), remoting.InvalidParameter)
	wantCode(t, create(5, with("perm", "8")), remoting.InvalidParameter)
	wantCode(t, create(5, with("attributes", "+no.such.thing=1")), remoting.InvalidParameter)
	wantCode(t, create(5, with("topic", "SCHEDULE_TOPIC_XXXX")), remoting.InvalidParameter)
	response := c.call(remoting.NewRequest(remoting.GetTopicConfig).Field("topic", "made"))
	if want :=
		`{"attributes":{"message.type":"FIFO"},"order":false,"perm":6,"readQueueNums":5,"topicFilterType":"SINGLE_TAG","topicName":"made","topicSysFlag":0,"writeQueueNums":5}`; string(response.Body) != want {
		t.Errorf("config is %s, want %s", response.Body, want)
	}
	var table remoting.TopicConfigTable
	if err := json.Unmarshal(c.call(remoting.NewRequest(remoting.GetAllTopicConfig)).Body, &table); err != nil ||
		table.Topics["made"].ReadQueues != 5 {
		t.Errorf("configs are %+v, %v", table, err)
	}
	for _, code := range []remoting.RequestCode{remoting.DeleteTopicInBroker, remoting.DeleteTopicInNameServer} {
		wantCode(t, c.call(remoting.NewRequest(code).Field("topic", "made")), remoting.Success)
	}
	wantCode(t, c.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "made")),
		remoting.TopicNotExist)
	wantCode(t, c.call(remoting.NewRequest(remoting.DeleteTopicInBroker).Field("topic", "TBW102")),
		remoting.InvalidParameter)
}

func heartbeatRequest(id, group, expression string) *remoting.Command {
	r := remoting.NewRequest(remoting.HeartBeat)
	r.Body = fmt.Appendf(nil,
		`{"clientID":%q,"consumerDataSet":[{"groupName":%q,"consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING",`+
			`"consumeFromWhere":"CONSUME_FROM_LAST_OFFSET","subscriptionDataSet":[{"topic":"T","subString":%q,"subVersion":7,"codeSet":["1"]}]}],`+
			`"producerDataSet":[{"groupName":"pg"}]}`, id, group, expression)
	return r
}

// Group members are notified immediately when a member joins, unregisters or disconnects.
func TestMembersAreNotifiedImmediately(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	first, second := dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.broker(), remoting.EncodingBinary)
	list := func(c *testClient) string {
		return string(c.call(remoting.NewRequest(remoting.GetConsumerListByGroup).Field("consumerGroup", "g")).Body)
	}
	wantNotice := func(c *testClient, since time.Time) {
		t.Helper()
		notice := c.awaitPush()
		if remoting.RequestCode(notice.Code) != remoting.NotifyConsumerIDsChanged ||
			field(t, notice, "consumerGroup") != "g" || !notice.IsOneWay() {
			t.Errorf("the server sent the request %+v", notice)
		}
		if took := time.Since(since); took > time.Minute { // otherwise the notification came from heartbeat expiry
			t.Errorf("members hear of each other after %v", took)
		}
	}
	wantCode(t, first.call(remoting.NewRequest(remoting.GetConsumerListByGroup).Field("consumerGroup", "g")),
		remoting.SystemError)
	since := time.Now()
	response := first.call(heartbeatRequest("a@1", "g", "*"))
	wantCode(t, response, remoting.Success)
	if response.Version != remoting.Version {
		t.Errorf("the broker's version is %d", response.Version)
	}
	wantNotice(first, since)
	if _, ok := n.Image().Topic("%RETRY%g"); !ok {
		t.Error("the group has no retry topic")
	}
	since = time.Now()
	wantCode(t, second.call(heartbeatRequest("b@1", "g", "*")), remoting.Success)
	wantNotice(first, since)
	wantNotice(second, since)
	if got := list(first); got != `{"consumerIdList":["a@1","b@1"]}` || list(second) != got {
		t.Errorf("members are %s", got)
	}
	since = time.Now()
	wantCode(t, first.call(remoting.NewRequest(remoting.UnregisterClient).Field("clientID", "a@1").
		Field("consumerGroup", "g")), remoting.Success)
	wantNotice(second, since)
	wantCode(t, first.call(heartbeatRequest("a@1", "g", "*")), remoting.Success)
	wantNotice(first, since)
	wantNotice(second, since)
	since = time.Now()
	_ = second.conn.Close()
	wantNotice(first, since)
	if got := list(first); got != `{"consumerIdList":["a@1"]}` {
		t.Errorf("members are %s", got)
	}
	response = first.call(remoting.NewRequest(remoting.GetConsumerConnectionList).Field("consumerGroup", "g"))
	if !strings.Contains(string(response.Body), `"clientId":"a@1","language":"GO","version":479`) {
		t.Errorf("connections are %s", response.Body)
	}
	wantCode(t, first.call(remoting.NewRequest(remoting.GetProducerConnectionList).Field("producerGroup", "pg")),
		remoting.Success)
	wantCode(t, first.call(remoting.NewRequest(remoting.GetConsumerConnectionList).Field("consumerGroup", "x")),
		remoting.ConsumerNotOnline)
}

// A pull without a subscription uses the one from the heartbeat.
func TestSubscriptionFromHeartbeat(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(sendV2("T", 0, "x", "TAGS\x01a\x02")), remoting.Success)
	wantCode(t, c.call(sendV2("T", 0, "y", "TAGS\x01b\x02")), remoting.Success)
	wantCode(t, c.call(heartbeatRequest("a@1", "cg", "b || c")), remoting.Success)
	response := c.call(pullRequest("T", 0, 0, with("sysFlag", "0"), with("subVersion", "7")))
	wantCode(t, response, remoting.Success)
	if list := messages(t, response); len(list) != 1 || string(list[0].Body) != "y" {
		t.Errorf("pulled %+v", list)
	}
	// The heartbeat with the newer version never arrives, so the broker queries the client.
	c.awaitPush()
	for _, test := range []struct {
		version, reported string
		want              string // "" means a rejection
	}{
		{"8", `{"mqTable":{{"brokerName":"broker-a","queueId":0,"topic":"T"}:{"cachedMsgCount":0}},` +
			`"subscriptionSet":[{"expressionType":"TAG","subString":"a","subVersion":8,"topic":"T"}]}`, "x"},
		{"9", `{"subscriptionSet":[{"subString":"b","subVersion":8,"topic":"T"}]}`, ""},
		{"9", `{"subscriptionSet":[]}`, ""},
		{"9", `{`, ""},
	} {
		pulling := c.start(pullRequest("T", 0, 0, with("sysFlag", "0"), with("subVersion", test.version)))
		relayed := c.awaitPush()
		if remoting.RequestCode(relayed.Code) != remoting.GetConsumerRunningInfo ||
			field(t, relayed, "consumerGroup") != "cg" || field(t, relayed, "clientId") != "a@1" {
			t.Fatalf("the client received the request %+v", relayed)
		}
		reported := relayed.Response(remoting.Success, "")
		reported.Body = []byte(test.reported)
		c.reply(reported)
		response = c.await(pulling)
		if test.want == "" {
			wantCode(t, response, remoting.SubscriptionNotLatest)
			continue
		}
		wantCode(t, response, remoting.Success)
		if list := messages(t, response); len(list) != 1 || string(list[0].Body) != test.want {
			t.Errorf("pulled %+v", list)
		}
	}
}

func TestBadHeartbeats(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	for name, body := range map[string]string{
		"rubbish": "{", "no id": "{}", "bad group": `{"clientID":"c","consumerDataSet":[{"groupName":"a b"}]}`,
		"long subscriptions": `{"clientID":"c","consumerDataSet":[{"groupName":"g","subscriptionDataSet":[{"topic":"T","subString":"` +
			strings.Repeat("a", 300_000) + `"}]}]}`,
		"many groups": `{"clientID":"c","producerDataSet":[` + strings.Repeat(`{"groupName":"g"},`, 1000) +
			`{"groupName":"g"}]}`,
	} {
		r := remoting.NewRequest(remoting.HeartBeat)
		r.Body = []byte(body)
		if response := c.call(r); remoting.ResponseCode(response.Code) != remoting.InvalidParameter {
			t.Errorf("%s: %v %q", name, remoting.ResponseCode(response.Code), response.Remark)
		}
	}
}

func offsetRequest(code remoting.RequestCode, queue int32) *remoting.Command {
	return remoting.NewRequest(code).Field("topic", "T").IntField("queueId", int64(queue)).Field("consumerGroup", "g").
		Field("bname", "broker-a")
}

func TestOffsets(t *testing.T) {
	disk := vfs.NewMemory()
	n := openNode(t, disk, nil)
	n.topic("T", 2)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	offset := func(r *remoting.Command) int64 {
		t.Helper()
		response := c.call(r)
		wantCode(t, response, remoting.Success)
		return number(t, response, "offset")
	}
	expect := func(description string, got, want int64) {
		t.Helper()
		if got != want {
			t.Errorf("%s is %d, want %d", description, got, want)
		}
	}
	for range 3 {
		wantCode(t, c.call(sendV2("T", 1, "x", "")), remoting.Success)
	}
	expect("the end", offset(offsetRequest(remoting.GetMaxOffset, 1)), 3)
	expect("the end of an empty queue", offset(offsetRequest(remoting.GetMaxOffset, 0)), 0)
	expect("the end of no queue", offset(offsetRequest(remoting.GetMaxOffset, 9)), 0)
	expect("the start", offset(offsetRequest(remoting.GetMinOffset, 1)), 0)
	expect("the start of time", offset(offsetRequest(remoting.SearchOffsetByTimestamp, 1).Field("timestamp", "0")), 0)
	future := time.Now().Add(time.Hour).UnixMilli()
	expect("the future", offset(offsetRequest(remoting.SearchOffsetByTimestamp, 1).IntField("timestamp", future)), 3)
	expect("the last before the future", offset(offsetRequest(remoting.SearchOffsetByTimestamp, 1).
		IntField("timestamp", future).Field("boundaryType", "upper")), 2)
	expect("the last before all time", offset(offsetRequest(remoting.SearchOffsetByTimestamp, 1).
		Field("timestamp", "0").Field("boundaryType", "UPPER")), 0)

	// A group without a committed offset starts at the beginning of a young queue, unless the request disables that.
	expect("progress of a new group", offset(offsetRequest(remoting.QueryConsumerOffset, 1)), 0)
	wantCode(t, c.call(offsetRequest(remoting.QueryConsumerOffset, 1).Field("setZeroIfNotFound", "false")),
		remoting.QueryNotFound)
	wantCode(t, c.call(offsetRequest(remoting.QueryConsumerOffset, 9)), remoting.QueryNotFound)

	commit := func(value int64) *remoting.Command {
		return offsetRequest(remoting.UpdateConsumerOffset, 1).IntField("commitOffset", value)
	}
	wantCode(t, c.call(commit(2)), remoting.Success)
	expect("progress", offset(offsetRequest(remoting.QueryConsumerOffset, 1)), 2)
	oneWay := commit(3)
	oneWay.Flag = remoting.FlagOneWay
	c.start(oneWay)
	expect("progress that was not waited for", offset(offsetRequest(remoting.QueryConsumerOffset, 1)), 3)
	wantCode(t, c.call(commit(1)), remoting.Success)
	expect("progress that was set back", offset(offsetRequest(remoting.QueryConsumerOffset, 1)), 1)
	wantCode(t, c.call(commit(-1)), remoting.InvalidParameter)

	// An offset committed by a pull never moves backwards.
	riding := func(value string) *remoting.Command {
		return pullRequest("T", 1, 3, with("sysFlag", "5"), with("consumerGroup", "g"), with("commitOffset", value))
	}
	wantCode(t, c.call(riding("2")), remoting.PullNotFound)
	expect("progress that rode on a pull", offset(offsetRequest(remoting.QueryConsumerOffset, 1)), 2)
	wantCode(t, c.call(riding("1")), remoting.PullNotFound)
	expect("progress that did not go back", offset(offsetRequest(remoting.QueryConsumerOffset, 1)), 2)

	n.close()
	n = openNode(t, disk, nil)
	c = dial(t, n.broker(), remoting.EncodingBinary)
	expect("progress after a restart", offset(offsetRequest(remoting.QueryConsumerOffset, 1)), 2)
	expect("the end after a restart", offset(offsetRequest(remoting.GetMaxOffset, 1)), 3)
}

// A malformed frame closes its connection, and the node keeps serving the others.
func TestMalformedFrames(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	good := dial(t, n.broker(), remoting.EncodingJSON)
	for _, rubbish := range []string{
		"\x7f\xff\xff\xff\x00\x00\x00\x20", // two gigabytes
		"\x80\x00\x00\x00\x00\x00\x00\x20",
		"\x00\x00\x00\x20\x00\x00\x00\x1c{\"code\":10,\"extFields\":[1,2]}",
		strings.Repeat("\x00", 64),
	} {
		c := dial(t, n.broker(), remoting.EncodingJSON)
		if _, err := c.conn.Write([]byte(rubbish)); err != nil {
			t.Fatal(err)
		}
		if b, _ := io.ReadAll(c.in); len(b) != 0 {
			t.Errorf("%q returned %q", rubbish, b)
		}
	}
	wantCode(t, good.call(sendV2("T", 0, "x", "")), remoting.Success)
}
