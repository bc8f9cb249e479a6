package stats

import (
	"context"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/traffic"
)

// TopicStats sums the statistics of a topic's partitions.
type TopicStats struct {
	Name           string
	Records, Bytes int64   `json:",omitempty"`
	Delayed        int64   `json:",omitempty"` // delayed batches that are not due yet
	Last           int64   `json:",omitempty"` // for a dead-letter topic: store time of the latest message, in ms
	Rate           float64 `json:",omitempty"`
}

func (s *Collector) topicStats() (all []TopicStats) {
	led, delayed := s.ledShards(), map[message.TopicID]int64{}
	for _, store := range led {
		store.Queues().EachSize(func(s rocketcore.Size) {
			if s.Delayed > 0 {
				delayed[s.Queue.Topic] += s.Delayed
			}
		})
	}
	for t := range s.node.Metadata.Image().Topics() {
		sum := TopicStats{Name: t.Name, Delayed: delayed[message.TopicID(t.ID)]}
		for shard, store := range led {
			sum.Rate += s.service.Traffic.PerSecond(traffic.Flow{Shard: shard, Topic: t.ID})
			for _, number := range t.OnShard(shard) {
				sum.add(s.ctx, store, queue(t, int(number)))
			}
		}
		if sum != (TopicStats{Name: t.Name}) {
			all = append(all, sum)
		}
	}
	return all
}

func (t *TopicStats) add(ctx context.Context, store *rocketcore.Store, q message.Queue) {
	b, err := store.Bounds(q)
	if err != nil || b.End == b.Start {
		return // deleted in the meantime, or empty
	}
	t.Records, t.Bytes = t.Records+int64(b.End-b.Start), t.Bytes+b.Bytes
	if strings.HasPrefix(t.Name, image.DeadLetterPrefix) {
		if at, ok, err := store.Search().StoredAt(ctx, q, b.End-1); err == nil && ok {
			t.Last = max(t.Last, at)
		}
	}
}

func (s *Collector) topicsWith(ctx context.Context, key string) (all []TopicStats, err error) {
	for shard, store := range s.ledShards() {
		for t := range s.node.Metadata.Image().Topics() {
			if len(t.OnShard(shard)) == 0 || ctx.Err() != nil {
				continue
			}
			if found, err := store.Search().FindByKey(ctx, message.TopicID(t.ID), key,
				rocketcore.FindOptions{Max: 1}); err != nil || len(found) > 0 {
				all = append(all, TopicStats{Name: t.Name})
			}
		}
	}
	return all, ctx.Err()
}
