package group

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/duolog/duolog/rocketcore/group/assignor"
	"github.com/duolog/duolog/rocketcore/message"
)

// Topics are the topics that there are at one moment, as consumers name them. They don't change.
type Topics interface {
	// Version is another one for topics that have come, gone or grown, and when a Viewer may see others.
	Version() uint64
	// Named finds a topic.
	Named(name string) (Topic, bool)
	// Name names a topic; false if it is gone.
	Name(id message.TopicID) (string, bool)
	// Matching lists the topics whose whole name a regular expression (RE2) matches. An error wraps ErrInvalidRegex.
	Matching(regex string) ([]Topic, error)
}

// A Viewer is a client that may not see all topics. Its regular expression matches only those that it sees. Viewers that are equal see the same.
type Viewer interface{ Sees(topic string) bool }

// Topic is one of them.
type Topic struct {
	Name       string
	ID         message.TopicID
	Partitions int32
}

// subscriptions are what the members of a consumer group read of the topics that there are.
type subscriptions struct {
	names   map[string]bool // that members name, there or not, and that their expressions match
	topics  []assignor.Topic
	members [][]int // by member: indices of topics, ascending
	digest  uint64  // of topics; another one when there is something else to assign
}

// subscriptions looks up what the members read.
func (c *consumerGroup) subscriptions(topics Topics) *subscriptions {
	s := &subscriptions{names: map[string]bool{}, members: make([][]int, len(c.members))}
	found := map[message.TopicID]assignor.Topic{}
	reads := make([][]message.TopicID, len(c.members))
	for i, mem := range c.members {
		if i > 0 && mem.readsLike(c.members[i-1]) { // as a rule all do
			reads[i] = reads[i-1]
			continue
		}
		for t := range mem.reads(topics, cmp.Or(mem.viewer, c.viewer), s.names) {
			found[t.ID] = assignor.Topic{ID: t.ID, Partitions: t.Partitions}
			reads[i] = append(reads[i], t.ID)
		}
	}
	for _, t := range found {
		s.topics = append(s.topics, t)
	}
	slices.SortFunc(s.topics, func(a, b assignor.Topic) int { return slices.Compare(a.ID[:], b.ID[:]) })
	index := make(map[message.TopicID]int, len(s.topics))
	hash := fnv.New64a()
	for i, t := range s.topics {
		index[t.ID] = i
		hash.Write(binary.LittleEndian.AppendUint32(t.ID[:], uint32(t.Partitions)))
	}
	for i := range reads {
		if i > 0 && len(reads[i]) > 0 && len(reads[i-1]) == len(reads[i]) && &reads[i][0] == &reads[i-1][0] {
			s.members[i] = s.members[i-1]
			continue
		}
		for _, id := range reads[i] {
			s.members[i] = append(s.members[i], index[id])
		}
		slices.Sort(s.members[i])
		s.members[i] = slices.Compact(s.members[i])
	}
	for i, mem := range c.members { // a topic may be hidden from one member while others read it
		if mem.regex != "" && c.viewer != nil && len(s.members[i]) < len(s.topics) {
			hash.Write(fmt.Append(nil, mem.id, s.members[i]))
		}
	}
	s.digest = hash.Sum64()
	return s
}

// view notes who a member's client is. Its expression is compared anew if that is somebody else than was assumed.
func (c *consumerGroup) view(mem *consumerMember, viewer Viewer) {
	if mem.regex != "" && cmp.Or(mem.viewer, c.viewer) != viewer || c.viewer == nil && viewer != nil {
		c.seen = 0
	}
	mem.viewer, c.viewer = viewer, cmp.Or(c.viewer, viewer)
}

// readsLike says that two members have the same subscription.
func (mem *consumerMember) readsLike(o *consumerMember) bool {
	return mem.regex == o.regex && (mem.regex == "" || mem.viewer == o.viewer) && slices.Equal(mem.topics, o.topics)
}

// reads yields the topics that a member reads, perhaps twice, and notes their names and those of topics that are not there.
func (mem *consumerMember) reads(topics Topics, viewer Viewer, names map[string]bool) func(yield func(Topic) bool) {
	return func(yield func(Topic) bool) {
		for _, name := range mem.topics {
			names[name] = true
			if t, ok := topics.Named(name); ok && !yield(t) {
				return
			}
		}
		if mem.regex == "" {
			return
		}
		matching, _ := topics.Matching(mem.regex) // it was checked when it came
		for _, t := range matching {
			if viewer != nil && !viewer.Sees(t.Name) {
				continue
			}
			names[t.Name] = true
			if !yield(t) {
				return
			}
		}
	}
}

// regexes are the expressions of a group's members that have to be compared anew with these topics.
func (m *Machine) regexes(name string, topics Topics) (all []string) {
	g := m.groups[name]
	if g == nil || g.consumer == nil || g.consumer.seen == topics.Version() {
		return nil
	}
	for _, mem := range g.consumer.members {
		if mem.regex != "" && !slices.Contains(all, mem.regex) {
			all = append(all, mem.regex)
		}
	}
	return all
}

// noTopics is a cluster without topics.
type noTopics struct{}

func (noTopics) Version() uint64                     { return 1 }
func (noTopics) Named(string) (Topic, bool)          { return Topic{}, false }
func (noTopics) Name(message.TopicID) (string, bool) { return "", false }
func (noTopics) Matching(string) ([]Topic, error)    { return nil, nil }
