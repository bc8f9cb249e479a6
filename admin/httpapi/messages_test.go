package httpapi

import (
	"bytes"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/ticks"
)

func TestFindingMessages(t *testing.T) {
	c := withOrders(t)
	first := get[admin.Message](c, "/topics/orders/messages/0/0")
	for query, want := range map[string]string{
		"": "one two three", "limit=2": "two three", "from=earliest&limit=2": "one two", "from=latest": "",
		"from=latest&waitMs=1": "",
		"partition=0&offset=1": "two three", "time=2020-01-01T00:00:00Z&limit=1": "one",
		"time=2200-01-01T00:00:00Z": "",
		"key=a":                     "one", "key=b": "", "id=" + first.ID: "one", "id=" + first.OffsetID: "one",
		"tag=paid": "two", "filter=n+%3E+2": "three", "contains=hre": "three", "maxBodyBytes=2": "on tw th",
	} {
		var got []string
		for _, m := range get[messagePage](c, "/topics/orders/messages?"+query).Messages {
			got = append(got, *m.Body)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s finds %q, want %q", query, got, want)
		}
	}
	for i := range 10 { // enough topics for the node to narrow the search
		c.want(200, fmt.Sprintf(`POST /topics {"name":"t.%d"}`, i))
	}
	c.want(200, "POST /topics/orders/messages/0/0/resend?to=t.7")
	c.want(200, "GET /trace?key=a", "orders 0@0", "t_7 0@0")
	c.want(200, "GET /trace?key="+first.ID, "orders 0@0")
	c.want(200, "GET /trace?key=nobody", "[]")
}

func TestWaitingForMessages(t *testing.T) {
	c := withOrders(t)
	var reader sync.WaitGroup
	reader.Go(func() { c.want(200, "GET /topics/orders/messages?after=0-3&tag=new&waitMs=25000", "wanted", "!other") })
	awaitLongPoll(t)
	c.want(200, `POST /topics/orders/messages {"messages":[{"body":"other"},{"body":"wanted","tag":"new"}]}`)
	reader.Wait()

	reader.Go(func() { c.want(200, "GET /topics/orders/messages?from=latest&waitMs=25000", "0-5", "!wanted") })
	awaitLongPoll(t)
	must.OK(t, c.node.Close())
	reader.Wait()
}

// awaitLongPoll returns when a pull is waiting for messages.
func awaitLongPoll(t *testing.T) {
	stacks := make([]byte, 4<<20)
	for range ticks.Every(t.Context(), 5*time.Millisecond) {
		if bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("consume.(*puller).wait")) {
			return
		}
	}
}

func TestStoredDataIsNeverRendered(t *testing.T) {
	c := withOrders(t)
	const page = "<script>你好</script>"
	k := c.kafka()
	binary := &kgo.Record{
		Topic: "orders", Key: []byte{0xff, 1}, Value: []byte{0xff, 0},
		Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{2}}},
	}
	must.OK(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: []byte(page), Value: []byte(page)}, binary).
		FirstErr())
	c.want(200, "GET /topics/orders/messages?maxBodyBytes=12", "!<", `你","cutFrom":23`, `"bodyBase64":"/wA="`)
	h := c.want(200, "GET /topics/orders/messages/0/3/body", page).header
	if h.Get("Content-Type") != "application/octet-stream" || h.Get("X-Content-Type-Options") != "nosniff" ||
		!strings.HasPrefix(h.Get("Content-Disposition"), "attachment") {
		t.Errorf("a browser might show a body that has the headers %v", h)
	}
	c.want(200, "POST /topics/orders/messages/0/4/resend", `"offset":5`)
	k = c.kafka(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().At(5)}}))
	if got := k.PollFetches(t.Context()).Records()[0]; !bytes.Equal(got.Key, binary.Key) ||
		!bytes.Equal(got.Value, binary.Value) || !reflect.DeepEqual(got.Headers, binary.Headers) {
		t.Errorf("the copy is %q %q %q", got.Key, got.Value, got.Headers)
	}
}

// Pages contain each match once, in either direction, whether they end at the page limit or the scan limit.
func TestPaging(t *testing.T) {
	c := start(t, plainListeners)
	k := c.kafka()
	for _, test := range []struct {
		topic, query          string
		records, bytes, every int
		exhausts              bool
	}{
		{"all", "limit=7", 100, 10, 1, false},
		{"tagged", "limit=3&tag=needle", 500, 10, 31, false},
		{"many", "filter=TAGS%3D'needle'", maxScannedRecords + 20_000, 1, 9_973, true},
		{"large", "contains=needle", 60, 500 << 10, 7, true},
	} {
		c.want(200, `POST /topics {"name":"`+test.topic+`","partitions":4}`)
		var records []*kgo.Record
		var want []int
		for i := range test.records {
			r := &kgo.Record{
				Topic: test.topic, Partition: int32(i % 4 % 3), Key: []byte(strconv.Itoa(i)),
				Value: make([]byte, test.bytes),
			}
			records = append(records, r)
			if i%test.every == 0 {
				r.Headers, want = []kgo.RecordHeader{{Key: "TAGS", Value: []byte("needle")}}, append(want, i)
			}
		}
		must.OK(t, k.ProduceSync(t.Context(), records...).FirstErr())
		for _, from := range []string{"", "&from=earliest"} {
			var got []int
			exhausted := false
			for at, more := from, true; more; {
				p := get[messagePage](c, "/topics/"+test.topic+"/messages?maxBodyBytes=0&"+test.query+at)
				for _, m := range p.Messages {
					i, _ := strconv.Atoi(m.Keys)
					got = append(got, i)
				}
				at, more, exhausted = "&after="+p.Next, p.More, exhausted || p.Exhausted
				if from == "" {
					at = "&before=" + p.Previous
				}
			}
			slices.Sort(got)
			if !slices.Equal(got, want) || exhausted != test.exhausts {
				t.Errorf("%s%s: found %v, want %v; a scan ended at its bound: %v", test.topic, from, got, want,
					exhausted)
			}
		}
	}
}
