package kafka

import (
	"fmt"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

// TestSaramaOfEveryVersion: sarama picks request versions from its configuration, without ApiVersions (G-4).
func TestSaramaOfEveryVersion(t *testing.T) {
	n := embedded.Open(t, config.Options{})
	minors := map[string]bool{}
	for _, version := range sarama.SupportedVersions {
		minor := strings.Join(strings.Split(version.String(), ".")[:2], ".")
		if !version.IsAtLeast(sarama.V0_11_0_0) || minors[minor] && version != sarama.MaxVersion {
			continue // TestOldSarama covers the earlier versions
		}
		minors[minor] = true
		for _, probes := range []bool{true, false} {
			t.Run(fmt.Sprint(version, " probes ", probes), func(t *testing.T) {
				t.Parallel()
				cfg := saramaConfig()
				cfg.Version, cfg.ApiVersionsRequest = version, probes
				cfg.Consumer.Offsets.AutoCommit.Interval = 10 * time.Millisecond
				topic := fmt.Sprint("of-", version, "-", probes)
				admin, err := sarama.NewClusterAdmin([]string{n.Kafka}, cfg)
				must.OK(t, err)
				defer admin.Close()
				must.OK(t, admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
				client, err := sarama.NewClient([]string{n.Kafka}, cfg)
				must.OK(t, err)
				defer client.Close()
				producer, err := sarama.NewSyncProducerFromClient(client)
				must.OK(t, err)
				defer producer.Close()
				for i := range 3 {
					if _, at, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic,
						Value: sarama.StringEncoder("x")}); err != nil || at != int64(i) {
						t.Fatal(at, err)
					}
				}
				readSarama(t, client, topic, 3)
				offsets, err := sarama.NewOffsetManagerFromClient("g", client)
				must.OK(t, err)
				part, err := offsets.ManagePartition(topic, 0)
				must.OK(t, err)
				part.MarkOffset(2, "so far")
				if err := part.Close(); err != nil {
					t.Error(err)
				}
				if err := offsets.Close(); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// TestOldSarama: sarama configured for old brokers produces, and consumes both its own records and a new client's. A
// new client reads the same records.
func TestOldSarama(t *testing.T) {
	n := embedded.Open(t, config.Options{})
	codecs := map[string]sarama.CompressionCodec{
		"none": sarama.CompressionNone, "gzip": sarama.CompressionGZIP, "snappy": sarama.CompressionSnappy,
		"lz4": sarama.CompressionLZ4,
	}
	for _, version := range []sarama.KafkaVersion{
		sarama.V0_8_2_0, sarama.V0_9_0_0, sarama.V0_10_0_0, sarama.V0_10_1_0, sarama.V0_10_2_0, sarama.V0_11_0_0,
	} {
		for name, codec := range codecs {
			if codec == sarama.CompressionLZ4 && !version.IsAtLeast(sarama.V0_10_0_0) {
				continue // sarama rejects this combination
			}
			t.Run(version.String()+" "+name, func(t *testing.T) {
				cfg := saramaConfig()
				cfg.Version, cfg.Producer.Compression, cfg.ApiVersionsRequest = version, codec, false
				cfg.Producer.Flush.Messages, cfg.Producer.Flush.Frequency = 10, 10*time.Millisecond
				client, err := sarama.NewClient([]string{n.Kafka}, cfg)
				must.OK(t, err)
				defer client.Close()
				topic := "old-" + version.String() + "-" + name
				create(t, n, topic, 1)
				want := sendSarama(t, client, topic, 50)
				newer := franz(t, n, kgo.ProducerBatchCompression(kgo.GzipCompression()))
				if err := newer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("value new"),
					Headers: []kgo.RecordHeader{{Key: "h"}}}).FirstErr(); err != nil {
					t.Fatal(err)
				}
				want = append(want, "value new")
				got := readSarama(t, client, topic, len(want))
				sort.Strings(got)
				if fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("sarama read %v", got)
				}
				if got := consume(t, n, topic, len(want)); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("franz-go read %v", got)
				}
			})
		}
	}
}

// sendSarama sends n messages and returns their values, sorted.
func sendSarama(t *testing.T, client sarama.Client, topic string, n int) (want []string) {
	t.Helper()
	producer, err := sarama.NewSyncProducerFromClient(client)
	must.OK(t, err)
	var batch []*sarama.ProducerMessage
	for i := range n {
		want = append(want, fmt.Sprintf("value %03d", i))
		batch = append(batch, &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(want[i])})
	}
	must.OK(t, producer.SendMessages(batch))
	must.OK(t, producer.Close())
	return want
}
