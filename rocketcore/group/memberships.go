package group

import (
	"maps"
	"slices"
)

// Membership is a Kafka consumer's membership in a group.
type Membership struct {
	Group  string   `json:"group"`
	Topics []string `json:"topics,omitempty"`
	// AnyTopic means that the member's subscription cannot be decoded.
	AnyTopic bool `json:"anyTopic,omitempty"`

	regex string
}

// Reads reports whether the member may be consuming a topic.
func (m *Membership) Reads(topic string) bool { return m.AnyTopic || slices.Contains(m.Topics, topic) }

// Memberships lists the members with a client id and host. It omits share groups, whose fetches name their group.
func (h *Host) Memberships(clientID, clientHost string) (found []Membership, err error) {
	err = h.with(func(l *leadership) { found = l.machine.memberships(clientID, clientHost) })
	for i := range found {
		if m := &found[i]; m.regex != "" {
			matching, _ := h.topics().Matching(m.regex) // validated when the member subscribed
			for _, t := range matching {
				m.Topics = append(m.Topics, t.Name)
			}
		}
	}
	return found, err
}

func (m *Machine) memberships(clientID, clientHost string) (found []Membership) {
	for mem, g := range m.byClient[clientAddress{clientID, clientHost}] {
		if membership, ok := mem.membership(g); ok {
			found = append(found, membership)
		}
	}
	return found
}

// clientAddress is all that a Fetch request tells about its consumer.
type clientAddress struct{ id, host string }

// anyMember is a member of a classic group or of a consumer protocol group.
type anyMember interface {
	address() clientAddress
	// membership returns false unless the member's fetches belong to the group without naming it.
	membership(g *group) (Membership, bool)
}

// memberIndex finds members and their groups by client address.
type memberIndex map[clientAddress]map[anyMember]*group

func (x memberIndex) add(mem anyMember, g *group) {
	at := mem.address()
	if x[at] == nil {
		x[at] = map[anyMember]*group{}
	}
	x[at][mem] = g
}

func (x memberIndex) remove(mem anyMember) {
	at := mem.address()
	delete(x[at], mem)
	if len(x[at]) == 0 {
		delete(x, at)
	}
}

func (mem *member) address() clientAddress { return clientAddress{mem.clientID, mem.clientHost} }

func (mem *member) membership(g *group) (Membership, bool) {
	if g.protocolType != ConsumerType {
		return Membership{}, false
	}
	s := topicsIn(mem.protocols)
	return Membership{Group: g.name, Topics: slices.Collect(maps.Keys(s.topics)), AnyTopic: !s.known}, true
}

func (mem *consumerMember) address() clientAddress {
	return clientAddress{mem.clientID, mem.clientHost}
}

func (mem *consumerMember) membership(g *group) (Membership, bool) {
	return Membership{Group: g.name, Topics: slices.Clone(mem.topics), regex: mem.regex}, !g.consumer.share
}

// setAddress updates the client id and host of an enlisted member.
func (c *consumerGroup) setAddress(mem *consumerMember, id, host string) {
	if mem.address() != (clientAddress{id, host}) {
		c.g.m.byClient.remove(mem)
		mem.clientID = id
		mem.clientHost = host
		mem.dirty = true
		c.g.m.byClient.add(mem, c.g)
	}
}
