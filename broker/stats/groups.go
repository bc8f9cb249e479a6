package stats

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcompat/clients"
)

// GroupStats summarizes a group.
type GroupStats struct {
	Name, Type, State string
	Members           int      `json:",omitempty"`
	Clash             bool     `json:",omitempty"`
	Conflicts         []string `json:",omitempty"` // the topics behind Clash; release 0.1.0 omits them
	Lags              []TopicLag
}

// TopicLag is a group's lag in a topic.
type TopicLag struct {
	Topic   string
	Records int64 `json:",omitempty"`
	Since   int64 `json:",omitempty"` // store time of the oldest unconsumed record, in ms
	Skipped int64 `json:",omitempty"`
}

// maxReportedLags limits the group-topic pairs that a node reports.
const maxReportedLags = 200_000

// groupStats computes lag in the same way as /metrics.
func (s *Collector) groupStats() (all []GroupStats) {
	led := s.ledShards()
	c := scrape{Collector: s, img: s.node.Metadata.Image(), sync: map[image.ShardID]int{}}
	for shard := range led {
		c.sync[shard] = 0
	}
	at := map[string]int{}
	for _, l := range s.service.Groups.List(s.ctx) {
		if _, ok := led[c.img.Slot(l.Group)]; !ok {
			continue
		}
		c.countGroup(l.Group, maxReportedLags)
		c.committed = c.committed[:0] // partitions are not reported
		at[l.Group] = len(all)
		g := GroupStats{
			Name: l.Group, Type: s.service.Groups.Traits(&l.Listed).Type, State: l.State.String(), Members: l.Size,
		}
		if l.Size > 1 {
			g.Conflicts = s.registry.ConflictingTopics(l.Group)
			g.Clash = len(g.Conflicts) > 0
		}
		all = append(all, g)
	}
	c.countRemote(0)
	for _, l := range c.lags {
		g := &all[at[l.group]]
		g.Lags = append(g.Lags, TopicLag{l.topic, l.records, l.since, l.skipped})
	}
	return all
}

// Subscriptions lists the subscriptions of a group's RocketMQ consumers, which every node knows.
func (s *Collector) Subscriptions(group string) []clients.Subscription {
	return s.registry.Subscriptions(group)
}
