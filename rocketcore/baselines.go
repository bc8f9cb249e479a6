package rocketcore

import (
	"slices"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// A group's baseline in a topic is the number of partitions that the topic had when the group began to consume it. It
// is committed and deleted like an offset in BaselineQueue, and the lowest commit wins. It ends with the group's last
// offset in the topic, and deleting the offset of a later partition raises it past that partition.
//
// OfGroup, Has, Groups and Records.Changes ignore baselines. Nodes below feature level 14 do not know them.

// BaselineQueue returns the queue under which the baselines of a topic are stored.
func BaselineQueue(topic message.TopicID) message.Queue {
	return message.Queue{Topic: topic, Number: state.BaselineNumber}
}

// IsBaseline reports whether a queue is a BaselineQueue.
func IsBaseline(q message.Queue) bool { return q.Number == state.BaselineNumber }

// Baseline returns the commit that stores a baseline.
func Baseline(topic message.TopicID, partitions int) CommittedOffset {
	return CommittedOffset{Queue: BaselineQueue(topic), Offset: message.Offset(partitions), LeaderEpoch: -1}
}

// CommitBaseline stores a group's baseline, or renews a lower one. Unlike Commit, it supersedes no buffered commit.
func (c *Change) CommitBaseline(group string, topic message.TopicID, partitions int) {
	if len(group) > maxGroupBytes {
		return // the group can have no offsets either
	}
	c.body = state.AppendStep(c.body, &state.Step{
		Kind: state.StepCommit, Name: group, Queue: BaselineQueue(topic), Offset: message.Offset(partitions),
		LeaderEpoch: -1,
	})
}

// Baselines returns a group's baselines, in order of topics.
func (o *Offsets) Baselines(group string) []CommittedOffset { return o.groupRows(group, true) }

// GroupsWithState is like Groups, but includes the groups that have only baselines.
func (o *Offsets) GroupsWithState() []string {
	o.machine.mu.RLock()
	defer o.machine.mu.RUnlock()
	st := o.machine.state
	return slices.DeleteFunc(st.Offsets.Groups(), func(group string) bool { return !st.Slots.Holds(group) })
}
