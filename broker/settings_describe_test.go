package broker

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// A node describes its startup settings, distinguishing explicit values from defaults, and topics without overrides
// inherit them.
func TestDescribeSettings(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.NodeID, o.Storage.SegmentBytes, o.Kafka.Groups = 7, 16<<20, group.Options{MaxMembers: 12}
	o.Topics.RetentionBytes, o.Kafka.MaxOffsetMetadata, o.Kafka.NoDeleteTopics = 1<<30, 5000, true
	b := open(t, o)
	ensure(t, b, "orders", 1)
	address := b.Addresses()[0]
	client, err := kgo.NewClient(kgo.SeedBrokers(address.Bound))
	must.OK(t, err)
	defer client.Close()
	adm := kadm.NewClient(client)
	brokers, err := adm.DescribeBrokerConfigs(testContext(t), 7)
	if err != nil || brokers[0].Err != nil {
		t.Fatalf("%+v, %v", brokers, err)
	}
	got := map[string]string{}
	for _, c := range brokers[0].Configs {
		got[c.Key] = c.MaybeValue() + " " + c.Source.String()
	}
	for name, want := range map[string]string{
		"node.id": "7 STATIC_BROKER_CONFIG", "log.segment.bytes": "16777216 STATIC_BROKER_CONFIG",
		"num.partitions": "1 DEFAULT_CONFIG",
		"group.max.size": "12 STATIC_BROKER_CONFIG", "group.initial.rebalance.delay.ms": "3000 DEFAULT_CONFIG",
		"log.retention.bytes": "1073741824 STATIC_BROKER_CONFIG", "delete.topic.enable": "false STATIC_BROKER_CONFIG",
		"offset.metadata.max.bytes": "5000 STATIC_BROKER_CONFIG", "flush": "sync DEFAULT_CONFIG",
		"controller.quorum.voters": "7@" + address.Advertised + " DEFAULT_CONFIG",
	} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
	if !strings.Contains(got["listeners"], "PLAINTEXT://"+address.Bound) {
		t.Errorf("listeners are %s", got["listeners"])
	}
	topics, err := adm.DescribeTopicConfigs(testContext(t), "orders")
	must.OK(t, err)
	for _, c := range topics[0].Configs {
		if c.Key == "retention.bytes" &&
			(c.MaybeValue() != "1073741824" || c.Source.String() != "STATIC_BROKER_CONFIG") {
			t.Errorf("retention.bytes of a topic: %+v", c)
		}
	}
}

// A config change on an existing topic applies from the next record or retention run.
func TestTopicConfigsTakeEffect(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	topic := ensure(t, b, "orders", 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addresses()[0].Bound), kgo.DefaultProduceTopic("orders"),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	must.OK(t, err)
	defer client.Close()
	adm := kadm.NewClient(client)
	set := func(name, value string) {
		t.Helper()
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value}
		if value == "" {
			change.Op, change.Value = kadm.DeleteConfig, nil
		}
		if altered, err := adm.AlterTopicConfigs(testContext(t), []kadm.AlterConfig{change}, "orders"); err != nil ||
			altered[0].Err != nil {
			t.Fatalf("%+v, %v", altered, err)
		}
	}
	hour := time.Now().Add(-time.Hour)
	produce := func(value string) error {
		return client.ProduceSync(testContext(t), &kgo.Record{Value: []byte(value), Timestamp: hour}).FirstErr()
	}
	bounds := func() rocketcore.Bounds {
		t.Helper()
		store, _ := node{b}.Store(topic.Queues[0].Shard)
		must.OK(t, store.Space().Retain(testContext(t)))
		bounds, err := store.Bounds(queue(topic, 0))
		must.OK(t, err)
		return bounds
	}
	start := func() message.Offset { return bounds().Start }
	must := func(value string) {
		t.Helper()
		must.OK(t, produce(value))
	}
	must("a")
	must("b")
	if got := start(); got != 0 {
		t.Errorf("records of an hour ago are gone: the queue starts at %d", got)
	}
	set("retention.ms", "60000")
	if got := start(); got != 2 {
		t.Errorf("retention.ms: the queue starts at %d", got)
	}
	set("message.timestamp.type", "LogAppendTime")
	must("c")
	if newest := bounds().MaxTime; newest < hour.Add(59*time.Minute).UnixMilli() {
		t.Errorf("LogAppendTime: the record has the time %v", time.UnixMilli(newest))
	}
	if got := start(); got != 2 {
		t.Errorf("a record of now is gone: the queue starts at %d", got)
	}
	set("retention.ms", "-1")
	set("retention.bytes", "1000")
	for range 8 {
		must(strings.Repeat("x", 400))
	}
	if got := start(); got < 6 || got > 9 {
		t.Errorf("retention.bytes: the queue starts at %d of 11", got)
	}
	set("max.message.bytes", "300")
	if err := produce(strings.Repeat("x", 400)); !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("max.message.bytes: %v", err)
	}
	set("max.message.bytes", "")
	must(strings.Repeat("x", 400))
	set("message.timestamp.type", "CreateTime")
	set("message.timestamp.before.max.ms", "60000")
	if err := produce("old"); !errors.Is(err, kerr.InvalidTimestamp) {
		t.Errorf("message.timestamp.before.max.ms: %v", err)
	}
}

// Tools that look up the leader among the voters find it, caught up.
func TestQuorumIsThisNode(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	q := node{b}.Quorum()
	if len(q.Voters) != 1 || q.Leader != q.Voters[0].Node || q.Leader != (node{b}).ID() || q.Epoch < 1 ||
		q.HighWatermark < 2 ||
		q.Voters[0].LogEnd < q.HighWatermark || q.Voters[0].LastCaughtUp < 1 {
		t.Errorf("%+v", q)
	}
}

func TestDataDir(t *testing.T) {
	o := testOptions(vfs.Disk{})
	o.DataDir = filepath.Join(t.TempDir(), "data")
	b := open(t, o)
	if dir, free, total := (node{b}).DataDir(); dir != o.DataDir || free <= 0 || total < free {
		t.Errorf("%s with %d of %d bytes free", dir, free, total)
	}
}
