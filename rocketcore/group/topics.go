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

// Topics is an immutable snapshot of the cluster's topics, by the names that consumers use.
type Topics interface {
	// Version changes when topics are created, deleted or expanded, or when a Viewer's authorization may have changed.
	Version() uint64
	// Named finds a topic by name.
	Named(name string) (Topic, bool)
	// Name returns a topic's name, or false if it is deleted.
	Name(id message.TopicID) (string, bool)
	// Matching lists the topics whose whole name a regular expression (RE2) matches. An error wraps ErrInvalidRegex.
	Matching(regex string) ([]Topic, error)
}

// A Viewer is a client subject to authorization. Its regular expression matches only the topics that it may describe.
// Equal viewers see the same topics.
type Viewer interface{ Sees(topic string) bool }

// Topic is one topic of a snapshot.
type Topic struct {
	Name       string
	ID         message.TopicID
	Partitions int32
}

// subscriptions are the subscriptions of a consumer group's members, resolved against the current topics.
type subscriptions struct {
	names   map[string]bool // topics subscribed by name, existing or not, and by regular expression
	topics  []assignor.Topic
	members [][]int // per member: indexes into topics, ascending
	digest  uint64  // hash of topics; changes when the partitions to assign change
}

// subscriptions resolves the members' subscriptions.
func (c *consumerGroup) subscriptions(topics Topics) *subscriptions {
	s := &subscriptions{names: map[string]bool{}, members: make([][]int, len(c.members))}
	found := map[message.TopicID]assignor.Topic{}
	reads := make([][]message.TopicID, len(c.members))
	for i, mem := range c.members {
		if i > 0 && mem.readsLike(c.members[i-1]) { // the common case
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
	for i, mem := range c.members { // a topic may be hidden from one member while others consume it
		if mem.regex != "" && c.viewer != nil && len(s.members[i]) < len(s.topics) {
			hash.Write(fmt.Append(nil, mem.id, s.members[i]))
		}
	}
	s.digest = hash.Sum64()
	return s
}

// view records a member's viewer. If it differs from the assumed one, the member's regular expression is evaluated
// again.
func (c *consumerGroup) view(mem *consumerMember, viewer Viewer) {
	if mem.regex != "" && cmp.Or(mem.viewer, c.viewer) != viewer || c.viewer == nil && viewer != nil {
		c.seen = 0
	}
	mem.viewer, c.viewer = viewer, cmp.Or(c.viewer, viewer)
}

// readsLike reports whether two members have the same subscription.
func (mem *consumerMember) readsLike(o *consumerMember) bool {
	return mem.regex == o.regex && (mem.regex == "" || mem.viewer == o.viewer) && slices.Equal(mem.topics, o.topics)
}

// reads yields a member's subscribed topics, possibly with duplicates. It adds their names to names, including those of
// missing topics.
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
		matching, _ := topics.Matching(mem.regex) // validated on subscription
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

// regexes returns the regular expressions of a group that must be evaluated again for these topics.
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
