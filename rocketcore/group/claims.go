package group

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/pattern"
)

// The members of a group can share a topic only if they divide it in the same way. Kafka consumers get partitions from
// the coordinator, RocketMQ pull consumers assign queues among themselves, and share and POP consumers lease records.
// The first kind to consume a topic keeps it while it has members, and the coordinator rejects the others.
//
// Kafka members declare their topics when they join. RocketMQ members claim a topic when they read it. Claims are not
// stored: readers renew them, also at a new coordinator.

// Claim is a RocketMQ consumer's request to read a topic.
type Claim struct {
	Group  string `json:"group"`
	Topic  string `json:"topic"` // as Config.Topic names it
	Client string `json:"client"`
	Leases bool   `json:"leases,omitempty"` // by POP; otherwise by pull
	// FollowsMode marks a POP consumer that pulls instead if the group's mode says so. PopMode is that mode for the
	// topic. Between such consumers and pull consumers the mode decides, so that a running group can switch.
	FollowsMode bool `json:"followsMode,omitempty"`
	PopMode     bool `json:"popMode,omitempty"`
}

const (
	// claimExpiry ends the claim of a member that no longer reads a topic. It exceeds the longest poll.
	claimExpiry = 2 * time.Minute
	// maxClaims limits a coordinator's claims. Further readers are checked, but do not exclude others.
	maxClaims = 100_000
)

// readers are the RocketMQ clients that read one topic in one group: the time of each one's latest claim, by client id.
type readers struct{ pull, pop, modePop map[string]time.Time }

func (r *readers) all() [3]map[string]time.Time {
	return [...]map[string]time.Time{r.pull, r.pop, r.modePop}
}

// claims holds the readers of a coordinator's groups.
type claims struct {
	groups map[string]map[string]*readers // by group and topic
	count  int                            // upper bound of the number of claims
	swept  time.Time
}

// sweep removes expired claims.
func (c *claims) sweep(now time.Time) {
	if now.Sub(c.swept) < claimExpiry {
		return
	}
	c.swept, c.count = now, 0
	for name, topics := range c.groups {
		maps.DeleteFunc(topics, func(_ string, r *readers) bool {
			before := c.count
			for _, ids := range r.all() {
				maps.DeleteFunc(ids, func(_ string, at time.Time) bool { return now.Sub(at) > claimExpiry })
				c.count += len(ids)
			}
			return c.count == before
		})
		if len(topics) == 0 {
			delete(c.groups, name)
		}
	}
}

func (c *claims) add(now time.Time, claim *Claim) {
	if c.count >= maxClaims {
		return
	}
	if c.groups == nil {
		c.groups = map[string]map[string]*readers{}
	}
	if c.groups[claim.Group] == nil {
		c.groups[claim.Group] = map[string]*readers{}
	}
	r := c.groups[claim.Group][claim.Topic]
	if r == nil {
		r = &readers{map[string]time.Time{}, map[string]time.Time{}, map[string]time.Time{}}
		c.groups[claim.Group][claim.Topic] = r
	}
	c.count++
	switch {
	case !claim.Leases:
		r.pull[claim.Client] = now
	case claim.FollowsMode:
		r.modePop[claim.Client] = now
	default:
		r.pop[claim.Client] = now
	}
}

// Kinds of consumers, for error messages.
const (
	kafkaConsumers = "Kafka consumers"
	shareConsumers = "Kafka share consumers"
	pullConsumers  = "RocketMQ pull consumers"
	popConsumers   = "RocketMQ POP or gRPC consumers"
)

func conflict(group, topic, kind string) error {
	return fmt.Errorf("%w: group %s already consumes topic %s with %s; stop them first, or use another group",
		ErrInconsistentProtocol, clip(group), clip(topic), kind)
}

// active reports whether one of the readers is still a member of the group. A claim thus ends when its client leaves.
func (l *leadership) active(now time.Time, group string, ids map[string]time.Time) bool {
	return len(ids) > 0 && slices.ContainsFunc(l.clients.Consumers(group), func(c Consumer) bool {
		at, ok := ids[c.ID]
		return ok && now.Sub(at) <= claimExpiry
	})
}

// Claim lets a RocketMQ consumer read a topic. The error wraps ErrInconsistentProtocol if members of another kind
// consume it.
func (h *Host) Claim(c *Claim) (err error) {
	if absent := h.with(func(l *leadership) { err = l.claim(h.cfg.Now(), c) }); absent != nil {
		return absent
	}
	return err
}

func (l *leadership) claim(now time.Time, c *Claim) error {
	l.claims.sweep(now)
	r := l.claims.groups[c.Group][c.Topic]
	if r == nil {
		r = &readers{}
	}
	for _, ids := range r.all() {
		if _, ok := ids[c.Client]; ok {
			delete(ids, c.Client)
			l.claims.count--
		}
	}
	switch kind := l.machine.consumersOf(c.Group, c.Topic); {
	case kind == kafkaConsumers, kind == shareConsumers && !c.Leases:
		return conflict(c.Group, c.Topic, kind)
	case c.Leases && !(c.FollowsMode && c.PopMode) && l.active(now, c.Group, r.pull):
		return conflict(c.Group, c.Topic, pullConsumers)
	case !c.Leases && (l.active(now, c.Group, r.pop) || c.PopMode && l.active(now, c.Group, r.modePop)):
		return conflict(c.Group, c.Topic, popConsumers)
	}
	l.claims.add(now, c)
	return nil
}

// checkClaims rejects a Kafka member that subscribes to a topic that RocketMQ members of another kind consume.
func (l *leadership) checkClaims(now time.Time, group string, share bool, subscribes func(topic string) bool) error {
	for _, topic := range slices.Sorted(maps.Keys(l.claims.groups[group])) {
		switch r := l.claims.groups[group][topic]; {
		case !subscribes(topic), l.machine.consumersOf(group, topic) != "":
		case l.active(now, group, r.pull):
			return conflict(group, topic, pullConsumers)
		case !share && (l.active(now, group, r.pop) || l.active(now, group, r.modePop)):
			return conflict(group, topic, popConsumers)
		}
	}
	return nil
}

// subscribes reports whether a joining member is a consumer of a topic.
func (j *Join) subscribes(topic string) bool {
	return j.ProtocolType == ConsumerType && topicsIn(j.Protocols).topics[topic]
}

// subscribes reports whether a heartbeat subscribes to a topic.
func (h *ConsumerHeartbeat) subscribes(topic string) bool {
	if h.Epoch >= 0 && h.Regex != nil && *h.Regex != "" && len(*h.Regex) <= pattern.MaxBytes &&
		(h.Viewer == nil || h.Viewer.Sees(topic)) && matches(h.Metadata, *h.Regex, topic) {
		return true
	}
	return h.Epoch >= 0 && slices.Contains(h.Topics, topic)
}

func matches(topics Topics, regex, topic string) bool {
	found, _ := topics.Matching(regex) // an invalid expression matches nothing
	return slices.ContainsFunc(found, func(t Topic) bool { return t.Name == topic })
}

// topicsIn decodes the subscription of a classic consumer, which is the same in all its protocols.
func topicsIn(protocols []Protocol) subscription {
	s := subscription{topics: map[string]bool{}}
	s.known = len(protocols) > 0 && s.add(protocols[0].Metadata)
	return s
}

// consumersOf returns the kind of the Kafka members that subscribe to a topic, or "" if there are none.
func (m *Machine) consumersOf(name, topic string) string {
	switch g := m.groups[name]; {
	case g == nil:
	case g.consumer == nil:
		if g.protocolType == ConsumerType &&
			slices.ContainsFunc(g.members, func(mem *member) bool { return topicsIn(mem.protocols).topics[topic] }) {
			return kafkaConsumers
		}
	case slices.ContainsFunc(g.consumer.members, func(mem *consumerMember) bool {
		return slices.Contains(mem.topics, topic) || mem.regex != "" && g.topics.topics[topic]
	}):
		if g.consumer.share {
			return shareConsumers
		}
		return kafkaConsumers
	}
	return ""
}
