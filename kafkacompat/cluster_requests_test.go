package kafkacompat

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestDescribeTopicPartitions walks all pages, for every page size.
func TestDescribeTopicPartitions(t *testing.T) {
	d := openServer(t, setup{})
	d.node.create("b", 4)
	d.node.create("%RETRY%a", 2) // Kafka name: retry.a
	d.node.create("a", 1)
	c := d.dial(t)
	describe := func(
		limit int32, cursor *kmsg.DescribeTopicPartitionsRequestCursor, topics ...string,
	) *kmsg.DescribeTopicPartitionsResponse {
		t.Helper()
		req := kmsg.NewPtrDescribeTopicPartitionsRequest()
		req.ResponsePartitionLimit, req.Cursor = limit, cursor
		for _, name := range topics {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
		}
		return roundTrip(t, c, req, 0, kmsg.NewPtrDescribeTopicPartitionsResponse())
	}
	walk := func(limit int32, topics ...string) string {
		var seen []string
		var cursor *kmsg.DescribeTopicPartitionsRequestCursor
		for range 100 {
			resp := describe(limit, cursor, topics...)
			n := 0
			for _, topic := range resp.Topics {
				if topic.ErrorCode != 0 {
					seen = append(seen, fmt.Sprintf("%s!%d", *topic.Topic, topic.ErrorCode))
				}
				for _, p := range topic.Partitions {
					n++
					seen = append(seen, fmt.Sprintf("%s%d", *topic.Topic, p.Partition))
					if p.LeaderID != 1 || !slices.Equal(p.ISR, []int32{1}) || p.EligibleLeaderReplicas == nil ||
						p.LeaderEpoch != 1 {
						t.Errorf("%+v", p)
					}
				}
			}
			if limit > 0 && n > int(limit) {
				t.Errorf("%d partitions on a page of %d", n, limit)
			}
			if resp.NextCursor == nil {
				return strings.Join(seen, " ")
			}
			cursor = &kmsg.DescribeTopicPartitionsRequestCursor{
				Topic: resp.NextCursor.Topic, Partition: resp.NextCursor.Partition,
			}
		}
		t.Fatal("the pages have no end")
		return ""
	}
	for limit := int32(-1); limit < 9; limit++ {
		if got := walk(limit); got != "a0 b0 b1 b2 b3 retry.a0 retry.a1" {
			t.Errorf("all, %d at a time: %s", limit, got)
		}
		if got := walk(limit, "b", "nowhere", "a", "b", "no spaces"); got != "a0 b0 b1 b2 b3 no spaces!17 nowhere!3" {
			t.Errorf("some, %d at a time: %s", limit, got)
		}
	}
	cursor := func(topic string, partition int32) *kmsg.DescribeTopicPartitionsRequestCursor {
		return &kmsg.DescribeTopicPartitionsRequestCursor{Topic: topic, Partition: partition}
	}
	for name, tc := range map[string]struct {
		cursor *kmsg.DescribeTopicPartitionsRequestCursor
		topics []string
		want   string
	}{
		"a topic that is gone":        {cursor("aa", 7), nil, "b0 retry.a0 retry.a1"},
		"a partition that is gone":    {cursor("b", 9), nil, "retry.a0 retry.a1"},
		"a topic that was not named":  {cursor("b", 0), []string{"a"}, "a!42"},
		"a negative partition":        {cursor("a", -1), []string{"a"}, "a!42"},
		"a negative partition of all": {cursor("a", -1), nil, "a!42 b!42 retry.a!42"},
	} {
		resp := describe(2000, tc.cursor, tc.topics...)
		var seen []string
		for _, topic := range resp.Topics {
			if topic.ErrorCode != 0 {
				seen = append(seen, fmt.Sprintf("%s!%d", *topic.Topic, topic.ErrorCode))
			}
			for _, p := range topic.Partitions {
				if *topic.Topic != "b" || p.Partition == 0 {
					seen = append(seen, fmt.Sprintf("%s%d", *topic.Topic, p.Partition))
				}
			}
		}
		if got := strings.Join(seen, " "); got != tc.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestDescribeProducers(t *testing.T) {
	d := openNode(t, setup{})
	orders := d.node.create("orders", 2)
	c := d.dial(t)
	for _, p := range []message.Producer{{ID: 7, Epoch: 2, Sequence: 0}, {ID: 7, Epoch: 2, Sequence: 2},
		{ID: 3, Epoch: 0, Sequence: 5}} {
		mustProduce(t, c, orders, 1, aBatchNow(message.BuildOptions{Producer: &p}, "a", "b"))
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = []kmsg.DescribeProducersRequestTopic{
		{Topic: "orders", Partitions: []int32{0, 1, 2, 1}}, {Topic: "nowhere", Partitions: []int32{0}},
	}
	got := roundTrip(t, c, req, 0, kmsg.NewPtrDescribeProducersResponse()).Topics
	for i, want := range []int16{0, 0, unknownTopicOrPartition, invalidRequest} {
		if got[0].Partitions[i].ErrorCode != want {
			t.Errorf("#%d: %+v", i, got[0].Partitions[i])
		}
	}
	if p := got[1].Partitions[0]; p.ErrorCode != unknownTopicOrPartition || p.ErrorMessage == nil {
		t.Errorf("nowhere: %+v", p)
	}
	if len(got[0].Partitions[0].ActiveProducers) != 0 {
		t.Errorf("producers of another partition: %+v", got[0].Partitions[0])
	}
	var seen []string
	for _, p := range got[0].Partitions[1].ActiveProducers {
		seen = append(seen, fmt.Sprintf("%d/%d:%d", p.ProducerID, p.ProducerEpoch, p.LastSequence))
		if p.CoordinatorEpoch != -1 || p.CurrentTxnStartOffset != -1 || p.LastTimestamp <= 0 {
			t.Errorf("%+v", p)
		}
	}
	if fmt.Sprint(seen) != "[3/0:6 7/2:3]" {
		t.Errorf("producers %v", seen)
	}
}

func TestElectLeaders(t *testing.T) {
	d := openServer(t, setup{})
	d.node.create("orders", 2)
	c := d.dial(t)
	elect := func(version int16, kind int8, topics []kmsg.ElectLeadersRequestTopic) *kmsg.ElectLeadersResponse {
		t.Helper()
		req := kmsg.NewPtrElectLeadersRequest()
		req.ElectionType, req.Topics = kind, topics
		return roundTrip(t, c, req, version, kmsg.NewPtrElectLeadersResponse())
	}
	some := []kmsg.ElectLeadersRequestTopic{
		{Topic: "orders", Partitions: []int32{0, 2}}, {Topic: "nowhere", Partitions: []int32{0}},
	}
	for version := int16(0); version <= 2; version++ {
		for kind := int8(0); kind < 2; kind++ {
			got := elect(version, kind, some)
			codes := []int16{
				got.Topics[0].Partitions[0].ErrorCode, got.Topics[0].Partitions[1].ErrorCode,
				got.Topics[1].Partitions[0].ErrorCode,
			}
			if got.ErrorCode != 0 ||
				!slices.Equal(codes, []int16{electionNotNeeded, unknownTopicOrPartition, unknownTopicOrPartition}) {
				t.Errorf("v%d kind %d: %+v", version, kind, got)
			}
		}
		if got := elect(version, 0, nil); len(got.Topics) != 0 || got.ErrorCode != 0 {
			t.Errorf("v%d of all: %+v", version, got)
		}
	}
	if got := elect(1, 2, some); got.ErrorCode != invalidRequest {
		t.Errorf("another kind: %+v", got)
	}
	node, _ := d.node.Image().Node(1)
	d.node.decide(&controller.FenceNode{Node: 1, Incarnation: node.Incarnation, Fenced: true})
	for kind, want := range map[int8]int16{0: preferredLeaderNotAvailable, 1: eligibleLeadersNotAvailable} {
		if got := elect(1, kind, nil); len(got.Topics) != 1 || len(got.Topics[0].Partitions) != 2 ||
			got.Topics[0].Partitions[0].ErrorCode != want {
			t.Errorf("no leader, kind %d: %+v", kind, got)
		}
	}
}

func TestPartitionReassignments(t *testing.T) {
	d := openServer(t, setup{})
	d.node.create("orders", 1)
	d.node.decide(&controller.RegisterNode{ClusterID: "a-test-cluster", Node: 2, Incarnation: d.node.id(),
		Directory: d.node.id(),
		Listeners: []image.Listener{{Name: testListener, Protocol: "PLAINTEXT", Host: "elsewhere", Port: 9}}})
	c := d.dial(t)
	for name, tc := range map[string]struct {
		version   int16
		keeps     bool
		topic     string
		partition int32
		replicas  []int32
		code      int16
	}{
		"current assignment":  {0, false, "orders", 0, []int32{1}, 0},
		"none":                {0, false, "orders", 0, []int32{}, invalidReplicaAssignment},
		"twice":               {0, false, "orders", 0, []int32{1, 1}, invalidReplicaAssignment},
		"no such node":        {0, false, "orders", 0, []int32{9}, invalidReplicaAssignment},
		"elsewhere":           {1, false, "orders", 0, []int32{2}, 0},
		"more":                {1, false, "orders", 0, []int32{1, 2}, invalidReplicationFactor},
		"more, not to change": {1, true, "orders", 0, []int32{1, 2}, invalidReplicationFactor},
		"no such partition":   {1, false, "orders", 1, []int32{1}, unknownTopicOrPartition},
		"no such topic":       {1, false, "nowhere", 0, []int32{1}, unknownTopicOrPartition},
	} {
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.AllowReplicationFactorChange = !tc.keeps
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: tc.topic,
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{
				{Partition: tc.partition, Replicas: tc.replicas},
			}}}
		resp := roundTrip(t, c, req, tc.version, kmsg.NewPtrAlterPartitionAssignmentsResponse())
		if got := resp.Topics[0].Partitions[0]; resp.ErrorCode != 0 || got.ErrorCode != tc.code ||
			(got.ErrorMessage == nil) != (tc.code == 0) {
			t.Errorf("%s: %+v", name, resp)
		}
	}
}

// TestReassignmentsAreListedAndCanceled: a reassignment is listed with its adding and removing replicas until it
// completes or is canceled.
func TestReassignmentsAreListedAndCanceled(t *testing.T) {
	d := openServer(t, setup{})
	d.node.create("orders", 1)
	d.node.decide(&controller.RegisterNode{ClusterID: "a-test-cluster", Node: 2, Incarnation: d.node.id(),
		Directory: d.node.id(),
		Listeners: []image.Listener{{Name: testListener, Protocol: "PLAINTEXT", Host: "elsewhere", Port: 9}}})
	c := d.dial(t)
	placement := func(replicas []int32, code int16) {
		t.Helper()
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "orders",
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}
		if got := roundTrip(t, c, req, 0, kmsg.NewPtrAlterPartitionAssignmentsResponse()).
			Topics[0].Partitions[0]; got.ErrorCode != code {
			t.Fatalf("replicas %v: %+v", replicas, got)
		}
	}
	moving := func(want ...[]int32) {
		t.Helper()
		got := roundTrip(t, c, kmsg.NewPtrListPartitionReassignmentsRequest(), 0,
			kmsg.NewPtrListPartitionReassignmentsResponse()).Topics
		if len(want) == 0 {
			if len(got) != 0 {
				t.Errorf("%+v are listed as moving", got)
			}
			return
		}
		if len(got) != 1 || len(got[0].Partitions) != 1 {
			t.Fatalf("%+v are listed as moving", got)
		}
		p := got[0].Partitions[0]
		if !slices.Equal(p.Replicas, want[0]) || !slices.Equal(p.AddingReplicas, want[1]) ||
			!slices.Equal(p.RemovingReplicas, want[2]) {
			t.Errorf("%+v is listed as moving, want %v", p, want)
		}
	}
	moving()
	placement(nil, noReassignmentInProgress)
	placement([]int32{2}, 0)
	moving([]int32{2, 1}, []int32{2}, []int32{1})
	placement(nil, 0)
	moving()
	placement([]int32{2}, 0)
	shard, _ := d.node.image.Load().Shard(0)
	d.node.decide(&controller.SettleReplicas{Shard: 0, Version: shard.Version})
	moving()

	var back controller.Command = &controller.PlaceReplicas{Shard: 0, Nodes: []image.NodeID{1}}
	d.node.missed.Store(&back)
	moving([]int32{1, 2}, []int32{1}, []int32{2})
}

func TestDescribeQuorum(t *testing.T) {
	d := openServer(t, setup{})
	c := d.dial(t)
	quorum := func(version int16, topic string, partition int32) *kmsg.DescribeQuorumResponse {
		t.Helper()
		req := kmsg.NewPtrDescribeQuorumRequest()
		req.Topics = []kmsg.DescribeQuorumRequestTopic{
			{Topic: topic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: partition}}},
		}
		return roundTrip(t, c, req, version, kmsg.NewPtrDescribeQuorumResponse())
	}
	node, _ := d.node.Image().Node(1)
	for version := int16(0); version <= 2; version++ {
		got := quorum(version, metadataTopic, 0)
		p := got.Topics[0].Partitions[0]
		if p.ErrorCode != 0 || p.LeaderID != 1 || p.LeaderEpoch != 4 || p.HighWatermark != 10 ||
			len(p.CurrentVoters) != 1 || len(p.Observers) != 0 {
			t.Fatalf("v%d: %+v", version, got)
		}
		voter := p.CurrentVoters[0]
		if voter.ReplicaID != 1 || voter.LogEndOffset != 11 ||
			version >= 1 && (voter.LastFetchTimestamp != 5 || voter.LastCaughtUpTimestamp != 6) {
			t.Errorf("v%d: %+v", version, voter)
		}
		if version >= 2 && (voter.ReplicaDirectoryID != node.Directory || len(got.Nodes) != 1 ||
			int(got.Nodes[0].Listeners[0].Port) != d.Port()) {
			t.Errorf("v%d: %+v, nodes %+v", version, voter, got.Nodes)
		}
	}
	for _, got := range []*kmsg.DescribeQuorumResponse{quorum(2, "orders", 0), quorum(2, metadataTopic, 1)} {
		if p := got.Topics[0].Partitions[0]; p.ErrorCode != unknownTopicOrPartition || p.ErrorMessage == nil {
			t.Errorf("%+v", p)
		}
	}
}

func TestFeatures(t *testing.T) {
	d := openServer(t, setup{})
	c := d.dial(t)
	update := func(version int16, kind int8, down bool, level int16, names ...string) *kmsg.UpdateFeaturesResponse {
		t.Helper()
		req := kmsg.NewPtrUpdateFeaturesRequest()
		for _, name := range names {
			req.FeatureUpdates = append(req.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{
				Feature: name, MaxVersionLevel: level, UpgradeType: kind, AllowDowngrade: down})
		}
		return roundTrip(t, c, req, version, kmsg.NewPtrUpdateFeaturesResponse())
	}
	for name, tc := range map[string]struct {
		kind  int8
		level int16
		names []string
		code  int16
	}{
		"to where it is":           {1, 7, []string{"metadata.version"}, 0},
		"up":                       {1, 25, []string{"metadata.version"}, invalidUpdateVersion},
		"down":                     {2, 6, []string{"metadata.version"}, invalidUpdateVersion},
		"down in any case":         {3, 0, []string{"metadata.version"}, invalidUpdateVersion},
		"no kind":                  {4, 7, []string{"metadata.version"}, invalidUpdateVersion},
		"transactions as they are": {1, 2, []string{"transaction.version"}, 0},
		"one that is not there":    {1, 1, []string{"streams.version"}, invalidUpdateVersion},
		"disable when disabled":    {2, 0, []string{"streams.version"}, 0},
		"feature level as it is":   {1, controller.FeatureLevel, []string{"duolog.version"}, 0},
		"feature level down":       {3, controller.FeatureLevel - 1, []string{"duolog.version"}, invalidUpdateVersion},
		"feature level unknown":    {1, controller.FeatureLevel + 1, []string{"duolog.version"}, invalidUpdateVersion},
		"twice":                    {1, 7, []string{"metadata.version", "metadata.version"}, invalidRequest},
	} {
		for version := int16(0); version <= 2; version++ {
			if version == 0 && tc.kind == 4 {
				continue
			}
			got := update(version, tc.kind, tc.kind > 1, tc.level, tc.names...)
			results := len(tc.names) // before v2, each accepted update has a result; a rejection has none
			if version == 2 || tc.code != 0 {
				results = 0
			}
			if got.ErrorCode != tc.code || len(got.Results) != results {
				t.Errorf("%s, v%d: %+v", name, version, got)
			}
		}
	}
}

func TestApiVersionsForAnotherCluster(t *testing.T) {
	d := openServer(t, setup{})
	c := d.dial(t)
	for name, tc := range map[string]struct {
		cluster *string
		node    int32
		code    int16
	}{
		"nobody":          {nil, -1, 0},
		"us":              {ptr("a-test-cluster"), 1, 0},
		"another node":    {ptr("a-test-cluster"), 2, rebootstrapRequired},
		"another cluster": {ptr("b-test-cluster"), 1, rebootstrapRequired},
		"only a node":     {nil, 1, invalidRequest},
		"only a cluster":  {ptr("a-test-cluster"), -1, invalidRequest},
	} {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion, req.ClusterID, req.NodeID = "kgo", "1", tc.cluster, tc.node
		if got := roundTrip(t, c, req, 5, kmsg.NewPtrApiVersionsResponse()); got.ErrorCode != tc.code ||
			(len(got.ApiKeys) > 0) != (tc.code == 0) {
			t.Errorf("%s: error %d, %d keys", name, got.ErrorCode, len(got.ApiKeys))
		}
	}
}

func TestListConfigResources(t *testing.T) {
	d := openServer(t, setup{})
	d.node.create("orders", 1)
	value := "false"
	d.node.decide(&controller.AlterGroupConfigs{
		Groups: []controller.ConfigChange{
			{Name: "billing", Ops: []controller.ConfigOp{{Name: "consume.enable", Value: &value}}},
		},
	})
	c := d.dial(t)
	for _, tc := range []struct {
		version int16
		types   []int8
		want    string
		code    int16
	}{
		{0, nil, "", 0}, {1, nil, "2:orders 4:1 32:billing", 0}, {1, []int8{2}, "2:orders", 0},
		{1, []int8{16, 8}, "", 0},
		{1, []int8{32, 4}, "4:1 32:billing", 0}, {1, []int8{3}, "", unsupportedVersion},
	} {
		req := kmsg.NewPtrListConfigResourcesRequest()
		req.ResourceTypes = tc.types
		resp := roundTrip(t, c, req, tc.version, kmsg.NewPtrListConfigResourcesResponse())
		var got []string
		for _, r := range resp.ConfigResources {
			got = append(got, fmt.Sprintf("%d:%s", r.Type, r.Name))
		}
		if strings.Join(got, " ") != tc.want || resp.ErrorCode != tc.code {
			t.Errorf("v%d %v: %v, error %d", tc.version, tc.types, got, resp.ErrorCode)
		}
	}
}

// TestTooManyPartitions: a request that exceeds the partition limit closes its connection.
func TestTooManyPartitions(t *testing.T) {
	d := openServer(t, setup{})
	d.node.create("orders", 1)
	c := d.dial(t)
	req := kmsg.NewPtrElectLeadersRequest()
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: make([]int32, maxRequestPartitions+1)}}
	if responds(t, c, req) {
		t.Error("the oversized request received a response")
	}
	bubble.Eventually(t, func() bool { return strings.Contains(d.log.String(), "the limit is 100000") })
}

// TestFranzAdminDescribesCluster: franz-go's admin client queries leaders, replicas, features and producers.
func TestFranzAdminDescribesCluster(t *testing.T) {
	d := openNode(t, setup{})
	adm, client, ctx := kadmClient(t, d)
	if _, err := adm.CreateTopic(ctx, 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: 0, Value: []byte("v")}).
		FirstErr(); err != nil {
		t.Fatal(err)
	}
	set := kadm.TopicsSet{}
	set.Add("orders", 0, 1)
	producers, err := adm.DescribeProducers(ctx, set)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	producers.EachProducer(func(p kadm.DescribedProducer) { n++ })
	if n != 1 {
		t.Errorf("%d producers: %+v", n, producers)
	}
	elected, err := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, set)
	if err != nil || !errors.Is(elected["orders"][0].Err, kerr.ElectionNotNeeded) {
		t.Errorf("%+v, %v", elected, err)
	}
	var assign kadm.AlterPartitionAssignmentsReq
	assign.Assign("orders", 0, []int32{1})
	if moved, err := adm.AlterPartitionAssignments(ctx, assign); err != nil || moved.Error() != nil {
		t.Errorf("%+v, %v", moved, err)
	}
	if moving, err := adm.ListPartitionReassignments(ctx, set); err != nil || len(moving) != 0 {
		t.Errorf("%+v, %v", moving, err)
	}
	versions, err := adm.ApiVersions(ctx)
	if err != nil {
		t.Fatal(err)
	}
	versions.Each(func(v kadm.BrokerApiVersions) {
		if guess := v.VersionGuess(); v.Err != nil || guess == "" {
			t.Errorf("%v, %v", guess, v.Err)
		} else {
			t.Log("this looks like Kafka", guess)
		}
	})
	if updated, err := adm.UpdateFeatures(ctx, true, kadm.FeatureUpdate{Feature: "metadata.version", MaxVersionLevel: 9,
		UpgradeType: 1}); err == nil && updated.Error() == nil {
		t.Errorf("to another level: %+v", updated)
	}
}
