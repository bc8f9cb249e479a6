package kafkacompat

import (
	"fmt"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// monitor consumes __consumer_offsets like a group monitoring tool.
type monitor struct {
	t      *testing.T
	client *kgo.Client
}

func watchGroups(t *testing.T, n *groupNode) *monitor {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.address()), kgo.ConsumeTopics(offsetsTopic),
		kgo.FetchMaxWait(5*time.Second),
		kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return &monitor{t, client}
}

// next waits for count records and formats them.
func (m *monitor) next(count int) (shown []string) {
	m.t.Helper()
	for len(shown) < count {
		fetches := m.client.PollFetches(m.t.Context())
		for _, e := range fetches.Errors() {
			if m.t.Context().Err() != nil {
				m.t.Fatalf("%d of %d records: %v", len(shown), count, e.Err)
			}
		}
		for _, r := range fetches.Records() {
			shown = append(shown, showGroupRecord(m.t, r.Key, r.Value))
		}
	}
	return shown
}

func showGroupRecord(t *testing.T, key, value []byte) string {
	t.Helper()
	if key[1] == 2 {
		k, v := kmsg.NewGroupMetadataKey(), kmsg.NewGroupMetadataValue()
		if err := k.ReadFrom(key); err != nil {
			t.Fatal(err)
		}
		if value == nil {
			return k.Group + " is gone"
		}
		if err := v.ReadFrom(value); err != nil || v.Version != 3 || v.CurrentStateTimestamp <= 0 {
			t.Fatalf("% x: %+v, %v", value, v, err)
		}
		out := fmt.Sprintf("%s: %s, generation %d", k.Group, v.ProtocolType, v.Generation)
		for _, m := range v.Members {
			out += fmt.Sprintf(", %s with %q", m.ClientID, m.Assignment[:4])
		}
		return out
	}
	k, v := kmsg.NewOffsetCommitKey(), kmsg.NewOffsetCommitValue()
	if err := k.ReadFrom(key); err != nil {
		t.Fatal(err)
	}
	if value == nil {
		return fmt.Sprintf("%s %s/%d is gone", k.Group, k.Topic, k.Partition)
	}
	if err := v.ReadFrom(value); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s %s/%d=%d", k.Group, k.Topic, k.Partition, v.Offset)
}

func (m *monitor) wants(want ...string) {
	m.t.Helper()
	if got := m.next(len(want)); fmt.Sprint(got) != fmt.Sprint(want) {
		m.t.Errorf("the monitor reads\n%q, want\n%q", got, want)
	}
}

func commitOffset(
	t *testing.T, c net.Conn, name, member string, generation int32, topic *image.Topic, partition int32, offset int64,
) {
	t.Helper()
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation, req.MemberID = name, generation, member
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset = partition, offset
	req.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: topic.Name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}},
	}
	if got := roundTrip(t, c, req, 8, kmsg.NewPtrOffsetCommitResponse()).Topics[0].Partitions[0]; got.ErrorCode !=
		none {
		t.Fatalf("commit: %+v", got)
	}
}

// TestMonitorsReadGroups: a consumer of __consumer_offsets sees each change of groups of either protocol once, even
// across a node restart. A consumer that starts later sees the latest record per key.
func TestMonitorsReadGroups(t *testing.T) {
	n := openGroupNode(t, setup{Groups: quickGroups()})
	orders := n.node.create("orders", 2)
	c := n.dial()
	follower := watchGroups(t, n)

	joined := mustJoin(t, c, 5, joinRequest("billing", ""))
	roundTrip(t, c, syncRequest(joined, "billing"), 3, kmsg.NewPtrSyncGroupResponse())
	stable := `billing: consumer, generation 1, tester with "for "`
	follower.wants(stable)
	commitOffset(t, c, "billing", joined.MemberID, 1, orders, 0, 5)
	commitOffset(t, c, "billing", joined.MemberID, 1, orders, 0, 6)
	follower.wants("billing orders/0=5", "billing orders/0=6")
	queue := message.Queue{Topic: message.TopicID(orders.ID), Number: 1}
	if err := n.store.Offsets().Commit(t.Context(), "CID_shipping",
		[]rocketcore.CommittedOffset{{Queue: queue, Offset: 7, LeaderEpoch: -1}}); err != nil {
		t.Fatal(err)
	}
	commitOffset(t, c, "old", "", -1, orders, 0, 1)
	follower.wants("CID_shipping orders/1=7", "old orders/0=1")
	del := kmsg.NewPtrDeleteGroupsRequest()
	del.Groups = []string{"old"}
	roundTrip(t, c, del, 1, kmsg.NewPtrDeleteGroupsResponse())
	follower.wants("old orders/0 is gone")

	n.restart()
	n.loaded()
	c = n.dial()
	commitOffset(t, c, "new", "", -1, orders, 0, 2)
	follower.wants("new orders/0=2")
	newest := map[string]string{}
	for late := watchGroups(t, n); newest["new orders/0"] == ""; {
		for _, shown := range late.next(1) {
			key, value, _ := strings.Cut(shown, "=")
			newest[key] = value
			if strings.HasSuffix(key, " is gone") {
				delete(newest, key)
				delete(newest, strings.TrimSuffix(key, " is gone"))
			}
		}
	}
	want := map[string]string{stable: "", "billing orders/0": "6", "CID_shipping orders/1": "7", "new orders/0": "2"}
	if !maps.Equal(newest, want) {
		t.Errorf("from the beginning: %v, want %v", newest, want)
	}
}

// TestEveryVersionReadsGroups: Fetch, ListOffsets and OffsetForLeaderEpoch agree on the topic's start and end offsets.
func TestEveryVersionReadsGroups(t *testing.T) {
	n := openGroupNode(t, setup{Groups: quickGroups()})
	orders := n.node.create("orders", 1)
	n.front.ensureOffsetsTopic(t.Context())
	topic, _ := n.node.Image().Topic(offsetsTopic)
	c := n.dial()
	list := func(timestamp int64, version int16) kmsg.ListOffsetsResponseTopicPartition {
		t.Helper()
		req := kmsg.NewPtrListOffsetsRequest()
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp, p.MaxNumOffsets = timestamp, 1
		req.Topics = []kmsg.ListOffsetsRequestTopic{
			{Topic: offsetsTopic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}},
		}
		got := roundTrip(t, c, req, version, kmsg.NewPtrListOffsetsResponse()).Topics[0].Partitions[0]
		if got.ErrorCode != none {
			t.Errorf("list offsets at %d, version %d: %+v", timestamp, version, got)
		}
		return got
	}
	if first, last := list(earliestOffset, 7).Offset, list(latestOffset, 7).Offset; first != 0 || last != 0 {
		t.Errorf("without groups it has %d to %d", first, last)
	}
	commitOffset(t, c, "billing", "", -1, orders, 0, 5)
	commitOffset(t, c, "billing", "", -1, orders, 0, 6)
	end := list(latestOffset, 7).Offset
	newest := list(maxTimestampOffset, 7)
	if newest.Offset != end-1 || list(newest.Timestamp, 7).Offset > newest.Offset ||
		list(newest.Timestamp+1, 7).Offset != -1 {
		t.Errorf("the end is %d, the newest record %+v", end, newest)
	}
	if old := list(latestOffset, 0).OldStyleOffsets; len(old) != 1 || old[0] != end {
		t.Errorf("version 0: %v", old)
	}
	for version := int16(0); version <= 18; version++ {
		got := fetchOne(t, c, version, fetchRequest(topic, 0, 0, 0))
		if got.ErrorCode != none || got.HighWatermark != end || len(got.RecordBatches) == 0 {
			t.Errorf("fetch version %d: %+v", version, got)
		}
		if version < batchesSince {
			continue
		}
		if bases := offsets(t, got.RecordBatches); bases[len(bases)-1] > end-1 || bases[0] <= 0 {
			t.Errorf("fetch version %d: batches at %v, the end is %d", version, bases, end)
		}
		if got := fetchOne(t, c, version, fetchRequest(topic, 0, end, 0)); got.ErrorCode != none ||
			len(got.RecordBatches) > 0 {
			t.Errorf("fetch version %d at the end: %+v", version, got)
		}
		for _, wrong := range []int64{-5, 1 << 62} {
			if got := fetchOne(t, c, version, fetchRequest(topic, 0, wrong, 0)); got.ErrorCode != offsetOutOfRange {
				t.Errorf("fetch version %d at %d: %+v", version, wrong, got)
			}
		}
	}
	epochs := kmsg.NewPtrOffsetForLeaderEpochRequest()
	epoch := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	epoch.CurrentLeaderEpoch, epoch.LeaderEpoch = -1, 0
	epochs.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: offsetsTopic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{epoch}},
	}
	if got := roundTrip(t, c, epochs, 4, kmsg.NewPtrOffsetForLeaderEpochResponse()).
		Topics[0].Partitions[0]; got.ErrorCode != none || got.EndOffset < end {
		t.Errorf("a reader would take records for lost: %+v, the end is %d", got, end)
	}
}

// TestOffsetsTopicIsReadOnly: its records, configs and partitions cannot be changed, and it cannot be deleted.
func TestOffsetsTopicIsReadOnly(t *testing.T) {
	d := openNode(t, setup{})
	d.front.ensureOffsetsTopic(t.Context())
	topic, _ := d.node.Image().Topic(offsetsTopic)
	c := d.dial(t)
	if got := produceOne(t, c, 9, topic, 0, -1, aBatchNow(message.BuildOptions{}, "x")); got.ErrorCode != invalidTopic {
		t.Errorf("produce: %+v", got)
	}
	name := offsetsTopic
	for version := int16(1); version <= 6; version++ {
		del := kmsg.NewPtrDeleteTopicsRequest()
		del.TopicNames, del.Topics = []string{name},
			[]kmsg.DeleteTopicsRequestTopic{{Topic: &name}, {TopicID: topic.ID}}
		for _, got := range roundTrip(t, c, del, version, kmsg.NewPtrDeleteTopicsResponse()).Topics {
			if got.ErrorCode != invalidTopic {
				t.Errorf("delete, version %d: %+v", version, got)
			}
		}
	}
	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 5}}
	if got := roundTrip(t, c, grow, 3, kmsg.NewPtrCreatePartitionsResponse()).Topics[0]; got.ErrorCode != invalidTopic {
		t.Errorf("partitions: %+v", got)
	}
	for config, want := range map[string]Code{"retention.ms": invalidTopic,
		"leader.replication.throttled.replicas": none} {
		alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
		value := map[string]string{"retention.ms": "1000"}[config]
		alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic,
			ResourceName: name,
			Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config, Value: &value}}}}
		if got := roundTrip(t, c, alter, 1, kmsg.NewPtrIncrementalAlterConfigsResponse()).
			Resources[0]; got.ErrorCode != want {
			t.Errorf("%s: %+v", config, got)
		}
	}
	records := kmsg.NewPtrDeleteRecordsRequest()
	records.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}},
	}
	if got := roundTrip(t, c, records, 2, kmsg.NewPtrDeleteRecordsResponse()).Topics[0].Partitions[0]; got.ErrorCode !=
		invalidTopic {
		t.Errorf("delete records: %+v", got)
	}
}
