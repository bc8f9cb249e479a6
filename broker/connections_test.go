package broker

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/vfs"
)

func TestParseConnectionOverrides(t *testing.T) {
	got, err := parseConnectionOverrides("10.0.0.1:5, [::1]:9,::ffff:10.0.0.2:0")
	want := map[netip.Addr]int{
		netip.MustParseAddr("10.0.0.1"): 5, netip.MustParseAddr("::1"): 9, netip.MustParseAddr("10.0.0.2"): 0,
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v", got, err)
	}
	for list, says := range map[string]string{"10.0.0.1": "address:number", ":5": "address:number",
		"10.0.0.1:-1": "address:number", "host:5": "not resolved"} {
		if _, err := parseConnectionOverrides(list); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", list, err)
		}
	}
}

// Each listener uses the connection settings of its protocol.
func TestListenersUseProtocolSettings(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.KafkaIdle, o.RocketMQIdle, o.RequestBytes = -1, 5*time.Second, 2<<20
	b := open(t, o)
	for _, d := range b.listeners {
		if d.wire == nil {
			continue
		}
		w := b.wireOptions(d, nil)
		forKafka := w.IdleTimeout > 1000*time.Hour && w.MaxFrameBytes == 2<<20
		forRocketMQ := w.IdleTimeout == 5*time.Second && w.MaxFrameBytes > 2<<20
		if d.Protocol == Kafka && !forKafka || d.Protocol != Kafka && !forRocketMQ {
			t.Errorf("%s: %+v", d.Name, w)
		}
	}
}
