package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
)

// mixedTopicNode starts a node with a topic that has records from both protocols.
func mixedTopicNode(t *testing.T) (v cliRunner, sent []sentMessage, write func(value string)) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	cliRunner{t, n.addresses["PLAINTEXT"]}.ok("topic", "create", "orders", "--partitions", "2")
	k, err := kgo.NewClient(kgo.SeedBrokers(n.addresses["PLAINTEXT"]), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must.OK(t, err)
	t.Cleanup(k.Close)
	write = func(value string) {
		r := &kgo.Record{
			Topic: "orders", Partition: 1, Key: []byte("order-42"), Value: []byte(value),
			Headers: []kgo.RecordHeader{{Key: "TAGS", Value: []byte("paid")}, {Key: "source", Value: []byte("web")}},
		}
		must.OK(t, k.ProduceSync(context.Background(), r).FirstErr())
	}
	write("from Kafka")
	// Partitions are merged by store time, which has a resolution of one millisecond.
	for written := time.Now().UnixMilli(); time.Now().UnixMilli() == written; {
		runtime.Gosched()
	}
	for i, tag := range []string{"paid", "open"} {
		sent = append(sent, sendRocketMQ(t, n.addresses["ROCKETMQ"], fmt.Sprint("from RocketMQ ", i),
			fmt.Sprintf("TAGS\x01%s\x02KEYS\x01order-42 pay-%d\x02UNIQ_KEY\x017F0000010A2B18B4AAC2%02X\x02", tag,
				i, i)))
	}
	return cliRunner{t, n.addresses["NAMESRV"]}, sent, write
}

// sentMessage holds the two ids of a message.
type sentMessage struct{ MsgID, OffsetMsgID string }

// sendRocketMQ sends a raw request, because the client libraries leak goroutines.
func sendRocketMQ(t *testing.T, address, body, properties string) sentMessage {
	r := remoting.NewRequest(remoting.SendMessageV2).Field("a", "pg").Field("b", "orders").Field("c", "TBW102").
		Field("d", "4").
		Field("e", "0").Field("f", "0").Field("g", "1700000000000").Field("h", "0").Field("i", properties).
		Field("j", "0").
		Field("k", "false").Field("l", "0").Field("m", "false")
	r.Body = []byte(body)
	response := callRocketMQ(t, address, r)
	if response.Code != 0 {
		t.Fatalf("%+v", response)
	}
	id, _ := response.Fields.Get("msgId")
	unique, _, _ := strings.Cut(properties[strings.Index(properties, "UNIQ_KEY\x01")+9:], "\x02")
	return sentMessage{unique, id}
}

func TestGet(t *testing.T) {
	v, sent, _ := mixedTopicNode(t)
	var found []struct {
		Topic, Keys, Tag, Body, UniqueID, OffsetMsgID string
		Queue, Offset                                 int64
		Properties                                    map[string]string
	}
	get := func(args ...string) string {
		t.Helper()
		found = nil
		must.OK(t, json.Unmarshal([]byte(v.ok(append([]string{"get", "-o", "json"}, args...)...)), &found))
		var bodies []string
		for _, m := range found {
			bodies = append(bodies, m.Body)
		}
		return strings.Join(bodies, ", ")
	}
	for _, tt := range []struct {
		want string
		args []string
	}{
		{"from RocketMQ 1, from RocketMQ 0, from Kafka", []string{"orders", "--key", "order-42"}},
		{"from RocketMQ 1", []string{"orders", "--key", "order-42", "--limit", "1"}},
		{"from RocketMQ 0", []string{"orders", "--key", "pay-0", "--begin", "7d"}},
		{"from RocketMQ 0", []string{"orders", "--id", sent[0].MsgID}},
		{"from RocketMQ 1", []string{"--id", sent[1].OffsetMsgID}},
		{"from RocketMQ 1", []string{"orders", "--id", strings.ToLower(sent[1].OffsetMsgID)}},
		{"from Kafka", []string{"orders", "--offset", "0", "--queue", "1"}},
	} {
		if got := get(tt.args...); got != tt.want {
			t.Errorf("get %v: %s, want %s", tt.args, got, tt.want)
		}
	}
	if m := found[0]; m.Topic != "orders" || m.Keys != "order-42" || m.Tag != "paid" || m.Queue != 1 || m.Offset != 0 ||
		m.Properties["source"] != "web" {
		t.Errorf("the Kafka record is %+v", m)
	}
	text := v.ok("get", "orders", "--offset", "0", "--queue", "1")
	for _, want := range []string{"orders 1@0   born ", "   keys order-42   tag paid\n", "\n  source = web\n",
		"\n  10 bytes: from Kafka\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("text has no %q: %s", want, text)
		}
	}
	get("orders", "--time", "1h")
	if len(found) != 3 {
		t.Errorf("since an hour ago there are %+v", found)
	}
	get("orders", "--time", "1h", "--limit", "2")
	if len(found) != 2 {
		t.Errorf("the first two are %+v", found)
	}
	v.fails(1, "no message stored at or after 2100-01-01", "get", "orders", "--time", "2100-01-01T00:00:00Z")
	v.fails(1, `no message with key "nobody"`, "get", "orders", "--key", "nobody")
	v.fails(1, `no message with key "order-42" in that time range`, "get", "orders", "--key", "order-42", "--end", "2h")
	v.fails(1, `no message with the unique id "7F0001"`, "get", "orders", "--id", "7F0001")
	v.fails(1, "not found", "get", "--id", sent[0].OffsetMsgID[:16]+"00FF000000000000")
	v.fails(1, `did you mean "orders"?`, "get", "ordrs", "--key", "order-42")
	v.fails(1, `has no queue 7; it has 2 queues`, "get", "orders", "--offset", "0", "--queue", "7")
	v.fails(1, `has no offset 5; its offsets are 0 to`, "get", "orders", "--offset", "5", "--queue", "1")
	v.fails(2, "one of --key, --id, --offset and --time", "get", "orders")
	v.fails(2, "got 2", "get", "orders", "--key", "a", "--id", "b")
	v.fails(2, "a topic is required", "get", "--key", "a")
	v.fails(2, "--queue and --partition require --offset", "get", "orders", "--key", "a", "--queue", "1")
	v.fails(2, "invalid --begin", "get", "orders", "--key", "a", "--begin", "yesterday")
	v.fails(2, "--offset is -1", "get", "orders", "--offset", "-1")
	v.fails(2, "invalid --output", "get", "orders", "--key", "a", "-o", "xml")
}

func TestGetFromNonBroker(t *testing.T) {
	other := loopback.Serve(t, func(c net.Conn) {
		_, _ = c.Write([]byte("220 mail.example ESMTP\r\n"))
		_, _ = io.Copy(io.Discard, c) // closing first could fail the client's write instead
	})
	cliRunner{t, other}.fails(1, "does not speak the RocketMQ remoting protocol", "get", "orders", "--key", "a")
}

// follower is a writer that sends each line to a channel.
type follower struct {
	lines chan string
	rest  bytes.Buffer
	mu    sync.Mutex
}

func (f *follower) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rest.Write(p)
	for {
		line, err := f.rest.ReadString('\n')
		if err != nil {
			f.rest.WriteString(line)
			return len(p), nil
		}
		f.lines <- line
	}
}

func TestTail(t *testing.T) {
	v, _, write := mixedTopicNode(t)
	got := v.ok("tail", "orders", "--follow=false")
	for _, want := range []string{"1@0", "   keys order-42   tag paid   from Kafka\n",
		"   keys order-42 pay-1   tag open   from RocketMQ 1\n"} {
		if !strings.Contains(got, want) || strings.Count(got, "\n") != 3 {
			t.Errorf("tail has no %q: %s", want, got)
		}
	}
	if got := v.ok("tail", "orders", "--follow=false", "-n", "1"); !strings.HasSuffix(got, "from RocketMQ 1\n") ||
		strings.Count(got, "\n") != 1 {
		t.Errorf("the last one: %s", got)
	}
	if got := v.ok("tail", "orders", "--follow=false", "--tag", "paid", "-o", "json"); strings.Count(got, "\n") != 2 ||
		strings.Contains(got, `"open"`) {
		t.Errorf("those with a tag: %s", got)
	}
	if got := v.ok("tail", "orders", "--follow=false", "--filter",
		"TAGS = 'open' AND KEYS CONTAINS 'pay'"); strings.Count(got, "\n") != 1 ||
		!strings.HasSuffix(got, "from RocketMQ 1\n") {
		t.Errorf("those that match: %s", got)
	}
	v.fails(1, "at character 10: a string was expected", "tail", "orders", "-n", "0", "--filter", "TAGS IN (open)")
	v.fails(1, "[tag filter]", "tail", "orders", "--tag", "paid", "--filter", "TAGS = 'paid'")
	v.fails(1, `did you mean "orders"?`, "tail", "ordrs", "--follow=false")
	v.fails(2, "a topic name", "tail")
	v.fails(2, "--records is -1", "tail", "orders", "-n", "-1")

	ctx, cancel := context.WithCancel(context.Background())
	out, code := &follower{lines: make(chan string, 100)}, make(chan int)
	var stderr bytes.Buffer
	go func() {
		code <- run(ctx, []string{"tail", "orders", "-n", "1", "--tag", "paid", "--bootstrap", v.bootstrap}, out,
			&stderr)
	}()
	<-out.lines
	for i := range 3 {
		write(fmt.Sprint("new ", i))
		if line := <-out.lines; !strings.HasSuffix(line, fmt.Sprintf("tag paid   new %d\n", i)) {
			t.Errorf("line %q", line)
		}
	}
	cancel()
	if c := <-code; c != 0 {
		t.Errorf("interrupted: code %d, %s", c, stderr.String())
	}
}
