package conformance

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// waits notes the longest time that a client is told to wait.
type waits struct{ longest atomic.Int64 }

func (w *waits) OnBrokerThrottle(_ kgo.BrokerMetadata, wait time.Duration, _ bool) {
	w.longest.Store(max(w.longest.Load(), int64(wait)))
}

// quotasTool limits what a client id may write by Kafka's tool, and takes that back.
func quotasTool(s *stage) {
	topic, id := s.newTopic("topic", 1), s.own("client")
	entity := []string{"--entity-type", "clients", "--entity-name", id}
	configs := func(args ...string) string {
		return s.mustTool("kafka.admin.ConfigCommand", append(entity, args...)...)
	}
	// One record is more than a whole window allows, so the wait does not depend on how fast the client is.
	write := func() time.Duration {
		told := &waits{}
		client := s.franz(kgo.ClientID(id), kgo.WithHooks(told), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
		s.check(client.ProduceSync(s.ctx, &kgo.Record{Value: make([]byte, 500_000)}).FirstErr(), "write")
		return time.Duration(told.longest.Load())
	}
	s.equal("how long a client waits without a quota", write(), time.Duration(0))
	configs("--alter", "--add-config", "producer_byte_rate=20000,consumer_byte_rate=30000")
	s.matches("the quota", configs("--describe"), "^Quota configs for client-id '"+id+"' are consumer_byte_rate=30000.0, producer_byte_rate=20000.0$")
	s.equal("whether a client waits with one", write() > 0, true)
	s.holds("what is no quota", s.tool("", "kafka.admin.ConfigCommand", append(entity, "--alter", "--add-config", "odd=1")...).all(), "odd")
	configs("--alter", "--delete-config", "producer_byte_rate,consumer_byte_rate")
	s.lacks("nothing", configs("--describe"), "byte_rate")
}
