package rocketcompat

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
)

func commitOffset(t testing.TB, c *testClient, group, topic string, queue int, offset int64) {
	t.Helper()
	wantCode(t,
		c.call(remoting.NewRequest(remoting.UpdateConsumerOffset).Field("consumerGroup", group).Field("topic", topic).
			IntField("queueId", int64(queue)).IntField("commitOffset", offset)), remoting.Success)
}

func queryOffsetOf(t testing.TB, c *testClient, group, topic string, queue int) int64 {
	t.Helper()
	response := c.call(remoting.NewRequest(remoting.QueryConsumerOffset).Field("consumerGroup", group).
		Field("topic", topic).
		IntField("queueId", int64(queue)).Field("setZeroIfNotFound", "false"))
	wantCode(t, response, remoting.Success)
	return number(t, response, "offset")
}

var shownRates = regexp.MustCompile(`"(consumeTps|topicPutTps)":[^,}]+`)

// withoutRates zeroes the rates in a response. They become non-zero ten seconds after startup, which a busy machine can
// reach.
func withoutRates(body []byte) string { return shownRates.ReplaceAllString(string(body), `"$1":0.0`) }

// Checks the topic, group and progress statistics that tools query.
func TestStats(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 2)
	n.topic("U", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	var times []int64
	for range 5 {
		wantCode(t, c.call(sendV2("T", 0, "x", "")), remoting.Success)
	}
	for _, m := range messages(t, c.call(pullRequest("T", 0, 0))) {
		times = append(times, m.StoreTime)
	}
	commitOffset(t, c, "g", "T", 0, 3)
	commitOffset(t, c, "g", "U", 0, 0)
	commitOffset(t, c, "h", "T", 0, 2)
	wantCode(t, c.call(heartbeatRequest("a@1", "online", "*")), remoting.Success)
	const mq = `{"brokerName":"broker-a","queueId":%d,"topic":%q}`
	q0, q1, u0 := fmt.Sprintf(mq, 0, "T"), fmt.Sprintf(mq, 1, "T"), fmt.Sprintf(mq, 0, "U")
	query := func(code remoting.RequestCode, fields ...remoting.Field) *remoting.Command {
		r := remoting.NewRequest(code)
		r.Fields = fields
		return r
	}
	offset := func(q string, broker, consumer, last int64) string {
		return fmt.Sprintf(`%s:{"brokerOffset":%d,"consumerOffset":%d,"lastTimestamp":%d,"pullOffset":%d}`, q, broker,
			consumer, last, consumer)
	}
	for _, test := range []struct {
		request *remoting.Command
		code    remoting.ResponseCode
		body    string // expected prefix
	}{
		{query(remoting.GetTopicStatsInfo, with("topic", "T")), remoting.Success,
			fmt.Sprintf(`{"offsetTable":{%s:{"lastUpdateTimestamp":%d,"maxOffset":5,"minOffset":0},`+
				`%s:{"lastUpdateTimestamp":0,"maxOffset":0,"minOffset":0}},"topicPutTps":0.0}`, q0, times[4], q1)},
		{query(remoting.GetTopicStatsInfo, with("topic", "none")), remoting.TopicNotExist, ""},
		{query(remoting.GetConsumeStats, with("consumerGroup", "g")), remoting.Success,
			`{"consumeTps":0.0,"offsetTable":{` +
				offset(q0, 5, 3, times[2]) + "," + offset(q1, 0, 0, 0) + "," + offset(u0, 0, 0, 0) + "}}"},
		{query(remoting.GetConsumeStats, with("consumerGroup", "g"), with("topicList", "U;V")), remoting.Success,
			`{"consumeTps":0.0,"offsetTable":{` + offset(u0, 0, 0, 0) + "}}"},
		{
			query(remoting.GetConsumeStats, with("consumerGroup", "nobody")), remoting.Success,
			`{"consumeTps":0.0,"offsetTable":{}}`,
		},
		{query(remoting.GetConsumeStats, with("consumerGroup", "nobody"), with("topic", "T")), remoting.Success,
			`{"consumeTps":0.0,"offsetTable":{` + offset(q0, 5, 0, 0) + "," + offset(q1, 0, 0, 0) + "}}"},
		{
			query(remoting.GetConsumeStats, with("consumerGroup", "online"), with("topic", "U")), remoting.Success,
			`{"consumeTps":0.0,"offsetTable":{}}`,
		},
		{query(remoting.GetConsumeStats, with("consumerGroup", "online"), with("topicList", "U")), remoting.Success,
			`{"consumeTps":0.0,"offsetTable":{` + offset(u0, 0, 0, 0) + "}}"},
		{
			query(remoting.QueryTopicConsumeByWho, with("topic", "T")), remoting.Success,
			`{"groupList":["g","h","online"]}`,
		},
		{
			query(remoting.QueryTopicsByConsumer, with("group", "g")), remoting.Success,
			`{"brokerAddr":null,"topicList":["T","U"]}`,
		},
		{query(remoting.QuerySubscriptionByConsumer, with("group", "online"), with("topic", "T")), remoting.Success,
			`{"group":"online","subscriptionData":{"classFilterMode":false,"codeSet":[],"expressionType":"TAG","subString":"*",`},
		{
			query(remoting.QuerySubscriptionByConsumer, with("group", "g"), with("topic", "T")), remoting.Success,
			`{"group":"g","topic":"T"}`,
		},
		{query(remoting.QueryConsumeTimeSpan, with("group", "g"), with("topic", "T")), remoting.Success,
			fmt.Sprintf(
				`{"consumeTimeSpanSet":[{"messageQueue":%s,"minTimeStamp":%d,"maxTimeStamp":%d,"consumeTimeStamp":%d,"delayTime":`, q0, times[0], times[4], times[2])},
		{query(remoting.QueryCorrectionOffset, with("topic", "T")), remoting.Success, `{"correctionOffsets":{"0":2}}`},
		{
			query(remoting.QueryCorrectionOffset, with("topic", "T"), with("filterGroups", "h")), remoting.Success,
			`{"correctionOffsets":{"0":3}}`,
		},
		{
			query(remoting.QueryCorrectionOffset, with("topic", "T"), with("compareGroup", "g")), remoting.Success,
			`{"correctionOffsets":{"0":9223372036854775807}}`,
		},
		{
			query(remoting.CloneGroupOffset, with("srcGroup", "g"), with("destGroup", "clone"), with("topic", "T")),
			remoting.Success, ``,
		},
		{query(remoting.GetAllConsumerOffset), remoting.Success,
			`{"dataVersion":{"counter":0,"stateVersion":0,"timestamp":0},` +
				`"offsetTable":{"T@clone":{"0":3},"T@g":{"0":3},"T@h":{"0":2},"U@g":{"0":0}}}`},
		{
			query(remoting.GetAllProducerInfo), remoting.Success,
			`{"data":{"pg":[{"clientId":"a@1","language":"GO","lastUpdateTimestamp":`,
		},
	} {
		response := c.call(test.request)
		code := remoting.RequestCode(test.request.Code)
		if got := remoting.ResponseCode(response.Code); got != test.code {
			t.Errorf("%v: %v %s, want %v", code, got, response.Remark, test.code)
		} else if !strings.HasPrefix(withoutRates(response.Body), test.body) {
			t.Errorf("%v: %s, want %s", code, response.Body, test.body)
		}
	}
	if got := queryOffsetOf(t, c, "clone", "T", 0); got != 3 {
		t.Errorf("the clone is at %d", got)
	}
	earliest := func(queue string) int64 {
		response := c.call(query(remoting.GetEarliestMessageStoreTime, with("topic", "T"), with("queueId", queue)))
		wantCode(t, response, remoting.Success)
		return number(t, response, "timestamp")
	}
	if got := earliest("0"); got != times[0] {
		t.Errorf("the first message is of %d, want %d", got, times[0])
	}
	if got := earliest("1"); got != -1 {
		t.Errorf("the first message of an empty queue is of %d", got)
	}
}

// Current Java clients hang if they are sent reset requests while consuming. They learn of a reset from their pulls,
// including held ones.
func TestResetWhileAPullWaits(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	member, other := dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.broker(), remoting.EncodingBinary)
	for range 3 {
		wantCode(t, other.call(sendV2("T", 0, "x", "")), remoting.Success)
	}
	heartbeat := heartbeatRequest("a@1", "cg", "*")
	heartbeat.Language, heartbeat.Version = remoting.LanguageJava, 513 // V5_5_0
	wantCode(t, member.call(heartbeat), remoting.Success)
	member.awaitPush() // notification of its own join
	pulling := member.start(pullRequest("T", 0, 3, with("sysFlag", "6"), with("suspendTimeoutMillis", "60000")))
	wantCode(t,
		other.call(remoting.NewRequest(remoting.InvokeBrokerToResetOffset).Field("topic", "T").Field("group", "cg").
			Field("timestamp", "0").Field("isForce", "true")), remoting.Success)
	response := member.await(pulling)
	wantCode(t, response, remoting.PullOffsetMoved)
	if response.Remark != "OFFSET_RESET" ||
		number(t, response, "nextBeginOffset") != 0 {
		t.Errorf("the pull returned %+v", response)
	}
	wantCode(t, other.call(heartbeatRequest("b@2", "cg", "*")), remoting.Success)
	if notice := member.awaitPush(); remoting.RequestCode(notice.Code) != remoting.NotifyConsumerIDsChanged {
		t.Errorf("the member received %v", remoting.RequestCode(notice.Code))
	}
}

// After a reset, a group continues from the new offset, whatever its members commit before they learn of it.
func TestResetOffset(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 2)
	c, tool := dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.broker(), remoting.EncodingBinary)
	for range 10 {
		wantCode(t, c.call(sendV2("T", 0, "x", "")), remoting.Success)
	}
	reset := func(fields ...remoting.Field) *remoting.Command {
		r := remoting.NewRequest(remoting.InvokeBrokerToResetOffset).Field("topic", "T").Field("group", "cg").
			Field("timestamp", "0").Field("isForce", "true")
		r.Fields = append(r.Fields, fields...)
		return tool.call(r)
	}
	wantCode(t, reset(), remoting.SubscriptionGroupNotExist)
	wantCode(t, reset(with("topic", "none")), remoting.TopicNotExist)
	wantCode(t, c.call(heartbeatRequest("a@1", "cg", "*")), remoting.Success)
	c.awaitPush() // notification of its own join
	commitOffset(t, c, "cg", "T", 0, 8)
	response := reset()
	wantCode(t, response, remoting.Success)
	want :=
		`{"offsetTable":{{"brokerName":"broker-a","queueId":0,"topic":"T"}:0,{"brokerName":"broker-a","queueId":1,"topic":"T"}:0}}`
	if string(response.Body) != want {
		t.Errorf("offsets are %s", response.Body)
	}
	notice := c.awaitPush()
	if remoting.RequestCode(notice.Code) != remoting.ResetConsumerClientOffset || field(t, notice, "group") != "cg" ||
		string(notice.Body) != want {
		t.Errorf("the member received %+v", notice)
	}
	commitOffset(t, c, "cg", "T", 0, 9)
	wantCode(t, c.call(pullRequest("T", 0, 9, with("sysFlag", "5"), with("commitOffset", "9"))),
		remoting.PullOffsetMoved)
	if got := queryOffsetOf(t, tool, "cg", "T", 0); got != 0 {
		t.Errorf("progress is %d after it was reset to 0", got)
	}
	response = c.call(pullRequest("T", 0, 9))
	wantCode(t, response, remoting.PullOffsetMoved)
	if response.Remark != "OFFSET_RESET" || number(t, response, "nextBeginOffset") != 0 {
		t.Errorf("the pull returned %+v", response)
	}
	commitOffset(t, c, "cg", "T", 0, 0)
	wantCode(t, c.call(pullRequest("T", 0, 0)), remoting.Success)
	commitOffset(t, c, "cg", "T", 0, 5)
	if got := queryOffsetOf(t, tool, "cg", "T", 0); got != 5 {
		t.Errorf("progress is %d, the member went on from the reset to 5", got)
	}
	for _, test := range []struct {
		timestamp, queue, offset string
		code                     remoting.ResponseCode
		want                     int64
	}{
		{"-1", "-1", "-1", remoting.Success, 10},
		{"9999999999999", "-1", "-1", remoting.Success, 10},
		{"-1", "0", "3", remoting.Success, 3},
		{"-1", "0", "11", remoting.Success, 10},
		{"-1", "0", "12", remoting.SystemError, 10},
		{"-1", "7", "1", remoting.SystemError, 10},
	} {
		wantCode(t, reset(with("timestamp", test.timestamp), with("queueId", test.queue), with("offset", test.offset)),
			test.code)
		if got := queryOffsetOf(t, tool, "cg", "T", 0); got != test.want {
			t.Errorf("reset to %+v: progress is %d", test, got)
		}
	}
}

// The broker relays requests for client state to the client, and returns its response unchanged.
func TestRequestsAreRelayedToClients(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c, tool := dial(t, n.broker(), remoting.EncodingBinary), dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(heartbeatRequest("a@1", "cg", "*")), remoting.Success)
	c.awaitPush()
	info := remoting.NewRequest(remoting.GetConsumerRunningInfo).Field("consumerGroup", "cg").Field("clientId", "a@1").
		Field("jstackEnable", "true")
	status := remoting.NewRequest(remoting.InvokeBrokerToGetConsumerStatus).Field("topic", "T").Field("group", "cg")
	for _, test := range []struct {
		request         *remoting.Command
		relayed         remoting.RequestCode
		response, relay string
	}{
		{info, remoting.GetConsumerRunningInfo, `{mqTable:{{"a":1}:2}, "x" : 1}`, `{mqTable:{{"a":1}:2}, "x" : 1}`},
		{status, remoting.GetConsumerStatusFromClient,
			`{"messageQueueTable":{{"brokerName":"broker-a","queueId":0,"topic":"T"}:7}}`,
			`{"consumerTable":{"a@1":{{"brokerName":"broker-a","queueId":0,"topic":"T"}:7}},"messageQueueTable":{}}`},
	} {
		pending := tool.start(test.request)
		relayed := c.awaitPush()
		if remoting.RequestCode(relayed.Code) != test.relayed || relayed.IsOneWay() {
			t.Errorf("the client received the request %+v", relayed)
		}
		response := relayed.Response(remoting.Success, "")
		response.Body = []byte(test.response)
		c.reply(response)
		got := tool.await(pending)
		wantCode(t, got, remoting.Success)
		if string(got.Body) != test.relay {
			t.Errorf("the response is %s, want %s", got.Body, test.relay)
		}
	}
	sent := tool.call(sendV2("T", 0, "consume me", ""))
	directly := remoting.NewRequest(remoting.ConsumeMessageDirectly).Field("consumerGroup", "cg").
		Field("clientId", "a@1").
		Field("msgId", field(t, sent, "msgId")) // tools omit the message's broker
	pending := tool.start(directly)
	relayed := c.awaitPush()
	if m, _, err := remoting.DecodeMessage(relayed.Body); err != nil || string(m.Body) != "consume me" ||
		field(t, relayed, "brokerName") != "broker-a" {
		t.Errorf("the client received the request %+v", relayed)
	}
	verdict := relayed.Response(remoting.Success, "")
	verdict.Body = []byte(`{"consumeResult":"CR_SUCCESS"}`)
	c.reply(verdict)
	if response := tool.await(pending); string(response.Body) != string(verdict.Body) {
		t.Errorf("the response is %+v", response)
	}
	wantCode(t, tool.call(remoting.NewRequest(remoting.ConsumeMessageDirectly).Field("consumerGroup", "cg").
		Field("clientId", "a@1").
		Field("msgId", "no id")), remoting.InvalidParameter)
	pending = tool.start(info)
	c.reply(c.awaitPush().Response(remoting.SystemError, "no time"))
	got := tool.await(pending)
	wantCode(t, got, remoting.SystemError)
	if !strings.Contains(got.Remark, "no time") {
		t.Errorf("remark is %q", got.Remark)
	}
	wantCode(t, tool.call(remoting.NewRequest(remoting.GetConsumerRunningInfo).Field("consumerGroup", "cg").
		Field("clientId", "b@1")), remoting.SystemError)
	wantCode(t, tool.call(remoting.NewRequest(remoting.InvokeBrokerToGetConsumerStatus).Field("topic", "T").
		Field("group", "nobody")), remoting.SystemError)
	pending = tool.start(info)
	c.awaitPush()
	_ = c.conn.Close()
	wantCode(t, tool.await(pending), remoting.SystemError)
}
