package kafkacompat

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// Tests for the lessons (lessons_test.go) that no other test covers.

// served calls each with a default request of every supported key and version.
func served(f *Front, each func(row kafka.API, version int16, request kmsg.Request)) {
	for _, row := range f.Table().Rows() {
		for version := row.Min; version <= row.Max; version++ {
			request := kmsg.RequestForKey(int16(row.Key))
			if d, ok := request.(interface{ Default() }); ok {
				d.Default()
			}
			request.SetVersion(version)
			each(row, version, request)
		}
	}
}

// TestNullClientID sends every request without a client id (G-3).
func TestNullClientID(t *testing.T) {
	d := openNode(t, Options{RequestTimeout: time.Second, Groups: hastyGroups()})
	d.node.create("orders", 1)
	c := d.dial(t)
	served(d.front, func(row kafka.API, version int16, request kmsg.Request) {
		if join, ok := request.(*kmsg.JoinGroupRequest); ok {
			*join = *joinRequest("g", "")
			join.Version = version
		}
		if !responds(t, c, request) {
			t.Fatalf("%s version %d closes the connection: %s", row.Key.Name(), version, d.log)
		}
	})
}

// TestApiVersionsNeedsNoMetadata: it works without shards, topics or a registered node (I-3).
func TestApiVersionsNeedsNoMetadata(t *testing.T) {
	d := openServer(t, Options{})
	d.node.image.Store(&image.Image{})
	c := d.dial(t)
	if err := c.SetDeadline(time.Now().Add(5 * time.Minute)); err != nil {
		t.Fatal(err)
	}
	got := roundTrip(t, c, kmsg.NewPtrApiVersionsRequest(), 0, kmsg.NewPtrApiVersionsResponse())
	if got.ErrorCode != none || len(got.ApiKeys) != len(d.front.Table().Rows()) {
		t.Errorf("%+v", got)
	}
}

// ranges returns the version ranges that a front advertises, by key.
func ranges(t *testing.T, o Options) map[kmsg.Key][2]int16 {
	t.Helper()
	f, err := New(newTestNode(t, 9092), o)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	all := map[kmsg.Key][2]int16{}
	for _, row := range f.Table().Rows() {
		all[row.Key] = [2]int16{row.Min, row.Max}
	}
	return all
}

// TestVersionsProbedByClients covers the exact versions from which librdkafka up to 2.11 (rdkafka_feature.c) and
// kafka-python 2.0 infer a broker's features (I-5).
func TestVersionsProbedByClients(t *testing.T) {
	all := ranges(t, Options{})
	for key, versions := range map[kmsg.Key][]int16{
		kmsg.Produce: {0, 3, 7, 8}, kmsg.Fetch: {4, 7, 8, 10, 11}, kmsg.ListOffsets: {1, 5},
		kmsg.Metadata:        {0, 1, 2, 4, 5},
		kmsg.FindCoordinator: {0}, kmsg.OffsetCommit: {1, 2}, kmsg.OffsetFetch: {1, 2}, kmsg.JoinGroup: {0},
		kmsg.SyncGroup: {0},
		kmsg.Heartbeat: {0}, kmsg.LeaveGroup: {0}, kmsg.InitProducerID: {0}, kmsg.OffsetForLeaderEpoch: {2},
		kmsg.ApiVersions: {0, 3},
	} {
		for _, version := range versions {
			if r, ok := all[key]; !ok || version < r[0] || version > r[1] {
				t.Errorf("%s version %d is not within %v", key.Name(), version, r)
			}
		}
	}
}

func TestRangesDoNotDependOnOptions(t *testing.T) {
	plain := ranges(t, Options{})
	other := ranges(t, Options{
		NoAutoCreate: true, NoDeleteTopics: true, Partitions: 7, MaxFetchBytes: 1 << 20, Groups: hastyGroups(),
	})
	if !reflect.DeepEqual(plain, other) {
		t.Errorf("%v\nis not\n%v", plain, other)
	}
}

// TestAutoCreatedTopicsAcceptRecords sends Produce immediately after Metadata, as kafka-go does (I-7).
func TestAutoCreatedTopicsAcceptRecords(t *testing.T) {
	d := openNode(t, Options{Partitions: 3})
	c := d.dial(t)
	for i := range 20 {
		name := fmt.Sprint("fresh-", i)
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
		got := roundTrip(t, c, req, 1, kmsg.NewPtrMetadataResponse()).Topics[0]
		if got.ErrorCode != none || len(got.Partitions) != 3 || got.Partitions[2].Leader != 1 {
			t.Fatalf("%+v", got)
		}
		if got := produceOne(t, c, 7, &image.Topic{Name: name}, 2, -1,
			aBatchNow(message.BuildOptions{}, "x")); got.ErrorCode != none {
			t.Fatalf("%+v", got)
		}
	}
}

// TestCreatedTopicsAreReady: any request may immediately follow the CreateTopics response (I-53).
func TestCreatedTopicsAreReady(t *testing.T) {
	d := openNode(t, Options{})
	c := d.dial(t)
	for i := range 20 {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = fmt.Sprint("fresh-", i), 2, 1
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = append(req.Topics, topic)
		made := roundTrip(t, c, req, 7, kmsg.NewPtrCreateTopicsResponse()).Topics[0]
		seen := metadata(t, d, 12, false, topic.Topic).Topics[0]
		if made.ErrorCode != none || seen.ErrorCode != none || seen.TopicID != made.TopicID ||
			seen.Partitions[1].Leader != 1 {
			t.Fatalf("created %+v, seen %+v", made, seen)
		}
		mustProduce(t, c, &image.Topic{Name: topic.Topic}, 1, aBatchNow(message.BuildOptions{}, "x"))
	}
}

// betweenNodes are the API keys that brokers, controllers and share coordinators use among themselves.
var betweenNodes = []int16{4, 5, 6, 7, 52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 73, 82, 83, 84, 85, 86, 87}

// TestInterBrokerAPIsAreNotListed: librdkafka treats an API list without Produce as a controller's (I-10).
func TestInterBrokerAPIsAreNotListed(t *testing.T) {
	all := ranges(t, Options{})
	for _, key := range betweenNodes {
		if _, ok := all[kmsg.Key(key)]; ok {
			t.Errorf("%s is for nodes among themselves, and is listed", kmsg.NameForKey(key))
		}
	}
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata} {
		if _, ok := all[key]; !ok {
			t.Errorf("%s is not listed", key.Name())
		}
	}
}

// TestFetchReturnsEveryPartition: in request order, regardless of each partition's result (I-11).
func TestFetchReturnsEveryPartition(t *testing.T) {
	d := openNode(t, Options{})
	orders, audit := d.node.create("orders", 4), d.node.create("audit", 1)
	nowhere := &image.Topic{Name: "nowhere", ID: image.UUID{77}}
	c := d.dial(t)
	mustProduce(t, c, orders, 2, aBatchNow(message.BuildOptions{}, strings.Repeat("x", 3000)))
	mustProduce(t, c, orders, 3, aBatchNow(message.BuildOptions{}, strings.Repeat("x", 3000)))
	for version := int16(0); version <= 18; version++ {
		req := fetchRequest(nowhere, 0, 0, 0)
		req.MaxBytes = 2000 // smaller than the first batch
		for _, topic := range []*image.Topic{orders, audit} {
			requested := fetchRequest(topic, 0, 0, 0).Topics[0]
			for _, p := range []int32{9, 3, 2, 1} {
				if topic == orders {
					requested.Partitions = append(requested.Partitions,
						fetchRequest(topic, p, 0, 0).Topics[0].Partitions...)
				}
			}
			req.Topics = append(req.Topics, requested)
		}
		resp := roundTrip(t, c, req, version, kmsg.NewPtrFetchResponse())
		var got []string
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				got = append(got, fmt.Sprint(p.Partition, ":", p.ErrorCode, ":", len(p.RecordBatches) > 0))
			}
		}
		absent := unknownTopicOrPartition
		if version >= 13 {
			absent = unknownTopicID
		}
		// versions below 3 have no MaxBytes
		want := fmt.Sprintf("[0:%d:false 0:0:false 9:3:false 3:0:true 2:0:%v 1:0:false 0:0:false]", absent, version < 3)
		if fmt.Sprint(got) != want {
			t.Errorf("v%d: %v, want %v", version, got, want)
		}
	}
}

// TestNoThrottlingWithoutQuotas: the throttle time is always zero (I-13).
func TestNoThrottlingWithoutQuotas(t *testing.T) {
	d := openNode(t, Options{RequestTimeout: time.Second, Groups: hastyGroups()})
	c := d.dial(t)
	served(d.front, func(row kafka.API, version int16, request kmsg.Request) {
		if row.Key == kmsg.Produce {
			request.(*kmsg.ProduceRequest).Acks = 1
		}
		resp := roundTrip(t, c, request, version, request.ResponseKind())
		if throttled := reflect.ValueOf(resp).Elem().FieldByName("ThrottleMillis"); throttled.IsValid() &&
			throttled.Int() != 0 {
			t.Errorf("%s version %d: %v ms", row.Key.Name(), version, throttled)
		}
	})
}

// TestCompactedTopicsAreCreated: Connect creates compacted topics, and stops if they are described with another policy
// (I-50).
func TestCompactedTopicsAreCreated(t *testing.T) {
	d := openNode(t, Options{})
	c := d.dial(t)
	for i, policy := range []string{"compact", "compact,delete", "delete,compact"} {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = fmt.Sprint("connect-", i), 1, 1
		topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: &policy}}
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = append(req.Topics, topic)
		if got := roundTrip(t, c, req, 7, kmsg.NewPtrCreateTopicsResponse()).Topics[0]; got.ErrorCode != none {
			t.Errorf("%s: %d %v", policy, got.ErrorCode, *got.ErrorMessage)
		}
		describe := kmsg.NewPtrDescribeConfigsRequest()
		describe.Resources = []kmsg.DescribeConfigsRequestResource{
			{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic.Topic,
				ConfigNames: []string{"cleanup.policy"},
			},
		}
		if got := roundTrip(t, c, describe, 4, kmsg.NewPtrDescribeConfigsResponse()).
			Resources[0].Configs; len(got) != 1 || *got[0].Value != policy {
			t.Errorf("%s is described as %+v", policy, got)
		}
		table, _ := d.node.Image().Topic(topic.Topic)
		if got := produceOne(t, c, 9, table, 0, -1,
			message.Build([]message.Record{{Timestamp: -1}}, message.BuildOptions{})); got.ErrorCode != invalidRecord {
			t.Errorf("%s: a record without a key: %+v", policy, got)
		}
	}
}

// TestReadsBeforeShardIsOpen: the topic exists, but its shard is not open yet (I-22, I-58).
func TestReadsBeforeShardIsOpen(t *testing.T) {
	d := openServer(t, Options{}) // no shard is open
	orders := d.node.create("orders", 1)
	c := d.dial(t)
	if got := fetchOne(t, c, 12, fetchRequest(orders, 0, 0, time.Minute)); got.ErrorCode != notLeaderOrFollower {
		t.Errorf("fetch: %+v", got)
	}
	list := kmsg.NewPtrListOffsetsRequest()
	requested := kmsg.NewListOffsetsRequestTopicPartition()
	requested.Timestamp = latestOffset
	list.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{requested}},
	}
	if got := roundTrip(t, c, list, 7, kmsg.NewPtrListOffsetsResponse()).Topics[0].Partitions[0]; got.ErrorCode !=
		notLeaderOrFollower {
		t.Errorf("list offsets: %+v", got)
	}
	if got := produceOne(t, c, 9, orders, 0, -1,
		aBatchNow(message.BuildOptions{}, "x")); got.ErrorCode != notLeaderOrFollower {
		t.Errorf("produce: %+v", got)
	}
	if got := metadata(t, d, 9, false, "orders").Topics[0]; got.ErrorCode != none || len(got.Partitions) != 1 {
		t.Errorf("metadata: %+v", got)
	}
}

// TestControlBatchesAreRejected: only the end of a transaction writes a control batch (I-24).
func TestControlBatchesAreRejected(t *testing.T) {
	d := openNode(t, Options{})
	orders := d.node.create("orders", 1)
	c := d.dial(t)
	for _, o := range []message.BuildOptions{{Control: true},
		{Control: true, Transactional: true, Producer: &message.Producer{ID: 1}}} {
		if got := produceOne(t, c, 9, orders, 0, -1, aBatchNow(o, "x")); got.ErrorCode != invalidRecord ||
			got.ErrorMessage == nil {
			t.Errorf("%+v", got)
		}
	}
	if base := mustProduce(t, c, orders, 0, aBatchNow(message.BuildOptions{}, "x")); base != 0 {
		t.Errorf("the first record that was taken is at %d", base)
	}
}

// TestEmptyBatchesAreRejected: consumers fail on empty batches (I-56).
func TestEmptyBatchesAreRejected(t *testing.T) {
	d := openNode(t, Options{})
	orders := d.node.create("orders", 1)
	c := d.dial(t)
	empty := aBatchNow(message.BuildOptions{}, "x")[:message.BatchHeaderBytes]
	binary.BigEndian.PutUint32(empty[8:], message.BatchHeaderBytes-12)
	binary.BigEndian.PutUint32(empty[57:], 0) // record count
	seal(empty)
	if got := produceOne(t, c, 9, orders, 0, -1, empty); got.ErrorCode != invalidRecord {
		t.Errorf("%+v", got)
	}
}

// TestOffsetMetadataRoundTrips: any metadata text is returned unchanged (I-31).
func TestOffsetMetadataRoundTrips(t *testing.T) {
	n := openGroupNode(t, Options{Groups: quickGroups()})
	n.loaded()
	orders := n.node.create("orders", 1)
	c := n.dial()
	for _, text := range []string{"", "so far", "grüße 消息 \x00", strings.Repeat("m", 4096)} {
		commit := kmsg.NewPtrOffsetCommitRequest()
		commit.Group, commit.Generation = "g", -1
		commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: orders.Name,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{
				{Offset: 5, LeaderEpoch: -1, Metadata: &text}}}}
		if got := roundTrip(t, c, commit, 8, kmsg.NewPtrOffsetCommitResponse()).
			Topics[0].Partitions[0]; got.ErrorCode != none {
			t.Fatalf("%d bytes: %+v", len(text), got)
		}
		fetch := kmsg.NewPtrOffsetFetchRequest()
		fetch.Group, fetch.Topics = "g", []kmsg.OffsetFetchRequestTopic{{Topic: orders.Name, Partitions: []int32{0}}}
		if got := roundTrip(t, c, fetch, 7, kmsg.NewPtrOffsetFetchResponse()).
			Topics[0].Partitions[0]; got.Metadata == nil || *got.Metadata != text {
			t.Errorf("%.20q comes back as %+v", text, got)
		}
	}
}

// joinTwo forms a group of two members and returns their connections and responses, the leader's first.
func joinTwo(t *testing.T, n *groupNode, name string) (a, b net.Conn, first, second *kmsg.JoinGroupResponse) {
	t.Helper()
	a, b = n.dial(), n.dial()
	alone := mustJoin(t, a, 3, joinRequest(name, ""))
	send(t, b, joinRequest(name, ""), 3) // this version has no MEMBER_ID_REQUIRED
	bubble.Eventually(t, func() bool { return n.stateOf(name) == group.PreparingRebalance })
	first = roundTrip(t, a, joinRequest(name, alone.MemberID), 3, kmsg.NewPtrJoinGroupResponse())
	second = receive(t, b, 3, kmsg.NewPtrJoinGroupResponse())
	if first.ErrorCode != none || second.ErrorCode != none || len(first.Members)+len(second.Members) != 2 ||
		second.Generation != first.Generation {
		t.Fatalf("%+v and %+v", first, second)
	}
	if len(second.Members) > 0 {
		return b, a, second, first
	}
	return a, b, first, second
}

// TestAssignmentsAreUntouched: the leader's assignment bytes are opaque to the broker (I-33).
func TestAssignmentsAreUntouched(t *testing.T) {
	n := openGroupNode(t, Options{Groups: quickGroups()})
	n.loaded()
	for name, given := range map[string][]byte{
		"a word": []byte("yours"), "empty": {}, "cut short": {0, 0, 0, 0, 0, 9, 1},
		"large": bytes.Repeat([]byte{0, 255}, 50_000),
	} {
		t.Run(name, func(t *testing.T) {
			a, b, first, second := joinTwo(t, n, name)
			sync := syncRequest(first, name)
			sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: second.MemberID,
				MemberAssignment: given}} // the leader assigns nothing to itself
			if got := roundTrip(t, a, sync, 5, kmsg.NewPtrSyncGroupResponse()); got.ErrorCode != none ||
				got.MemberAssignment == nil || len(got.MemberAssignment) != 0 {
				t.Errorf("the leader, left out, gets %+v", got)
			}
			sync = syncRequest(second, name)
			sync.GroupAssignment = nil
			if got := roundTrip(t, b, sync, 5, kmsg.NewPtrSyncGroupResponse()); got.ErrorCode != none ||
				got.MemberAssignment == nil || !bytes.Equal(got.MemberAssignment, given) {
				t.Errorf("error %d, %d bytes of %d", got.ErrorCode, len(got.MemberAssignment), len(given))
			}
		})
	}
}

// TestSubscriptionsAreNotValidated: segmentio/kafka-go once sent a version 1 subscription without its last field
// (I-36).
func TestSubscriptionsAreNotValidated(t *testing.T) {
	n := openGroupNode(t, Options{Groups: quickGroups()})
	n.loaded()
	c := n.dial()
	for i, metadata := range [][]byte{
		{0, 1, 0, 0, 0, 1, 0, 6, 'o', 'r', 'd', 'e', 'r', 's', 0xff, 0xff, 0xff, 0xff}, {}, nil, {0},
		{0xff, 0xff, 0x7f, 0xff, 0xff, 0xff}, []byte("what?"),
	} {
		name := fmt.Sprint("g", i)
		req := joinRequest(name, "")
		req.Protocols[0].Metadata = metadata
		joined := mustJoin(t, c, 9, req)
		if !bytes.Equal(joined.Members[0].ProtocolMetadata, metadata) {
			t.Errorf("% x comes back as % x", metadata, joined.Members[0].ProtocolMetadata)
		}
		if got := roundTrip(t, c, syncRequest(joined, name), 5, kmsg.NewPtrSyncGroupResponse()); got.ErrorCode != none {
			t.Errorf("% x: %+v", metadata, got)
		}
		describe := kmsg.NewPtrDescribeGroupsRequest()
		describe.Groups = []string{name}
		if got := roundTrip(t, c, describe, 5, kmsg.NewPtrDescribeGroupsResponse()).Groups[0]; got.ErrorCode != none ||
			got.State != "Stable" {
			t.Errorf("% x: %+v", metadata, got)
		}
	}
}

// TestLeaderEpochsRise: the leader epoch increases across a restart, and every request that carries an epoch is
// validated against it (I-39, I-40, I-43).
func TestLeaderEpochsRise(t *testing.T) {
	n := openGroupNode(t, Options{Groups: quickGroups()})
	orders := n.node.create("orders", 1)
	epochNow := func(c net.Conn) int32 {
		t.Helper()
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &orders.Name}}
		return roundTrip(t, c, req, 9, kmsg.NewPtrMetadataResponse()).Topics[0].Partitions[0].LeaderEpoch
	}
	endOf := func(c net.Conn, epoch, current int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
		t.Helper()
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		part := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		part.LeaderEpoch, part.CurrentLeaderEpoch = epoch, current
		req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: orders.Name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{part}},
		}
		return roundTrip(t, c, req, 3, kmsg.NewPtrOffsetForLeaderEpochResponse()).Topics[0].Partitions[0]
	}
	last, end := int32(-1), int64(0)
	for life := range 3 {
		c := n.dial()
		epoch := epochNow(c)
		if epoch <= last {
			t.Fatalf("life %d: epoch %d after %d", life, epoch, last)
		}
		if life > 0 {
			if got := endOf(c, last, epoch); got.ErrorCode != none || got.LeaderEpoch != last || got.EndOffset != end {
				t.Errorf("the epoch before, %d, which ended at %d: %+v", last, end, got)
			}
			if got := endOf(c, last, last); got.ErrorCode != fencedLeaderEpoch {
				t.Errorf("request with a stale epoch: %+v", got)
			}
			req := fetchRequest(orders, 0, 0, 0)
			req.Topics[0].Partitions[0].CurrentLeaderEpoch = last
			if got := fetchOne(t, c, 12, req); got.ErrorCode != fencedLeaderEpoch {
				t.Errorf("fetched by an epoch that is over: %+v", got)
			}
		}
		if got := endOf(c, epoch, epoch+1); got.ErrorCode != unknownLeaderEpoch {
			t.Errorf("request with a future epoch: %+v", got)
		}
		end = mustProduce(t, c, orders, 0, aBatchNow(message.BuildOptions{}, "x")) + 1
		got := fetchOne(t, c, 12, fetchRequest(orders, 0, end-1, 0))
		if stored := message.Batch(got.RecordBatches).LeaderEpoch(); stored != epoch {
			t.Errorf("life %d: the batch has epoch %d, the partition %d", life, stored, epoch)
		}
		last = epoch
		n.restart()
	}
}

// TestRecreatedTopic: a recreated topic has the same name but a new identity (I-41).
func TestRecreatedTopic(t *testing.T) {
	d := openNode(t, Options{})
	before := d.node.create("orders", 1)
	c := d.dial(t)
	end := mustProduce(t, c, before, 0, aBatchNow(message.BuildOptions{}, "of the first")) + 1
	known := metadata(t, d, 12, false, "orders").Topics[0].Partitions[0].LeaderEpoch
	del := kmsg.NewPtrDeleteTopicsRequest()
	del.TopicNames = []string{"orders"}
	if got := roundTrip(t, c, del, 5, kmsg.NewPtrDeleteTopicsResponse()).Topics[0]; got.ErrorCode != none {
		t.Fatalf("%+v", got)
	}
	after := d.node.create("orders", 1)
	if seen := metadata(t, d, 12, false, "orders").Topics[0].TopicID; seen == before.ID || seen != after.ID {
		t.Errorf("id %x, was %x", seen, before.ID)
	}
	if got := fetchOne(t, c, 13, fetchRequest(before, 0, 0, time.Minute)); got.ErrorCode != unknownTopicID {
		t.Errorf("fetched by the old id: %+v", got)
	}
	if got := produceOne(t, c, 13, before, 0, -1,
		aBatchNow(message.BuildOptions{}, "x")); got.ErrorCode != unknownTopicID {
		t.Errorf("produced by the old id: %+v", got)
	}
	if base := mustProduce(t, c, after, 0, aBatchNow(message.BuildOptions{}, "of the second")); base != 0 {
		t.Errorf("the new topic begins at %d", base)
	}

	// Clients that use the name see the higher epoch, query the end offset of their old epoch, and continue there.
	epoch := metadata(t, d, 12, false, "orders").Topics[0].Partitions[0].LeaderEpoch
	if epoch <= known {
		t.Errorf("the new topic has epoch %d, the old one had %d", epoch, known)
	}
	validate := kmsg.NewPtrOffsetForLeaderEpochRequest()
	part := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	part.LeaderEpoch, part.CurrentLeaderEpoch = known, epoch
	validate.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: "orders", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{part}},
	}
	if got := roundTrip(t, c, validate, 2, kmsg.NewPtrOffsetForLeaderEpochResponse()).
		Topics[0].Partitions[0]; got.ErrorCode != none || got.LeaderEpoch < 0 ||
		got.LeaderEpoch > known || got.EndOffset != 0 {
		t.Errorf("epoch %d, of the old topic: %+v", known, got)
	}
	read := fetchRequest(after, 0, end, 0)
	read.Topics[0].Partitions[0].LastFetchedEpoch = known
	if got := fetchOne(t, c, 12, read); got.ErrorCode != none || got.DivergingEpoch.EndOffset != 0 ||
		len(got.RecordBatches) > 0 {
		t.Errorf("a reader of the old topic goes on: %+v", got)
	}
}

// TestMetadataWithoutNodesCloses: clients forget a cluster that has no nodes (I-45).
func TestMetadataWithoutNodesCloses(t *testing.T) {
	d := openServer(t, Options{})
	one, _ := d.node.Image().Node(1)
	d.node.decide(&controller.FenceNode{Node: 1, Incarnation: one.Incarnation, Fenced: true})
	c := d.dial(t)
	send(t, c, kmsg.NewPtrMetadataRequest(), 9)
	if rest, err := io.ReadAll(c); err != nil || len(rest) > 0 {
		t.Errorf("response % x, %v", rest, err)
	}
	bubble.Eventually(t, func() bool {
		return strings.Contains(d.log.String(), "has not registered an address for this listener yet")
	})
}

// TestOffsetsTopicIsCreatedOnDemand: the internal topic exists after the first FindCoordinator (I-52), or once it is
// requested by name.
func TestOffsetsTopicIsCreatedOnDemand(t *testing.T) {
	d := openNode(t, Options{})
	c := d.dial(t)
	if got := metadata(t, d, 9, false); len(got.Topics) > 0 {
		t.Errorf("before there are groups: %+v", got)
	}
	if got := metadata(t, openNode(t, Options{}), 9, false, offsetsTopic).Topics[0]; got.ErrorCode != none ||
		len(got.Partitions) != 1 {
		t.Errorf("by name: %+v", got)
	}
	for version := int16(0); version <= 6; version++ {
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKey, find.CoordinatorKeys = "billing", []string{"billing"}
		roundTrip(t, c, find, version, kmsg.NewPtrFindCoordinatorResponse())
	}
	all := metadata(t, d, 9, false)
	if len(all.Topics) != 1 || *all.Topics[0].Topic != offsetsTopic || !all.Topics[0].IsInternal ||
		len(all.Topics[0].Partitions) != 1 ||
		all.Topics[0].Partitions[0].Leader != 1 {
		t.Fatalf("%+v", all.Topics)
	}
	topic := &image.Topic{Name: offsetsTopic}
	if got := fetchOne(t, c, 12, fetchRequest(topic, 0, 0, 0)); got.ErrorCode != none || got.HighWatermark != 0 {
		t.Errorf("fetch: %+v", got)
	}
	if got := produceOne(t, c, 9, topic, 0, -1,
		aBatchNow(message.BuildOptions{}, "x")); got.ErrorCode != invalidTopic || got.ErrorMessage == nil {
		t.Errorf("produce: %+v", got)
	}
	create := kmsg.NewCreateTopicsRequestTopic()
	create.Topic, create.NumPartitions, create.ReplicationFactor = offsetsTopic, 1, 1
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, create)
	if got := roundTrip(t, c, req, 7, kmsg.NewPtrCreateTopicsResponse()).
		Topics[0]; got.ErrorCode != topicAlreadyExists || got.ErrorMessage == nil {
		t.Errorf("create: %+v", got)
	}
}

// TestOffsetsTopicIsCreatedDespiteDisconnect: the client disconnects before FindCoordinator completes.
func TestOffsetsTopicIsCreatedDespiteDisconnect(t *testing.T) {
	d := openNode(t, Options{})
	gone, leave := context.WithCancel(t.Context())
	leave()
	d.front.ensureOffsetsTopic(gone)
	if _, ok := d.node.Image().Topic(offsetsTopic); !ok {
		t.Error("it is not there")
	}
}

// disconnectReason identifies a client with ApiVersions, sends frame, and returns the log line that explains why the
// connection was closed.
func disconnectReason(t *testing.T, d *testServer, frame []byte) string {
	t.Helper()
	c := d.dial(t)
	hello := kmsg.NewPtrApiVersionsRequest()
	hello.ClientSoftwareName, hello.ClientSoftwareVersion = "testware", "1.2"
	roundTrip(t, c, hello, 3, kmsg.NewPtrApiVersionsResponse())
	if _, err := c.Write(frame); err != nil {
		t.Fatal(err)
	}
	if rest, _ := io.ReadAll(c); len(rest) > 0 { // a reset counts as a close
		t.Errorf("response % x", rest)
	}
	var line string
	bubble.Eventually(t, func() bool {
		for text := range strings.Lines(d.log.String()) {
			if strings.Contains(text, "connection closed on error") &&
				strings.Contains(text, "client="+c.LocalAddr().String()) {
				line = text
			}
		}
		return line != ""
	})
	for _, want := range []string{"level=WARN", `\"testware\" \"1.2\"`, `client id \"tester\"`} {
		if !strings.Contains(line, want) {
			t.Errorf("the log line lacks %s: %s", want, line)
		}
	}
	return line
}

// TestUnservedRequestsClose: an unsupported request, such as one for streams groups, closes the connection, as in
// Kafka. The log names the client and the request (U4).
func TestUnservedRequestsClose(t *testing.T) {
	d := openServer(t, Options{})
	all := ranges(t, Options{})
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("tester"))
	var unserved []string
	for key := int16(0); key <= kmsg.MaxKey; key++ {
		request := kmsg.RequestForKey(key)
		if request == nil {
			continue
		}
		r, ok := all[kmsg.Key(key)]
		version := int16(0)
		if kmsg.Key(key) == kmsg.ControlledShutdown {
			version = 1 // version 0 has a header of its own
		}
		switch {
		case key == int16(kmsg.ApiVersions):
			continue // always gets a response
		case !ok:
			unserved = append(unserved, kmsg.NameForKey(key))
		case r[1] < request.MaxVersion():
			version = r[1] + 1
		case r[0] > 0:
			version = r[0] - 1
		default:
			continue // every version is served
		}
		request.SetVersion(version)
		want := fmt.Sprintf("unsupported request: key %d (%s)", key, kmsg.NameForKey(key))
		if ok {
			want = fmt.Sprintf("unsupported request: %s version %d, supported versions are", kmsg.NameForKey(key),
				version)
		}
		if line := disconnectReason(t, d, formatter.AppendRequest(nil, request, 7)); !strings.Contains(line, want) {
			t.Errorf("the log line lacks %q: %s", want, line)
		}
	}
	if !slices.Contains(unserved, kmsg.StreamsGroupHeartbeat.Name()) {
		t.Error("streams groups are served: this line says that they are not")
	}
}

// TestGarbageIsNamedInTheLog: the log has the client's software, id and address, and the error (U4).
func TestGarbageIsNamedInTheLog(t *testing.T) {
	d := openServer(t, Options{})
	framed := func(bytes string) []byte {
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(bytes))), bytes...)
	}
	for name, tc := range map[string]struct {
		frame []byte
		says  string
	}{
		"unknown key":  {framed("\x03\xe8\x00\x00\x00\x00\x00\x01\xff\xff"), "unsupported request: key 1000"},
		"negative key": {framed("\xff\xff\x00\x00\x00\x00\x00\x01\xff\xff"), "unsupported request: key -1"},
		"negative version": {
			framed("\x00\x03\xff\xff\x00\x00\x00\x01\xff\xff"), "Metadata version -1, supported versions are",
		},
		"cut in the body": {
			framed("\x00\x03\x00\x01\x00\x00\x00\x01\xff\xff\x00\x00\x00\x09"), "malformed request: Metadata version 1",
		},
		"cut in the head": {framed("\x00\x03\x00\x01\x00"), "malformed request: header of 5 bytes"},
		"2 GiB":           {[]byte("\x7f\xff\xff\xff"), ""},
		"negative length": {[]byte("\xff\xff\xff\xff"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			if line := disconnectReason(t, d, tc.frame); !strings.Contains(line, tc.says) {
				t.Errorf("the log line lacks %q: %s", tc.says, line)
			}
		})
	}
	t.Run("tls", func(t *testing.T) { // fails before the client can identify itself
		c := d.dial(t)
		if _, err := io.WriteString(c, "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03 and so on"); err != nil {
			t.Fatal(err)
		}
		_, _ = io.ReadAll(c)
		bubble.Eventually(t, func() bool {
			return strings.Contains(d.log.String(), "received what looks like TLS on a Kafka listener")
		})
	})
}
