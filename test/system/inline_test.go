package system

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	embedded "github.com/duolog/duolog"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// A producer of either protocol that waits for each response gets inline rounds on a single node.
func TestWaitingProducersRunInline(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	b := embedded.Start(t)
	kafka := connect(t, []string{b.Kafka()}, kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	produce := func() (int64, error) {
		r, err := kafka.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("paid")}).First()
		return r.Offset, err
	}
	_, err := produce()
	must.OK(t, err)
	rocketmq, err := client.Dial(ctx, b.NameServer())
	must.OK(t, err)
	defer func() { _ = rocketmq.Close() }() // every send has been acknowledged
	queues, err := rocketmq.Queues(ctx, "orders")
	must.OK(t, err)
	send := func() (int64, error) { return rocketmq.Send(ctx, queues[0], &client.Outgoing{Body: []byte("paid")}) }

	next := int64(1)
	for name, write := range map[string]func() (int64, error){"Kafka": produce, "RocketMQ": send} {
		for want := inlineRounds(t, b) + 50; inlineRounds(t, b) < want; next++ {
			if offset, err := write(); err != nil || offset != next {
				t.Fatalf("%s: offset %d, want %d: %v", name, offset, next, err)
			}
		}
	}
}

var inlineRoundsMetric = regexp.MustCompile(`duolog_log_inline_rounds_total\{log="broker-0"\} (\d+)`)

func inlineRounds(t *testing.T, b *embedded.Broker) int {
	response, err := http.Get("http://" + b.HTTP() + "/metrics")
	must.OK(t, err)
	defer func() { _ = response.Body.Close() }() // read-only
	page, err := io.ReadAll(response.Body)
	must.OK(t, err)
	found := inlineRoundsMetric.FindSubmatch(page)
	if found == nil {
		t.Fatal("the node does not export duolog_log_inline_rounds_total")
	}
	rounds, err := strconv.Atoi(string(found[1]))
	must.OK(t, err)
	return rounds
}
