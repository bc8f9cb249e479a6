package system

import (
	"context"
	"log/slog"
	"regexp"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

// TestSlowWritesAreLogged sets a threshold that every request exceeds, and checks that a write over either protocol is
// logged with its topic, size and time spent in the log.
func TestSlowWritesAreLogged(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		protocol, want string
		write          func(t *testing.T, ctx context.Context, b *embedded.Broker, seen func() bool)
	}{
		{"kafka", `request=Produce .*log_queue=\S+ log_store=\S*[1-9]\S* .*topic=orders bytes=[1-9]`, writeKafka},
		{
			"rocketmq", `request=SEND_MESSAGE .*log_queue=\S+ log_store=\S*[1-9]\S* .*topic=orders bytes=[1-9]`,
			writeRocketMQ,
		},
	} {
		t.Run(c.protocol, func(t *testing.T) {
			log := &logtext.Text{}
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			b := embedded.Open(t, config.Options{
				Logger:     slog.New(slog.NewTextHandler(log, nil)),
				Monitoring: config.MonitoringOptions{SlowRequest: 1},
			})
			// Logging is limited to one line per second, so write until a line matches.
			want := regexp.MustCompile(c.want)
			c.write(t, ctx, b, func() bool { return want.MatchString(log.String()) })
		})
	}
}

func writeKafka(t *testing.T, ctx context.Context, b *embedded.Broker, seen func() bool) {
	client := connect(t, []string{b.Kafka}, kgo.AllowAutoTopicCreation())
	for !seen() {
		must.OK(t, client.ProduceSync(ctx, kgo.StringRecord("paid")).FirstErr())
	}
}

func writeRocketMQ(t *testing.T, ctx context.Context, b *embedded.Broker, seen func() bool) {
	p, err := rocketmq.NewProducer(producer.WithGroupName("shop"),
		producer.WithNameServer(primitive.NamesrvAddr{b.NameServer}),
		producer.WithInstanceName(t.Name()), producer.WithSendMsgTimeout(time.Minute))
	must.OK(t, err)
	must.OK(t, p.Start())
	defer func() { _ = p.Shutdown() }() // all sends have completed
	for !seen() {
		if _, err := p.SendSync(ctx, primitive.NewMessage("orders", []byte("paid"))); err != nil {
			t.Fatal(err)
		}
	}
}
