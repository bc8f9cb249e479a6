package system

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/node"
)

// valueBytes is the value size of a stream's records.
const valueBytes = 500

// stream writes numbered records to partition 0 until end is called.
type stream struct {
	t      *testing.T
	client *kgo.Client
	stop   context.CancelFunc
	sent   chan int
}

func startStream(ctx context.Context, t *testing.T, nodes []*node.Node) *stream {
	t.Helper()
	client := connect(t, kafkaOf(nodes), kgo.MaxBufferedRecords(100), kgo.ProducerBatchCompression(kgo.NoCompression()))
	producing, stop := context.WithCancel(ctx)
	s := &stream{t: t, client: client, stop: stop, sent: make(chan int, 1)}
	go func() {
		n := 0
		for ; producing.Err() == nil; n++ {
			client.Produce(ctx, &kgo.Record{Value: fmt.Appendf(nil, "%-*d", valueBytes, n)},
				func(_ *kgo.Record, err error) {
					if err != nil {
						t.Errorf("record %d: %v", n, err)
					}
				})
		}
		s.sent <- n
	}()
	return s
}

// end stops the stream and returns the number of records, all acknowledged.
func (s *stream) end(ctx context.Context) int {
	s.t.Helper()
	s.stop()
	n := <-s.sent
	must.OK(s.t, s.client.Flush(ctx))
	return n
}

func holds(value []byte, n int) bool { return strings.TrimSpace(string(value)) == strconv.Itoa(n) }

// streamReader reads a stream.
type streamReader struct {
	t      *testing.T
	client *kgo.Client
	next   int
}

func newReader(t *testing.T, nodes []*node.Node, options ...kgo.Opt) *streamReader {
	t.Helper()
	from := map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}
	return &streamReader{t: t, client: connect(t, kafkaOf(nodes), append(options, kgo.ConsumePartitions(from))...)}
}

// until reads at least up to record end, and checks the order.
func (r *streamReader) until(ctx context.Context, end int) {
	r.t.Helper()
	for r.next < end {
		fetches := r.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			r.t.Fatalf("after %d records: %v", r.next, err)
		}
		fetches.EachRecord(func(record *kgo.Record) {
			if int(record.Offset) != r.next || !holds(record.Value, r.next) {
				r.t.Fatalf("record %d, %.8s, comes when %d is due", record.Offset, record.Value, r.next)
			}
			r.next++
		})
	}
}

const followerBytes = "duolog_kafka_follower_fetch_bytes_total"

// TestConsumersReadInTheirRack checks that clients with a rack fetch from the replica in that rack, in order, and miss
// no record when the leader is killed.
func TestConsumersReadInTheirRack(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	controllers, err := node.FreeAddresses(3)
	must.OK(t, err)
	options, err := node.Members(node.Options{DataDir: t.TempDir()}, controllers)
	must.OK(t, err)
	rack := func(i int) string { return fmt.Sprint("zone-", i+1) }
	for i := range options {
		options[i].Args = append(options[i].Args, "--broker-rack", rack(i))
	}
	nodes := startAll(ctx, t, options)

	admin := kadm.NewClient(connect(t, kafkaOf(nodes)))
	if _, err := admin.CreateTopic(ctx, 1, 3, nil, topic); err != nil {
		t.Fatal(err)
	}
	var known kadm.Metadata
	eventually(ctx, t, "the preferred leader leads", func() bool { // otherwise the leader changes during the test
		known, err = admin.Metadata(ctx, topic)
		must.OK(t, err)
		p := known.Topics[topic].Partitions[0]
		return len(p.ISR) == len(nodes) && p.Leader == p.Replicas[0]
	})
	for i, b := range known.Brokers {
		if b.Rack == nil || *b.Rack != rack(i) {
			t.Errorf("Metadata has %+v, which is in %s", b, rack(i))
		}
	}
	leader := int(known.Topics[topic].Partitions[0].Leader) - 1
	near, other := (leader+1)%3, (leader+2)%3

	const many = 2000
	stream := startStream(ctx, t, nodes)
	consumer := newReader(t, nodes, kgo.Rack(rack(near)))
	consumer.until(ctx, many)
	readWithSarama(ctx, t, nodes, rack(other), many)
	for _, i := range []int{near, other} {
		if got := metric(t, nodes[i].HTTP, followerBytes); got < many*valueBytes/2 {
			// the first fetches may go to the leader
			t.Errorf("the replica in %s gave the consumer there %v bytes of %d", rack(i), got, many*valueBytes)
		}
	}
	if got := metric(t, nodes[leader].HTTP, followerBytes); got != 0 {
		t.Errorf("the leader says that it gave %v bytes as a follower", got)
	}

	nodes[leader].Kill()
	consumer.until(ctx, consumer.next+many)
	consumer.until(ctx, stream.end(ctx))
}

func readWithSarama(ctx context.Context, t *testing.T, nodes []*node.Node, rack string, many int) {
	t.Helper()
	config := sarama.NewConfig()
	config.Version, config.RackID = sarama.V3_6_0_0, rack
	client, err := sarama.NewConsumer(kafkaOf(nodes), config)
	must.OK(t, err)
	defer client.Close()
	partition, err := client.ConsumePartition(topic, 0, sarama.OffsetOldest)
	must.OK(t, err)
	defer partition.Close()
	for n := range many {
		select {
		case m := <-partition.Messages():
			if int(m.Offset) != n || !holds(m.Value, n) {
				t.Fatalf("sarama gets record %d, %.8s, when %d is due", m.Offset, m.Value, n)
			}
		case <-ctx.Done():
			t.Fatalf("sarama got %d records of %d", n, many)
		}
	}
}
