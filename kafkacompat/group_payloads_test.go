package kafkacompat

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/rocketcore/group"
)

// TestOffsetMetadataRoundTrips: any metadata text is returned unchanged (I-31).
func TestOffsetMetadataRoundTrips(t *testing.T) {
	n := openGroupNode(t, setup{Groups: quickGroups()})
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
	n := openGroupNode(t, setup{Groups: quickGroups()})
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
	n := openGroupNode(t, setup{Groups: quickGroups()})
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
