//go:build !race

package rocketmq

import (
	"context"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog"

	"github.com/duolog/duolog/internal/testing/must"
)

// TestBothProtocols checks that a Kafka consumer reads a message that a RocketMQ producer sent to a broker of package
// duolog.
func TestBothProtocols(t *testing.T) {
	b := duolog.Start(t)
	p, err := rocketmq.NewProducer(producer.WithNameServer(primitive.NamesrvAddr{b.NameServer()}),
		producer.WithGroupName("g"),
		producer.WithInstanceName("producer of "+t.Name()), producer.WithSendMsgTimeout(time.Minute))
	must.OK(t, err)
	must.OK(t, p.Start())
	defer func() { _ = p.Shutdown() }() // no requests are pending
	if _, err := p.SendSync(t.Context(),
		primitive.NewMessage("orders", []byte("paid")).WithKeys([]string{"order-42"})); err != nil {
		t.Fatal(err)
	}
	reader, err := kgo.NewClient(kgo.SeedBrokers(b.Kafka()), kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	must.OK(t, err)
	defer reader.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	fetches := reader.PollFetches(ctx)
	must.OK(t, fetches.Err())
	if record := fetches.Records()[0]; string(record.Value) != "paid" || string(record.Key) != "order-42" {
		t.Errorf("read %q: %q", record.Key, record.Value)
	}
}
