package system

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// watch logs each node's view of the leaders to the history whenever it changes, until ctx is done. This helps to
// explain write outages.
func (c *cluster) watch(ctx context.Context) {
	for _, m := range c.members {
		c.watching.Go(func() {
			var before []int32
			c.pollLeaders(ctx, m, func(leaders []int32) bool {
				if !slices.Equal(leaders, before) {
					c.load.Note(fmt.Sprintf("node %d says that the leaders are %v", m.id, leaders))
					before = leaders
				}
				return false
			})
		})
	}
}

// leader returns a partition's leader according to the most up-to-date node. A node that just recovered from a fault
// may not know its successor yet.
func (c *cluster) leader(ctx context.Context, partition int) *member {
	c.t.Helper()
	var found *member
	eventually(ctx, c.t, fmt.Sprintf("partition %d has a leader", partition), func() bool {
		newest := int32(-1)
		for _, m := range c.members {
			c.pollPartitions(ctx, m, func(all []kmsg.MetadataResponseTopicPartition) bool {
				for _, p := range all {
					if int(p.Partition) == partition%len(all) && p.LeaderEpoch > newest && p.Leader > 0 {
						newest, found = p.LeaderEpoch, c.members[p.Leader-1]
					}
				}
				return true
			})
		}
		return found != nil
	})
	return found
}

// replaced returns the time until another node reports that a member leads no partition. Clients may take longer,
// because a hung node blocks their pending requests.
func (c *cluster) replaced(ctx context.Context, from *member) time.Duration {
	began := time.Now()
	observer := c.members[int(from.id)%members] // the next one
	c.pollLeaders(ctx, observer, func(leaders []int32) bool { return !slices.Contains(leaders, from.id) })
	return time.Since(began)
}

// pollLeaders polls a node for a topic's partition leaders until enough returns true or ctx is done.
func (c *cluster) pollLeaders(ctx context.Context, m *member, enough func(leaders []int32) bool) {
	c.pollPartitions(ctx, m, func(partitions []kmsg.MetadataResponseTopicPartition) bool {
		leaders := make([]int32, len(partitions))
		for _, p := range partitions {
			leaders[p.Partition] = p.Leader
		}
		return enough(leaders)
	})
}

func (c *cluster) pollPartitions(
	ctx context.Context, m *member, enough func([]kmsg.MetadataResponseTopicPartition) bool,
) {
	client, err := kgo.NewClient(kgo.SeedBrokers(m.kafka), kgo.RequestRetries(0),
		kgo.RequestTimeoutOverhead(time.Second))
	if err != nil {
		c.t.Error(err)
		return
	}
	defer client.Close()
	for ctx.Err() == nil {
		if partitions := partitionsOf(ctx, client.SeedBrokers()[0]); len(partitions) > 0 && enough(partitions) {
			return
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

// partitionsOf returns one node's partition metadata, or nil if it does not respond.
func partitionsOf(ctx context.Context, b *kgo.Broker) []kmsg.MetadataResponseTopicPartition {
	request, topic := kmsg.NewPtrMetadataRequest(), kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr(watched)
	request.Topics = append(request.Topics, topic)
	response, err := b.Request(ctx, request)
	if err != nil {
		return nil
	}
	return response.(*kmsg.MetadataResponse).Topics[0].Partitions
}
