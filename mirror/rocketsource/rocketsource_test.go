package rocketsource

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/consume"
)

func TestSystemTopics(t *testing.T) {
	var b brokerState
	b.Name, b.Cluster = "broker-a", "east"
	for name, want := range map[string]bool{
		"east_REPLY_TOPIC": true, "PAY_REPLY_TOPIC": false, "east": true, "broker-a": true, "TBW102": true,
		"%DLQ%billing": false,
	} {
		if b.isSystem(name) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}

func TestHighestLimitsOfBrokersCount(t *testing.T) {
	var topic source.Topic
	for _, settings := range []map[string]string{
		{"fileReservedTime": "72", "maxMessageSize": "8388608"},
		{"fileReservedTime": "1", "maxMessageSize": "1024"},
		nil,
	} {
		(&brokerState{settings: settings}).addConfigs(&topic, &remoting.TopicConfig{})
	}
	if c := topic.Configs; c[image.RetentionMs] != "259200000" || c[image.MaxMessageBytes] != "8388608" ||
		c[image.RetentionBytes] != "-1" || c[image.CleanupPolicy] != image.DeletePolicy {
		t.Errorf("got %v", c)
	}
}

// TestTableIsReadInPages uses a broker that returns two topics at a time, and whose table changes once.
func TestTableIsReadInPages(t *testing.T) {
	names, version, calls := []string{"a", "b", "c", "d", "e"}, `{"counter":1}`, 0
	got, err := topicTable.read(t.Context(),
		func(_ context.Context, r *remoting.Command, _ ...remoting.ResponseCode) (*remoting.Command, error) {
			calls++
			if calls == 3 {
				names, version = names[1:], `{"counter":2}`
			}
			fields := r.Reader()
			first := int(fields.Int64("topicSeq"))
			if fields.OptionalString("dataVersion") != version {
				first = 0
			}
			response := remoting.NewRequest(0).IntField("totalTopicNum", int64(len(names)))
			response.Body = fmt.Appendf(nil, `{"dataVersion":%s,"topicConfigTable":{"%s":{}}}`, version,
				strings.Join(names[first:min(first+2, len(names))], `":{},"`))
			return response, nil
		})
	must.OK(t, err)
	if _, stale := got.Topics["a"]; stale || len(got.Topics) != len(names) {
		t.Errorf("got %v", got.Topics)
	}
}

func TestBacklogFollowsTheSystemQueue(t *testing.T) {
	for _, c := range []struct {
		from, to int64
		want     []string
	}{{10, 20, []string{"a", "b"}}, {11, 12, []string{"b"}}, {15, 20, nil}, {9, 20, nil}, {10, 11, nil}} {
		l := backlog{10, []string{"a", "b"}}
		l.keep(c.from, c.to)
		if l.first != c.from || !slices.Equal(l.topics, c.want) {
			t.Errorf("%+v: got %+v", c, l)
		}
	}
}

func TestReleasedMessages(t *testing.T) {
	const committed = rocketfmt.SysTransactionCommit
	for i, c := range []struct {
		remoting.Message
		want bool
	}{
		{remoting.Message{Properties: "TAGS\x01a\x02"}, false},
		{remoting.Message{Properties: "REAL_TOPIC\x01orders\x02"}, true},
		{remoting.Message{ReconsumeTimes: 1}, true},
		{remoting.Message{SysFlag: committed, StoreTime: 20}, false},
		{remoting.Message{SysFlag: committed, StoreTime: 60_000}, true},
	} {
		if isReleased(&c.Message) != c.want {
			t.Errorf("message %d: want %v", i, c.want)
		}
	}
}

func TestOversizedMessages(t *testing.T) {
	for size, want := range map[int]bool{consume.MaxBodyBytes: false, consume.MaxBodyBytes + 1: true} {
		b, err := convert(&remoting.Message{Body: make([]byte, size)})
		must.OK(t, err)
		if isOversized(b.Batch) != want {
			t.Errorf("%d bytes: want %v", size, want)
		}
	}
}
