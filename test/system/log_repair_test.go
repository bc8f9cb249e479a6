package system

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/IBM/sarama"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/history"
	"github.com/duolog/duolog/test/harness/node"
)

// TestConsumersReadPastRemovedBatches: a repair removes the first, a middle and the last batch of a partition.
func TestConsumersReadPastRemovedBatches(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	n := startAll(ctx, t, []node.Options{{DataDir: t.TempDir(), Args: []string{"--log-segment-bytes=1048576"}}})[0]
	client := connect(t, []string{n.Kafka}, kgo.ProducerBatchCompression(kgo.NoCompression()))
	_, err := kadm.NewClient(client).CreateTopic(ctx, 1, -1, nil, topic)
	must.OK(t, err)
	var want []string
	for i, value := range []string{"corrupt", "intact", "corrupt", "corrupt", "intact", "corrupt"} {
		must.OK(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
		if value == "intact" {
			want = append(want, fmt.Sprint(i, " ", value))
		}
	}
	must.OK(t, n.Stop())
	dir := n.Again().DataDir
	segments, err := filepath.Glob(dir + "/shards/0/1/log/*.log")
	must.OK(t, err)
	data, err := os.ReadFile(segments[0])
	must.OK(t, err)
	must.OK(t, os.WriteFile(segments[0], bytes.ReplaceAll(data, []byte("corrupt"), []byte("CORRUPT")), 0o600))
	duolog(t, "log", "repair", "--data-dir", dir)
	n = startAll(ctx, t, []node.Options{n.Again()})[0]

	tallies := map[string]*history.Tally{}
	got := func(name string) func(offset int64, value []byte) {
		tally := history.NewTally()
		tallies[name] = tally
		return func(offset int64, value []byte) { tally.Got(fmt.Sprint(offset, " ", string(value))) }
	}
	byRocketMQ := got("RocketMQ")
	push := consumeRocketMQ(t, n.NameServer, group, func(m *primitive.MessageExt) { byRocketMQ(m.QueueOffset, m.Body) },
		consumer.WithInstance(t.Name()))
	defer func() { must.OK(t, push.Shutdown()) }()
	for _, version := range []sarama.KafkaVersion{sarama.V0_10_2_0, sarama.V2_8_0_0} {
		cfg, take := sarama.NewConfig(), got("sarama "+version.String())
		cfg.Version = version
		c, err := sarama.NewConsumer([]string{n.Kafka}, cfg)
		must.OK(t, err)
		defer c.Close()
		partition, err := c.ConsumePartition(topic, 0, sarama.OffsetOldest)
		must.OK(t, err)
		defer partition.AsyncClose()
		go func() {
			for m := range partition.Messages() {
				take(m.Offset, m.Value)
			}
		}()
	}
	reader, byFranz := connect(t, []string{n.Kafka}, kgo.ConsumeTopics(topic)), got("franz-go")
	await := func() {
		for tallies["franz-go"].Records() < len(want) && ctx.Err() == nil {
			reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { byFranz(r.Offset, r.Value) })
		}
		for name, tally := range tallies {
			if err := tally.Await(ctx, len(want)); err != nil || tally.Check(1, slices.Values(want)) != nil {
				t.Fatalf("%s has %d records, want %q: %v", name, tally.Records(), want, err)
			}
		}
	}
	await()
	must.OK(t, connect(t, []string{n.Kafka}).ProduceSync(ctx,
		&kgo.Record{Topic: topic, Value: []byte("new")}).FirstErr())
	want = append(want, "6 new")
	await()
}
