package kafkasource

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/mirror/source"
)

func TestConfigsAreTakenByValue(t *testing.T) {
	const fallback, own = kmsg.ConfigSourceDefaultConfig, kmsg.ConfigSourceDynamicTopicConfig
	var topic source.Topic
	setConfigs(&topic, []kmsg.DescribeConfigsResponseResourceConfig{
		{Name: "retention.ms", Value: new("31536000000"), Source: fallback},
		{Name: "flush.ms", Value: new("5"), Source: own},
		{Name: "preallocate", Value: new("false"), Source: fallback},
		{Name: "min.insync.replicas", Value: new("2"), Source: own},
		{Name: "message.timestamp.difference.max.ms", Value: new("7"), Source: own},
		{Name: "message.timestamp.before.max.ms", Value: new("9"), Source: own},
	})
	want := map[string]string{
		"retention.ms": "31536000000", "flush.ms": "5",
		"message.timestamp.before.max.ms": "9", "message.timestamp.after.max.ms": "7",
	}
	if !maps.Equal(topic.Configs, want) {
		t.Errorf("got %v, want %v", topic.Configs, want)
	}
}

func TestSharePosition(t *testing.T) {
	for _, c := range []struct{ start, lag, end, offset, acknowledged int64 }{
		{0, 0, 500, 500, 0},
		{0, 500, 500, 0, 0},
		{0, 510, 500, 0, 0}, // records have arrived since the end was read
		{100, 50, 500, 100, 350},
		{500, -1, 500, 500, 0},
		{0, -1, 500, 0, -1},
		{0, 0, -1, 0, -1},
	} {
		offset, acknowledged := shareState{c.start, c.lag}.position(c.end)
		if offset != c.offset || acknowledged != c.acknowledged {
			t.Errorf("%+v: got %d and %d", c, offset, acknowledged)
		}
	}
}
