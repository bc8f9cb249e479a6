package admin

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestLagTakesFewRequests checks that time lag is fetched for many partitions per request, including when batches are
// too large to share a response and when retention has passed the committed offset.
func TestLagTakesFewRequests(t *testing.T) {
	const topics, large, start, committed, end = 2 * agePartitionsPerFetch, 3, 50, 40, 100
	written := time.Now().Add(-time.Hour).UnixMilli()
	batch := kmsg.RecordBatch{Length: 49, Magic: 2, FirstTimestamp: written}
	names, ids := make([]string, topics), map[[16]byte]int{}
	for i := range names {
		names[i] = fmt.Sprintf("topic-%04d", i)
		ids[[16]byte{byte(i), byte(i >> 8), 1}] = i
	}
	requested := map[string]int{}
	c := dialTest(t, fakeBroker(t, func(r kmsg.Request) kmsg.Response {
		requested[kmsg.NameForKey(r.Key())]++
		switch r := r.(type) {
		case *kmsg.ApiVersionsRequest:
			return versions()
		case *kmsg.MetadataRequest:
			response := kmsg.NewPtrMetadataResponse()
			for _, t := range r.Topics {
				i := ids[t.TopicID]
				if t.Topic != nil {
					_, _ = fmt.Sscanf(*t.Topic, "topic-%d", &i)
				}
				response.Topics = append(response.Topics, kmsg.MetadataResponseTopic{
					Topic: &names[i], TopicID: [16]byte{byte(i), byte(i >> 8), 1},
					Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1}},
				})
			}
			return response
		case *kmsg.FindCoordinatorRequest:
			response := kmsg.NewPtrFindCoordinatorResponse()
			response.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: r.CoordinatorKeys[0], NodeID: 1}}
			return response
		case *kmsg.DescribeGroupsRequest:
			response := kmsg.NewPtrDescribeGroupsResponse()
			response.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: r.Groups[0], State: "Empty"}}
			return response
		case *kmsg.OffsetFetchRequest:
			response := kmsg.NewPtrOffsetFetchResponse()
			g := kmsg.OffsetFetchResponseGroup{Group: r.Groups[0].Group}
			for i, name := range names {
				g.Topics = append(g.Topics, kmsg.OffsetFetchResponseGroupTopic{
					Topic: name, TopicID: [16]byte{byte(i), byte(i >> 8), 1},
					Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: committed}},
				})
			}
			response.Groups = append(response.Groups, g)
			return response
		case *kmsg.ListOffsetsRequest:
			response := kmsg.NewPtrListOffsetsResponse()
			for _, t := range r.Topics {
				p := kmsg.ListOffsetsResponseTopicPartition{Offset: end}
				if t.Partitions[0].Timestamp == Earliest {
					p.Offset = start
				}
				response.Topics = append(response.Topics, kmsg.ListOffsetsResponseTopic{
					Topic: t.Topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{p},
				})
			}
			return response
		case *kmsg.FetchRequest:
			response := kmsg.NewPtrFetchResponse()
			for i, t := range r.Topics {
				p := kmsg.FetchResponseTopicPartition{RecordBatches: batch.AppendTo(nil)}
				switch {
				case ids[t.TopicID] < large && i > 0:
					p.RecordBatches = nil
				case t.Partitions[0].FetchOffset < start:
					p = kmsg.FetchResponseTopicPartition{ErrorCode: kerr.OffsetOutOfRange.Code}
				}
				response.Topics = append(response.Topics,
					kmsg.FetchResponseTopic{TopicID: t.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}})
			}
			return response
		}
		return nil
	}))
	g, err := c.DescribeGroup(t.Context(), "billing")
	if err != nil || len(g.Offsets) != topics {
		t.Fatalf("%d offsets, %v", len(g.Offsets), err)
	}
	for _, p := range g.Offsets {
		if p.End != end || p.Lag != end-start || p.Skipped != start-committed || p.LagMs < time.Hour.Milliseconds() {
			t.Fatalf("got %+v", p)
		}
	}
	if requested["Metadata"] > topics/50 || requested["ListOffsets"] != 2 ||
		requested["Fetch"] > topics/agePartitionsPerFetch+large {
		t.Errorf("%d partitions took %v", topics, requested)
	}
}
