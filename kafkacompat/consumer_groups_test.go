package kafkacompat

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
)

func consumerHeartbeat(
	member string, epoch int32, change func(*kmsg.ConsumerGroupHeartbeatRequest),
) *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = "billing", member, epoch
	if epoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.Topics = 30000, []string{"orders"},
			[]kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	if change != nil {
		change(req)
	}
	return req
}

func beat(t *testing.T, c net.Conn, req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	t.Helper()
	return roundTrip(t, c, req, 1, kmsg.NewPtrConsumerGroupHeartbeatResponse())
}

// assigned formats a response's partitions as "0 1", or "-" if the assignment is unchanged.
func assigned(r *kmsg.ConsumerGroupHeartbeatResponse) string {
	if r.Assignment == nil {
		return "-"
	}
	var all []string
	for _, t := range r.Assignment.Topics {
		for _, n := range t.Partitions {
			all = append(all, fmt.Sprint(n))
		}
	}
	return strings.Join(all, " ")
}

// TestConsumerGroupHeartbeat covers a group's life cycle. The expected responses are those of Apache Kafka 4.3.1.
func TestConsumerGroupHeartbeat(t *testing.T) {
	t.Parallel()
	n := openGroupNode(t, setup{Groups: quickGroups()})
	orders := n.node.create("orders", 4)
	n.loaded()
	c := n.dial()
	owns := func(numbers ...int32) func(*kmsg.ConsumerGroupHeartbeatRequest) {
		return func(r *kmsg.ConsumerGroupHeartbeatRequest) {
			r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: orders.ID, Partitions: numbers}}
		}
	}
	static := func(instance string) func(*kmsg.ConsumerGroupHeartbeatRequest) {
		return func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.InstanceID = &instance }
	}
	for i, step := range []struct {
		member string
		epoch  int32
		change func(*kmsg.ConsumerGroupHeartbeatRequest)
		code   Code
		want   string // the member's epoch and partitions
	}{
		{"a", 3, nil, groupIDNotFound, ""},
		{"a", 0, nil, none, "1: 0 1 2 3"},
		{"a", 1, nil, none, "1: -"},
		{"a", 9, nil, fencedMemberEpoch, ""},
		{"b", 1, nil, unknownMemberID, ""},
		{"b", 0, nil, none, "2: "},         // waits for partitions
		{"a", 1, nil, none, "1: 0 1"},      // must revoke two partitions
		{"a", 1, nil, none, "1: -"},        // has not revoked them yet
		{"b", 2, nil, none, "2: -"},        // still waits
		{"a", 1, owns(0, 1), none, "2: -"}, // confirms the revocation
		{"a", 1, owns(0, 1), none, "2: -"}, // retry after a lost response
		{"a", 1, owns(2), fencedMemberEpoch, ""},
		{"b", 2, nil, none, "2: 2 3"},
		{"b", -1, nil, none, "-1: -"},
		{"a", 2, nil, none, "3: 0 1 2 3"},
		{"s1", 0, static("i"), none, "4: "},
		{"s2", 0, static("i"), unreleasedInstanceID, ""},
		{"s2", 4, static("i"), fencedInstanceID, ""},
		{"s1", -2, static("i"), none, "-2: -"},
		{"s2", 0, static("i"), none, "4: "},
		{"a", 3, owns(0, 1), none, "4: 0 1"}, // had already revoked two
		{"s2", 4, static("i"), none, "4: 2 3"},
		{"x", 0, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
			r.ServerAssignor = kmsg.StringPtr("odd")
		}, unsupportedAssignor, ""},
		{"x", 0, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
			r.SubscribedTopicRegex = kmsg.StringPtr("a[")
		}, invalidRegularExpression, ""},
		{"x", 0, func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.RebalanceTimeoutMillis = -1 }, invalidRequest, ""},
		{"x", 0, func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.Topics = nil }, invalidRequest, ""},
		{"x", 0, func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicNames = nil }, invalidRequest, ""},
		{"", 0, nil, invalidRequest, ""},
		{"x", -3, nil, invalidRequest, ""},
		{"x", -2, nil, invalidRequest, ""},
	} {
		r := beat(t, c, consumerHeartbeat(step.member, step.epoch, step.change))
		got := ""
		if r.ErrorCode == none {
			got = fmt.Sprintf("%d: %s", r.MemberEpoch, assigned(r))
		}
		if r.ErrorCode != step.code || got != step.want || (r.ErrorCode != none) != (r.ErrorMessage != nil) {
			t.Fatalf("step %d, %s at %d: error %d %q, %q; want %d, %q", i, step.member, step.epoch, r.ErrorCode,
				deref(r.ErrorMessage), got, step.code, step.want)
		}
	}
	n.restart() // acknowledged state is durable
	n.loaded()
	c = n.dial()
	if r := beat(t, c, consumerHeartbeat("a", 4, owns(0, 1))); r.ErrorCode != none || assigned(r) != "-" {
		t.Errorf("after a restart: %+v", r)
	}
}

// librdkafka joins with only a subscription after it has unsubscribed during a revocation.
func TestJoinWithOnlySubscriptionIsAccepted(t *testing.T) {
	t.Parallel()
	n := openGroupNode(t, setup{Groups: quickGroups()})
	n.node.create("orders", 4)
	r := beat(t, n.dial(), consumerHeartbeat("a", 0, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.RebalanceTimeoutMillis, r.Topics = -1, nil
	}))
	if r.ErrorCode != none || assigned(r) != "0 1 2 3" {
		t.Errorf("%+v, want all partitions", r)
	}
}

// TestConsumerGroupsAreDescribed: only ConsumerGroupDescribe describes them, and ListGroups filters them by type and
// state.
func TestConsumerGroupsAreDescribed(t *testing.T) {
	t.Parallel()
	n := openGroupNode(t, setup{Groups: quickGroups()})
	n.node.create("orders", 2)
	c := n.dial()
	if r := beat(t, c, consumerHeartbeat("a", 0, nil)); r.ErrorCode != none {
		t.Fatalf("%+v", r)
	}
	described := roundTrip(t, c, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"billing", "nobody"}}, 1,
		kmsg.NewPtrConsumerGroupDescribeResponse()).Groups
	g := described[0]
	if g.ErrorCode != none || g.State != "Stable" || g.Epoch != 1 || g.AssignmentEpoch != 1 ||
		g.AssignorName != "uniform" || len(g.Members) != 1 {
		t.Fatalf("%+v", g)
	}
	if m := g.Members[0]; m.MemberID != "a" || m.MemberEpoch != 1 || m.MemberType != consumerMember ||
		!slices.Equal(m.SubscribedTopics, []string{"orders"}) ||
		len(m.Assignment.TopicPartitions) != 1 || m.Assignment.TopicPartitions[0].Topic != "orders" ||
		len(m.TargetAssignment.TopicPartitions[0].Partitions) != 2 {
		t.Errorf("%+v", m)
	}
	if described[1].ErrorCode != groupIDNotFound {
		t.Errorf("%+v", described[1])
	}
	old := roundTrip(t, c, &kmsg.DescribeGroupsRequest{Groups: []string{"billing"}}, 6,
		kmsg.NewPtrDescribeGroupsResponse()).Groups[0]
	if old.ErrorCode != groupIDNotFound || deref(old.ErrorMessage) != "Group billing is not a classic group." {
		t.Errorf("%+v", old)
	}
	for filter, want := range map[[2]string]int{{"", ""}: 1, {"Consumer", ""}: 1, {"classic", ""}: 0,
		{"consumer", "stable"}: 1, {"consumer", "Reconciling"}: 0} {
		req := kmsg.NewPtrListGroupsRequest()
		if filter[0] != "" {
			req.TypesFilter = []string{filter[0]}
		}
		if filter[1] != "" {
			req.StatesFilter = []string{filter[1]}
		}
		if listed := roundTrip(t, c, req, 5, kmsg.NewPtrListGroupsResponse()).Groups; len(listed) != want ||
			want > 0 && listed[0].GroupType != "consumer" {
			t.Errorf("%v: %+v", filter, listed)
		}
	}
}

// TestOffsetsOfConsumerGroups: members commit and fetch with their current epoch, or with an older one if they have
// owned the partition since then.
func TestOffsetsOfConsumerGroups(t *testing.T) {
	t.Parallel()
	n := openGroupNode(t, setup{Groups: quickGroups()})
	orders := n.node.create("orders", 2)
	n.loaded()
	c := n.dial()
	beat(t, c, consumerHeartbeat("a", 0, nil))
	beat(t, c, consumerHeartbeat("b", 0, nil))
	beat(t, c, consumerHeartbeat("a", 1, nil)) // must revoke partition 1
	beat(t, c, consumerHeartbeat("a", 1, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: orders.ID, Partitions: []int32{0}}}
	}))
	for _, tc := range []struct {
		member string
		epoch  int32
		number int32
		commit Code
		fetch  Code
	}{
		{"a", 2, 0, none, none},
		{"a", 1, 0, none, staleMemberEpoch},
		{"a", 1, 1, staleMemberEpoch, staleMemberEpoch}, // b owns the partition
		{"a", 3, 0, staleMemberEpoch, staleMemberEpoch},
		{"x", 2, 0, unknownMemberID, unknownMemberID},
		{"", -1, 0, unknownMemberID, none},
	} {
		commit := kmsg.NewPtrOffsetCommitRequest()
		commit.Group, commit.MemberID, commit.Generation = "billing", tc.member, tc.epoch
		commit.Topics = []kmsg.OffsetCommitRequestTopic{
			{Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: tc.number, Offset: 5}}},
		}
		if got := roundTrip(t, c, commit, 9, kmsg.NewPtrOffsetCommitResponse()).
			Topics[0].Partitions[0].ErrorCode; got != tc.commit {
			t.Errorf("%+v: commit %d", tc, got)
		}
		fetch := kmsg.NewPtrOffsetFetchRequest()
		fetch.Groups = []kmsg.OffsetFetchRequestGroup{
			{Group: "billing", MemberID: orNull(tc.member), MemberEpoch: tc.epoch},
		}
		if got := roundTrip(t, c, fetch, 9, kmsg.NewPtrOffsetFetchResponse()).Groups[0].ErrorCode; got != tc.fetch {
			t.Errorf("%+v: fetch %d", tc, got)
		}
	}
}

// TestConsumerProtocolRejectedWithOlderNodes: older nodes cannot read the stored state of such groups, so the requests
// are rejected.
func TestConsumerProtocolRejectedWithOlderNodes(t *testing.T) {
	t.Parallel()
	n := openGroupNode(t, setup{Groups: quickGroups()})
	cluster, _ := n.node.Image().Cluster()
	old := *cluster
	old.FeatureLevel = 3
	img, err := n.node.Image().Apply(&old)
	if err != nil {
		t.Fatal(err)
	}
	n.node.image.Store(img)
	r := beat(t, n.dial(), consumerHeartbeat("a", 0, nil))
	const why = "the consumer group protocol (KIP-848) requires a higher feature level: upgrade all nodes and " +
		"run duolog upgrade finalize, or set " +
		"group.protocol=classic in the client"
	if r.ErrorCode != unsupportedVersion || deref(r.ErrorMessage) != why {
		t.Errorf("%+v: %s", r, deref(r.ErrorMessage))
	}
}

// TestGroupTimeoutOverrides: a group's overrides apply to its members, within the node's bounds.
func TestGroupTimeoutOverrides(t *testing.T) {
	t.Parallel()
	n := openGroupNode(t, setup{Groups: quickGroups()})
	n.node.create("orders", 1)
	c := n.dial()
	alter := func(name, value string) Code {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "billing",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: &value},
			},
		}}
		return roundTrip(t, c, req, 1, kmsg.NewPtrIncrementalAlterConfigsResponse()).Resources[0].ErrorCode
	}
	if r := beat(t, c, consumerHeartbeat("a", 0, nil)); r.HeartbeatIntervalMillis != 5000 {
		t.Errorf("%+v", r)
	}
	for _, tc := range []struct {
		name, value string
		code        Code
	}{
		{"consumer.heartbeat.interval.ms", "7000", none},
		{"consumer.heartbeat.interval.ms", "4999", invalidConfig},
		{"consumer.heartbeat.interval.ms", "often", invalidConfig},
		{"consumer.session.timeout.ms", "60001", invalidConfig},
		{"consumer.session.timeout.ms", "60000", none},
	} {
		if code := alter(tc.name, tc.value); code != tc.code {
			t.Errorf("%s=%s: error %d", tc.name, tc.value, code)
		}
	}
	if r := beat(t, c, consumerHeartbeat("a", 1, nil)); r.HeartbeatIntervalMillis != 7000 {
		t.Errorf("%+v", r)
	}
}

// TestRocketMQMembersInConsumerGroups: RocketMQ consumers assign queues on the client side. They are listed with the
// group's members, get no partitions from the coordinator, and prevent the group's deletion.
func TestRocketMQMembersInConsumerGroups(t *testing.T) {
	t.Parallel()
	clients := group.NewClients(1)
	clients.Set(consumer(1, "10.0.0.7", "billing"))
	n := openGroupNode(t,
		setup{Groups: quickGroups(), Nodes: func(image.ShardID) group.Nodes { return oneNode{clients} }})
	n.node.create("orders", 2)
	n.loaded()
	c := n.dial()
	if r := beat(t, c, consumerHeartbeat("a", 0, nil)); r.ErrorCode != none || assigned(r) != "0 1" {
		t.Fatalf("%+v", r)
	}
	var g kmsg.ConsumerGroupDescribeResponseGroup
	bubble.Eventually(t, func() bool { // the coordinator learns of RocketMQ clients asynchronously
		g = roundTrip(t, c, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"billing"}}, 1,
			kmsg.NewPtrConsumerGroupDescribeResponse()).Groups[0]
		return len(g.Members) == 2
	})
	if a, other := g.Members[0], g.Members[1]; a.MemberType != consumerMember || other.MemberType != otherMember ||
		len(a.Assignment.TopicPartitions) != 1 || len(other.Assignment.TopicPartitions) != 0 {
		t.Errorf("%+v", g.Members)
	}
	if r := beat(t, c, consumerHeartbeat("a", -1, nil)); r.ErrorCode != none {
		t.Errorf("%+v", r)
	}
	deleted := roundTrip(t, c, &kmsg.DeleteGroupsRequest{Groups: []string{"billing"}}, 2,
		kmsg.NewPtrDeleteGroupsResponse()).Groups[0]
	if deleted.ErrorCode != nonEmptyGroup {
		t.Errorf("deleted with a member of RocketMQ: error %d", deleted.ErrorCode)
	}
}
