package httpapi

import (
	"bufio"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
)

func TestExportFormats(t *testing.T) {
	c := start(t, plainListeners)
	c.want(200, `POST /topics {"name":"a.b"}`)
	c.want(200, "GET /topics/a.b/export", "!{")
	at := time.UnixMilli(5)
	must.OK(t, c.kafka().ProduceSync(t.Context(),
		&kgo.Record{Topic: "a.b", Timestamp: at, Key: []byte{0xff},
			Headers: []kgo.RecordHeader{{Key: "h"}, {Key: "h"}}},
		&kgo.Record{Topic: "a.b", Timestamp: at, Key: []byte(" =1+1"), Value: []byte("a\r\"b\"\n")},
	).FirstErr())
	lines := c.want(200, "GET /topics/a_b/export")
	want := `{"topic":"a.b","partition":0,"offset":0,"key":"/w==","keyEncoding":"base64","value":null,` +
		`"headers":[{"key":"h","value":null},{"key":"h","value":null}],"timestamp":5}` + "\n" +
		`{"topic":"a.b","partition":0,"offset":1,"key":" =1+1","value":"a\r\"b\"\n","timestamp":5}` + "\n"
	if lines.body != want || lines.header.Get("Content-Disposition") != "attachment; filename=a.b.jsonl" {
		t.Errorf("got %v\n%s", lines.header, lines.body)
	}
	rows, err := csv.NewReader(strings.NewReader(c.want(200, "GET /topics/a.b/export?format=csv").body)).ReadAll()
	must.OK(t, err)
	if len(rows) != 3 || rows[1][8] != "true" || rows[2][4] != "' =1+1" || rows[2][6] != "a\r\"b\"\n" {
		t.Errorf("got %q", rows)
	}
	for query, status := range map[string]int{
		"format=xml": 400, "offset=1": 400, "filter=a%3D": 400, "partition=7": 404, "key=a&id=b": 400,
	} {
		c.want(status, "GET /topics/a.b/export?"+query)
	}
	c.want(404, "GET /topics/missing/export")
}

func TestSearchAndExportSelections(t *testing.T) {
	c := withOrders(t)
	stored := func(offset int) time.Time {
		return get[admin.Message](c, fmt.Sprint("/topics/orders/messages/0/", offset)).Stored
	}
	// Three batches with different store times: offsets 0 to 2, those in between, and the last.
	var times []string
	for last := 2; len(times) < 2; last++ {
		c.want(200, fmt.Sprintf(`POST /topics/orders/messages {"messages":[{"key":"a","body":"round-%d"}]}`,
			len(times)))
		if at := stored(last + 1); at.After(stored(last)) {
			times = append(times, at.Format(time.RFC3339Nano))
		}
	}
	for _, path := range []string{"/messages?", "/messages?from=earliest&", "/messages?key=a&", "/export?"} {
		request := "GET /topics/orders" + path
		c.want(200, request+"since="+times[0]+"&until="+times[1], "round-0", `!"one"`)
		c.want(200, request+"since="+times[1], "round-1", "!round-0")
		c.want(200, request+"until="+times[0], `"one"`, "!round-1")
		c.want(400, request+"since="+times[1]+"&until="+times[0])
	}
	c.want(200, "GET /topics/orders/export?key=a", `"one"`, "round-1", "!two")
	c.want(200, "GET /topics/orders/export?tag=paid", "two", `"bornHost":"127.`, `!"one"`)
	c.want(200, "GET /topics/orders/export?partition=0&offset=2", "three", "!two")
	c.want(200, "GET /topics/orders/export?id="+get[admin.Message](c, "/topics/orders/messages/0/1").OffsetID, "two",
		"!three")
}

// The export is larger than the socket buffers, so it is still running when the test changes the topic.
func TestLargeExport(t *testing.T) {
	const count = 3000
	c := start(t, plainListeners)
	c.want(200, `POST /topics {"name":"large","partitions":2}`)
	records, value := make([]*kgo.Record, count), []byte(strings.Repeat("v", 16<<10))
	for i := range records {
		records[i] = &kgo.Record{Topic: "large", Partition: int32(i % 2), Value: value}
	}
	must.OK(t, c.kafka().ProduceSync(t.Context(), records...).FirstErr())
	begin := func() io.Reader {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.url+"/topics/large/export", nil)
		must.OK(t, err)
		response, err := c.client.Do(r)
		must.OK(t, err)
		t.Cleanup(func() { _ = response.Body.Close() }) // read-only
		return response.Body
	}

	lines, n := bufio.NewScanner(begin()), 0
	c.want(200, `POST /topics/large/messages {"messages":[{"partition":1,"body":"too late"}]}`)
	for ; lines.Scan(); n++ {
		var r exportedRecord
		must.OK(t, json.Unmarshal(lines.Bytes(), &r))
		if int(r.Partition)*count/2+int(r.Offset) != n {
			t.Fatalf("line %d has partition %d, offset %d", n, r.Partition, r.Offset)
		}
	}
	must.OK(t, lines.Err())
	if n != count {
		t.Errorf("exported %d of %d records", n, count)
	}

	interrupted := begin()
	c.want(204, "DELETE /topics/large")
	if _, err := io.Copy(io.Discard, interrupted); err == nil {
		t.Error("an interrupted export looks complete")
	}
}

func TestCopiesOfKafkaRecordHaveNoMappingProperties(t *testing.T) {
	c := start(t, plainListeners)
	c.want(200, `POST /topics {"name":"orders"}`)
	must.OK(t, c.kafka().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: []byte{0xff}}).FirstErr())
	_, at, err := rocketfmt.ParseOffsetMessageID(get[admin.Message](c, "/topics/orders/messages/0/0").OffsetID)
	must.OK(t, err)
	c.rocketMQ(remoting.NewRequest(remoting.ConsumerSendMessageBack).Field("group", "g").IntField("offset", at).
		Field("originTopic", "orders").Field("delayLevel", "-1"))
	c.want(200, "POST /topics/orders/messages/0/0/resend")
	for _, path := range []string{"orders/export?partition=0&offset=1", "dlq.g/export"} {
		c.want(200, "GET /topics/"+path, `"key":"/w==","keyEncoding":"base64","value":null`, "!__kafka", "!KEYS",
			"!MSG_REGION")
	}
}
