package httpapi

import (
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
)

// withOrders starts a node with three messages in one topic.
func withOrders(t *testing.T) caller {
	c := start(t, plainListeners)
	c.want(200, `POST /topics {"name":"orders"}`)
	c.want(200,
		`POST /topics/orders/messages {"messages":[{"body":"one","key":"a"},{"body":"two","tag":"paid"},{"body":"three","headers":{"n":"3"}}]}`, `"offset":2`)
	return c
}

func TestTopics(t *testing.T) {
	c := withOrders(t)
	c.want(200, `POST /topics {"name":"a.b","partitions":2,"configs":{"retention.ms":"7000000"}}`, `"partition":1`)
	c.want(409, `POST /topics {"name":"a.b"}`)
	c.want(200, "GET /topics?limit=1", `"alias":"a_b"`, `"retentionMs":7000000`, `"total":2`, "!orders")
	c.want(200, "GET /topics?limit=1&sort=records&desc=true", `"records":3`)
	c.want(200, "GET /topics?offset=1", "orders", "!a.b")
	c.want(200, "GET /topics?offset=9", `"items":[]`)
	c.want(200, "GET /topics?search=RDE", `"total":1`)
	c.want(200, `PATCH /topics/a_b {"partitions":3,"set":{"retention.ms":"8000000"}}`, `"partition":2`)
	c.want(200, "GET /topics/a.b/configs", `"value":"8000000"`)
	c.want(204, "POST /topics/orders/purge?partition=0&before=2")
	c.want(200, "GET /topics/orders", `"start":2,"end":3,"bytes"`)
	c.want(204, "POST /topics/orders/purge")
	c.want(200, "GET /topics/orders/messages", `"messages":[]`)
	c.want(204, "DELETE /topics/a.b")
	c.want(404, "GET /topics/a.b")
}

func TestGroups(t *testing.T) {
	c := withOrders(t)
	g := "?group=" + url.QueryEscape("../<b> 组/%")
	p := get[messagePage](c, "/topics/orders/messages"+g+"&limit=1")
	c.want(204, "POST /group/commit"+g+` {"topic":"orders","cursor":"`+p.Next+`"}`)
	c.want(200, "GET /topics/orders/messages"+g, `!"one"`, "two", "three")
	c.want(200, "GET /groups?topic=orders", `"lag":2`, "!<b>")
	c.want(200, "GET /groups?topic=other", `"total":0`)
	c.want(200, "POST /group/reset"+g+` {"to":"latest","dryRun":true}`, `"from":1,"to":3`)
	c.want(200, "POST /group/reset"+g+` {"to":"time","time":"2020-01-01T00:00:00Z","stored":true}`, `"from":1,"to":0`)
	c.want(200, "GET /overview", `"health":"ok"`, `"lag":3`, `"topics":1,"partitions":1`)
	c.want(204, "DELETE /group"+g)
	c.want(404, "GET /group"+g)

	c.want(200, `POST /group/reset?group=g {"to":"offset","offset":2,"topics":{"orders":[]}}`)
	c.want(204, "POST /group/pause?group=g")
	c.want(200, "GET /groups", `"paused":true`)
	c.want(204, "POST /group/resume?group=g")
	c.want(200, "GET /group?group=g", "!paused")
	c.want(204, `PATCH /group/configs?group=g {"set":{"retry.max":"7"}}`)
	c.want(200, "GET /group/configs?group=g", `"name":"retry.max","value":"7"`)
	member := c.kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.ClientID("billing-1"))
	if got := member.PollFetches(t.Context()).Records(); len(got) != 1 || string(got[0].Value) != "three" ||
		got[0].Headers[0].Key != "n" {
		t.Errorf("a Kafka consumer goes on with %v", got)
	}
	c.want(200, "GET /groups", `"type":"classic"`, `"members":1`)
	c.want(200, "GET /clients?search=billing", `"software":"kgo"`)
	c.want(200, "GET /group?group=g", `"type":"classic","subscriptions":[{"topic":"orders","members":["billing-1`)
	c.want(409, `POST /group/reset?group=g {"to":"earliest"}`, "1 member")
	c.want(409, `POST /group/commit?group=g {"topic":"orders","cursor":"0-0"}`)
}

func TestDelayedMessages(t *testing.T) {
	c := withOrders(t)
	c.want(200,
		`POST /topics/orders/messages {"messages":[{"key":"soon","delayMs":1800000},{"key":"late","delayMs":9000000},{"key":"never","delayMs":9000000}]}`)
	c.want(200, "GET /delayed/due?spanMs=14400000&buckets=4&topic=orders", `"counts":[1,0,2,0]`)
	handle := func(key string) string { return get[delayedList](c, "/delayed?key="+key).Delayed[0].Handle }
	c.want(200, `POST /delayed/recall {"handles":["`+handle("never")+`"]}`, `"recalled":1`)
	c.want(200, `POST /delayed/deliver {"handles":["`+handle("late")+`"]}`, `"delivered":1`)
	c.want(200, "GET /trace?key=soon", `"what":"waits"`)
	c.want(200, `POST /delayed/deliver {"topic":"orders"}`, `"delivered":1`)
	c.await(200, "GET /topics/orders/messages", "soon", "late", "!never")
}

func TestDeadLetters(t *testing.T) {
	c := withOrders(t)
	sendBack := func(offset, level string) {
		_, at,
			err := rocketfmt.ParseOffsetMessageID(get[admin.Message](c, "/topics/orders/messages/0/"+offset).OffsetID)
		must.OK(t, err)
		c.rocketMQ(remoting.NewRequest(remoting.ConsumerSendMessageBack).Field("group", "g").IntField("offset", at).
			Field("originTopic", "orders").Field("delayLevel", level))
	}
	sendBack("0", "-1")
	sendBack("1", "18")
	c.want(200, "GET /dlq", `"messages":1,"last":`, `"retries":1`)
	c.want(200, "GET /topics/%25DLQ%25g/messages", `"one"`)
	c.want(200, "GET /topics/%25DLQ%25g", `"end":1`)
	c.want(200, "GET /trace?key=a", `"state":"dead letter"`)
	c.want(200, `POST /dlq/resend?group=g {"places":["broker-0/0@0"],"to":"orders"}`, `"resent":1`)
	c.want(200, "GET /topics/orders/messages/0/3", `"one"`)
	c.want(200, "POST /dlq/resend?group=g {}", `"resent":1`)
	c.want(200, "GET /dlq", `"messages":0`, `"retries":2`)
	sendBack("2", "-1")
	c.want(200, "POST /dlq/purge?group=g", `"purged":1`)
}

func TestTransactions(t *testing.T) {
	c := withOrders(t)
	half := remoting.NewRequest(remoting.SendMessageV2).Field("a", "tellers").Field("b", "orders").Field("c", "TBW102").
		Field("d", "4").Field("e", "0").
		Field("f", "4").IntField("g", time.Now().UnixMilli()).Field("h", "0").
		Field("i", "TRAN_MSG\x01true\x02PGROUP\x01tellers\x02UNIQ_KEY\x01H\x02")
	half.Body = []byte("half")
	c.rocketMQ(half)
	k := c.kafka(kgo.TransactionalID("payments"), kgo.TransactionTimeout(10*time.Minute))
	must.OK(t, k.BeginTransaction())
	must.OK(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("aborted")}).FirstErr())
	c.want(200, "GET /transactions", "tellers", "payments", `"operations":["write","describe"]`)
	c.want(200, "GET /overview", `"halfMessages":1`)
	c.want(204, `POST /transactions/resolve {"decision":"commit","position":"`+
		get[transactions](c, "/transactions").HalfMessages[0].Position+`"}`)
	c.want(200, "GET /topics/orders/messages", "three", "!half", `"next":"0-3"`) // blocked by the open transaction
	c.want(204, `POST /transactions/abort {"transactionalId":"payments"}`)
	c.await(200, "GET /topics/orders/messages?after=0-3", "half", "!aborted")
	c.await(200, "GET /transactions", `{"halfMessages":[],"kafka":[]}`)
}

// The whole API works on a node that has a listener for only one protocol.
func TestOneProtocolIsEnough(t *testing.T) {
	for _, listener := range []string{"PLAINTEXT", "ROCKETMQ"} {
		c := start(t, "listeners=HTTP://127.0.0.1:0,"+listener+"://127.0.0.1:0")
		c.want(200, `POST /topics/made/messages {"messages":[{"body":"x"}]}`)
		c.want(200, "GET /topics/made", `"end":1`)
		c.want(200, "GET /topics/made/messages", `"body":"x"`)
	}
}

func TestInvalidRequestsChangeNothing(t *testing.T) {
	c := withOrders(t)
	const read, write = "GET /topics/orders/messages", "POST /topics/orders/messages "
	for _, test := range []struct {
		status        int
		request, says string
	}{
		{404, "GET /nothing", "openapi.yaml"},
		{405, "PUT /topics", "GET, POST"},
		{400, "GET /topics?limit=1001", "from 0 to 1000"},
		{400, "GET /topics?offset=-1", "from 0"},
		{400, "GET /topics?sort=colour", "bytes, name"},
		{400, "GET /topics?sort=name&sort=rate", "2 times"},
		{400, "GET /topics?search=%zz", "query"},
		{400, "GET /group", "group requires a value"},
		{400, "GET /group?group=" + strings.Repeat("%ff", 3), "UTF-8"},
		{400, `POST /topics {"name":"a b"}`, ""},
		{400, `POST /topics {"name":"` + strings.Repeat("x", 40_000) + `"}`, ""},
		{400, `POST /topics {"name":"a","partitions":"2"}`, "partitions"},
		{400, `POST /topics {"name":"a"} {}`, "after the JSON object"},
		{400, "POST /topics {}", "name requires a value"},
		{400, "POST /dlq/resend?group=g null", "not a JSON object"},
		{400, `POST /dlq/resend?group=g {"places":[]}`, "empty"},
		{413, "POST /topics " + strings.Repeat(" ", maxBodyBytes+1), "262144"},
		{400, "POST /topics/orders/purge?partiton=1", "partiton"},
		{400, "POST /topics/orders/purge?partition=", "requires a value"},
		{400, "POST /topics/orders/purge?before=1", "requires a partition"},
		{400, `POST /topics/orders/purge {"partition":1}`, "no body"},
		{404, "POST /topics/orders/purge?partition=1", "partition 1 does not exist"},
		{404, "POST /topics/none/purge", "does not exist"},
		{400, `POST /group/reset?group=g {"to":"latest","dry_run":true}`, "dry_run"},
		{400, `POST /group/reset?group=g {"to":"offset"}`, "with an offset"},
		{404, `POST /group/reset?group=g {"to":"latest","topics":{"none":[]}}`, "does not exist"},
		{404, `POST /group/commit?group=g {"topic":"orders","cursor":"5-0"}`, "no partition 5"},
		{404, "GET /topics/none/messages", ""},
		{400, read + "?offset=1", "requires partition"},
		{400, read + "?after=x", "invalid cursor"},
		{400, read + "?key=a&from=latest", "only one"},
		{400, read + "?filter=a+%3E", ""},
		{404, read + "/0/9", "0 to 2"},
		{400, write + `{"messages":[` + strings.Repeat("{},", maxProduced) + "{}]}", "1000 messages"},
		{400, write + `{"messages":[{"body":"a"},{"value":"b"}]}`, "value"},
		{400, write + "{\"messages\":[{\"body\":\"\xff\"}]}", "UTF-8"},
		{400, write + `{"messages":[{"key":"a\u0002DELAY\u00013"}]}`, "byte 0x01 or 0x02"},
		{400, write + `{"messages":[{"delayMs":9223372036854775807}]}`, "delayMs"},
		{400, write + `{"messages":[{"body":"` + strings.Repeat("x", 5<<20) + `"}]}`, "0 messages already stored"},
		{400, `POST /delayed/recall {"handles":["x"]}`, "invalid recall handle"},
		{404, `POST /transactions/abort {"transactionalId":"x"}`, ""},
		{404, "GET /settings?node=7", "node 7"},
		{400, `PATCH /settings {"set":{"num.partitions":"many"}}`, "many"},
		{409, "POST /nodes/1/drain", "no other node"},
		{409, "GET /acls", "authorizer.class.name"},
	} {
		c.want(test.status, test.request, test.says)
	}
	c.want(200, "GET /topics", `"records":3`, `"total":1`)
	c.want(200, "GET /groups", `"total":0`)
}

func FuzzDecode(f *testing.F) {
	f.Add("limit=5&time=2026-01-01T00:00:00Z&partition=1", "")
	f.Add("", `{"messages":[{"bodyBase64":"AA==","headers":{"a":"b"}}]}`)
	f.Add("group=g", `{"to":"shift","shift":-1,"topics":{"a":[1]}}`)
	all := routes()
	f.Fuzz(func(t *testing.T, query, body string) {
		for _, route := range all {
			r := &http.Request{
				Method: route.method, URL: &url.URL{RawQuery: query},
				Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(body)),
			}
			if err := (&call{r: r}).decode(reflect.New(route.in).Elem()); err != nil &&
				errorOf(err).Code != "invalid" && errorOf(err).Code != "too_large" {
				t.Errorf("%s: %v", route.path, err)
			}
		}
	})
}
