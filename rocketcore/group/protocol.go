package group

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// ConsumerType is the protocol type of consumer groups, the only one whose metadata the coordinator parses. Connect,
// Schema Registry and others have their own types.
const ConsumerType = "consumer"

// ShareType is the protocol type of share groups.
const ShareType = "share"

// supports reports whether a member with these protocols may join: it needs the group's protocol type and at least one
// protocol that all members support.
func (g *group) supports(protocolType string, protocols []Protocol) bool {
	if g.state == Empty {
		return protocolType != "" && len(protocols) > 0
	}
	return protocolType == g.protocolType &&
		slices.ContainsFunc(protocols, func(p Protocol) bool { return g.offeredByAll(p.Name) })
}

func (g *group) offeredByAll(name string) bool { return g.offered[name] == len(g.members) }

// choose elects the protocol of the next generation. Each member votes for the first of its protocols that all members
// support. A tie goes to the protocol that was voted for first.
func (g *group) choose() string {
	votes := map[string]int{}
	var order []string
	for _, mem := range g.members {
		i := slices.IndexFunc(mem.protocols, func(p Protocol) bool { return g.offeredByAll(p.Name) })
		if i < 0 {
			continue
		}
		name := mem.protocols[i].Name
		if votes[name] == 0 {
			order = append(order, name)
		}
		votes[name]++
	}
	var winner string
	for _, name := range order {
		if winner == "" || votes[name] > votes[winner] {
			winner = name
		}
	}
	return winner
}

// metadata returns the member's metadata for one protocol.
func (mem *member) metadata(name string) ([]byte, bool) {
	for i := range mem.protocols {
		if mem.protocols[i].Name == name {
			return mem.protocols[i].Metadata, true
		}
	}
	return nil, false
}

// offers reports whether the member has exactly these protocols.
func (mem *member) offers(protocols []Protocol) bool {
	return slices.EqualFunc(mem.protocols, protocols, func(a, b Protocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
}

// subscription is the set of topics that a consumer group subscribes to.
type subscription struct {
	known  bool // false: not a consumer group, or a member's metadata cannot be decoded
	topics map[string]bool
}

// subscribed collects the topics from all members' metadata for the chosen protocol.
func (g *group) subscribed() subscription {
	if g.protocolType != ConsumerType {
		return subscription{}
	}
	s := subscription{known: true, topics: map[string]bool{}}
	for _, mem := range g.members {
		metadata, _ := mem.metadata(g.protocol)
		if !s.add(metadata) {
			return subscription{}
		}
	}
	return s
}

// add decodes the topics at the start of a subscription (ConsumerProtocolSubscription.json: the version, then the
// topics, in every version). It ignores the rest, which some clients encode incorrectly (kafka.md I-36).
func (s *subscription) add(metadata []byte) bool {
	if len(metadata) < 6 {
		return false
	}
	count := int32(binary.BigEndian.Uint32(metadata[2:]))
	b := metadata[6:]
	for range count {
		if len(b) < 2 {
			return false
		}
		n := int(int16(binary.BigEndian.Uint16(b)))
		if n < 0 || len(b) < 2+n {
			return false
		}
		s.topics[string(b[2:2+n])] = true
		b = b[2+n:]
	}
	return true
}

// reads reports whether the group may be consuming a topic. A consumer group with an unknown subscription may consume
// any topic.
func (g *group) reads(topic string) bool {
	if g.topics.known {
		return g.topics.topics[topic]
	}
	return g.protocolType == ConsumerType
}
