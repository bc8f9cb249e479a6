package kafkacompat

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
)

func shareHeartbeat(member string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatRequest {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID, req.MemberID, req.MemberEpoch, req.SubscribedTopicNames = "billing", member, epoch, topics
	return req
}

// TestShareGroupHeartbeat covers a share group's life cycle. The expected responses are those of Apache Kafka 4.3.1.
func TestShareGroupHeartbeat(t *testing.T) {
	t.Parallel()
	n := openGroupNode(t, setup{Groups: quickGroups()})
	n.node.create("orders", 4)
	c := n.dial()
	for i, step := range []struct {
		member string
		epoch  int32
		topics string
		code   Code
		want   string // the member's epoch and partitions
	}{
		{"a", 3, "", groupIDNotFound, ""},
		{"a", -1, "", groupIDNotFound, ""},
		{"a", 0, "", invalidRequest, ""},
		{"", 0, "orders", invalidRequest, ""},
		{"a", -2, "", invalidRequest, ""},
		{"a", 0, "orders", none, "1: 0 1 2 3"},
		{"a", 1, "", none, "1: -"},
		{"a", 9, "", fencedMemberEpoch, ""},
		{"b", 1, "", unknownMemberID, ""},
		{"b", 0, "orders", none, "2: 2 3"},
		{"a", 1, "", none, "2: 0 1"}, // immediate: share groups have no revocation
		{"a", 1, "", none, "2: -"},   // retry after a lost response
		{"c", 0, "orders", none, "3: 3"},
		{"b", -1, "", none, "-1: -"},
		{"c", 3, "orders", none, "4: 2 3"},
	} {
		req := shareHeartbeat(step.member, step.epoch)
		if step.topics != "" {
			req.SubscribedTopicNames = []string{step.topics}
		}
		r := roundTrip(t, c, req, 1, kmsg.NewPtrShareGroupHeartbeatResponse())
		got := ""
		if r.ErrorCode == none {
			got = fmt.Sprintf("%d: -", r.MemberEpoch)
			if r.Assignment != nil {
				var all []string
				for _, tp := range r.Assignment.TopicPartitions {
					for _, n := range tp.Partitions {
						all = append(all, fmt.Sprint(n))
					}
				}
				got = fmt.Sprintf("%d: %s", r.MemberEpoch, strings.Join(all, " "))
			}
		}
		if r.ErrorCode != step.code || got != step.want || (r.ErrorCode != none) != (r.ErrorMessage != nil) {
			t.Errorf("step %d, %s at %d: error %d %q, %q; want %d, %q", i, step.member, step.epoch, r.ErrorCode,
				deref(r.ErrorMessage), got, step.code, step.want)
		}
	}
	if r := beat(t, c, consumerHeartbeat("x", 0, nil)); r.ErrorCode != groupIDNotFound {
		t.Errorf("a consumer in a share group: %+v", r)
	}
	n.restart() // acknowledged state is durable
	n.loaded()
	if r := roundTrip(t, n.dial(), shareHeartbeat("a", 2), 1,
		kmsg.NewPtrShareGroupHeartbeatResponse()); r.ErrorCode != none || r.MemberEpoch != 4 {
		t.Errorf("after a restart: %+v", r)
	}
}

// shareClient sends requests for share group members that consume one topic.
type shareClient struct {
	t     *testing.T
	c     net.Conn
	topic *image.Topic
}

// acknowledgementBatches parses "0-2:1 4-5:2,3": offset ranges with their acknowledgement types.
func acknowledgementBatches(
	t testing.TB, text string,
) (all []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch) {
	for _, part := range strings.Fields(text) {
		b := kmsg.NewShareAcknowledgeRequestTopicPartitionAcknowledgementBatch()
		types := ""
		if _, err := fmt.Sscanf(strings.NewReplacer("-", " ", ":", " ").Replace(part), "%d %d %s", &b.FirstOffset,
			&b.LastOffset, &types); err != nil {
			t.Fatal(err)
		}
		for kind := range strings.SplitSeq(types, ",") {
			var n int8
			if _, err := fmt.Sscan(kind, &n); err != nil {
				t.Fatal(err)
			}
			b.AcknowledgeTypes = append(b.AcknowledgeTypes, n)
		}
		all = append(all, b)
	}
	return all
}

// fetch returns the acquired records as "0-2×1": offsets and delivery count. "!3" is an error code, and "ack!3" an
// acknowledgement error code.
func (s *shareClient) fetch(member string, epoch int32, acks string, change func(*kmsg.ShareFetchRequest)) string {
	s.t.Helper()
	req := kmsg.NewPtrShareFetchRequest()
	group := "billing"
	req.GroupID, req.MemberID, req.ShareSessionEpoch, req.MaxBytes, req.MaxRecords, req.MinBytes = &group, &member,
		epoch, 1<<20, 500, 1
	if acks != "" || epoch == 0 {
		p := kmsg.NewShareFetchRequestTopicPartition()
		for _, b := range acknowledgementBatches(s.t, acks) {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches,
				kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(b))
		}
		req.Topics = []kmsg.ShareFetchRequestTopic{
			{TopicID: s.topic.ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}},
		}
	}
	if change != nil {
		change(req)
	}
	resp := roundTrip(s.t, s.c, req, 2, kmsg.NewPtrShareFetchResponse())
	if resp.ErrorCode != none {
		return fmt.Sprintf("!%d", resp.ErrorCode)
	}
	var reported []string
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != none {
				reported = append(reported, fmt.Sprintf("!%d", p.ErrorCode))
			}
			if p.AcknowledgeErrorCode != none {
				reported = append(reported, fmt.Sprintf("ack!%d", p.AcknowledgeErrorCode))
			}
			for _, a := range p.AcquiredRecords {
				reported = append(reported, fmt.Sprintf("%d-%d×%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
			if len(p.AcquiredRecords) > 0 && len(offsets(s.t, p.Records)) == 0 {
				s.t.Errorf("records %v without a batch", p.AcquiredRecords)
			}
		}
	}
	return strings.Join(reported, " ")
}

func (s *shareClient) acknowledge(member string, epoch int32, acks string) string {
	s.t.Helper()
	req := kmsg.NewPtrShareAcknowledgeRequest()
	group := "billing"
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &group, &member, epoch
	p := kmsg.NewShareAcknowledgeRequestTopicPartition()
	p.AcknowledgementBatches = acknowledgementBatches(s.t, acks)
	req.Topics = []kmsg.ShareAcknowledgeRequestTopic{
		{TopicID: s.topic.ID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}},
	}
	resp := roundTrip(s.t, s.c, req, 2, kmsg.NewPtrShareAcknowledgeResponse())
	if resp.ErrorCode != none {
		return fmt.Sprintf("!%d", resp.ErrorCode)
	}
	if code := resp.Topics[0].Partitions[0].ErrorCode; code != none {
		return fmt.Sprintf("ack!%d", code)
	}
	return ""
}

// TestShareFetchAndAcknowledge covers sessions, acknowledgements and their errors. The expected responses are those of
// Apache Kafka 4.3.1.
func TestShareFetchAndAcknowledge(t *testing.T) {
	t.Parallel()
	d := openNode(t, setup{})
	s := &shareClient{t: t, c: d.dial(t), topic: d.node.create("orders", 1)}
	other := &shareClient{t: t, c: d.dial(t), topic: s.topic}
	fetch := func(s *shareClient, member string, epoch int32, acks string) func() string {
		return func() string { return s.fetch(member, epoch, acks, nil) }
	}
	ack := func(member string, epoch int32, acks string) func() string {
		return func() string { return s.acknowledge(member, epoch, acks) }
	}
	produce := func() string {
		mustProduce(t, s.c, s.topic, 0, aBatchNow(message.BuildOptions{}, "0", "1", "2", "3", "4", "5"))
		return ""
	}
	for i, step := range []struct {
		name string
		do   func() string
		want string
	}{
		{"no session", fetch(s, "a", 1, ""), "!122"},
		{"none to close", fetch(s, "a", -1, ""), "!122"},
		{"none to acknowledge in", ack("a", 1, "0-0:1"), "!122"},
		{"acknowledgements open none", ack("a", 0, "0-0:1"), "!123"},
		{"nor do they come with the first fetch", fetch(s, "a", 0, "0-0:1"), "!42"},
		{"a session", fetch(s, "a", 0, ""), ""},
		{"", produce, ""},
		{"not the next request", fetch(s, "a", 5, ""), "!123"},
		{"records", fetch(s, "a", 1, ""), "0-5×1"},
		{"nothing is left for others", fetch(other, "b", 0, ""), ""},
		{"accept, twice one after the other", ack("a", 2, "0-0:1 1-1:1"), ""},
		{"offsets before the first open record are no error", ack("a", 3, "0-1:1"), ""},
		{"one that was settled", ack("a", 4, "3-3:1"), ""},
		{"is not there any more", ack("a", 5, "3-3:1"), "ack!121"},
		{"all of a partition or nothing", ack("a", 6, "2-2:1 3-3:1"), "ack!121"},
		{"never acquired", ack("a", 7, "9-9:1"), "ack!42"},
		{"out of order", ack("a", 8, "4-4:1 2-2:1"), "ack!42"},
		{"first behind last", ack("a", 9, "5-4:1"), "ack!42"},
		{"too many acknowledgements", ack("a", 10, "2-4:1,1"), "ack!42"},
		{"no such acknowledgement", ack("a", 11, "2-2:5"), "ack!42"},
		{"renewal in a request that does not say so", ack("a", 12, "2-2:4"), "ack!42"},
		{"of another member", fetch(other, "b", 1, "2-2:1"), "ack!121"},
		{"release", fetch(s, "a", 13, "2-2:2"), "2-2×2"},
		{"reject, and a gap where there was a record", ack("a", 14, "4-5:3,0"), ""},
		{"closing a session releases its records", fetch(s, "a", -1, ""), ""},
		{"and their delivery counts", fetch(other, "b", 2, ""), "2-2×3"},
		{"no session any more", fetch(s, "a", 15, ""), "!122"},
	} {
		if got := step.do(); got != step.want {
			t.Errorf("step %d, %s: got %q, want %q", i, step.name, got, step.want)
		}
	}
	renew := func(r *kmsg.ShareFetchRequest) { r.IsRenewAck = true }
	if got := other.fetch("b", 3, "2-2:4", renew); got != "!42" {
		t.Errorf("a renewal that also fetches: %q", got)
	}
	if got := other.fetch("b", 3, "2-2:4", func(r *kmsg.ShareFetchRequest) {
		renew(r)
		r.MaxBytes, r.MinBytes, r.MaxRecords = 0, 0, 0
	}); got != "" {
		t.Errorf("a renewal: %q", got)
	}
}

// TestDisconnectReleasesRecords: a member's records are released as soon as its connection is lost, and the delivery
// attempt counts.
func TestDisconnectReleasesRecords(t *testing.T) {
	t.Parallel()
	d := openNode(t, setup{})
	lost := &shareClient{t: t, c: d.dial(t), topic: d.node.create("orders", 1)}
	stays := &shareClient{t: t, c: d.dial(t), topic: lost.topic}
	if got := lost.fetch("a", 0, "", nil); got != "" {
		t.Fatal(got)
	}
	mustProduce(t, stays.c, lost.topic, 0, aBatchNow(message.BuildOptions{}, "0", "1"))
	if got := lost.fetch("a", 1, "", nil); got != "0-1×1" {
		t.Fatal(got)
	}
	if err := lost.c.Close(); err != nil {
		t.Fatal(err)
	}
	if got := stays.fetch("b", 0, "", func(r *kmsg.ShareFetchRequest) { r.MaxWaitMillis = 60_000 }); got != "0-1×2" {
		t.Errorf("got %q", got)
	}
}
