package httpapi

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
)

func post(topic string, messages ...string) string {
	return "POST /topics/" + topic + `/messages {"messages":[` + strings.Join(messages, ",") + "]}"
}

func (c caller) storedBatches() (n int) {
	c.url = c.node.ConsoleURL()
	counters := regexp.MustCompile(`(?m)^duolog_core_batches_total\S* (\d+)$`)
	for _, match := range counters.FindAllStringSubmatch(c.want(200, "GET metrics").body, -1) {
		count, _ := strconv.Atoi(match[1])
		n += count
	}
	return n
}

func TestRequestIsAppendedAsBatches(t *testing.T) {
	c := start(t, plainListeners)
	for _, test := range []struct {
		topic, settings   string // no settings: auto-created
		messages, batches int
		message           string
	}{
		{"one", `"partitions":1`, 1000, 1, `{"body":"%04d"}`},
		{"keyed", `"partitions":3`, 1000, 3, `{"body":"%04d","key":"k%[1]d"}`},
		{"created", "", 1000, 1, `{"body":"%04d"}`},
		{"small", `"partitions":1,"configs":{"max.message.bytes":"400"}`, 1000, 10, `{"body":"%04d"}`},
		{"records", `"partitions":1`, 1000, 1, `{"record":{"value":"%04d"}}`},
		{"priority", `"partitions":1`, 5, 5, `{"body":"%04d","headers":{"_SYS_MSG_PRIORITY_":"0"}}`},
	} {
		if test.settings != "" {
			c.want(200, `POST /topics {"name":"`+test.topic+`",`+test.settings+"}")
		}
		messages := make([]string, test.messages)
		for i := range messages {
			messages[i] = fmt.Sprintf(test.message, i)
		}
		before := c.storedBatches()
		var sent []admin.Sent
		must.OK(t, json.Unmarshal([]byte(c.want(200, post(test.topic, messages...)).body), &sent))
		if n := c.storedBatches() - before; n != test.batches || len(sent) != test.messages {
			t.Fatalf("%s: %d results in %d batches, want %d in %d", test.topic, len(sent), n,
				test.messages, test.batches)
		}
		bodies, next := map[[2]int64]string{}, map[int32]int64{}
		for _, m := range get[messagePage](c, "/topics/"+test.topic+"/messages?limit=1000").Messages {
			bodies[[2]int64{int64(m.Partition), m.Offset}] = *m.Body
		}
		for i, at := range sent {
			body := bodies[[2]int64{int64(at.Partition), at.Offset}]
			if at.Offset != next[at.Partition] || body != fmt.Sprintf("%04d", i) {
				t.Fatalf("%s: message %d is reported at %+v, which has %q", test.topic, i, at, body)
			}
			next[at.Partition]++
		}
	}
}

func TestPartialFailureReportsStoredMessages(t *testing.T) {
	c := start(t, plainListeners)
	c.want(200, `POST /topics {"name":"t","partitions":2,"configs":{"max.message.bytes":"400"}}`)
	const ok, badDelay = `{"partition":0}`, `{"partition":0,"headers":{"TIMER_DELAY_MS":"soon"}}`
	large := `{"body":"` + strings.Repeat("x", 401) + `"}`
	c.want(400, post("t", ok, ok, large, ok), "(2 messages already stored)", "!indexes")
	c.want(404, post("t", ok, `{"partition":2}`, ok), "(1 message already stored)", "!indexes")
	c.want(400, post("t", ok, badDelay, ok), "(2 messages already stored); their indexes are [0 2]")
	c.want(200, post("t", ok, `{"partition":0,"delayMs":9000000}`, ok), `"offset":5`, `"offset":6`)
	c.want(403, post("SCHEDULE_TOPIC_XXXX", ok), "system topic")
	c.want(400, post("a.b", ok))
	for record, want := range map[string]string{
		`{"record":{},"key":"k"}`:                       "only with partition",
		`{"record":{"key":"?","keyEncoding":"base64"}}`: "base64",
		`{"record":{"valueEncoding":"hex"}}`:            "unknown encoding",
		`{"record":{"headers":[{"value":"v"}]}}`:        "requires a key",
		`{"record":{"timestamp":-2}}`:                   "timestamp",
	} {
		c.want(400, post("t", record), want)
	}
}

// A record that franz-go wrote has the same view in every read, and franz-go receives it unchanged after the view is
// posted.
func TestRecordViewRoundTrip(t *testing.T) {
	c := start(t, plainListeners)
	c.want(200, `POST /topics {"name":"from","partitions":1}`)
	c.want(200, `POST /topics {"name":"to","partitions":1}`)
	type headers = []kgo.RecordHeader
	tests := []struct {
		record kgo.Record
		view   string
	}{
		{kgo.Record{Key: []byte("k"), Value: []byte("v")}, `"key":"k","value":"v"`},
		{kgo.Record{}, `"key":null,"value":null`},
		{kgo.Record{Key: []byte{}, Value: []byte{}}, `"key":"","value":""`},
		{
			kgo.Record{Key: []byte{0xff, 1}, Value: []byte{0xff, 0}},
			`"key":"/wE=","keyEncoding":"base64","value":"/wA=","valueEncoding":"base64"`,
		},
		{
			kgo.Record{Headers: headers{{Key: "h", Value: []byte("1")}, {Key: "\xff", Value: []byte{}}, {Key: "h"}}},
			`"key":null,"value":null,"headers":[{"key":"h","value":"1"},` +
				`{"key":"/w==","keyEncoding":"base64","value":""},{"key":"h","value":null}]`,
		},
		{
			kgo.Record{Value: []byte("v"), Headers: headers{
				{Key: "KEYS", Value: []byte("a")}, {Key: "CLUSTER", Value: []byte("c")},
			}},
			`"key":null,"value":"v","headers":[{"key":"KEYS","value":"a"},{"key":"CLUSTER","value":"c"}]`,
		},
	}
	rocket, err := client.Dial(t.Context(), c.address(config.RocketMQ))
	must.OK(t, err)
	defer func() { _ = rocket.Close() }() // read-only
	k := c.kafka(kgo.ConsumeTopics("to"))
	for i, test := range tests {
		r := &test.record
		r.Topic, r.Timestamp = "from", time.Now().Add(-time.Hour).Truncate(time.Millisecond)
		must.OK(t, k.ProduceSync(t.Context(), r).FirstErr())
		want := fmt.Sprintf(`"record":{%s,"timestamp":%d}`, test.view, r.Timestamp.UnixMilli())
		path := fmt.Sprint("/topics/from/messages/0/", i)
		c.want(200, "GET "+path, want)
		c.want(200, "GET /topics/from/messages?id="+get[admin.Message](c, path).OffsetID, want)
		found, err := admin.FindByOffset(t.Context(), rocket, "from", 0, "", int64(i))
		must.OK(t, err)
		if shown, _ := json.Marshal(admin.Show(found[0])); !strings.Contains(string(shown), want) {
			t.Errorf("the command line shows %s, want %s", shown, want)
		}
		c.want(200, post("to", "{"+want+"}"))
		got := k.PollFetches(t.Context()).Records()[0]
		if !reflect.DeepEqual([][]byte{got.Key, got.Value}, [][]byte{r.Key, r.Value}) ||
			len(got.Headers)+len(r.Headers) > 0 && !reflect.DeepEqual(got.Headers, r.Headers) ||
			!got.Timestamp.Equal(r.Timestamp) {
			t.Errorf("%s was written back as %+v", want, got)
		}
	}
	c.want(200, "GET /topics/from/messages?partition=0&offset=3&limit=1&maxBodyBytes=1", `"value":"/w=="`, `"cutFrom":2`)

	large := strings.Repeat("x", 40<<10) // too large for a property
	r := &kgo.Record{Topic: "from", Key: []byte("large"), Headers: headers{{Key: "h", Value: []byte(large)}}}
	must.OK(t, k.ProduceSync(t.Context(), r).FirstErr())
	c.want(200, "GET /topics/from/messages?limit=1", large)
	c.want(200, "GET /topics/from/messages?key=large", large)

	c.want(200, `POST /topics {"name":"table","partitions":1,"configs":{"cleanup.policy":"compact"}}`)
	c.want(200, post("table", `{"record":{"key":"empty","value":""}}`, `{"key":"deleted"}`))
	c.want(200, "GET /topics/table/messages", `"key":"empty","value":""`, `"key":"deleted","value":null`)
}
