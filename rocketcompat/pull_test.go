package rocketcompat

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

func queueOf(n *testNode, topic string, number int32) message.Queue {
	t, ok := n.Image().Resolve(topic)
	if !ok {
		n.t.Fatalf("no topic %q", topic)
	}
	return message.Queue{Topic: message.TopicID(t.ID), Number: number}
}

func with(name, value string) remoting.Field { return remoting.Field{Name: name, Value: value} }

// Checks every pull status with its code and next offset.
func TestPullStatuses(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("empty", 1)
	n.topic("three", 1)
	n.topic("trimmed", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	for range 3 {
		wantCode(t, c.call(sendV2("three", 0, "x", "TAGS\x01a\x02")), remoting.Success)
		wantCode(t, c.call(sendV2("trimmed", 0, "x", "")), remoting.Success)
	}
	if _, err := n.store.Queues().Trim(context.Background(), queueOf(n, "trimmed", 0), 2); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		topic          string
		offset         int64
		tag            string
		code           remoting.ResponseCode
		remark         string
		next, min, max int64
	}{
		{"empty", 0, "*", remoting.PullNotFound, "NO_MESSAGE_IN_QUEUE", 0, 0, 0},
		{"empty", 5, "*", remoting.PullOffsetMoved, "NO_MESSAGE_IN_QUEUE", 0, 0, 0},
		{"three", 0, "*", remoting.Success, "FOUND", 3, 0, 3},
		{"three", 2, "a || b", remoting.Success, "FOUND", 3, 0, 3},
		{"three", 3, "*", remoting.PullNotFound, "OFFSET_OVERFLOW_ONE", 3, 0, 3},
		{"three", 4, "*", remoting.PullOffsetMoved, "OFFSET_OVERFLOW_BADLY", 3, 0, 3},
		{"three", -1, "*", remoting.PullOffsetMoved, "OFFSET_TOO_SMALL", 0, 0, 3},
		{"three", 1, "b", remoting.PullRetryImmediately, "NO_MATCHED_MESSAGE", 3, 0, 3},
		{"trimmed", 1, "*", remoting.PullOffsetMoved, "OFFSET_TOO_SMALL", 2, 2, 3},
		{"trimmed", 2, "*", remoting.Success, "FOUND", 3, 2, 3},
	} {
		response := c.call(pullRequest(tt.topic, 0, tt.offset, with("subscription", tt.tag)))
		next, low, high := number(t, response, "nextBeginOffset"), number(t, response, "minOffset"),
			number(t, response, "maxOffset")
		if remoting.ResponseCode(response.Code) != tt.code || response.Remark != tt.remark || next != tt.next ||
			low != tt.min || high != tt.max {
			t.Errorf("%s at %d, %s: %v %s next %d in %d..%d, want %+v", tt.topic, tt.offset, tt.tag,
				remoting.ResponseCode(response.Code), response.Remark, next, low, high, tt)
		}
	}
}

func TestPullRejections(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingBinary)
	for name, tt := range map[string]struct {
		request *remoting.Command
		code    remoting.ResponseCode
	}{
		"unknown topic": {pullRequest("nothing", 0, 0), remoting.TopicNotExist},
		"unknown queue": {pullRequest("T", 1, 0), remoting.InvalidParameter},
		"bad group":     {pullRequest("T", 0, 0, with("consumerGroup", "a b")), remoting.InvalidParameter},
		"no tag":        {pullRequest("T", 0, 0, with("subscription", " || ")), remoting.SubscriptionParseFailed},
		// * is not valid SQL92
		"SQL":             {pullRequest("T", 0, 0, with("expressionType", "SQL92")), remoting.SubscriptionParseFailed},
		"no subscription": {pullRequest("T", 0, 0, with("sysFlag", "0")), remoting.SubscriptionNotExist},
	} {
		if response := c.call(tt.request); remoting.ResponseCode(response.Code) != tt.code || response.Remark == "" {
			t.Errorf("%s: %v %q, want %v", name, remoting.ResponseCode(response.Code), response.Remark, tt.code)
		}
	}
}

// A pull returns at least one message, and at most the requested count and bytes. The node's default limit is 32
// messages.
func TestPullLimits(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	for i := range 40 {
		wantCode(t, c.call(sendV2("T", 0, fmt.Sprintf("%0100d", i), "")), remoting.Success)
	}
	for name, tt := range map[string]struct {
		field remoting.Field
		want  int
	}{
		"messages":      {with("maxMsgNums", "3"), 3},
		"bytes":         {with("maxMsgBytes", "250"), 2},
		"one in excess": {with("maxMsgBytes", "1"), 1},
		"default":       {with("maxMsgNums", "0"), 32},
		"too many":      {with("maxMsgNums", "50"), 32},
	} {
		response := c.call(pullRequest("T", 0, 0, tt.field))
		if got := len(messages(t, response)); got != tt.want ||
			number(t, response, "nextBeginOffset") != int64(tt.want) {
			t.Errorf("%s: %d messages, next %d, want %d", name, got, number(t, response, "nextBeginOffset"), tt.want)
		}
	}
}

// awaitHeld waits until the server holds the given number of pulls.
func (n *testNode) awaitHeld(want int64) {
	for n.server.Held() != want {
		runtime.Gosched()
	}
}

// awaitWaiting waits until a long poll has read a queue and is waiting for new messages.
func (n *testNode) awaitWaiting(topic string, number int32) {
	for q := queueOf(n, topic, number); !n.store.Waits(q); {
		runtime.Gosched()
	}
}

// A new message wakes a long poll directly, well before the timeout and without any periodic check.
func TestLongPollWakes(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	producer, consumer := dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.broker(), remoting.EncodingJSON)
	var delays []time.Duration
	for offset := range int64(20) {
		pulling := consumer.start(pullRequest("T", 0, offset, with("sysFlag", "6")))
		n.awaitHeld(1)
		wantCode(t, producer.call(sendV2("T", 0, "x", "")), remoting.Success)
		sent := time.Now()
		response := consumer.await(pulling)
		delays = append(delays, time.Since(sent))
		wantCode(t, response, remoting.Success)
		if list := messages(t, response); len(list) != 1 || list[0].QueueOffset != offset {
			t.Fatalf("pulled %+v", list)
		}
		n.awaitHeld(0)
	}
	slices.Sort(delays)
	t.Logf("half of the consumers have their message %v after the send response, all within %v", delays[len(delays)/2],
		delays[len(delays)-1])
	if delays[0] > time.Second { // other load on the machine can delay any single one
		t.Errorf("a waiting consumer gets a message %v after the send response", delays[0])
	}
}

// Messages with other tags do not wake a long poll, and its response skips past them.
func TestLongPollIgnoresOtherTags(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	producer, consumer := dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.broker(), remoting.EncodingJSON)
	pulling := consumer.start(pullRequest("T", 0, 0, with("sysFlag", "6"), with("subscription", "a"),
		with("suspendTimeoutMillis", "60000")))
	n.awaitHeld(1)
	n.awaitWaiting("T", 0)
	for range 3 {
		wantCode(t, producer.call(sendV2("T", 0, "x", "TAGS\x01b\x02")), remoting.Success)
	}
	wantCode(t, producer.call(sendV2("T", 0, "y", "TAGS\x01a\x02")), remoting.Success)
	response := consumer.await(pulling)
	wantCode(t, response, remoting.Success)
	if list := messages(t, response); len(list) != 1 || list[0].QueueOffset != 3 {
		t.Errorf("pulled %+v", list)
	}

	response = consumer.call(pullRequest("T", 0, 4, with("sysFlag", "6"), with("subscription", "a"),
		with("suspendTimeoutMillis", "20")))
	wantCode(t, response, remoting.PullNotFound)

	// The same, but no matching message arrives, and closing the listener ends the wait.
	pulling = consumer.start(pullRequest("T", 0, 4, with("sysFlag", "6"), with("subscription", "a"),
		with("suspendTimeoutMillis", "60000")))
	n.awaitHeld(1)
	n.awaitWaiting("T", 0)
	wantCode(t, producer.call(sendV2("T", 0, "x", "TAGS\x01b\x02")), remoting.Success)
	closed := make(chan error, 1)
	go func() { closed <- n.listeners[0].Close(context.Background()) }()
	response = consumer.await(pulling)
	wantCode(t, response, remoting.PullRetryImmediately)
	if next := number(t, response, "nextBeginOffset"); next != 5 {
		t.Errorf("next offset is %d", next)
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

// A closing listener answers held pulls with an error, after which a consumer does not pull again at once.
func TestLongPollEndsWithTheListener(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	pulling := c.start(pullRequest("T", 0, 0, with("sysFlag", "6")))
	n.awaitHeld(1)
	closed := make(chan error, 1)
	go func() { closed <- n.listeners[0].Close(context.Background()) }()
	wantCode(t, c.await(pulling), remoting.ServiceNotAvailable)
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

// A Kafka record is delivered as a message with key, tag and headers.
func TestPullOfKafkaRecords(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	for _, codec := range []message.Codec{message.CodecNone, message.CodecLZ4, message.CodecZstd} {
		var records []message.Record
		for i := range 100 {
			tag := "even"
			if i%2 == 1 {
				tag = "odd"
			}
			records = append(records, message.Record{
				Timestamp: 1700000000000 + int64(i), Key: fmt.Appendf(nil, "key-%d", i),
				Value:   fmt.Appendf(nil, "value-%d", i),
				Headers: []message.Header{{Key: "TAGS", Value: []byte(tag)}, {Key: "color", Value: []byte("red")}},
			})
		}
		_, err := n.store.Append(rocketcore.Append{Queue: queueOf(n, "T", 0),
			Batch: message.Build(records, message.BuildOptions{Codec: codec})}).
			Wait(context.Background())
		must.OK(t, err)
	}
	c := dial(t, n.broker(), remoting.EncodingJSON)
	next, seen := int64(0), 0
	for next < 300 {
		response := c.call(pullRequest("T", 0, next, with("subscription", "odd"), with("maxMsgNums", "7")))
		if remoting.ResponseCode(response.Code) != remoting.PullRetryImmediately {
			wantCode(t, response, remoting.Success)
		}
		for _, m := range messages(t, response) {
			i := m.QueueOffset % 100
			if i%2 != 1 || string(m.Body) != fmt.Sprintf("value-%d", i) || m.BornTime != 1700000000000+i ||
				property(m.Properties, "KEYS") != fmt.Sprintf("key-%d", i) || property(m.Properties, "TAGS") != "odd" ||
				property(m.Properties, "color") != "red" {
				t.Fatalf("message is %+v", m)
			}
			seen++
		}
		next = number(t, response, "nextBeginOffset")
	}
	if seen != 150 {
		t.Errorf("%d messages, want 150", seen)
	}
}

// A record too large for a RocketMQ frame neither blocks its queue nor breaks the connection.
func TestPullSkipsOversizedRecord(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	for _, size := range []int{5, remoting.MaxFrameBytes, 7} {
		records := []message.Record{{Timestamp: 1, Value: make([]byte, size)}}
		batch := message.Build(records, message.BuildOptions{})
		if _, err := n.store.Append(rocketcore.Append{Queue: queueOf(n, "T", 0), Batch: batch}).
			Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	c := dial(t, n.broker(), remoting.EncodingJSON)
	var sizes []int
	for next := int64(0); next < 3; {
		response := c.call(pullRequest("T", 0, next))
		for _, m := range messages(t, response) {
			sizes = append(sizes, len(m.Body))
		}
		went := number(t, response, "nextBeginOffset")
		if went <= next {
			t.Fatalf("the consumer stays at offset %d", next)
		}
		next = went
	}
	if !slices.Equal(sizes, []int{5, 7}) {
		t.Errorf("bodies of %v bytes arrived", sizes)
	}
}

// An undecodable batch does not block its queue: consumers continue after it.
func TestPullSkipsUndecodableBatches(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("orders", 1)
	queue := queueOf(n, "orders", 0)
	store := func(b message.Batch) {
		if _, err := n.store.Append(rocketcore.Append{Queue: queue, Batch: b}).Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	bomb := message.Build([]message.Record{{Value: make([]byte, 65<<20)}, {Value: []byte("b")}},
		message.BuildOptions{Codec: message.CodecZstd})
	good := func(value string) message.Batch {
		return message.Build([]message.Record{{Value: []byte(value)}}, message.BuildOptions{})
	}
	store(good("before"))
	store(bomb)
	store(good("behind"))
	store(bomb)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	response := c.call(pullRequest("orders", 0, 0))
	wantCode(t, response, remoting.Success)
	if next := number(t, response, "nextBeginOffset"); next != 6 {
		t.Errorf("the next offset is %d", next)
	}
	alone := c.call(pullRequest("orders", 0, 4))
	wantCode(t, alone, remoting.PullRetryImmediately)
	if next := number(t, alone, "nextBeginOffset"); next != 6 {
		t.Errorf("behind the last batch the next offset is %d", next)
	}
}
