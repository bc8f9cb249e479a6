package group

import (
	"maps"
	"slices"
)

// Subscribes reports whether Kafka members of a group are known to consume a topic.
func (h *Host) Subscribes(name, topic string) (subscribed bool) {
	// without a machine there are no members
	_ = h.with(func(l *leadership) { subscribed = l.machine.groups[name].memberTopics()[topic] })
	return subscribed
}

// MemberTopics returns the topics that the Kafka members of a group are known to consume.
func (h *Host) MemberTopics(name string) (topics []string) {
	// without a machine there are no members
	_ = h.with(func(l *leadership) { topics = slices.Sorted(maps.Keys(l.machine.groups[name].memberTopics())) })
	return topics
}

// Subscriptions returns the names of the topics that the members of each group consume, possibly with duplicates.
func (h *Host) Subscriptions() (map[string][]string, error) {
	all := map[string][]string{}
	err := h.with(func(l *leadership) {
		for name, g := range l.machine.groups {
			if topics := g.memberTopics(); len(topics) > 0 {
				all[name] = slices.Sorted(maps.Keys(topics))
			}
		}
		for name := range l.clients.sizes() {
			if h.cfg.Holds != nil && !h.cfg.Holds(name) {
				continue // nodes also report RocketMQ consumers to a group's previous coordinator
			}
			for _, c := range l.clients.Consumers(name) {
				all[name] = append(all[name], c.Topics...)
			}
		}
	})
	return all, err
}

// memberTopics returns the topics that the group's members are known to consume. The group may be nil.
func (g *group) memberTopics() map[string]bool {
	if g == nil || len(g.members) == 0 && (g.consumer == nil || len(g.consumer.members) == 0) {
		return nil
	}
	return g.topics.topics
}
