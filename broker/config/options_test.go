package config

import (
	"strings"
	"testing"
)

func TestInvalidOptions(t *testing.T) {
	tests := []struct {
		change func(*Options)
		want   string
	}{
		{func(o *Options) { o.NodeID = -1 }, "node.id"},
		{func(o *Options) { o.Topics.MaxMessageBytes = 200 << 20 }, "message.max.bytes"},
		{func(o *Options) { o.Storage.DiskWatermark = 101 }, "log.disk.high.watermark"},
		{func(o *Options) { o.Listeners[1].Name = o.Listeners[0].Name }, "twice"},
		{func(o *Options) { o.Listeners[0].Protocol = "SSL" }, `"SSL" is not supported`},
		{func(o *Options) { o.Listeners = o.Listeners[4:] }, "at least one Kafka or RocketMQ listener"},
	}
	if err := (Options{}).WithDefaults().Validate(); err != nil {
		t.Errorf("the defaults: %v", err)
	}
	for _, test := range tests {
		o := Options{}.WithDefaults()
		test.change(&o)
		if err := o.Validate(); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}
