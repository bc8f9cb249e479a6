package broker

import (
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/vfs"
)

// Each listener uses the connection settings of its protocol.
func TestListenersUseProtocolSettings(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Kafka.Idle, o.RocketMQ.Idle, o.Kafka.RequestBytes = -1, 5*time.Second, 2<<20
	b := open(t, o)
	for _, d := range b.listeners {
		if d.wire == nil {
			continue
		}
		w := b.wireOptions(d, nil)
		forKafka := w.IdleTimeout > 1000*time.Hour && w.MaxFrameBytes == 2<<20
		ForRocketMQ := w.IdleTimeout == 5*time.Second && w.MaxFrameBytes > 2<<20
		if d.Protocol == config.Kafka && !forKafka || d.Protocol != config.Kafka && !ForRocketMQ {
			t.Errorf("%s: %+v", d.Name, w)
		}
	}
}
