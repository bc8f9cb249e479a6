package system

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/node"
)

// startBoundedNode starts a node whose memory must not grow by more than maxGrowth bytes during the test, and which
// must still serve a normal client afterwards.
func startBoundedNode(t *testing.T, maxGrowth int64) *node.Node {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	n, err := node.Start(ctx, node.Options{
		DataDir: t.TempDir(), Args: []string{"--log-level=warn"},
		Env: []string{"GOGC="}, // the bounds assume the node's own pacing
	})
	must.OK(t, err)
	checkRoundTrip(t, n)
	before, _, err := n.RSS()
	if err != nil {
		n.Kill()
		t.Fatal(err)
	}
	t.Cleanup(func() {
		defer n.Kill()
		ended := false
		select {
		case <-n.Exited():
			ended = true
		default:
		}
		if ended || strings.Contains(n.Log(), "panic") {
			t.Errorf("the node panicked or ended (%v):\n%s", ended, n.Log())
			return
		}
		checkRoundTrip(t, n)
		now, peak, err := n.RSS()
		if err != nil {
			t.Error(err)
		}
		t.Logf("resident memory: %d MiB before, %d MiB after, %d MiB at most", before>>20, now>>20, peak>>20)
		if peak-before > maxGrowth {
			t.Errorf("memory grew by %d MiB, the bound is %d MiB", (peak-before)>>20, maxGrowth>>20)
		}
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// checkRoundTrip writes a record with a normal client and reads it back.
func checkRoundTrip(t *testing.T, n *node.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.AllowAutoTopicCreation(),
		kgo.DefaultProduceTopic("ordinary"),
		kgo.ConsumeTopics("ordinary"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	must.OK(t, err)
	defer client.Close()
	if err := client.ProduceSync(ctx, kgo.StringRecord("hello")).FirstErr(); err != nil {
		t.Fatalf("an ordinary producer was not served: %v", err)
	}
	if fetches := client.PollFetches(ctx); fetches.NumRecords() == 0 {
		t.Fatalf("an ordinary consumer was not served: %v", fetches.Errors())
	}
}

func dial(t *testing.T, address string) net.Conn {
	t.Helper()
	c, err := net.DialTimeout("tcp", address, testTimeout)
	must.OK(t, err)
	t.Cleanup(func() { _ = c.Close() }) // no requests are pending
	must.OK(t, c.SetDeadline(time.Now().Add(testTimeout)))
	return c
}

func TestLengthFieldOfTwoGigabytes(t *testing.T) {
	t.Parallel()
	n := startBoundedNode(t, 32<<20)
	for _, address := range []string{n.Kafka, n.RocketMQ, n.NameServer} {
		for _, size := range []uint32{1<<31 - 1, 1 << 31, 1<<32 - 1, 200 << 20} {
			c := dial(t, address)
			frame := append(binary.BigEndian.AppendUint32(nil, size), make([]byte, 64)...)
			if _, err := c.Write(frame); err != nil {
				t.Fatal(err)
			}
			if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s: a length of %d did not end the connection", address, size)
			}
		}
	}
}

// TestUnfinishedFrames checks that a frame with a large declared length but little data uses little memory.
func TestUnfinishedFrames(t *testing.T) {
	t.Parallel()
	n := startBoundedNode(t, 64<<20)
	for range 200 {
		c := dial(t, n.Kafka)
		if _, err := c.Write(binary.BigEndian.AppendUint32(nil, 90<<20)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Write([]byte{0, 0, 0, 9, 0, 0, 0, 1}); err != nil { // start of a Produce v9 header
			t.Fatal(err)
		}
	}
	checkRoundTrip(t, n)
}

// TestDecompressionBombs checks that a batch that expands beyond the limit is rejected without being fully decompressed
// in memory. A batch just below the limit is stored, and eight concurrent RocketMQ consumers, whose reads must
// decompress it, skip the record that exceeds their frame size.
func TestDecompressionBombs(t *testing.T) {
	t.Parallel()
	rejected, accepted := gzipBomb(t, 256<<20), gzipBomb(t, 63<<20)
	n := startBoundedNode(t, 288<<20)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	client := connect(t, []string{n.Kafka})
	created, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, "bombs")
	must.OK(t, err)
	var producers sync.WaitGroup
	for range 8 {
		producers.Go(func() {
			if code := produceBatch(ctx, t, client, created, rejected); code != 10 {
				t.Errorf("the producer of a batch that expands too far received code %d", code)
			}
		})
	}
	producers.Wait()
	if code := produceBatch(ctx, t, client, created, accepted); code != 0 {
		t.Fatalf("the producer of a batch within the bound received code %d", code)
	}
	var consumers sync.WaitGroup
	for range 8 {
		consumers.Go(func() { pullEverything(t, n, "bombs") })
	}
	consumers.Wait()
}

// produceBatch sends a batch and returns the response's error code.
func produceBatch(
	ctx context.Context, t *testing.T, client *kgo.Client, to kadm.CreateTopicResponse, batch []byte,
) int16 {
	r := kmsg.NewPtrProduceRequest()
	r.Acks, r.TimeoutMillis = -1, int32(testTimeout.Milliseconds())
	topic, partition := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	topic.Topic, topic.TopicID, partition.Records = to.Topic, to.ID, batch // name or id, depending on the version
	topic.Partitions = append(topic.Partitions, partition)
	r.Topics = append(r.Topics, topic)
	response, err := client.Broker(1).Request(ctx, r)
	if err != nil {
		t.Error(err)
		return -1
	}
	return response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
}

// gzipBomb returns a valid batch with one record whose value is bombBytes zeros.
func gzipBomb(t *testing.T, bombBytes int64) []byte {
	t.Helper()
	var packed bytes.Buffer
	w, err := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
	must.OK(t, err)
	head := []byte{0, 0, 0, 1} // attributes, timestamp delta, offset delta, null key
	head = binary.AppendVarint(head, bombBytes)
	record := binary.AppendVarint(nil, int64(len(head))+bombBytes+1)
	record = append(record, head...)
	for _, part := range []io.Reader{bytes.NewReader(record), io.LimitReader(zeros{}, bombBytes+1)} {
		if _, err := io.Copy(w, part); err != nil {
			t.Fatal(err)
		}
	}
	must.OK(t, w.Close())
	return gzipBatch(packed.Bytes())
}

// gzipBatch returns the batch of one compressed record.
func gzipBatch(record []byte) []byte {
	batch := kmsg.RecordBatch{
		Length: int32(49 + len(record)), PartitionLeaderEpoch: -1, Magic: 2, Attributes: 1, ProducerID: -1,
		ProducerEpoch: -1,
		FirstSequence: -1, NumRecords: 1, Records: record,
		FirstTimestamp: time.Now().UnixMilli(), MaxTimestamp: time.Now().UnixMilli(),
	}
	raw := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// pullEverything pulls the topic from the start over the RocketMQ protocol, which makes the broker decompress the
// batches.
func pullEverything(t *testing.T, n *node.Node, topic string) {
	t.Helper()
	c := dial(t, n.RocketMQ)
	pull := remoting.NewRequest(remoting.PullMessage).Field("consumerGroup", "bombed").Field("topic", topic).
		IntField("queueId", 0).IntField("queueOffset", 0).IntField("maxMsgNums", 32).IntField("sysFlag", 4).
		IntField("commitOffset", 0).IntField("suspendTimeoutMillis", 0).Field("subscription", "*").
		IntField("subVersion", 0)
	frame, err := remoting.AppendFrame(nil, pull)
	must.OK(t, err)
	if _, err := c.Write(frame); err != nil {
		t.Fatal(err)
	}
	response, err := client.ReadCommand(c)
	if err != nil {
		t.Fatalf("the consumer got no response: %v", err)
	}
	if next, _ := response.Fields.Get(
		"nextBeginOffset"); remoting.ResponseCode(response.Code) != remoting.PullRetryImmediately || next != "1" {
		t.Errorf("the consumer received code %d and the next offset %q: %s", response.Code, next,
			response.Remark)
	}
}

// idleConnections is the number of connections that the test opens and the node holds.
const idleConnections = 10_000

func TestTenThousandIdleConnections(t *testing.T) {
	t.Parallel()
	want := raiseFileLimit(t, 2*idleConnections)/2 - 100 // the node keeps a reserve
	n := startBoundedNode(t, 128<<20)
	for i := range min(idleConnections, want) {
		dial(t, []string{n.Kafka, n.RocketMQ}[i%2])
	}
	checkRoundTrip(t, n)
}

// TestClientThatNeverReads sends requests without reading the responses. Pending Fetch responses are limited to 256 MiB
// in total, and the garbage collector needs another 50%.
func TestClientThatNeverReads(t *testing.T) {
	t.Parallel()
	n := startBoundedNode(t, 448<<20)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	client := connect(t, []string{n.Kafka}, kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("large"),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for range 32 {
		client.Produce(ctx, &kgo.Record{Value: make([]byte, 900<<10)}, nil)
	}
	must.OK(t, client.Flush(ctx))
	fetch := kmsg.NewPtrFetchRequest()
	fetch.MaxWaitMillis, fetch.MinBytes, fetch.MaxBytes, fetch.SessionEpoch = 100, 1, 16<<20, -1
	topic, partition := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	topic.Topic, partition.PartitionMaxBytes = "large", 16<<20
	topic.Partitions = append(topic.Partitions, partition)
	fetch.Topics = append(fetch.Topics, topic)
	fetch.SetVersion(11)
	for range 32 {
		sendWithoutReading(t, n.Kafka, fetch)
	}
	checkRoundTrip(t, n)
}

// sendWithoutReading repeats the request until the node applies backpressure.
func sendWithoutReading(t *testing.T, address string, r kmsg.Request) {
	t.Helper()
	c := dial(t, address)
	format := kmsg.NewRequestFormatter(kmsg.FormatterClientID("deaf"))
	for i := range int32(1000) {
		must.OK(t, c.SetWriteDeadline(time.Now().Add(100*time.Millisecond)))
		if _, err := c.Write(format.AppendRequest(nil, r, i)); err != nil {
			return // the node stopped reading from this client
		}
	}
}

// raiseFileLimit raises the open file limit to n, or the system maximum, and returns the result.
func raiseFileLimit(t *testing.T, n int) int {
	t.Helper()
	var limit syscall.Rlimit
	must.OK(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	if limit.Cur < uint64(n) {
		limit.Cur = min(uint64(n), limit.Max)
		must.OK(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	}
	if limit.Cur < uint64(n) {
		t.Logf("the system grants %d open files, %d were wanted", limit.Cur, n)
	}
	return int(min(limit.Cur, uint64(n)))
}
