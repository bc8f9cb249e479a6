package broker

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// operator changes a node's settings through the admin API.
type operator struct {
	t      *testing.T
	client *kgo.Client
	*kadm.Client
}

func operate(t *testing.T, b *Broker) *operator {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addresses()[0].Bound), kgo.DefaultProduceTopic("orders"),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<20))
	must.OK(t, err)
	t.Cleanup(client.Close)
	return &operator{t, client, kadm.NewClient(client)}
}

// set changes settings: name=value, or only a name to delete it. Without nodes, the change is cluster-wide.
func (o *operator) set(changes []string, nodes ...int32) error {
	o.t.Helper()
	var configs []kadm.AlterConfig
	for _, c := range changes {
		name, value, isSet := strings.Cut(c, "=")
		config := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}
		if isSet {
			config.Op, config.Value = kadm.SetConfig, &value
		}
		configs = append(configs, config)
	}
	responses, err := o.AlterBrokerConfigs(testContext(o.t), configs, nodes...)
	if err != nil {
		return err
	}
	return errors.Join(responses[0].Err, errors.New(responses[0].ErrMessage))
}

func (o *operator) must(changes []string, nodes ...int32) {
	o.t.Helper()
	if err := o.set(changes, nodes...); err != nil && err.Error() != "" {
		o.t.Fatalf("%q: %v", changes, err)
	}
}

// describe returns a setting's value and source.
func (o *operator) describe(name string) string {
	o.t.Helper()
	brokers, err := o.DescribeBrokerConfigs(testContext(o.t), 1)
	if err != nil || brokers[0].Err != nil {
		o.t.Fatalf("%+v, %v", brokers, err)
	}
	for _, c := range brokers[0].Configs {
		if c.Key == name {
			return c.MaybeValue() + " " + c.Source.String()
		}
	}
	return ""
}

func (o *operator) partitions(topic string) int {
	o.t.Helper()
	created, err := o.CreateTopic(testContext(o.t), -1, -1, nil, topic)
	if err != nil || created.Err != nil {
		o.t.Fatalf("%+v, %v", created, err)
	}
	return int(created.NumPartitions)
}

// A dynamic setting applies from the next request and survives a restart. A per-node value overrides a cluster-wide
// one.
func TestDynamicSettings(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	var logged string
	o.Monitoring.Relog = func(level, format string) { logged = level + " " + format }
	b := open(t, o)
	admin := operate(t, b)
	admin.must([]string{"num.partitions=6", "log.level=error", "log.format=json"})
	if got, shown := admin.partitions("a"), admin.describe("num.partitions"); got != 6 ||
		shown != "6 DYNAMIC_DEFAULT_BROKER_CONFIG" {
		t.Errorf("set on all nodes: %d partitions, shown is %s", got, shown)
	}
	admin.must([]string{"num.partitions=7", "rocketmq.auto.create.topics.enable=false", "timer.delay.levels=1s 2h"}, 1)
	if got, shown := admin.partitions("b"), admin.describe("num.partitions"); got != 7 ||
		shown != "7 DYNAMIC_BROKER_CONFIG" {
		t.Errorf("set on this node: %d partitions, shown is %s", got, shown)
	}
	if front := b.fronts.service.Options(); front.AutoCreate || front.DefaultQueues != 7 ||
		len(front.DelayLevels) != 2 {
		t.Errorf("RocketMQ's clients are served with %+v", front)
	}
	if logged != "error json" {
		t.Errorf("the log is written as %s", logged)
	}
	must.OK(t, b.Close())
	admin = operate(t, open(t, o))
	if got := admin.partitions("c"); got != 7 {
		t.Errorf("after a restart: %d partitions", got)
	}
	admin.must([]string{"num.partitions"}, 1)
	if got := admin.partitions("d"); got != 6 {
		t.Errorf("deleted on this node: %d partitions", got)
	}
	admin.must([]string{"num.partitions"})
	if got, shown := admin.partitions("e"), admin.describe("num.partitions"); got != 1 || shown != "1 DEFAULT_CONFIG" {
		t.Errorf("deleted everywhere: %d partitions, shown is %s", got, shown)
	}
}

// message.max.bytes, the most commonly raised limit, can be raised without a restart.
func TestRaiseMessageSizeAtRuntime(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Storage.SegmentBytes, o.MemoryBytes = 64<<20, 1<<30
	b := open(t, o)
	ensure(t, b, "orders", 1)
	admin := operate(t, b)
	large := &kgo.Record{Value: make([]byte, 6<<20)}
	if err := admin.client.ProduceSync(testContext(t), large).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("before: %v", err)
	}
	admin.must([]string{"message.max.bytes=8000000"}, 1)
	if err := admin.client.ProduceSync(testContext(t), large).FirstErr(); err != nil {
		t.Errorf("after: %v", err)
	}
	if err := admin.set([]string{"message.max.bytes=40000000"}, 1); !errors.Is(err, kerr.InvalidConfig) ||
		!strings.Contains(err.Error(), "sized its buffers") {
		t.Errorf("too large for this node: %v", err)
	}
}

// The node's compression.type applies to topics without their own.
func TestNodeCompressionType(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	topic := ensure(t, b, "orders", 1)
	admin := operate(t, b)
	admin.must([]string{"compression.type=gzip"})
	must.OK(t, admin.client.ProduceSync(testContext(t), kgo.StringRecord("paid")).FirstErr())
	store, _ := node{b}.Store(topic.Queues[0].Shard)
	read, err := store.Read(context.Background(), queue(topic, 0), 0, rocketcore.ReadOptions{MinOne: true})
	if err != nil || len(read.Batches) != 1 || read.Batches[0].Batch.Codec() != message.CodecGzip {
		t.Errorf("%+v, %v", read, err)
	}
}

// A message of the largest allowed message.max.bytes can be stored and read, even if it exceeds the segment size.
func TestLargestMessage(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Storage.SegmentBytes, o.Topics.MaxMessageBytes = 1<<20, config.LargestMessage
	b := open(t, o)
	ensure(t, b, "orders", 1)
	large := &kgo.Record{Topic: "orders", Value: make([]byte, config.LargestMessage-100)}
	must.OK(t, operate(t, b).client.ProduceSync(testContext(t), large, kgo.StringRecord("small")).FirstErr())
	must.OK(t, b.Close())
	reader, err := kgo.NewClient(kgo.SeedBrokers(open(t, o).Addresses()[0].Advertised), kgo.ConsumeTopics("orders"))
	must.OK(t, err)
	defer reader.Close()
	for read := 0; read < 2; {
		fetched := reader.PollFetches(testContext(t))
		must.OK(t, fetched.Err())
		for r := range fetched.RecordsAll() {
			if want := len([][]byte{large.Value, []byte("small")}[read]); len(r.Value) != want {
				t.Errorf("record %d has %d bytes, want %d", read, len(r.Value), want)
			}
			read++
		}
	}
}

// Settings that are read by the engine, below the fronts, also apply immediately.
func TestDynamicSettingsReachEngine(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Monitoring.SlowRequest = 1 // every request is slow
	b := open(t, o)
	admin := operate(t, b)
	created, err := admin.CreateTopic(testContext(t), 1, -1, map[string]*string{"retention.ms": kadm.StringPtr("1")},
		"orders")
	if err != nil || created.Err != nil {
		t.Fatalf("%+v, %v", created, err)
	}
	produce := func() {
		t.Helper()
		must.OK(t, admin.client.ProduceSync(testContext(t), kgo.StringRecord("paid")).FirstErr())
	}
	shown := func(row string) string {
		t.Helper()
		_, page := get(t, b, "/metrics")
		for line := range strings.Lines(page) {
			if strings.HasPrefix(line, row) {
				return line
			}
		}
		return ""
	}
	const slow, rows = `duolog_slow_requests_total{protocol="kafka"}`, `kafka_topic_partition_current_offset{`
	produce()
	if shown(slow) == slow+" 0\n" || shown(rows) == "" {
		t.Errorf("before: %q, %q", shown(slow), shown(rows))
	}
	admin.must([]string{"slow.request.ms=0", "metrics.max.topics=0"}, 1)
	before := shown(slow)
	produce()
	if got := shown(slow); got != before || shown(rows) != "" {
		t.Errorf("after: %q, before %q; %q", got, before, shown(rows))
	}
	admin.must([]string{"log.retention.check.interval.ms=10"})
	for ctx := testContext(t); ; {
		starts, err := admin.ListStartOffsets(ctx, "orders")
		must.OK(t, err)
		if first, _ := starts.Lookup("orders", 0); first.Offset == 2 {
			return
		}
	}
}

// Profiling can be enabled without a restart.
func TestEnableProfilingAtRuntime(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	admin := operate(t, b)
	for _, step := range []struct {
		change string
		want   int
	}{{"", http.StatusNotFound}, {"http.profile.enable=true", http.StatusOK}, {"http.profile.enable=false",
		http.StatusNotFound}} {
		if step.change != "" {
			admin.must([]string{step.change}, 1)
		}
		if status, text := get(t, b, "/debug/pprof/heap?debug=1"); status != step.want {
			t.Errorf("after %q: %d %.80s", step.change, status, text)
		}
	}
}

func TestRejectedSettingChanges(t *testing.T) {
	admin := operate(t, open(t, testOptions(vfs.NewMemory())))
	for _, test := range []struct {
		change string
		nodes  []int32
		err    error
		says   string
	}{
		{"data.dir=elsewhere", []int32{1}, kerr.InvalidRequest, "is a static setting"},
		{"num.partitons=5", []int32{1}, kerr.InvalidRequest, `nearest "num.partitions"`},
		{"num.partitions=0", []int32{1}, kerr.InvalidConfig, "allowed values: 1 to 100000"},
		{"num.partitions=many", nil, kerr.InvalidConfig, "not an integer"},
		{"timer.delay.levels=soon", []int32{1}, kerr.InvalidConfig, "delay level 1"},
		{"advertised.listeners=OTHER://a:1", []int32{1}, kerr.InvalidConfig, "unknown listener OTHER"},
		{"advertised.listeners=PLAINTEXT://a:1", nil, kerr.InvalidRequest, "is a per-node setting"},
		{"group.max.session.timeout.ms=10", []int32{1}, kerr.InvalidConfig, "at most group.max.session.timeout.ms"},
	} {
		if err := admin.set([]string{test.change}, test.nodes...); !errors.Is(err, test.err) ||
			!strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: %v", test.change, err)
		}
	}
}

// RocketMQ's tools see every setting, including their own changes.
func TestBrokerConfig(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	c := dialRocket(t, b, "tool")
	shown := func() string {
		t.Helper()
		return string(c.must(remoting.NewRequest(remoting.GetBrokerConfig)).Body)
	}
	before := shown()
	for s := range config.AllSettings {
		if !strings.Contains(before, "\n"+s.Name+"=") && !strings.HasPrefix(before, s.Name+"=") {
			t.Errorf("%s is not shown", s.Name)
		}
	}
	for _, want := range []string{"\nfileReservedTime=168\n", "\nflushDiskType=SYNC_FLUSH\n", "\nbrokerIP1=127.0.0.1\n",
		"\ntransactionCheckMax=15\n"} {
		if !strings.Contains(before, want) {
			t.Errorf("there is no %q in\n%s", want, before)
		}
	}
	change := remoting.NewRequest(remoting.UpdateBrokerConfig)
	change.Body = []byte("fileReservedTime=48\ntransactionCheckMax=7\n")
	c.must(change)
	if after := shown(); !strings.Contains(after, "\nfileReservedTime=48\n") ||
		!strings.Contains(after, "\nlog.retention.ms=172800000\n") ||
		!strings.Contains(after, "\ntransactionCheckMax=7\n") {
		t.Errorf("after the change the settings are\n%s", after)
	}
}
