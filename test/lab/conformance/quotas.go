package conformance

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// throttleHook records the longest throttle time reported to a client.
type throttleHook struct{ longest atomic.Int64 }

func (w *throttleHook) OnBrokerThrottle(_ kgo.BrokerMetadata, wait time.Duration, _ bool) {
	w.longest.Store(max(w.longest.Load(), int64(wait)))
}

// quotasTool sets a produce quota for a client id with kafka-configs, then removes it.
func quotasTool(s *stage) {
	topic := s.newTopic("topic", 1)
	id := s.own("client")
	entity := []string{"--entity-type", "clients", "--entity-name", id}
	configs := func(args ...string) string {
		return s.mustTool("kafka.admin.ConfigCommand", append(entity, args...)...)
	}
	// One record exceeds the quota of a whole window, so throttling does not depend on the client's speed.
	write := func() time.Duration {
		throttled := &throttleHook{}
		client := s.franz(kgo.ClientID(id), kgo.WithHooks(throttled), kgo.DefaultProduceTopic(topic),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		s.check(client.ProduceSync(s.ctx, &kgo.Record{Value: make([]byte, 500_000)}).FirstErr(), "write")
		return time.Duration(throttled.longest.Load())
	}
	s.equal("throttle time without a quota", write(), time.Duration(0))
	configs("--alter", "--add-config", "producer_byte_rate=20000,consumer_byte_rate=30000")
	s.matches("the quota", configs("--describe"),
		"^Quota configs for client-id '"+id+"' are consumer_byte_rate=30000.0, producer_byte_rate=20000.0$")
	s.equal("throttled with a quota", write() > 0, true)
	s.contains("invalid quota key",
		s.tool("", "kafka.admin.ConfigCommand", append(entity, "--alter", "--add-config", "odd=1")...).all(), "odd")
	configs("--alter", "--delete-config", "producer_byte_rate,consumer_byte_rate")
	s.lacks("nothing", configs("--describe"), "byte_rate")
}
