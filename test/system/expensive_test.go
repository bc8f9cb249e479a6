package system

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/node"
)

var everyRequest = flag.Bool("every-request", false, "send all kinds of expensive requests, not only a selection")

// selectedRequests run by default.
var selectedRequests = []string{
	"kafka/Metadata/repeated", "kafka/Produce/long-name", "kafka/regex", "remoting/heartbeat", "remoting/padded-polls",
	"remoting/consume-stats", "grpc/gzip", "http/values", "kafka/OffsetCommit/long-group",
	"kafka/AlterShareGroupOffsets/partitions", "kafka/DeleteShareGroupOffsets/repeated", // the first stores the offsets
}

// The limits of a node with GOMEMLIMIT=128MiB; see docs/limits.md.
const (
	memoryCap    = 512 << 20
	kafkaEntries = 131_072
	wideTopic    = "wide" // has 1,000 partitions
)

// expensiveRequest sends one request on a connection of its own, and returns an error unless it gets a response.
type expensiveRequest struct {
	name string
	send func(ctx context.Context) error
}

// TestExpensiveRequests sends requests at the limits of each protocol on eight connections. The node must respond to
// all, stay below its memory cap, and serve another client meanwhile.
func TestExpensiveRequests(t *testing.T) {
	t.Parallel()
	n, err := node.Start(t.Context(), node.Options{
		DataDir: t.TempDir(), Args: []string{"--log-level=warn"}, Env: []string{"GOMEMLIMIT=128MiB"},
	})
	must.OK(t, err)
	defer n.Kill()
	go enforceMemoryCap(t.Context(), n)
	_, err = kadm.NewClient(connect(t, []string{n.Kafka})).CreateTopic(t.Context(), 1000, 1, nil, wideTopic)
	must.OK(t, err)
	requests := slices.Concat(expensiveKafka(t, n), expensiveRemoting(t, n), expensiveGRPC(t, n), expensiveHTTP(n))
	for _, r := range requests {
		if !*everyRequest && !slices.Contains(selectedRequests, r.name) {
			continue
		}
		t.Run(r.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			var senders sync.WaitGroup
			defer senders.Wait()
			for range 8 {
				senders.Go(func() {
					if err := r.send(ctx); err != nil {
						t.Error(err)
					}
				})
			}
			checkRoundTrip(t, n)
			senders.Wait()
		})
		_, peak, err := n.RSS()
		if err != nil || peak > memoryCap {
			t.Fatalf("after %s: the node has exited or exceeded its cap: peak %d MiB, error %v\n%s", r.name,
				peak>>20, err, n.Log())
		}
		t.Logf("after %s: peak resident memory %d MiB", r.name, peak>>20)
	}
	if strings.Contains(n.Log(), "panic") {
		t.Errorf("the node panicked:\n%s", n.Log())
	}
}

// enforceMemoryCap kills a node that exceeds the cap, as its container would. It could otherwise exhaust the machine.
func enforceMemoryCap(ctx context.Context, n *node.Node) {
	for range ticks.Every(ctx, 20*time.Millisecond) {
		if now, _, _ := n.RSS(); now > memoryCap {
			n.Kill()
			return
		}
	}
}

// exchange writes a request and reads the response.
func exchange(ctx context.Context, address string, request []byte, read func(net.Conn) error) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if _, err = c.Write(request); err == nil {
		err = read(c)
	}
	return errors.Join(err, c.Close())
}

func skipFrame(c net.Conn) error {
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, c, int64(size))
	return err
}

// kafkaShape describes how a request spends its entries.
type kafkaShape struct {
	name   string
	nested bool // on the partitions of one topic, not on topics
	same   bool // all entries have partition 0
	text   func(i int) string
}

var kafkaShapes = []kafkaShape{
	{"distinct", false, false, func(i int) string { return fmt.Sprintf("name-%011d", i) }},
	{"repeated", false, false, func(int) string { return wideTopic }},
	{"partitions", true, false, func(int) string { return wideTopic }},
	{"same-partition", true, true, func(int) string { return wideTopic }},
	{"long-name", true, false, func(int) string { return strings.Repeat("\x01", 249) }}, // repeated in error messages
}

func expensiveKafka(t *testing.T, n *node.Node) (all []expensiveRequest) {
	add := func(name string, build func() kmsg.Request) {
		frame := sync.OnceValue(func() []byte { return new(kmsg.RequestFormatter).AppendRequest(nil, build(), 1) })
		all = append(all, expensiveRequest{"kafka/" + name, func(ctx context.Context) error {
			return exchange(ctx, n.Kafka, frame(), skipFrame)
		}})
	}
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), connect(t, []string{n.Kafka}))
	must.OK(t, err)
	for _, api := range versions.ApiKeys {
		for _, shape := range kafkaShapes {
			name := kmsg.NameForKey(api.ApiKey) + "/" + shape.name
			build := func(entries int) (kmsg.Request, bool) { return shape.build(api.ApiKey, api.MaxVersion, entries) }
			if _, ok := build(2); ok {
				add(name, func() kmsg.Request {
					r, _ := build(entriesOf(kmsg.Key(api.ApiKey)) / (1 + len(shape.text(0))/64))
					return r
				})
			}
		}
	}
	add("regex", func() kmsg.Request {
		r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		r.Version, r.Group, r.MemberID, r.RebalanceTimeoutMillis = 1, "regex", "member", 30_000
		r.SubscribedTopicRegex, r.Topics = new("(?:.*){1000}.{1,1000}"), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		return r
	})
	produce := func(name string, batch func() []byte) {
		add(name, func() kmsg.Request {
			return &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
				Topic: wideTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 1, Records: batch()}},
			}}}
		})
	}
	produce("gzip", func() []byte { return gzipBomb(t, 63<<20) })
	// Unlike the batch above, these cannot be validated as a stream.
	produce("gzip-renumbered", func() []byte { return largeBatch(t, kmsg.Record{OffsetDelta: 7}) })
	produce("gzip-delayed", func() []byte {
		return largeBatch(t, kmsg.Record{Headers: []kmsg.Header{{Key: "TIMER_DELAY_SEC", Value: []byte("3600")}}})
	})
	add("OffsetCommit/long-group", func() kmsg.Request {
		return &kmsg.OffsetCommitRequest{
			Version: 8, Group: strings.Repeat("g", 1<<15-1), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
				Topic: wideTopic, Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, kafkaEntries-8),
			}},
		}
	})
	add("JoinGroup/metadata", func() kmsg.Request {
		return &kmsg.JoinGroupRequest{
			Group: "large", SessionTimeoutMillis: 6000, ProtocolType: "connect",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: make([]byte, 8<<20-1000)}},
		}
	})
	return all
}

// largeBatch returns a gzip batch of one record, with a value of the maximum size.
func largeBatch(t *testing.T, r kmsg.Record) []byte {
	r.Value = make([]byte, 63<<20)
	r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of zero has one byte
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(r.AppendTo(nil))
	must.OK(t, errors.Join(err, w.Close()))
	return gzipBatch(packed.Bytes())
}

// entriesOf returns the most entries that an API accepts, less a few for the enclosing ones.
func entriesOf(key kmsg.Key) int {
	switch key {
	case kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterReplicaLogDirs, kmsg.AlterClientQuotas, kmsg.DeleteRecords,
		kmsg.DescribeProducers, kmsg.DescribeTransactions, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments,
		kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials, kmsg.WriteTxnMarkers,
		kmsg.AddPartitionsToTxn:
		return 100_000
	case kmsg.DescribeConfigs:
		return 4000
	}
	return kafkaEntries - 8
}

// build returns a request with the given number of entries, or false if the API has no list of this shape.
func (s kafkaShape) build(key, version int16, entries int) (kmsg.Request, bool) {
	r := kmsg.RequestForKey(key)
	r.SetVersion(version)
	if kmsg.Key(key) == kmsg.Produce || kmsg.Key(key) == kmsg.Fetch {
		r.SetVersion(12) // the last version with topic names
	}
	if produce, ok := r.(*kmsg.ProduceRequest); ok {
		produce.Acks = -1
	}
	v := reflect.ValueOf(r).Elem()
	s.fill(v, 0)
	list, depth := encodedList(r, v), 0
	for ; s.nested && list.IsValid(); depth++ {
		s.resize(list, 1)
		inner := encodedList(r, list.Index(0))
		if !inner.IsValid() || depth > 0 && list.Index(0).FieldByName("Partition").IsValid() {
			break
		}
		list = inner
	}
	if !list.IsValid() || s.nested && depth == 0 {
		return nil, false
	}
	s.resize(list, entries)
	return r, true
}

// encodedList returns the first list in v that the request's version encodes.
func encodedList(r kmsg.Request, v reflect.Value) reflect.Value {
	for i := 0; v.Kind() == reflect.Struct && i < v.NumField(); i++ {
		if f := v.Field(i); f.Kind() == reflect.Slice && f.Type().Elem().Size() > 1 {
			before := len(r.AppendTo(nil))
			f.Set(reflect.MakeSlice(f.Type(), 1, 1))
			after := len(r.AppendTo(nil))
			f.SetZero()
			if after > before {
				return f
			}
		}
	}
	return reflect.Value{}
}

func (s kafkaShape) resize(list reflect.Value, n int) {
	list.Set(reflect.MakeSlice(list.Type(), n, n))
	for i := range n {
		if d, ok := list.Index(i).Addr().Interface().(interface{ Default() }); ok {
			d.Default()
		}
		s.fill(list.Index(i), i)
	}
}

// fill sets the names and the partition number of the i-th entry of a list. Only its first string gets a value, to keep
// the request within its size limit.
func (s kafkaShape) fill(v reflect.Value, i int) {
	if s.same {
		i = 0
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(s.text(i))
	case reflect.Int32:
		v.SetInt(int64(i))
	case reflect.Struct:
		if p := v.FieldByName("Partition"); p.IsValid() {
			p.SetInt(int64(i))
			return
		}
		for j := range v.NumField() {
			switch f := v.Field(j); {
			case f.Kind() == reflect.String:
				f.SetString(s.text(i))
				return
			case f.Type() == reflect.TypeFor[*string]() && v.Type().Field(j).Name == "Topic":
				f.Set(reflect.ValueOf(new(s.text(i))))
				return
			}
		}
	}
}

// compressZeros returns n zero bytes as compressed by a writer.
func compressZeros[W io.WriteCloser](t *testing.T, n int64, writer func(io.Writer) W) []byte {
	var packed bytes.Buffer
	w := writer(&packed)
	_, err := io.CopyN(w, zeros{}, n)
	must.OK(t, errors.Join(err, w.Close()))
	return packed.Bytes()
}

func expensiveRemoting(t *testing.T, n *node.Node) (all []expensiveRequest) {
	add := func(name string, c *remoting.Command, body []byte, times int) {
		c.Body = body
		head, err := remoting.AppendFrame(nil, c)
		must.OK(t, err)
		frames := bytes.Repeat(append(head, body...), times)
		all = append(all, expensiveRequest{"remoting/" + name, func(ctx context.Context) error {
			return exchange(ctx, n.RocketMQ, frames, func(c net.Conn) (err error) {
				for i := 0; i < times && err == nil; i++ {
					_, err = client.ReadCommand(c)
				}
				return err
			})
		}})
	}
	send := func(sysFlag int64) *remoting.Command {
		return remoting.NewRequest(remoting.SendMessage).Field("producerGroup", "p").Field("topic", wideTopic).
			Field("defaultTopic", "TBW102").IntField("defaultTopicQueueNums", 4).IntField("queueId", 2).
			IntField("sysFlag", sysFlag).IntField("bornTimestamp", 1).IntField("flag", 0)
	}
	add("heartbeat", remoting.NewRequest(remoting.HeartBeat),
		[]byte(`{"clientID":"c","consumerDataSet":[null`+strings.Repeat(",null", 99_999)+`]}`), 1)
	add("consume-stats", remoting.NewRequest(remoting.GetConsumeStats).Field("consumerGroup", wideTopic).
		Field("topicList", strings.Repeat(wideTopic+";", 200_000)), nil, 1)
	add("zlib", send(1), compressZeros(t, 15<<20, zlib.NewWriter), 1)
	add("batch", send(0).BoolField("batch", true),
		bytes.Repeat(remoting.AppendBatchItem(nil, remoting.BatchItem{Body: make([]byte, 100)}), 16<<10), 1)
	add("padded-polls", remoting.NewRequest(remoting.PullMessage).Field("consumerGroup", "g").Field("topic", wideTopic).
		IntField("queueId", 3).IntField("queueOffset", 0).IntField("maxMsgNums", 32).IntField("sysFlag", 6).
		IntField("commitOffset", 0).IntField("suspendTimeoutMillis", 2000).Field("subscription", "*").
		IntField("subVersion", 0), make([]byte, 8<<20), 8)
	return all
}

func expensiveGRPC(t *testing.T, n *node.Node) (all []expensiveRequest) {
	add := func(name string, calls, count int, body []byte, encoding v2.Encoding) {
		m := &v2.Message{
			Topic: &v2.Resource{Name: wideTopic}, Body: body,
			SystemProperties: &v2.SystemProperties{MessageId: "id", BodyEncoding: encoding, QueueId: 4},
		}
		request := &v2.SendMessageRequest{Messages: slices.Repeat([]*v2.Message{m}, count)}
		all = append(all, expensiveRequest{"grpc/" + name, func(ctx context.Context) error {
			c, err := grpc.NewClient("passthrough:///"+n.GRPC, grpc.WithNoProxy(),
				grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64<<20)))
			if err != nil {
				return err
			}
			ctx = metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", "expensive")
			var sends errgroup.Group
			for range calls {
				sends.Go(func() error {
					response, err := v2.NewMessagingServiceClient(c).SendMessage(ctx, request)
					if err == nil && response.GetEntries()[0].GetStatus().GetCode() != v2.Code_OK {
						err = fmt.Errorf("the first message failed: %v", response.GetEntries()[0].GetStatus())
					}
					return err
				})
			}
			return errors.Join(sends.Wait(), c.Close())
		}})
	}
	add("concurrent", 16, 1, make([]byte, 4000<<10), v2.Encoding_IDENTITY)
	add("messages", 1, 10_000, make([]byte, 400), v2.Encoding_IDENTITY)
	add("gzip", 1, 1000, compressZeros(t, 3<<20, gzip.NewWriter), v2.Encoding_GZIP)
	return all
}

func expensiveHTTP(n *node.Node) (all []expensiveRequest) {
	add := func(name string, status int, body string) {
		all = append(all, expensiveRequest{"http/" + name, func(ctx context.Context) error {
			r, err := http.NewRequestWithContext(ctx, http.MethodPost,
				"http://"+n.HTTP+"/api/v1/topics/"+wideTopic+"/messages", strings.NewReader(body))
			if err != nil {
				return err
			}
			r.Header.Set("Content-Type", "application/json")
			response, err := http.DefaultClient.Do(r)
			if err != nil {
				return err
			}
			text, err := io.ReadAll(response.Body)
			if response.StatusCode != status {
				err = fmt.Errorf("status %d, want %d: %.200s", response.StatusCode, status, text)
			}
			return errors.Join(err, response.Body.Close())
		}})
	}
	one := `{"body":"` + strings.Repeat("x", 8000) + `"}`
	add("messages", http.StatusOK, `{"messages":[`+one+strings.Repeat(","+one, 999)+`]}`)
	add("values", http.StatusRequestEntityTooLarge,
		`{"messages":[{"record":{"headers":[{}`+strings.Repeat(",{}", 2<<20)+`]}}]}`)
	return all
}
