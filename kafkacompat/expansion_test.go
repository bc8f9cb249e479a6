package kafkacompat

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestEntryLimit(t *testing.T) {
	const limit = 2048
	d := openServer(t, setup{Options: Options{RequestBytes: limit * kafka.EntryBytes}})
	d.node.create("orders", 3)
	repeated := func(n int) *kmsg.MetadataRequest {
		return &kmsg.MetadataRequest{
			Version: 9, Topics: slices.Repeat([]kmsg.MetadataRequestTopic{{Topic: new("orders")}}, n),
		}
	}
	c := d.dial(t)
	for range 3 { // each takes the whole budget, so the previous one must have released it
		got := roundTrip(t, c, repeated(limit), 9, kmsg.NewPtrMetadataResponse())
		if len(got.Topics) != 1 || len(got.Topics[0].Partitions) != 3 {
			t.Fatalf("%d topics, want one with three partitions", len(got.Topics))
		}
	}
	if responds(t, d.dial(t), repeated(limit+1)) {
		t.Error("a request above the entry limit got a response")
	}
}

// TestLargeLongPollYields sends two fetches that do not fit in the budget together. Whichever is admitted first must
// return long before its wait time is over.
func TestLargeLongPollYields(t *testing.T) {
	d := openServer(t, setup{Options: Options{RequestBytes: 1 << 20}})
	d.node.create("orders", 1)
	poll := kmsg.NewPtrFetchRequest()
	poll.MaxWaitMillis, poll.MinBytes, poll.MaxBytes, poll.SessionEpoch = 300_000, 1, 1<<20, -1
	poll.Topics = make([]kmsg.FetchRequestTopic, 2000)
	poll.Topics[0].Topic = "orders"
	poll.Topics[0].Partitions = []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}
	responded := make(chan error, 2)
	for range 2 {
		c := d.dial(t)
		send(t, c, poll, 11)
		go func() {
			_, err := c.Read(make([]byte, 1))
			responded <- err
		}()
	}
	if err := <-responded; err != nil {
		t.Errorf("no fetch returned early: %v", err)
	}
}

func TestRepeatedOffsetsAreRemoved(t *testing.T) {
	topic := func(partitions ...int32) []kmsg.OffsetFetchRequestGroupTopic {
		return []kmsg.OffsetFetchRequestGroupTopic{{Topic: "orders", Partitions: partitions}}
	}
	req := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: "a", Topics: topic(0, 1, 0)}, {Group: "a"}, {Group: "a", Topics: topic(1, 2)}, {Group: "a"},
		{Group: "b", Topics: topic(0)},
	}}
	distinctOffsets(req)
	var got [][]int32
	for _, g := range req.Groups {
		got = append(got, nil)
		if g.Topics != nil {
			got[len(got)-1] = g.Topics[0].Partitions
		}
	}
	if want := [][]int32{{0, 1}, nil, {2}, {0}}; !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("partitions %v, want %v", got, want)
	}
}

func TestRepeatedPartitionsAreServedOnce(t *testing.T) {
	d := openNode(t, setup{})
	c, topic := d.dial(t), d.node.create("orders", 2)

	fetch := fetchRequest(topic, 0, 0, 0)
	fetch.Topics = slices.Repeat(fetchTopics(topic, 0, 0, 1), fewPartitions)
	fetched := roundTrip(t, c, fetch, 12, kmsg.NewPtrFetchResponse()).Topics
	if len(fetched) != 1 || len(fetched[0].Partitions) != 2 {
		t.Errorf("Fetch: %d topics, want one with two partitions", len(fetched))
	}

	quorum := roundTrip(t, c, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: metadataTopic, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 3),
	}}}, 2, kmsg.NewPtrDescribeQuorumResponse())
	if n := len(quorum.Topics[0].Partitions); n != 1 {
		t.Errorf("DescribeQuorum: %d partitions, want 1", n)
	}

	if states := statesNamed([]string{"Stable", "stable", " STABLE"}); len(states) != 1 {
		t.Errorf("ListGroups: states %v, want one", states)
	}
}

func TestRepeatedAcknowledgementsAreRejected(t *testing.T) {
	d := openNode(t, setup{})
	configureGroup(d, "billing", "share.auto.offset.reset", "earliest")
	s := &shareClient{t: t, c: d.dial(t), topic: d.node.create("orders", 1)}
	mustProduce(t, s.c, s.topic, 0, aBatchNow(message.BuildOptions{}, "0"))
	got := []string{
		s.fetch("a", 0, "", nil),
		s.fetch("a", 1, "0-0:1", func(r *kmsg.ShareFetchRequest) { r.Topics = slices.Repeat(r.Topics, 2) }),
		s.acknowledge("a", 2, "0-0:1"),
	}
	if want := []string{"0-0×1", "ack!42", ""}; !slices.Equal(got, want) {
		t.Errorf("results %q, want %q", got, want)
	}
}

func TestDescribeCostCoversOverrides(t *testing.T) {
	d := openServer(t, setup{})
	long := strings.Repeat("t,", 2000) + "t"
	configureGroup(d, "g", controller.ForbiddenTopics, long, controller.PopTopics, long)
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{
		resource(ofGroup, "g", controller.ForbiddenTopics, controller.PopTopics),
	}}
	size := len(roundTrip(t, d.dial(t), req, 4, kmsg.NewPtrDescribeConfigsResponse()).AppendTo(nil))
	if cost := describeCost(d.node.Image(), req, nil); size < 2*len(long) || cost < int64(size) {
		t.Errorf("estimated cost %d for a response of %d bytes", cost, size)
	}
}

func TestLongGroupNameLimitsOffsets(t *testing.T) {
	n := openGroupNode(t, setup{Groups: quickGroups()})
	n.node.create("orders", 1)
	c, name := n.dial(), strings.Repeat("g", 1<<15-1)
	for _, tc := range []struct {
		offsets int
		want    Code
	}{{100, none}, {200, messageTooLarge}, {1, none}} {
		commit := roundTrip(t, c, &kmsg.OffsetCommitRequest{
			Group: name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
				Topic: "orders", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, tc.offsets),
			}},
		}, 8, kmsg.NewPtrOffsetCommitResponse()).Topics[0].Partitions[0].ErrorCode
		deletion := roundTrip(t, c, &kmsg.OffsetDeleteRequest{Group: name, Topics: []kmsg.OffsetDeleteRequestTopic{{
			Topic: "orders", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, tc.offsets),
		}}}, 0, kmsg.NewPtrOffsetDeleteResponse()).ErrorCode
		if commit != tc.want || deletion != tc.want {
			t.Errorf("%d offsets: commit returns %d and deletion %d, want %d", tc.offsets, commit, deletion, tc.want)
		}
	}
}
