package httpapi

import (
	"cmp"
	"maps"
	"slices"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting/client"
)

type groupDetails struct {
	admin.GroupStatus
	Type           string         `json:"type,omitempty"`
	Subscriptions  []subscription `json:"subscriptions"`
	Operations     operations     `json:"operations"`
	TopicNames     topicNames     `json:"topicNames,omitempty"`
	CanPause       bool           `json:"pausable"`
	HasRunningInfo bool           `json:"runningInfo"`
}

// subscription is a topic and a filter, with the members that use them.
type subscription struct {
	subscriptionKey
	Members  []string `json:"members"`
	Conflict bool     `json:"conflict"`
}

type subscriptionKey struct {
	Topic          string `json:"topic"`
	ExpressionType string `json:"expressionType,omitempty"`
	Expression     string `json:"expression,omitempty"`
}

func getGroup(c *call, k *admin.Client, in ofGroup) (out groupDetails, err error) {
	if out.GroupStatus, err = k.GroupStatus(c.ctx, c.dialRocketMQ, in.Group); err != nil {
		return out, err
	}
	out.Paused = isPaused(c.node.Image(), in.Group) // GroupStatus requires DescribeConfigs for this
	out.CanPause, out.HasRunningInfo = out.Pausable(), out.ClientAssigned()
	out.Operations = c.operationsOn(image.GroupResource, in.Group)
	groups, _ := c.node.Groups(c.caller)
	var conflicts []string
	if i := slices.IndexFunc(groups, func(g stats.GroupStats) bool { return g.Name == in.Group }); i >= 0 {
		out.Type, conflicts = groups[i].Type, groups[i].Conflicts
	}
	out.Subscriptions = subscriptionsOf(c, &out.GroupDescription, conflicts)
	for _, p := range out.Offsets {
		c.addNames(&out.TopicNames, p.Topic)
	}
	for i := range out.Members {
		c.addNames(&out.TopicNames, slices.Collect(maps.Keys(out.Members[i].Assigned))...)
	}
	return out, nil
}

// subscriptionsOf merges equal subscriptions of a group's members. It omits hidden topics.
func subscriptionsOf(c *call, g *admin.GroupDescription, conflicts []string) []subscription {
	members := map[subscriptionKey][]string{}
	add := func(member, topic, expressionType, expression string) {
		if !c.hidesTopic(topic) {
			key := subscriptionKey{c.canonicalName(topic), expressionType, expression}
			members[key] = append(members[key], member)
		}
	}
	for _, s := range c.node.Subscriptions(g.Name) {
		add(s.Member, s.Topic, s.ExpressionType, s.Expression)
	}
	for i := range g.Members {
		for _, topic := range g.Members[i].Topics() {
			add(g.Members[i].ID, topic, "", "")
		}
	}
	conflicting := map[string]bool{}
	for _, topic := range conflicts {
		conflicting[c.canonicalName(topic)] = true
	}
	all := []subscription{}
	for key, ids := range members {
		slices.Sort(ids)
		all = append(all, subscription{key, slices.Compact(ids), conflicting[key.Topic]})
	}
	slices.SortFunc(all, func(a, b subscription) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), slices.Compare(a.Members, b.Members),
			cmp.Compare(a.Expression, b.Expression))
	})
	return all
}

type ofConsumer struct {
	ofGroup
	Client string `query:"client,required"`
}

type runningInfo struct {
	admin.RunningInfo
	TopicNames topicNames `json:"topicNames,omitempty"`
}

func getRunningInfo(c *call, r *client.Client, in ofConsumer) (out runningInfo, err error) {
	out.RunningInfo, err = admin.ConsumerRunningInfo(c.ctx, r, in.Group, in.Client)
	// The node has authorized the current subscriptions, but a client may also report earlier ones.
	out.Topics = slices.DeleteFunc(out.Topics, func(s admin.ConsumeStatus) bool { return c.hidesTopic(s.Topic) })
	out.Queues = slices.DeleteFunc(out.Queues, func(q admin.ProcessQueue) bool { return c.hidesTopic(q.Topic) })
	for i := range out.Topics {
		c.addNames(&out.TopicNames, out.Topics[i].Topic)
	}
	for i := range out.Queues {
		c.addNames(&out.TopicNames, out.Queues[i].Topic)
	}
	return out, err
}
