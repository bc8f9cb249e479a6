package kafkacompat

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// TestFetchResponseLayout compares the custom encoding with kmsg's, byte by byte, in every version.
func TestFetchResponseLayout(t *testing.T) {
	found := func(bytes ...string) (r rocketcore.ReadResult) {
		for _, b := range bytes {
			r.Batches = append(r.Batches, rocketcore.Found{Batch: []byte(b)})
		}
		return r
	}
	id := image.UUID{1, 2, 3}
	for version := int16(0); version <= 18; version++ {
		x := &fetch{
			version: version, isolation: rocketcore.ReadCommitted,
			parts: []fetchPartition{
				{name: "left out", number: 3, omitted: true},
				{
					name: "orders", id: id, number: 0, start: 3, end: 1 << 40, found: found("first batch", "second"),
					leader: -1, leadEpoch: -1,
				},
				{name: "left out", number: 4, omitted: true},
				{name: "orders", id: id, number: 7, start: 0, end: 0, leader: -1, leadEpoch: -1},
				{
					name: "orders", id: id, number: 1, start: 5, end: 9, diverged: &divergence{epoch: 4, end: 7},
					leader: -1, leadEpoch: -1,
				},
				{
					name: "x", number: 2, start: -1, end: -1, err: faultf(notLeaderOrFollower, ""), leader: -1,
					leadEpoch: -1,
				},
				{name: "x", number: 3, omitted: true},
				{name: "orders", id: id, number: 2, start: 1, end: 1, leader: -1, leadEpoch: -1},
				{name: "left out", number: 5, omitted: true},
			},
		}
		for i := range x.parts {
			x.parts[i].preferred, x.parts[i].stable = -1, x.parts[i].end
		}
		x.parts[1].stable, x.parts[1].found.Aborted = 77,
			[]rocketcore.Aborted{{Producer: 1 << 40, First: 5}, {Producer: 2, First: 9}}
		x.parts[7].preferred = 4
		want := kmsg.NewPtrFetchResponse()
		want.Version = version
		want.Topics = []kmsg.FetchResponseTopic{
			{Topic: "orders", TopicID: image.UUID{1, 2, 3}, Partitions: []kmsg.FetchResponseTopicPartition{
				wantPartition(0, 0, 3, 1<<40, "first batchsecond"), wantPartition(7, 0, 0, 0, ""),
				wantPartition(1, 0, 5, 9, ""),
			}},
			{
				Topic:      "x",
				Partitions: []kmsg.FetchResponseTopicPartition{wantPartition(2, notLeaderOrFollower, -1, -1, "")},
			},
			{
				Topic: "orders", TopicID: id,
				Partitions: []kmsg.FetchResponseTopicPartition{wantPartition(2, 0, 1, 1, "")},
			},
		}
		want.Topics[0].Partitions[0].LastStableOffset = 77
		want.Topics[0].Partitions[0].AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{
			{ProducerID: 1 << 40, FirstOffset: 5}, {ProducerID: 2, FirstOffset: 9},
		}
		want.Topics[1].Partitions[0].AbortedTransactions = nil
		want.Topics[2].Partitions[0].PreferredReadReplica = 4
		want.Topics[0].Partitions[2].DivergingEpoch.Epoch, want.Topics[0].Partitions[2].DivergingEpoch.EndOffset = 4, 7
		if version >= 12 {
			x.parts[5].leader, x.parts[5].leadEpoch = 2, 11
			want.Topics[1].Partitions[0].CurrentLeader.LeaderID, want.Topics[1].Partitions[0].CurrentLeader.LeaderEpoch = 2, 11
			x.parts[4].leader, x.parts[4].leadEpoch = 2, 11
			want.Topics[0].Partitions[2].CurrentLeader.LeaderID, want.Topics[0].Partitions[2].CurrentLeader.LeaderEpoch = 2, 11
		}
		if version >= 16 {
			x.hints.nodes = []hintedNode{
				{2, image.Listener{Host: "n2.example", Port: 9092}, nil},
				{3, image.Listener{Host: "n3.example", Port: 9092}, ptr("west")},
			}
			want.Brokers = []kmsg.FetchResponseBroker{
				{NodeID: 2, Host: "n2.example", Port: 9092},
				{NodeID: 3, Host: "n3.example", Port: 9092, Rack: ptr("west")},
			}
		}
		if got := x.AppendTo([]byte("head")); !bytes.Equal(got, want.AppendTo([]byte("head"))) {
			t.Errorf("version %d:\n got % x\nwant % x", version, got, want.AppendTo([]byte("head")))
		}
	}
}

func wantPartition(number int32, code int16, start, end int64, records string) kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchResponseTopicPartition()
	p.Partition, p.ErrorCode, p.HighWatermark, p.LastStableOffset, p.LogStartOffset = number, code, end, end, start
	p.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{}
	p.RecordBatches = []byte(records)
	return p
}
