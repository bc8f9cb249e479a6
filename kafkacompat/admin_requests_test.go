package kafkacompat

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestCreatePartitions(t *testing.T) {
	d := openNode(t, setup{})
	d.node.create("orders", 2)
	d.node.create("%RETRY%billing", 1)
	c := d.dial(t)
	grow := func(
		version int16, dry bool, topics ...kmsg.CreatePartitionsRequestTopic,
	) []kmsg.CreatePartitionsResponseTopic {
		t.Helper()
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.Topics, req.ValidateOnly = topics, dry
		got := roundTrip(t, c, req, version, kmsg.NewPtrCreatePartitionsResponse()).Topics
		if len(got) != len(topics) {
			t.Fatalf("%d results for %d requested items", len(got), len(topics))
		}
		return got
	}
	to := func(name string, count int32) kmsg.CreatePartitionsRequestTopic {
		return kmsg.CreatePartitionsRequestTopic{Topic: name, Count: count}
	}
	for version := int16(0); version <= 3; version++ {
		orders, _ := d.node.Image().Topic("orders")
		next := int32(len(orders.Queues)) + 1
		got := grow(version, true, to("orders", next))
		if got[0].ErrorCode != 0 {
			t.Errorf("v%d dry: %+v", version, got[0])
		}
		if again, _ := d.node.Image().Topic("orders"); again != orders {
			t.Errorf("v%d: a dry run changed the topic", version)
		}
		got = grow(version, false, to("orders", next), to("nowhere", 2), to("retry.billing", next),
			to("%RETRY%billing", 9))
		for i, want := range []int16{0, unknownTopicOrPartition, 0, unknownTopicOrPartition} {
			if got[i].ErrorCode != want {
				t.Errorf("v%d %s: error %d %v", version, got[i].Topic, got[i].ErrorCode, got[i].ErrorMessage)
			}
		}
		orders, _ = d.node.Image().Topic("orders")
		mustProduce(t, c, orders, next-1, aBatchNow(message.BuildOptions{}, "first of its partition"))
		for i, home := range orders.Queues {
			if home.LocalID != int32(i) {
				t.Errorf("v%d: partition %d has the queue number %d on its shard", version, i, home.LocalID)
			}
		}
	}
	got := grow(3, false, to("orders", 6), to("orders", 7))
	for i := range got {
		if got[i].ErrorCode != invalidRequest {
			t.Errorf("twice: %+v", got[i])
		}
	}
	for _, count := range []int32{6, 5, 0, -1} {
		got := grow(3, false, to("orders", count))[0]
		if got.ErrorCode != invalidPartitions || !strings.Contains(*got.ErrorMessage, "has 6 partitions") {
			t.Errorf("to %d: %+v", count, got)
		}
	}
}

// TestManualAssignments: partitions are placed on a shard that has exactly the requested replicas.
func TestManualAssignments(t *testing.T) {
	d := openNode(t, setup{})
	c := d.dial(t)
	create := func(
		version int16, partitions int32, replicas int16, by map[int32][]int32,
	) kmsg.CreateTopicsResponseTopic {
		t.Helper()
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "t-"+decimal(version), partitions, replicas
		for number, nodes := range by {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment,
				kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: number, Replicas: nodes})
		}
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = append(req.Topics, topic)
		return roundTrip(t, c, req, version, kmsg.NewPtrCreateTopicsResponse()).Topics[0]
	}
	on1 := []int32{1}
	for version := int16(2); version <= 7; version++ {
		for i, tc := range []struct {
			partitions int32
			replicas   int16
			by         map[int32][]int32
			code       int16
		}{
			{2, -1, map[int32][]int32{0: on1, 1: on1}, invalidRequest},
			{-1, 1, map[int32][]int32{0: on1, 1: on1}, invalidRequest},
			{-1, -1, map[int32][]int32{0: on1, 2: on1}, invalidReplicaAssignment},
			{-1, -1, map[int32][]int32{0: on1, 1: {}}, invalidReplicaAssignment},
			{-1, -1, map[int32][]int32{0: {1, 1}}, invalidReplicaAssignment},
			{-1, -1, map[int32][]int32{0: {2}}, invalidReplicaAssignment},
			{-1, -1, map[int32][]int32{0: on1, 1: on1, 2: on1}, 0},
		} {
			got := create(version, tc.partitions, tc.replicas, tc.by)
			if got.ErrorCode != tc.code ||
				tc.code == 0 && version >= 5 && (got.NumPartitions != 3 || got.ReplicationFactor != 1) {
				t.Errorf("v%d #%d: %+v", version, i, got)
			}
		}
	}
	grow := func(count int32, by ...[]int32) int16 {
		t.Helper()
		topic := kmsg.CreatePartitionsRequestTopic{
			Topic: "t-7", Count: count, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{},
		}
		for _, nodes := range by {
			topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: nodes})
		}
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.Topics = append(req.Topics, topic)
		return roundTrip(t, c, req, 3, kmsg.NewPtrCreatePartitionsResponse()).Topics[0].ErrorCode
	}
	for _, got := range []int16{grow(5, on1), grow(4), grow(4, []int32{3}), grow(5, on1, []int32{})} {
		if got != invalidReplicaAssignment {
			t.Errorf("error %d", got)
		}
	}
	if got := grow(5, on1, on1); got != 0 {
		t.Errorf("error %d", got)
	}
	topic, _ := d.node.Image().Topic("t-7")
	mustProduce(t, c, topic, 4, aBatchNow(message.BuildOptions{}, "v"))
}

func TestDeleteRecords(t *testing.T) {
	d := openNode(t, setup{})
	orders := d.node.create("orders", 3)
	c := d.dial(t)
	for range 2 {
		for range 5 {
			mustProduce(t, c, orders, 0, aBatchNow(message.BuildOptions{}, "a", "b"))
		}
		mustProduce(t, c, orders, 1, aBatchNow(message.BuildOptions{}, "a"))
	}
	remove := func(
		version int16, topic string, partition int32, offset int64,
	) kmsg.DeleteRecordsResponseTopicPartition {
		t.Helper()
		req := kmsg.NewPtrDeleteRecordsRequest()
		req.TimeoutMillis = 30_000
		req.Topics = []kmsg.DeleteRecordsRequestTopic{
			{
				Topic:      topic,
				Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: offset}},
			},
		}
		return roundTrip(t, c, req, version, kmsg.NewPtrDeleteRecordsResponse()).Topics[0].Partitions[0]
	}
	for i, tc := range []struct {
		version   int16
		topic     string
		partition int32
		offset    int64
		low       int64
		code      int16
	}{
		{0, "orders", 0, 3, 3, 0}, // in the middle of a batch
		{1, "orders", 0, 2, 3, 0}, // below the start offset: no effect
		{2, "orders", 0, 21, -1, offsetOutOfRange},
		{2, "orders", 0, -2, -1, offsetOutOfRange},
		{2, "orders", 1, -1, 2, 0},
		{2, "orders", 1, -1, 2, 0},
		{2, "orders", 2, -1, 0, 0}, // empty
		{2, "orders", 3, 0, -1, unknownTopicOrPartition},
		{2, "orders", -1, 0, -1, unknownTopicOrPartition},
		{2, "nowhere", 0, 0, -1, unknownTopicOrPartition},
		{2, "orders", 0, 20, 20, 0},
	} {
		if got := remove(tc.version, tc.topic, tc.partition, tc.offset); got.ErrorCode != tc.code ||
			got.LowWatermark != tc.low {
			t.Errorf("#%d: %+v", i, got)
		}
	}
	if got := fetchOne(t, c, 12, fetchRequest(orders, 0, 3, 0)); got.ErrorCode != offsetOutOfRange ||
		got.LogStartOffset != 20 {
		t.Errorf("fetch of deleted records: %+v", got)
	}
	if base := mustProduce(t, c, orders, 0, aBatchNow(message.BuildOptions{}, "next")); base != 20 {
		t.Errorf("the next record has offset %d", base)
	}
}

// TestDescribeLogDirs: sizes count retained records, and decrease when records are deleted.
func TestDescribeLogDirs(t *testing.T) {
	d := openNode(t, setup{})
	orders := d.node.create("orders", 2)
	audit := d.node.create("audit", 1)
	c := d.dial(t)
	batch := aBatchNow(message.BuildOptions{}, strings.Repeat("x", 10_000))
	mustProduce(t, c, orders, 1, batch)
	mustProduce(t, c, orders, 1, batch)
	mustProduce(t, c, audit, 0, batch)
	dirs := func(
		version int16, topics ...kmsg.DescribeLogDirsRequestTopic,
	) (kmsg.DescribeLogDirsResponseDir, map[string]map[int32]int64) {
		t.Helper()
		req := kmsg.NewPtrDescribeLogDirsRequest()
		req.Topics = topics
		resp := roundTrip(t, c, req, version, kmsg.NewPtrDescribeLogDirsResponse())
		if len(resp.Dirs) != 1 || resp.ErrorCode != 0 || resp.Dirs[0].ErrorCode != 0 {
			t.Fatalf("v%d: %+v", version, resp)
		}
		sizes := map[string]map[int32]int64{}
		for _, topic := range resp.Dirs[0].Topics {
			sizes[topic.Topic] = map[int32]int64{}
			for _, p := range topic.Partitions {
				sizes[topic.Topic][p.Partition] = p.Size
			}
		}
		return resp.Dirs[0], sizes
	}
	for version := int16(0); version <= 5; version++ {
		dir, sizes := dirs(version)
		one := sizes["audit"][0]
		if dir.Dir != "/data" || len(sizes) != 2 || len(sizes["orders"]) != 2 || sizes["orders"][0] != 0 ||
			one < 10_000 || one > 10_500 || sizes["orders"][1] != 2*one {
			t.Errorf("v%d: %s has %v", version, dir.Dir, sizes)
		}
		if version >= 4 && (dir.TotalBytes != 4<<30 || dir.UsableBytes != 1<<30) {
			t.Errorf("v%d: %d of %d bytes", version, dir.UsableBytes, dir.TotalBytes)
		}
	}
	_, sizes := dirs(2, kmsg.DescribeLogDirsRequestTopic{Topic: "orders", Partitions: []int32{1, 1, 7, -1}},
		kmsg.DescribeLogDirsRequestTopic{Topic: "nowhere", Partitions: []int32{0}})
	if len(sizes) != 1 || len(sizes["orders"]) != 1 {
		t.Errorf("sizes of the requested partitions: %v", sizes)
	}
	before := sizes["orders"][1]
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 1, Offset: 1}}},
	}
	roundTrip(t, c, req, 2, kmsg.NewPtrDeleteRecordsResponse())
	_, sizes = dirs(4)
	if sizes["orders"][1] != before/2 {
		t.Errorf("after one record of two was deleted: %d, before %d", sizes["orders"][1], before)
	}
}

func TestDescribeCluster(t *testing.T) {
	d := openServer(t, setup{})
	d.node.decide(&controller.RegisterNode{ClusterID: "a-test-cluster", Node: 2, Incarnation: d.node.id(),
		Directory: d.node.id(),
		Listeners: []image.Listener{{Name: testListener, Protocol: "PLAINTEXT", Host: "elsewhere", Port: 9}}})
	c := d.dial(t)
	cluster := func(version int16, endpoint int8, fenced bool) *kmsg.DescribeClusterResponse {
		t.Helper()
		req := kmsg.NewPtrDescribeClusterRequest()
		req.EndpointType, req.IncludeFencedBrokers, req.IncludeClusterAuthorizedOperations = endpoint, fenced, true
		return roundTrip(t, c, req, version, kmsg.NewPtrDescribeClusterResponse())
	}
	for version := int16(0); version <= 2; version++ {
		got := cluster(version, 1, false)
		if got.ErrorCode != 0 || got.ClusterID != "a-test-cluster" || got.ControllerID != 1 || len(got.Brokers) != 1 ||
			int(got.Brokers[0].Port) != d.Port() || got.ClusterAuthorizedOperations != clusterOperations {
			t.Errorf("v%d: %+v", version, got)
		}
	}
	if got := cluster(2, 1, true); len(got.Brokers) != 2 || got.Brokers[0].IsFenced || !got.Brokers[1].IsFenced ||
		got.ControllerID != 1 {
		t.Errorf("fenced ones too: %+v", got)
	}
	for endpoint, want := range map[int8]int16{2: mismatchedEndpointType, 0: unsupportedEndpointType,
		3: unsupportedEndpointType} {
		if got := cluster(1, endpoint, false); got.ErrorCode != want || got.ErrorMessage == nil ||
			len(got.Brokers) != 0 {
			t.Errorf("endpoint type %d: %+v", endpoint, got)
		}
	}
}
