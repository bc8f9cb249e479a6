package rocketcompat

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
)

// openRetryNode opens a node whose delay levels are milliseconds long.
func openRetryNode(t testing.TB, fs vfs.FS) *testNode {
	return openNode(t, fs, func(o *env.Options) {
		for i := range o.DelayLevels {
			o.DelayLevels[i] = time.Duration(i+1) * time.Millisecond
		}
	})
}

func sendBackRequest(group string, position int64, level int, changes ...remoting.Field) *remoting.Command {
	r := remoting.NewRequest(remoting.ConsumerSendMessageBack).IntField("offset", position).Field("group", group).
		IntField("delayLevel", int64(level)).Field("originMsgId", "?").Field("originTopic", "T").
		Field("unitMode", "false").Field("bname", "broker-a")
	r.Fields = append(r.Fields, changes...)
	return r
}

// pullAll waits until a queue has the given number of messages and returns all of them.
func pullAll(t testing.TB, c *testClient, topic string, want int) []remoting.Message {
	t.Helper()
	var list []remoting.Message
	for len(list) < want {
		response := c.call(pullRequest(topic, 0, int64(len(list)), with("sysFlag", "6"),
			with("suspendTimeoutMillis", "20000")))
		wantCode(t, response, remoting.Success)
		list = append(list, messages(t, response)...)
	}
	return list
}

// count returns the number of messages in a queue.
func count(t testing.TB, c *testClient, topic string) int64 {
	t.Helper()
	response := c.call(remoting.NewRequest(remoting.GetMaxOffset).Field("topic", topic).Field("queueId", "0"))
	wantCode(t, response, remoting.Success)
	return number(t, response, "offset")
}

// A sent-back message is redelivered intact, each time with a higher retry count, and is finally dead-lettered.
func TestSendBack(t *testing.T) {
	n := openRetryNode(t, vfs.NewMemory())
	n.topic("T", 1)
	for name, encoding := range encodings {
		group := "g" + name
		c := dial(t, n.broker(), encoding)
		sent := c.call(sendV2("T", 0, "hello", "KEYS\x01k1\x02TAGS\x01a\x02UNIQ_KEY\x01U"+name+"\x02color\x01red\x02"))
		wantCode(t, sent, remoting.Success)
		id := field(t, sent, "msgId")
		_, position, _ := rocketfmt.ParseOffsetMessageID(id)
		for failures := range int32(3) {
			wantCode(t, c.call(sendBackRequest(group, position, 0, with("maxReconsumeTimes", "3"))), remoting.Success)
			list := pullAll(t, c, "%RETRY%"+group, int(failures)+1)
			m := list[failures]
			if string(m.Body) != "hello" || m.Flag != 7 || m.BornTime != 1700000000000 ||
				m.BornHost != hostOf(t, c.conn) ||
				m.ReconsumeTimes != failures+1 || m.Topic != "%RETRY%"+group {
				t.Errorf("%s: message is %+v", name, m)
			}
			for property_, want := range map[string]string{"KEYS": "k1", "TAGS": "a", "UNIQ_KEY": "U" + name,
				"color": "red", "RETRY_TOPIC": "T",
				"ORIGIN_MESSAGE_ID": id, "DELAY": "+0" + strconv.Itoa(int(3+failures)), "REAL_TOPIC": "%RETRY%" + group,
				"REAL_QID": "0", "WAIT": "false",
				"DLQ_ORIGIN_TOPIC": ""} {
				if got := property(m.Properties, property_); got != want {
					t.Errorf("%s: property %s is %q, want %q", name, property_, got, want)
				}
			}
			position = m.PhysicalOffset
		}
		wantCode(t, c.call(sendBackRequest(group, position, 0, with("maxReconsumeTimes", "3"))), remoting.Success)
		dead := pullAll(t, c, "%DLQ%"+group, 1)[0]
		if dead.ReconsumeTimes != 4 || string(dead.Body) != "hello" ||
			property(dead.Properties, "DLQ_ORIGIN_TOPIC") != "T" ||
			property(dead.Properties, "DLQ_ORIGIN_MESSAGE_ID") != id || property(dead.Properties, "DELAY") != "0" {
			t.Errorf("%s: dead letter is %+v", name, dead)
		}
		if got := count(t, c, "%RETRY%"+group); got != 3 {
			t.Errorf("%s: %d retries", name, got)
		}
	}
}

// The destination of a failed message depends on the client's request and the group's settings.
func TestSendBackDestination(t *testing.T) {
	n := openRetryNode(t, vfs.NewMemory())
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	const dead, retry, dropped = "%DLQ%", "%RETRY%", ""
	tests := []struct {
		name   string
		group  string // the group's settings other than its name
		level  int
		header string // maxReconsumeTimes
		goes   string
	}{
		{"by default", ``, 0, "", retry},
		{"at a level", ``, 2, "16", retry},
		{"at a level that does not exist", ``, 99, "16", retry},
		{"given up", ``, -1, "16", dead},
		{"the client allows no retry", ``, 0, "0", dead},
		{"the group allows no retry", `,"retryMaxTimes":0`, 0, "", dead},
		{"and the client sends its default limit", `,"retryMaxTimes":0`, 0, "16", dead},
		{"and the client allows one", `,"retryMaxTimes":0`, 0, "1", retry},
		{
			"the group has a policy",
			`,"groupRetryPolicy":{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":[3600000,3600000,1]}}`, 0, "",
			retry,
		},
		{"the group drops failed messages", `,"retryQueueNums":0`, 0, "", dropped},
	}
	for i, test := range tests {
		group := fmt.Sprint("g", i)
		wantCode(t, c.call(groupRequest(remoting.UpdateAndCreateSubscriptionGroup,
			`{"groupName":"`+group+`"`+test.group+`}`)), remoting.Success)
		sent := c.call(sendV2("T", 0, test.name, ""))
		_, position, _ := rocketfmt.ParseOffsetMessageID(field(t, sent, "msgId"))
		r := sendBackRequest(group, position, test.level)
		if test.header != "" {
			r.Field("maxReconsumeTimes", test.header)
		}
		wantCode(t, c.call(r), remoting.Success)
		if test.goes != dropped {
			if m := pullAll(t, c, test.goes+group, 1)[0]; string(m.Body) != test.name {
				t.Errorf("%s: %+v", test.name, m)
			}
		}
		if _, ok := n.Image().Topic(dead + group); ok != (test.goes == dead) {
			t.Errorf("%s: there are dead letters: %v", test.name, ok)
		}
		if _, ok := n.Image().Topic(retry + group); ok && test.goes == dropped {
			t.Errorf("%s: there is a retry topic", test.name)
		}
	}
	for _, rejected := range []struct {
		request *remoting.Command
		code    remoting.ResponseCode
		remark  string
	}{
		{sendBackRequest("g", 1<<40, 0), remoting.SystemError, "no message at position"},
		{sendBackRequest("g", -5, 0), remoting.SystemError, "no message at position"},
		{sendBackRequest("no group", 0, 0), remoting.InvalidParameter, "group name"},
		{remoting.NewRequest(remoting.ConsumerSendMessageBack), remoting.InvalidParameter, "group"},
	} {
		response := c.call(rejected.request)
		wantCode(t, response, rejected.code)
		if !strings.Contains(response.Remark, rejected.remark) {
			t.Errorf("remark is %q, want %q in it", response.Remark, rejected.remark)
		}
	}
}

// A sent-back Kafka record is unchanged: a Kafka consumer of the retry topic sees its key, headers and null value.
func TestSendBackOfKafkaRecords(t *testing.T) {
	n := openRetryNode(t, vfs.NewMemory())
	n.topic("T", 1)
	records := []message.Record{
		{Timestamp: 5, Key: []byte("k0"), Value: []byte("v0")},
		{
			Timestamp: 6, Key: []byte{0xff, 0}, Headers: []message.Header{
				{Key: "h", Value: []byte{1, 2}}, {Key: "RETRY_TOPIC", Value: []byte("forged")},
			},
		},
	}
	at, err := n.store.Append(rocketcore.Append{Queue: queueOf(n, "T", 0),
		Batch: message.Build(records, message.BuildOptions{Codec: message.CodecZstd})}).
		Wait(context.Background())
	must.OK(t, err)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(sendBackRequest("g", int64(at.Position)+1, 0)), remoting.Success)
	m := pullAll(t, c, "%RETRY%g", 1)[0]
	if len(m.Body) != 0 || m.ReconsumeTimes != 1 || property(m.Properties, "RETRY_TOPIC") != "T" {
		t.Errorf("message is %+v", m)
	}
	topic, ok := n.Image().Topic("%RETRY%g")
	if name, legal := topic.KafkaName(); !ok || !legal || name != "retry.g" {
		t.Errorf("Kafka clients know the retry topic as %q", name)
	}
	got, err := n.store.Read(t.Context(), queueOf(n, "%RETRY%g", 0), 0,
		rocketcore.ReadOptions{MaxBytes: 1 << 20, MinOne: true})
	must.OK(t, err)
	stored, err := n.store.Decoder().Records(&got.Batches[0])
	must.OK(t, err)
	r := stored[0]
	if string(r.Key) != "\xff\x00" || r.Value != nil || len(r.Headers) < 2 ||
		string(r.Headers[0].Value) != "\x01\x02" || string(r.Headers[1].Value) != "forged" {
		t.Errorf("record is %+v", r)
	}
	// A failure of the copy is a separate failure, as is that of the neighboring record.
	wantCode(t, c.call(sendBackRequest("g", m.PhysicalOffset, 0)), remoting.Success)
	wantCode(t, c.call(sendBackRequest("g", int64(at.Position), 0)), remoting.Success)
	wantCode(t, c.call(sendBackRequest("g", int64(at.Position)+1, 0)), remoting.Success)
	pullAll(t, c, "%RETRY%g", 3)
	if got := count(t, c, "%RETRY%g"); got != 3 {
		t.Errorf("%d copies", got)
	}
}

// In a NORMAL topic, the headers of a Kafka record are application data, even if their names have a meaning in
// RocketMQ. Retries keep them unchanged.
func TestRetriesKeepHeaders(t *testing.T) {
	n := openRetryNode(t, vfs.NewMemory())
	_, err := controller.EnsureTopic(context.Background(), n, controller.NewTopic{
		Name: "T", Queues: 1, Replicas: -1,
		Configs: []controller.Config{{Name: image.MessageType, Value: new(image.NormalMessages)}},
	}, image.ByKafka)
	must.OK(t, err)
	own := []message.Header{
		{Key: "DELAY", Value: []byte("soon")}, {Key: "WAIT", Value: []byte("table 7")},
		{Key: "TIMER_DELAY_MS", Value: []byte("5")},
	}
	batch := message.Build([]message.Record{{Timestamp: 5, Value: []byte("v"), Headers: own}}, message.BuildOptions{})
	at, err := n.store.Append(rocketcore.Append{Queue: queueOf(n, "T", 0), Batch: batch}).Wait(context.Background())
	must.OK(t, err)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	position := int64(at.Position)
	for retry := range 3 {
		wantCode(t, c.call(sendBackRequest("g", position, 0)), remoting.Success)
		m := pullAll(t, c, "%RETRY%g", retry+1)[retry]
		for _, h := range own {
			if got := property(m.Properties, h.Key); got != string(h.Value) {
				t.Errorf("retry %d: %s is %q, want %q", retry+1, h.Key, got, h.Value)
			}
		}
		position = m.PhysicalOffset
	}
}

// A retry carries the consumer's name for the topic, which may be valid only in Kafka.
func TestSendBackUnderTheConsumersName(t *testing.T) {
	n := openRetryNode(t, vfs.NewMemory())
	_, err := controller.EnsureTopic(context.Background(), n, controller.NewTopic{Name: "a.b", Queues: 1, Replicas: -1},
		image.ByKafka)
	must.OK(t, err)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	for i, called := range []string{"a.b", "a_b", "another"} {
		wantCode(t, c.call(sendV2("a.b", 0, "x", "")), remoting.Success)
		m := pullAll(t, c, "a.b", i+1)[i]
		group := fmt.Sprint("g", i)
		r := sendBackRequest(group, m.PhysicalOffset, 0)
		for j := range r.Fields {
			if r.Fields[j].Name == "originTopic" {
				r.Fields[j].Value = called
			}
		}
		wantCode(t, c.call(r), remoting.Success)
		want := called
		if called == "another" {
			want = "a_b"
		}
		if got := property(pullAll(t, c, "%RETRY%"+group, 1)[0].Properties, "RETRY_TOPIC"); got != want {
			t.Errorf("consumed as %q, redelivered as %q", called, got)
		}
	}
}

// resendRequest builds a copy that a client sends to its retry topic itself.
func resendRequest(group string, reconsume, level int, origin, unique string) *remoting.Command {
	properties := "RETRY_TOPIC\x01T\x02ORIGIN_MESSAGE_ID\x01" + origin + "\x02DELAY\x01" + strconv.Itoa(level) + "\x02"
	if unique != "" {
		properties += "UNIQ_KEY\x01" + unique + "\x02"
	}
	r := sendV2("%RETRY%"+group, 0, "hello", properties)
	return r.Field("j", strconv.Itoa(reconsume)).Field("l", "16")
}

// One failure produces one copy, regardless of which client reports it, how often, and by which of the two requests,
// even across a restart.
func TestOneFailureOneCopy(t *testing.T) {
	disk := vfs.NewMemory()
	n := openRetryNode(t, disk)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	sent := c.call(sendV2("T", 0, "hello", "UNIQ_KEY\x01U\x02"))
	id := field(t, sent, "msgId")
	_, position, _ := rocketfmt.ParseOffsetMessageID(id)
	report := func(c *testClient) {
		t.Helper()
		wantCode(t, c.call(sendBackRequest("g", position, 0)), remoting.Success)
		wantCode(t, c.call(resendRequest("g", 1, 3, "U", "U")), remoting.Success)
		wantCode(t, c.call(sendBackRequest("g", position, 2)), remoting.Success)
	}
	report(c)
	wantCode(t, c.call(sendBackRequest("other", position, 0)), remoting.Success)
	n.close()
	n = openRetryNode(t, disk)
	c = dial(t, n.broker(), remoting.EncodingJSON)
	report(c)
	pullAll(t, c, "%RETRY%g", 1)
	pullAll(t, c, "%RETRY%other", 1)
	wantCode(t, c.call(resendRequest("g", 2, 4, "U", "U")), remoting.Success)
	pullAll(t, c, "%RETRY%g", 2)

	// A message without a unique id is identified by its position, regardless of the address in its message id.
	sent = c.call(sendV2("T", 0, "again", "UNIQ_KEY\x01U\x02"))
	_, second, _ := rocketfmt.ParseOffsetMessageID(field(t, sent, "msgId"))
	wantCode(t, c.call(sendBackRequest("g", second, 0)), remoting.Success) // stored twice, so it fails twice
	pullAll(t, c, "%RETRY%g", 3)
	at, err := n.store.Append(rocketcore.Append{Queue: queueOf(n, "T", 0),
		Batch: message.Build([]message.Record{{Value: []byte("k")}}, message.BuildOptions{})}).
		Wait(context.Background())
	must.OK(t, err)
	other := rocketfmt.OffsetMessageID(hostOf(t, c.conn), int64(at.Position))
	wantCode(t, c.call(resendRequest("g", 1, 3, other, "")), remoting.Success)
	wantCode(t, c.call(sendBackRequest("g", int64(at.Position), 0)), remoting.Success)
	pullAll(t, c, "%RETRY%g", 4)
	if got := count(t, c, "%RETRY%g"); got != 4 {
		t.Errorf("%d copies", got)
	}
}

// A copy that a client sends is routed like a send-back: it is dead-lettered after the last retry, or if the group
// consumes orderly.
func TestResend(t *testing.T) {
	n := openRetryNode(t, vfs.NewMemory())
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	response := c.call(resendRequest("g", 16, 3, "A", "A"))
	wantCode(t, response, remoting.Success)
	if field(t, response, "msgId") == "" || field(t, response, "transactionId") != "A" {
		t.Errorf("response is %+v", response)
	}
	if m := pullAll(t, c, "%RETRY%g", 1)[0]; m.ReconsumeTimes != 16 || property(m.Properties, "DELAY") != "+03" ||
		property(m.Properties, "REAL_TOPIC") != "%RETRY%g" {
		t.Errorf("message is %+v", m)
	}
	wantCode(t, c.call(resendRequest("g", 17, 3, "B", "B")), remoting.Success)
	if m := pullAll(t, c, "%DLQ%g", 1)[0]; m.ReconsumeTimes != 17 ||
		property(m.Properties, "DLQ_ORIGIN_MESSAGE_ID") != "B" {
		t.Errorf("message is %+v", m)
	}
	wantCode(t, c.call(lockRequest(remoting.LockBatchMQ, "a@1", "g", 0)), remoting.Success)
	wantCode(t, c.call(resendRequest("g", 1, 3, "C", "C")), remoting.Success)
	pullAll(t, c, "%DLQ%g", 2)
	wantCode(t, c.call(sendV2("%RETRY%g", 0, "without an origin", "DELAY\x016\x02")), remoting.Success)
	pullAll(t, c, "%DLQ%g", 3)
	for range 2 { // a plain send to the retry topic is not deduplicated
		wantCode(t, c.call(sendV2("%RETRY%h", 0, "plain", "")), remoting.Success)
	}
	pullAll(t, c, "%RETRY%h", 2)
	wantCode(t, c.call(sendV2("%RETRY%no group", 0, "x", "")), remoting.InvalidParameter)
	wantCode(t, c.call(sendV2("%RETRY%g", 0, "x", "DELAY\x01soon\x02")), remoting.MessageIllegal)
	if got := count(t, c, "%RETRY%g"); got != 1 {
		t.Errorf("%d retries", got)
	}
	// also delivered to an orderly group
	wantCode(t, c.call(sendV2("%RETRY%g", 0, "a dead letter, once more", "")), remoting.Success)
	pullAll(t, c, "%RETRY%g", 2)
}

// failingConsumer fails every message of its queues and commits its offsets occasionally.
type failingConsumer struct {
	t       testing.TB
	n       *testNode
	c       *testClient
	random  *rand.Rand
	at, old map[string]int64 // next offset and committed offset, by topic and queue
}

// run consumes until the queue is empty. It crashes at random: uncommitted progress is lost, and its last request may
// have been processed or sent twice.
func (f *failingConsumer) run(topic string, queue int) (seen int) {
	key := fmt.Sprint(topic, "/", queue)
	for {
		response := f.c.call(pullRequest(topic, int32(queue), f.at[key], with("maxMsgNums", "8")))
		list := messages(f.t, response)
		if len(list) == 0 {
			return seen
		}
		for i := range list {
			seen++
			r := sendBackRequest("cg", list[i].PhysicalOffset, 0, with("maxReconsumeTimes", "3"))
			switch f.random.IntN(20) {
			case 0: // crash before the send-back
				f.crash()
				return seen
			case 1: // crash between the send-back and its response
				f.c.start(r)
				f.crash()
				return seen
			case 2: // timeout: the client also sends the copy itself
				wantCode(f.t, f.c.call(r), remoting.Success)
				id := property(list[i].Properties, "UNIQ_KEY")
				wantCode(f.t, f.c.call(resendRequest("cg", int(list[i].ReconsumeTimes)+1, 3, id, id).Field("l", "3")),
					remoting.Success)
			default:
				wantCode(f.t, f.c.call(r), remoting.Success)
			}
			f.at[key] = list[i].QueueOffset + 1
			if f.random.IntN(10) == 0 {
				f.old[key] = f.at[key]
			}
		}
	}
}

func (f *failingConsumer) crash() {
	_ = f.c.conn.Close()
	f.c = dial(f.t, f.n.broker(), remoting.EncodingBinary)
	for key := range f.at {
		f.at[key] = f.old[key]
	}
}

// A thousand messages that always fail become exactly a thousand dead letters, although consumers keep crashing.
func TestDeadLettersAreCountedExactly(t *testing.T) {
	const each, queues, retries = 250, 4, 3
	n := openRetryNode(t, vfs.NewMemory())
	n.topic("T", queues)
	c := dial(t, n.broker(), remoting.EncodingBinary)
	for i := range each * queues {
		r := sendV2("T", int32(i%queues), fmt.Sprint(i), "UNIQ_KEY\x01U"+strconv.Itoa(i)+"\x02")
		if i < each*queues-1 {
			r.Flag = remoting.FlagOneWay
			c.start(r)
		} else { // earlier sends are stored before this one
			wantCode(t, c.call(r), remoting.Success)
		}
	}
	f := &failingConsumer{t: t, n: n, c: dial(t, n.broker(), remoting.EncodingBinary),
		random: rand.New(rand.NewPCG(3, 4)),
		at:     map[string]int64{}, old: map[string]int64{}}
	for queue := range queues {
		key := fmt.Sprint("T/", queue)
		for f.at[key] < each {
			f.run("T", queue)
		}
	}
	for f.at["%RETRY%cg/0"] < retries*each*queues {
		if f.run("%RETRY%cg", 0) == 0 {
			wait := pullRequest("%RETRY%cg", 0, f.at["%RETRY%cg/0"], with("sysFlag", "6"),
				with("suspendTimeoutMillis", "20000"))
			wantCode(t, f.c.call(wait), remoting.Success)
		}
	}
	seen := map[string]int{}
	c = dial(t, n.broker(), remoting.EncodingBinary)
	for _, m := range pullAll(t, c, "%DLQ%cg", each*queues) {
		seen[string(m.Body)]++
		if m.ReconsumeTimes != retries+1 {
			t.Errorf("%s failed %d times", m.Body, m.ReconsumeTimes)
		}
	}
	if dead, again := count(t, c, "%DLQ%cg"), count(t, c, "%RETRY%cg"); len(seen) != each*queues ||
		dead != each*queues || again != retries*each*queues {
		t.Errorf("%d dead letters of %d messages, %d retries", dead, len(seen), again)
	}
}

// Failure records are deleted some time after their group has consumed past them, and not before.
func TestFailureRecordsExpire(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), func(o *env.Options) {
		o.FailureMemory, o.ClientExpiry = time.Millisecond, 50*time.Millisecond // sweeps every 5 ms
	})
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	failures := func() (keys int) {
		must.OK(t, n.store.Records().Each("rocketmq.failed/", func(string, []byte) error { keys++; return nil }))
		return keys
	}
	for i := range 3 {
		sent := c.call(sendV2("T", 0, fmt.Sprint(i), ""))
		_, position, _ := rocketfmt.ParseOffsetMessageID(field(t, sent, "msgId"))
		wantCode(t, c.call(sendBackRequest("cg", position, 0)), remoting.Success)
	}
	commit := func(offset string) {
		wantCode(t,
			c.call(remoting.NewRequest(remoting.UpdateConsumerOffset).Field("consumerGroup", "cg").Field("topic", "T").
				Field("queueId", "0").Field("commitOffset", offset)), remoting.Success)
	}
	commit("2")
	for failures() > 1 {
		runtime.Gosched()
	}
	must.OK(t, n.store.Barrier(context.Background()))
	if got := failures(); got != 1 {
		t.Errorf("%d failures are remembered, want that of the message that the group has not gone past", got)
	}
	commit("3")
	for failures() > 0 {
		runtime.Gosched()
	}
}
