package broker

import (
	"context"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// TopicStats sums the statistics of a topic's partitions.
type TopicStats struct {
	Name           string
	Records, Bytes int64   `json:",omitempty"`
	Delayed        int64   `json:",omitempty"` // delayed batches that are not due yet
	Last           int64   `json:",omitempty"` // for a dead-letter topic: store time of the latest message, in ms
	Rate           float64 `json:",omitempty"`
}

// Topics returns, by name, the statistics of the non-empty topics that a caller is authorized to describe, and the
// nodes that did not respond.
func (a *API) Topics(c Caller) (all map[string]TopicStats, unreachable []int32) {
	found, img := a.collectCached(&a.statsCache.topics, statsRequest{Topics: true}), a.Image()
	all = make(map[string]TopicStats, len(found.Topics))
	for _, t := range found.Topics {
		if sum := all[t.Name]; a.CanDescribeTopic(c, img, t.Name) {
			all[t.Name] = TopicStats{
				t.Name, sum.Records + t.Records, sum.Bytes + t.Bytes, sum.Delayed + t.Delayed, max(sum.Last, t.Last),
				sum.Rate + t.Rate,
			}
		}
	}
	return all, found.unreachable
}

// CanDescribeTopic reports whether a listing may include a topic for the caller. Retry and dead-letter topics are
// authorized as their group.
func (a *API) CanDescribeTopic(c Caller, img *image.Image, name string) bool {
	for _, prefix := range []string{image.RetryPrefix, image.DeadLetterPrefix} {
		if group, ok := strings.CutPrefix(name, prefix); ok {
			return a.canDescribe(c, img, image.GroupResource, group)
		}
	}
	return a.canDescribe(c, img, image.TopicResource, name)
}

// CanDescribeConfigs reports whether a listing may include a topic's configs for the caller.
func (a *API) CanDescribeConfigs(c Caller, img *image.Image, topic string) bool {
	return a.b.authorizer.AuthorizeSilently(img, c.client(), image.DescribeConfigs, image.TopicResource, topic)
}

func (a *API) topicStats() (all []TopicStats) {
	led, delayed := a.ledShards(), map[message.TopicID]int64{}
	for _, store := range led {
		store.EachSize(func(s rocketcore.Size) {
			if s.Delayed > 0 {
				delayed[s.Queue.Topic] += s.Delayed
			}
		})
	}
	for t := range a.Image().Topics() {
		sum := TopicStats{Name: t.Name, Delayed: delayed[message.TopicID(t.ID)]}
		for shard, store := range led {
			sum.Rate += a.b.fronts.rocket.WriteRate(shard, t.ID)
			for _, number := range t.OnShard(shard) {
				sum.add(store, queue(t, int(number)))
			}
		}
		if sum != (TopicStats{Name: t.Name}) {
			all = append(all, sum)
		}
	}
	return all
}

func (t *TopicStats) add(store *rocketcore.Store, q message.Queue) {
	b, err := store.Bounds(q)
	if err != nil || b.End == b.Start {
		return // deleted in the meantime, or empty
	}
	t.Records, t.Bytes = t.Records+int64(b.End-b.Start), t.Bytes+b.Bytes
	if strings.HasPrefix(t.Name, image.DeadLetterPrefix) {
		if at, ok, err := store.StoredAt(q, b.End-1); err == nil && ok {
			t.Last = max(t.Last, at)
		}
	}
}

// WithKey filters topics to those that may contain a message with the key. It keeps all topics if a node does not
// respond. The result is not authorized and must not be shown to the caller: it only selects where to run the
// authorized search.
func (a *API) WithKey(ctx context.Context, topics []string, key string) []string {
	found, has := a.collect(ctx, statsRequest{Key: key}), map[string]bool{}
	if len(found.unreachable) > 0 {
		return topics
	}
	for _, t := range found.Topics {
		has[t.Name] = true
	}
	img := a.Image()
	return slices.DeleteFunc(topics, func(name string) bool {
		t, ok := img.Resolve(name)
		return !ok || !has[t.Name]
	})
}

func (a *API) topicsWith(ctx context.Context, key string) (all []TopicStats, err error) {
	for shard, store := range a.ledShards() {
		for t := range a.Image().Topics() {
			if len(t.OnShard(shard)) == 0 || ctx.Err() != nil {
				continue
			}
			if found, err := store.FindByKey(ctx, message.TopicID(t.ID), key,
				rocketcore.FindOptions{Max: 1}); err != nil || len(found) > 0 {
				all = append(all, TopicStats{Name: t.Name})
			}
		}
	}
	return all, ctx.Err()
}
