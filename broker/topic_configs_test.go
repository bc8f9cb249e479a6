package broker

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Topic configs override the node's settings, within the node's limits.
func TestTopicConfigsOverrideNode(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.MemoryBytes = 4 << 30
	b := open(t, o)
	admin := operate(t, b)
	create := func(name string, configs ...string) error {
		own := map[string]*string{}
		for _, c := range configs {
			key, value, _ := strings.Cut(c, "=")
			own[key] = kadm.StringPtr(value)
		}
		created, err := admin.CreateTopic(testContext(t), 1, -1, own, name)
		if err != nil && created.Err == nil {
			t.Fatal(err)
		}
		return errors.Join(created.Err, errors.New(created.ErrMessage))
	}
	for name, configs := range map[string]string{
		"large": "max.message.bytes=10000000", "kept": "cleanup.policy=",
		"unclean":  "unclean.leader.election.enable=true",
		"my-topic": "max.message.bytes=64000 flush.messages=1", // the example from Kafka's documentation
	} {
		if err := create(name, strings.Fields(configs)...); err.Error() != "" {
			t.Errorf("%s: %v", configs, err)
		}
	}
	large := func(topic string) error {
		return admin.client.ProduceSync(testContext(t), &kgo.Record{Topic: topic, Value: make([]byte, 9_000_000)}).
			FirstErr()
	}
	if err := large("large"); err != nil {
		t.Errorf("a message as large as its topic takes: %v", err)
	}
	if err := large("kept"); !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("a message larger than the node's setting: %v", err)
	}
	if err := create("larger", "max.message.bytes=100000000"); !errors.Is(err, kerr.InvalidConfig) ||
		!strings.Contains(err.Error(), "at most 66060287 bytes") {
		t.Errorf("larger than can be stored: %v", err)
	}
	kept, _ := node{b}.Image().Topic("kept")
	if policy := b.shards.Retention(0, queue(kept, 0)); policy.MaxAge != 0 || policy.MaxBytes != 0 ||
		policy.KeepNothing {
		t.Errorf("without a policy old records go by %+v", policy)
	}
}

// A topic's cleanup policy overrides the node's, and an empty policy deletes nothing.
func TestCleanupPolicyOverride(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	admin := operate(t, b)
	policies := func() (all []rocketcore.RetentionPolicy) {
		for _, name := range []string{"own", "kept", "delete"} {
			topic, _ := node{b}.Image().Topic(name)
			all = append(all, b.shards.Retention(0, queue(topic, 0)))
		}
		return all
	}
	for name, configs := range map[string]map[string]*string{
		"own": {"retention.ms": kadm.StringPtr("5000")}, "kept": {"cleanup.policy": kadm.StringPtr("")},
		"delete": {"cleanup.policy": kadm.StringPtr("delete"), "retention.bytes": kadm.StringPtr("-7")},
	} {
		if created, err := admin.CreateTopic(testContext(t), 1, -1, configs, name); err != nil {
			t.Fatalf("%s: %+v, %v", name, created, err)
		}
	}
	const day, segment = 24 * time.Hour, 256 << 20
	admin.must([]string{"log.retention.ms=86400000", "log.segment.bytes=268435456"})
	off := rocketcore.TierPolicy{Mode: rocketcore.TierOff}
	want := []rocketcore.RetentionPolicy{
		{MaxAge: 5 * time.Second, SegmentBytes: segment, SegmentAge: 7 * day, Tier: off},
		{SegmentBytes: segment, SegmentAge: 7 * day, Tier: off},
		{MaxAge: day, SegmentBytes: segment, SegmentAge: 7 * day, Tier: off},
	}
	if got := policies(); !slices.Equal(got, want) {
		t.Errorf("old records go by %+v, want %+v", got, want)
	}
	admin.must([]string{"log.cleanup.policy=", "log.roll.ms=60000"})
	want = []rocketcore.RetentionPolicy{
		{SegmentBytes: segment, SegmentAge: time.Minute, Tier: off},
		{SegmentBytes: segment, SegmentAge: time.Minute, Tier: off},
		{MaxAge: day, SegmentBytes: segment, SegmentAge: time.Minute, Tier: off},
	}
	if got := policies(); !slices.Equal(got, want) {
		t.Errorf("where the node deletes nothing they go by %+v, want %+v", got, want)
	}
}

// A node replicates messages that other nodes accepted, even if its own memory budget would reject them from clients.
func TestLargeMessagesReachEveryReplica(t *testing.T) {
	options := threeNodes(t)
	options[0].MemoryBytes = 4 << 30
	nodes := openTogether(t, options)
	topic := ensure(t, nodes[0], "orders", 1)
	home := topic.Queues[0].Shard
	store, _ := node{nodes[0]}.Store(home)
	shard, _ := nodes[0].meta.Image().Shard(home)
	replica, _ := shard.ReplicaOn(nodes[0].id())
	for ctx := testContext(t); !store.Log().IsLeader(); {
		for _, b := range nodes[1:] {
			if led, _ := (node{b}).Store(home); led.Log().IsLeader() {
				_ = led.Log().Transfer(ctx, raftlog.ReplicaID(replica.ID)) // retried on failure
			}
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			t.Fatal("the first node does not get to lead the shard")
		}
	}
	batch := message.Build([]message.Record{{Value: make([]byte, 40<<20), Timestamp: 1}}, message.BuildOptions{})
	if _, err := store.Append(rocketcore.Append{Queue: queue(topic, 0), Batch: batch}).
		Wait(testContext(t)); err != nil {
		t.Fatal(err)
	}
}
