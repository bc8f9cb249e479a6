package broker

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
)

// GroupStats summarizes a group.
type GroupFigures struct {
	Name, Type, State string
	Members           int  `json:",omitempty"`
	Clash             bool `json:",omitempty"`
	Lags              []TopicLag
}

// TopicLag is a group's lag in a topic.
type TopicLag struct {
	Topic   string
	Records int64 `json:",omitempty"`
	Since   int64 `json:",omitempty"` // store time of the oldest unconsumed record, in ms
}

// Groups returns the groups that a caller is authorized to describe, with their lag in the topics that the caller is
// authorized to describe.
func (a *API) Groups(c Caller) (all []GroupFigures, silent []int32) {
	found, img := a.keptSurvey(&a.surveys.groups, question{Groups: true}), a.Image()
	all = make([]GroupFigures, 0, len(found.Groups))
	hidden := func(l TopicLag) bool { return !a.SeesTopic(c, img, l.Topic) }
	for _, g := range found.Groups {
		if !a.sees(c, img, image.GroupResource, g.Name) {
			continue
		}
		if slices.ContainsFunc(g.Lags, hidden) {
			g.Lags = slices.DeleteFunc(slices.Clone(g.Lags), hidden)
		}
		all = append(all, g)
	}
	return all, found.silent
}

// maxReportedLags limits the group-topic pairs that a node reports.
const maxSurveyedLags = 200_000

// groupStats computes lag in the same way as /metrics.
func (a *API) groupFigures() (all []GroupFigures) {
	led, c := a.led(), census{b: a.b, img: a.Image(), sync: map[image.ShardID]int{}}
	for shard := range led {
		c.sync[shard] = 0
	}
	at := map[string]int{}
	for _, l := range a.b.fronts.groups.Groups() {
		home, ok := led[c.img.Slot(l.Group)]
		if !ok {
			continue
		}
		c.countGroup(l.Group, maxSurveyedLags)
		c.committed = c.committed[:0] // partitions are not reported
		at[l.Group] = len(all)
		all = append(all, GroupFigures{
			Name: l.Group, Type: groupType(&l, home), State: l.State.String(), Members: l.Members + l.Consumers, Clash: l.Consumers > 1 && a.b.fronts.rocket.Clashes(l.Group),
		})
	}
	c.countFar(0)
	for _, l := range c.lags {
		g := &all[at[l.group]]
		g.Lags = append(g.Lags, TopicLag{l.topic, l.records, l.since})
	}
	return all
}

func groupType(l *group.Listed, home *rocketcore.Store) string {
	switch {
	case l.Share:
		return "share"
	case l.Consumer:
		return "consumer"
	case l.ProtocolType != "":
		return "classic"
	case slices.ContainsFunc(home.GroupOffsets(l.Group), func(o rocketcore.CommittedOffset) bool { return o.Metadata == rocketcore.LentMetadata }):
		return "pop"
	case l.Consumers > 0:
		return "rocketmq"
	}
	return "offsets"
}
