package rocketcompat

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
)

// TestBrokerCodes sends the broker-wide admin requests and checks the response fields that tools read.
func TestBrokerCodes(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	for i := range 5 {
		wantCode(t, c.call(sendV2("T", 0, fmt.Sprint("m", i), "TAGS\x01"+[]string{"a", "b"}[i%2]+"\x02")),
			remoting.Success)
	}
	wantCode(t, c.call(sendV2("T", 0, "later", "TIMER_DELAY_SEC\x013600\x02")), remoting.Success)
	wantCode(t, c.call(remoting.NewRequest(remoting.UpdateConsumerOffset).Field("consumerGroup", "g").
		Field("topic", "T").Field("queueId", "0").
		Field("commitOffset", "2")), remoting.Success)
	query := func(code remoting.RequestCode, fields ...string) string {
		t.Helper()
		r := remoting.NewRequest(code)
		for i := 0; i < len(fields); i += 2 {
			r.Field(fields[i], fields[i+1])
		}
		response := c.call(r)
		wantCode(t, response, remoting.Success)
		return withoutRates(response.Body)
	}
	for _, tt := range []struct {
		response string
		parts    []string
	}{
		{
			query(remoting.GetBrokerConfig), []string{
				"brokerName=broker-a\n", "messageDelayLevel=1s 5s 10s 30s 1m 2m", "20m 30m 1h 2h\n",
				"transactionCheckMax=15\n",
			},
		},
		{query(remoting.GetNameServerConfig), []string{"orderMessageEnable=true\n"}},
		{query(remoting.QueryConsumeQueue, "topic", "T", "queueId", "0", "index", "1", "count", "2"),
			[]string{
				`"maxQueueIndex":5`, `"minQueueIndex":0`, `"tagsCode":98,`, `"tagsCode":97,`, `"subscriptionData":null`,
			}},
		{
			query(remoting.QueryConsumeQueue, "topic", "T", "queueId", "0", "index", "0", "count", "9", "consumerGroup",
				"g"), []string{"no member"},
		},
		{query(remoting.GetBrokerConsumeStats, "isOrder", "false"),
			[]string{
				`"consumeStatsList":[{"g":[{"consumeTps":0.0,"offsetTable":{{"brokerName":"broker-a","queueId":0,"topic":"T"}:{"brokerOffset":5,"consumerOffset":2,`, `"totalDiff":3,`,
			}},
		{query(remoting.GetBrokerConsumeStats, "isOrder", "true"), []string{`"consumeStatsList":[],`}},
		{query(remoting.GetTimerMetrics), []string{`"timingCount":{"T":{"count":1,`}},
		{query(remoting.GetAllDelayOffset), []string{`"offsetTable":{}`}},
		{query(remoting.GetBrokerHAStatus), []string{`"haConnectionInfo":[]`, `"master":true`}},
		{
			query(remoting.GetRouteInfoByTopic, "topic", "%RETRY%g"),
			[]string{`"readQueueNums":0`, `"brokerName":"broker-a"`},
		},
		{query(remoting.GetUnitTopicList), []string{`"topicList":[]`}},
		{
			query(remoting.CleanExpiredConsumeQueue) + query(remoting.CleanUnusedTopic) +
				query(remoting.DeleteExpiredCommitLog), nil,
		},
	} {
		for _, part := range tt.parts {
			if !strings.Contains(tt.response, part) {
				t.Errorf("%q is not in %s", part, tt.response)
			}
		}
	}
	if b := query(remoting.GetTimerCheckPoint); len(b) != 56 {
		t.Errorf("a check point of %d bytes", len(b))
	}
	var info remoting.KVTable
	must.OK(t, json.Unmarshal([]byte(query(remoting.GetBrokerRuntimeInfo)), &info))
	for _, name := range []string{ // keys that mqadmin and the dashboard read
		"brokerVersionDesc", "putTps", "getTransferredTps", "getTransferedTps", "getTotalTps", "msgPutTotalTodayNow",
		"msgPutTotalTodayMorning",
		"msgPutTotalYesterdayMorning", "msgGetTotalTodayNow", "msgGetTotalTodayMorning", "msgGetTotalYesterdayMorning",
		"sendThreadPoolQueueSize", "pullThreadPoolQueueSize", "sendThreadPoolQueueHeadWaitTimeMills",
		"pullThreadPoolQueueHeadWaitTimeMills",
		"pageCacheLockTimeMills", "earliestMessageTimeStamp", "commitLogDiskRatio", "timerReadBehind",
		"timerOffsetBehind", "timerCongestNum",
		"timerEnqueueTps", "timerDequeueTps", "brokerActive",
	} {
		if info.Table[name] == "" {
			t.Errorf("%s is missing", name)
		}
	}
	readAsExporter(t, info.Table)
	for _, tt := range []struct {
		request *remoting.Command
		code    remoting.ResponseCode
		remark  string
	}{
		{
			remoting.NewRequest(remoting.ViewBrokerStatsData).Field("statsName", "TOPIC_PUT_NUMS").
				Field("statsKey", "none"), remoting.SystemError, "the topic does not exist",
		},
		{
			remoting.NewRequest(remoting.ViewBrokerStatsData).Field("statsName", "DLQ_PUT_NUMS").Field("statsKey", "T"),
			remoting.SystemError, "unsupported stats name",
		},
		{remoting.NewRequest(remoting.UpdateNameServerConfig), remoting.InvalidParameter, "contains no settings"},
		{
			remoting.NewRequest(remoting.WhoConsumeTheMessage), remoting.RequestCodeNotSupported,
			"Apache RocketMQ brokers do not serve it",
		},
		{remoting.NewRequest(remoting.PeekMessage), remoting.RequestCodeNotSupported, "pull the messages"},
		{remoting.NewRequest(remoting.ResumeCheckHalfMessage).Field("msgId", "x"), remoting.InvalidParameter, "x"},
	} {
		response := c.call(tt.request)
		wantCode(t, response, tt.code)
		if !strings.Contains(response.Remark, tt.remark) {
			t.Errorf("%q is not in %q", tt.remark, response.Remark)
		}
	}
}

// readAsExporter parses the table as apache/rocketmq-exporter does (class BrokerRuntimeStats). The exporter has no
// defaults, and one unparsable value makes it drop all metrics of the broker.
func readAsExporter(t *testing.T, table map[string]string) {
	t.Helper()
	for _, name := range strings.Fields(
		`msgPutTotalTodayNow sendThreadPoolQueueHeadWaitTimeMills queryThreadPoolQueueHeadWaitTimeMills msgGetTotalTodayNow
		queryThreadPoolQueueSize bootTimestamp msgPutTotalYesterdayMorning msgGetTotalYesterdayMorning pullThreadPoolQueueSize commitLogMinOffset
		pullThreadPoolQueueHeadWaitTimeMills dispatchMaxBuffer brokerVersion pageCacheLockTimeMills commitLogMaxOffset getMessageEntireTimeMax
		msgPutTotalTodayMorning putMessageTimesTotal msgGetTotalTodayMorning sendThreadPoolQueueSize startAcceptSendRequestTimeStamp
		putMessageEntireTimeMax earliestMessageTimeStamp remainTransientStoreBufferNumbs queryThreadPoolQueueCapacity dispatchBehindBytes
		putMessageSizeTotal sendThreadPoolQueueCapacity pullThreadPoolQueueCapacity`) {
		if _, err := strconv.ParseInt(table[name], 10, 64); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, name := range []string{"consumeQueueDiskRatio", "commitLogDiskRatio", "putMessageAverageSize",
		"putLatency99", "putLatency999"} {
		if _, err := strconv.ParseFloat(table[name], 64); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, name := range []string{"putTps", "getMissTps", "getTransferredTps", "getTransferedTps", "getTotalTps",
		"getFoundTps"} {
		words := strings.Split(table[name], " ")
		if len(words) != 3 {
			t.Errorf("%s is %q", name, table[name])
		}
		for _, word := range words {
			if _, err := strconv.ParseFloat(word, 64); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if sum, rest, ok := strings.Cut(table["remainHowManyDataToFlush"], " "); !ok || rest == "" || sum == "" {
		t.Errorf("remainHowManyDataToFlush is %q", table["remainHowManyDataToFlush"])
	}
	var total, free float64
	var totalUnit, freeUnit string
	if _, err := fmt.Sscanf(table["commitLogDirCapacity"], "Total : %g %s Free : %g %s", &total, &totalUnit, &free,
		&freeUnit); err != nil ||
		!strings.HasSuffix(totalUnit, "B,") || !strings.HasSuffix(freeUnit, "B.") {
		t.Errorf("commitLogDirCapacity is %q, %v", table["commitLogDirCapacity"], err)
	}
	classes := strings.Fields(table["putMessageDistributeTime"])
	for _, class := range classes {
		if name, n, ok := strings.Cut(class, "]:"); !ok || name[0] != '[' || strings.Trim(n, "0123456789") != "" {
			t.Errorf("%q is a class of putMessageDistributeTime", class)
		}
	}
	if len(classes) != 13 || classes[1][:9] != "[0~10ms]:" {
		t.Errorf("putMessageDistributeTime is %q", classes)
	}
}
