package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A group may consume many partitions, so record ages are fetched in bounded requests.
const (
	agePartitionsPerFetch = 1_000
	// ageBytes is the fetch limit per partition: one small batch. Larger batches are fetched one at a time.
	ageBytes = 4 << 10
)

// addAges sets the time lag of each partition from the timestamp of its first unconsumed record.
func (c *Client) addAges(ctx context.Context, behind []backlog) error {
	if len(behind) == 0 {
		return nil
	}
	names := map[string]bool{}
	for _, p := range behind {
		names[p.Topic] = true
	}
	known, err := c.admin.Metadata(ctx, slices.Collect(maps.Keys(names))...)
	if err != nil {
		return err
	}
	byLeader := map[int32][]backlog{}
	for _, p := range behind {
		leader := known.Topics[p.Topic].Partitions[p.Partition].Leader
		byLeader[leader] = append(byLeader[leader], p)
	}
	for leader, led := range byLeader {
		var large []backlog
		for part := range slices.Chunk(led, agePartitionsPerFetch) {
			more, err := c.firstBatches(ctx, leader, known.Topics, part)
			if err != nil {
				return err
			}
			large = append(large, more...)
		}
		for i := range large {
			if _, err := c.firstBatches(ctx, leader, known.Topics, large[i:i+1]); err != nil {
				return err
			}
		}
	}
	return nil
}

// firstBatches fetches the first unconsumed batch of each partition and sets LagMs from its timestamp. It returns the
// partitions that yielded no data because others used up the response size limit.
func (c *Client) firstBatches(
	ctx context.Context, leader int32, topics kadm.TopicDetails, behind []backlog,
) (large []backlog, err error) {
	type topicPartition struct {
		topic     kadm.TopicID
		partition int32
	}
	r, requested := kmsg.NewPtrFetchRequest(), map[topicPartition]backlog{}
	r.MaxBytes = int32(ageBytes * len(behind)) // the first batch is returned regardless of size
	for _, p := range behind {
		if last := len(r.Topics) - 1; last < 0 || r.Topics[last].Topic != p.Topic {
			r.Topics = append(r.Topics, kmsg.FetchRequestTopic{Topic: p.Topic, TopicID: topics[p.Topic].ID})
		}
		one := kmsg.NewFetchRequestTopicPartition()
		one.Partition = p.Partition
		one.FetchOffset = p.from
		one.PartitionMaxBytes = ageBytes
		t := &r.Topics[len(r.Topics)-1]
		t.Partitions = append(t.Partitions, one)
		requested[topicPartition{topics[p.Topic].ID, p.Partition}] = p
	}
	response, err := r.RequestWith(ctx, c.kafka.Broker(int(leader)))
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	now := time.Now().UnixMilli()
	for _, t := range response.Topics {
		id := kadm.TopicID(t.TopicID)
		if t.Topic != "" { // brokers before Kafka 3.1 identify topics by name
			id = topics[t.Topic].ID
		}
		for i := range t.Partitions {
			got := &t.Partitions[i]
			p, ok := requested[topicPartition{id, got.Partition}]
			switch err := kerr.ErrorForCode(got.ErrorCode); {
			case !ok:
				return nil, fmt.Errorf("%w: fetch response contains a partition that was not requested", ErrProtocol)
			case err == kerr.UnknownTopicOrPartition, err == kerr.UnknownTopicID, err == kerr.OffsetOutOfRange:
				continue // the topic or the record has been deleted
			case err != nil:
				return nil, fmt.Errorf("topic %q, partition %d: %w", p.Topic, p.Partition, err)
			case len(got.RecordBatches) == 0:
				large = append(large, p)
				continue
			}
			var batch kmsg.RecordBatch
			if err := batch.ReadFrom(got.RecordBatches); err != nil {
				return nil, fmt.Errorf("%w: %w", ErrProtocol, err)
			}
			p.LagMs = max(now-batch.FirstTimestamp, 0)
		}
	}
	return large, nil
}
