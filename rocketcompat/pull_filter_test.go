package rocketcompat

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// bySQL sets a pull's filter expression.
func bySQL(expression string) remoting.Field { return with("subscription", expression) }

var isSQL = with("expressionType", "SQL92")

// store0 appends records to queue 0 of a topic as a Kafka batch.
func (n *testNode) store0(topic string, codec message.Codec, records ...message.Record) {
	n.t.Helper()
	_, err := n.store.Append(rocketcore.Append{Queue: queueOf(n, topic, 0),
		Batch: message.Build(records, message.BuildOptions{Codec: codec})}).Wait(n.t.Context())
	must.OK(n.t, err)
}

func header(name, value string) message.Header {
	return message.Header{Key: name, Value: []byte(value)}
}

// TestPullBySQL checks that an expression sees the same properties as the consumer, whichever protocol wrote the
// message, and that the offset advances past non-matching messages.
func TestPullBySQL(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	for _, properties := range []string{"region\x01eu\x02amount\x015\x02", "KEYS\x01k1\x02TAGS\x01paid\x02",
		"region\x01us\x02region\x01eu\x02amount\x0142\x02"} {
		wantCode(t, c.call(sendV2("T", 0, "x", properties)), remoting.Success)
	}
	n.store0("T", message.CodecZstd,
		message.Record{
			Key: []byte("k1"), Value: []byte("x"),
			Headers: []message.Header{header("region", "eu"), header("amount", "7")},
		},
		message.Record{
			Value: []byte("x"), Headers: []message.Header{
				header("region", "eu"), header("region", "us"), header("REAL_TOPIC", "forged"),
			},
		},
		message.Record{Value: []byte("x"), Headers: []message.Header{header("region", "")}})
	wantCode(t, c.call(sendV2("T", 0, "x", "TIMER_DELAY_MS\x011\x02region\x01eu\x02")), remoting.Success)
	// waits until the delayed message is delivered
	wantCode(t, c.call(pullRequest("T", 0, 6, with("sysFlag", "6"))), remoting.Success)
	for _, tt := range []struct {
		expression string
		offsets    []int64
	}{
		{"region = 'eu'", []int64{0, 2, 3, 6}},
		{"region = 'us'", []int64{4}},
		{"region IS NULL", []int64{1, 5}},
		{"amount > 5", []int64{2, 3}},
		{"KEYS = 'k1' OR TAGS = 'paid'", []int64{1, 3}},
		{"MSG_REGION = 'DefaultRegion' AND amount IS NOT NULL", []int64{0, 2}},
		{"REAL_TOPIC = 'T'", []int64{6}},
		{"REAL_TOPIC = 'forged'", nil},
	} {
		response := c.call(pullRequest("T", 0, 0, bySQL(tt.expression), isSQL))
		want := remoting.Success
		if tt.offsets == nil {
			want = remoting.PullRetryImmediately
		}
		wantCode(t, response, want)
		var got []int64
		for _, m := range messages(t, response) {
			got = append(got, m.QueueOffset)
		}
		if !slices.Equal(got, tt.offsets) || number(t, response, "nextBeginOffset") != 7 {
			t.Errorf("%s finds %v, next %d, want %v", tt.expression, got, number(t, response, "nextBeginOffset"),
				tt.offsets)
		}
	}
}

// TestSubscriptionBySQL checks that a heartbeat's expression applies to pulls without one. An invalid expression fails
// those pulls with the position of the error.
func TestSubscriptionBySQL(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	subscribe := func(expression string, version int) {
		b := &remoting.Heartbeat{ClientID: "a@1", Consumers: []remoting.ConsumerData{{
			Group: "cg", Type: remoting.ConsumePassively, Model: remoting.Clustering,
			Subscriptions: []remoting.SubscriptionData{{Topic: "T", Version: 1}},
		}}}
		b.Consumers[0].Subscriptions[0] = remoting.SubscriptionData{
			Topic: "T", Expression: expression, ExpressionType: "SQL92", Version: remoting.Number(version),
		}
		body, err := json.Marshal(b)
		must.OK(t, err)
		wantCode(t, c.call(groupRequest(remoting.HeartBeat, string(body))), remoting.Success)
	}
	for i := range 4 {
		wantCode(t, c.call(sendV2("T", 0, "x", fmt.Sprintf("i\x01%d\x02", i))), remoting.Success)
	}
	subscribe("i BETWEEN 1 AND 2", 1)
	response := c.call(pullRequest("T", 0, 0, with("sysFlag", "0")))
	wantCode(t, response, remoting.Success)
	if list := messages(t, response); len(list) != 2 || list[0].QueueOffset != 1 ||
		number(t, response, "nextBeginOffset") != 4 {
		t.Errorf("pulled %+v", list)
	}
	entries := c.call(remoting.NewRequest(remoting.QueryConsumeQueue).Field("topic", "T").Field("queueId", "0").
		Field("index", "0").
		Field("count", "9").Field("consumerGroup", "cg"))
	wantCode(t, entries, remoting.Success)
	if matched := strings.Count(string(entries.Body), `"eval":true`); matched != 2 {
		t.Errorf("%d entries match: %s", matched, entries.Body)
	}
	subscribe("i BETWEEN 1 UND 2", 2)
	response = c.call(pullRequest("T", 0, 0, with("sysFlag", "0")))
	wantCode(t, response, remoting.FilterDataNotExist)
	if !strings.Contains(response.Remark, "at character 13") {
		t.Errorf("the consumer received %q", response.Remark)
	}
}

// TestLongPollBySQL checks that a long poll completes only when a message matches.
func TestLongPollBySQL(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	producer, consumer := dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.broker(), remoting.EncodingJSON)
	pulling := consumer.start(pullRequest("T", 0, 0, with("sysFlag", "6"), bySQL("amount > 10"), isSQL,
		with("suspendTimeoutMillis", "60000")))
	n.awaitHeld(1)
	n.awaitWaiting("T", 0)
	for _, amount := range []string{"5", "many", "10", "11"} {
		wantCode(t, producer.call(sendV2("T", 0, "x", "amount\x01"+amount+"\x02")), remoting.Success)
	}
	response := consumer.await(pulling)
	wantCode(t, response, remoting.Success)
	if list := messages(t, response); len(list) != 1 || list[0].QueueOffset != 3 {
		t.Errorf("pulled %+v", list)
	}
}

// TestSelectiveFilter checks that a filter that rejects a long backlog does bounded work per request, however expensive
// it is.
func TestSelectiveFilter(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	records := make([]message.Record, 5000)
	for i := range records {
		records[i] = message.Record{Value: []byte("x"), Headers: []message.Header{header("i", fmt.Sprint(i))}}
	}
	n.store0("T", message.CodecZstd, records...)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	for _, tt := range []struct {
		name, expression   string
		minPulls, maxPulls int // expected range of pulls
	}{
		{"cheap", "i = 4999", 1, 1},
		{"dear", strings.Repeat("i = -1 OR ", 1600) + "i = 4999", 4, 20},
	} {
		next, pulls, began := int64(0), 0, time.Now()
		for {
			response := c.call(pullRequest("T", 0, next, bySQL(tt.expression), isSQL))
			pulls++
			if went := number(t, response, "nextBeginOffset"); went <= next {
				t.Fatalf("the consumer stays at offset %d", next)
			} else {
				next = went
			}
			if remoting.ResponseCode(response.Code) != remoting.PullRetryImmediately {
				wantCode(t, response, remoting.Success)
				if list := messages(t, response); len(list) != 1 || list[0].QueueOffset != 4999 {
					t.Errorf("pulled %+v", list)
				}
				break
			}
		}
		t.Logf("%s: %d pulls in %v", tt.name, pulls, time.Since(began))
		if pulls < tt.minPulls || pulls > tt.maxPulls {
			t.Errorf("%s: %d pulls, want %d to %d", tt.name, pulls, tt.minPulls, tt.maxPulls)
		}
	}
}

// BenchmarkFilter measures the cost per backlog message of a filter that rejects everything.
func BenchmarkFilter(b *testing.B) {
	for _, batch := range []int{1, 64} {
		n := openNode(b, vfs.NewMemory(), nil)
		n.topic("T", 1)
		c := dial(b, n.broker(), remoting.EncodingJSON)
		const stored = 8192
		for range stored / batch {
			r := sendV2("T", 0, "", "")
			r.Fields = append(r.Fields, with("m", "true"))
			r.Code = int32(remoting.SendBatchMessage)
			for range batch {
				r.Body = remoting.AppendBatchItem(r.Body, remoting.BatchItem{
					Body:       make([]byte, 100),
					Properties: "KEYS\x01order-1\x02TAGS\x01paid\x02UNIQ_KEY\x01C00002024B97000000007d2f9f680001\x02region\x01eu\x02amount\x0142\x02",
				})
			}
			wantCode(b, c.call(r), remoting.Success)
		}
		for name, changes := range map[string][]remoting.Field{
			"tag":    {with("subscription", "none")},
			"string": {bySQL("region = 'us'"), isSQL},
			"usual":  {bySQL("region IN ('eu', 'us') AND amount BETWEEN 50 AND 99 AND TAGS <> 'open'"), isSQL},
		} {
			b.Run(fmt.Sprint(name, "/batches of ", batch), func(b *testing.B) {
				next := int64(0)
				for done := int64(0); done < int64(b.N); {
					went := number(b, c.call(pullRequest("T", 0, next, changes...)), "nextBeginOffset")
					done += went - next
					next = went
					if next == stored {
						next = 0
					}
				}
			})
		}
	}
}
