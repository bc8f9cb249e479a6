package rocketcompat

import (
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
)

// delayedMessage returns the only pending delayed message.
func (n *testNode) delayedMessage() (message.Message, rocketcore.Delayed) {
	n.t.Helper()
	list, err := n.store.Timers().List(n.t.Context(), rocketcore.DelayedOptions{})
	must.OK(n.t, err)
	if len(list) != 1 {
		n.t.Fatalf("%d messages wait, want one", len(list))
	}
	found, err := n.store.Timers().Read(context.Background(), list[0])
	must.OK(n.t, err)
	records, err := n.store.Decoder().Records(&found)
	must.OK(n.t, err)
	attributes, err := message.DecodeAttributes(found.Attributes)
	must.OK(n.t, err)
	return message.FromRecord(records[0], &attributes[0]), list[0]
}

func TestDelayProperties(t *testing.T) {
	n := openNode(t, vfs.NewMemory(),
		func(o *env.Options) { o.DelayLevels = []time.Duration{time.Hour, 3 * time.Hour} })
	n.topic("T", 2)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	const hour = int64(time.Hour / time.Millisecond)
	at := time.Now().UnixMilli() + 5*hour
	for name, tt := range map[string]struct {
		properties string
		delay      int64 // 0: delivered immediately
		// properties that consumers see; a delay adds REAL_TOPIC and REAL_QID, a timer also TIMER_OUT_MS and
		// TIMER_ENQUEUE_MS
		seen string
	}{
		"level":            {"DELAY=1", hour, "DELAY=1"},
		"level too high":   {"DELAY=99", 3 * hour, "DELAY=2"},
		"level before all": {"TIMER_DELAY_SEC=9 DELAY=1 TIMER_DELIVER_MS=8 TIMER_DELAY_MS=7", hour, "DELAY=1"},
		"forged":           {"DELAY=1 REAL_TOPIC=X REAL_QID=7 TIMER_OUT_MS=5 TIMER_ROLL_TIMES=4", hour, "DELAY=1"},
		"seconds":          {"TIMER_DELAY_SEC=3600", hour, "TIMER_DELAY_SEC=3600"},
		"milliseconds":     {"TIMER_DELAY_MS=3600000", hour, "TIMER_DELAY_MS=3600000"},
		"time":             {fmt.Sprintf("TIMER_DELIVER_MS=%d", at), 5 * hour, fmt.Sprintf("TIMER_DELIVER_MS=%d", at)},
		"seconds first": {"TIMER_DELAY_MS=1 TIMER_DELIVER_MS=2 TIMER_DELAY_SEC=3600 TAGS=t", hour,
			"TIMER_DELAY_MS=1 TIMER_DELIVER_MS=2 TIMER_DELAY_SEC=3600 TAGS=t"},
		"milliseconds next": {
			"TIMER_DELIVER_MS=2 TIMER_DELAY_MS=3600000", hour, "TIMER_DELIVER_MS=2 TIMER_DELAY_MS=3600000",
		},
		"past":           {"TIMER_DELIVER_MS=9", 0, "TIMER_DELIVER_MS=9"},
		"no delay":       {"TIMER_DELAY_SEC=0", 0, "TIMER_DELAY_SEC=0"},
		"negative":       {"TIMER_DELAY_MS=-5", 0, "TIMER_DELAY_MS=-5"},
		"level 0":        {"DELAY=0", 0, "DELAY=0"},
		"negative level": {"DELAY=-1", 0, "DELAY=-1"},
	} {
		bounds, err := n.store.Bounds(queueOf(n, "T", 1))
		must.OK(t, err)
		encoded := strings.NewReplacer("=", "\x01", " ", "\x02").Replace(tt.properties+" UNIQ_KEY=id") + "\x02"
		before := n.store.Now()
		response := c.call(sendV2("T", 1, "x", encoded))
		wantCode(t, response, remoting.Success)
		after := n.store.Now()
		handle, parked := response.Fields.Get("recallHandle")
		if parked != (tt.delay != 0) {
			t.Errorf("%s: recall handle %q", name, handle)
			continue
		}
		seen := map[string]string{"UNIQ_KEY": "id"}
		for _, word := range strings.Fields(tt.seen) {
			name, value, _ := strings.Cut(word, "=")
			seen[name] = value
		}
		if !parked {
			list := messages(t, c.call(pullRequest("T", 1, int64(bounds.End))))
			if len(list) != 1 {
				t.Errorf("%s: %d messages came at once", name, len(list))
				continue
			}
			for wanted, want := range seen {
				if got := property(list[0].Properties, wanted); got != want {
					t.Errorf("%s: %s is %q, want %q", name, wanted, got, want)
				}
			}
			continue
		}
		m, d := n.delayedMessage()
		got := map[string]string{}
		for _, p := range m.Properties {
			got[p.Name] = p.Value
		}
		seen["REAL_TOPIC"], seen["REAL_QID"] = "T", "1"
		if seen["DELAY"] == "" {
			seen["TIMER_OUT_MS"] = strconv.FormatInt(d.Due, 10)
			if enqueued, _ := strconv.ParseInt(got["TIMER_ENQUEUE_MS"], 10, 64); enqueued < before || enqueued > after {
				t.Errorf("%s: TIMER_ENQUEUE_MS is %q", name, got["TIMER_ENQUEUE_MS"])
			}
			delete(got, "TIMER_ENQUEUE_MS")
		}
		if !maps.Equal(got, seen) {
			t.Errorf("%s: consumers will see %v, want %v", name, got, seen)
		}
		if name != "time" && (d.Due < before+tt.delay || d.Due > after+tt.delay) || name == "time" && d.Due != at {
			t.Errorf("%s: due %d ms later, want %d", name, d.Due-before, tt.delay)
		}
		recall := remoting.NewRequest(remoting.RecallMessage).Field("producerGroup", "pg").Field("topic", "T").
			Field("recallHandle", handle)
		response = c.call(recall)
		wantCode(t, response, remoting.Success)
		if id := field(t, response, "msgId"); id != "id" {
			t.Errorf("%s: recalled %q", name, id)
		}
		if n.store.Timers().Pending() != 0 {
			t.Errorf("%s: it still waits", name)
		}
	}
}

func TestDelayedMessageWakesAPull(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	response := c.call(sendV2("T", 0, "soon", "TIMER_DELAY_MS\x01100\x02"))
	wantCode(t, response, remoting.Success)
	handle := field(t, response, "recallHandle")
	list := messages(t, c.call(pullRequest("T", 0, 0, remoting.Field{Name: "sysFlag", Value: "6"})))
	if len(list) != 1 || string(list[0].Body) != "soon" || list[0].QueueOffset != 0 {
		t.Fatalf("pulled %+v", list)
	}
	due, _ := strconv.ParseInt(property(list[0].Properties, "TIMER_OUT_MS"), 10, 64)
	if list[0].StoreTime < due {
		t.Errorf("stored at %d, before it was due at %d", list[0].StoreTime, due)
	}
	if got := property(list[0].Properties, "TIMER_DEQUEUE_MS"); got != strconv.FormatInt(list[0].StoreTime, 10) {
		t.Errorf("TIMER_DEQUEUE_MS is %q, it was delivered at %d", got, list[0].StoreTime)
	}
	recall := func(topic, handle string) *remoting.Command {
		return c.call(remoting.NewRequest(remoting.RecallMessage).Field("producerGroup", "pg").Field("topic", topic).
			Field("recallHandle", handle))
	}
	later := func(id string) string {
		return base64.URLEncoding.EncodeToString(fmt.Appendf(nil, "v1 T broker-a %d %s", n.store.Now()+60_000, id))
	}
	for name, tt := range map[string]struct {
		response *remoting.Command
		code     remoting.ResponseCode
		remark   string
	}{
		"too late":    {recall("T", handle), remoting.IllegalOperation, "too late"},
		"repeated":    {recall("T", later("id")), remoting.Success, ""},
		"other topic": {recall("U", handle), remoting.IllegalOperation, `for topic "T"`},
		"no topic": {
			recall("U", base64.URLEncoding.EncodeToString([]byte("v1 U broker-a 5 id"))), remoting.TopicNotExist, `"U"`,
		},
		"no base64": {recall("T", "?"), remoting.IllegalOperation, "handle"},
		"too few words": {
			recall("T", base64.URLEncoding.EncodeToString([]byte("v1 T broker-a 5"))), remoting.IllegalOperation,
			"handle",
		},
		"no time": {
			recall("T", base64.URLEncoding.EncodeToString([]byte("v1 T broker-a x id"))), remoting.IllegalOperation,
			"handle",
		},
		"long": {recall("T", strings.Repeat("A", 8<<10)), remoting.IllegalOperation, "handle"},
		"no handle": {c.call(remoting.NewRequest(remoting.RecallMessage).Field("topic", "T")),
			remoting.InvalidParameter,
			`"recallHandle" is missing`},
	} {
		if remoting.ResponseCode(tt.response.Code) != tt.code || !strings.Contains(tt.response.Remark, tt.remark) {
			t.Errorf("%s: %v %q, want %v %q", name, remoting.ResponseCode(tt.response.Code), tt.response.Remark,
				tt.code, tt.remark)
		}
	}
}
