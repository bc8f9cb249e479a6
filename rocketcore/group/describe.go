package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// Listed is one entry of a group listing.
type Listed struct {
	Group        string
	ProtocolType string
	State        State
	Consumer     bool // a consumer protocol group (KIP-848)
	Share        bool // a share group (KIP-932)
	Members      int  // number of Kafka members
	Consumers    int  // number of RocketMQ consumers
}

// setConsumers sets the number of RocketMQ consumers. A group that has only those is Stable.
func (l *Listed) setConsumers(consumers int) {
	l.Consumers = consumers
	if consumers > 0 && (l.State == Empty || l.State == Dead) {
		l.State = Stable
	}
}

// List returns the groups in the given states, or all groups if states is empty, ordered by name.
func (m *Machine) List(states []State) []Listed {
	var out []Listed
	for _, g := range m.sorted() {
		if l := g.listed(); len(states) == 0 || slices.Contains(states, l.State) {
			out = append(out, l)
		}
	}
	return out
}

func (g *group) listed() Listed {
	l := Listed{Group: g.name, ProtocolType: g.protocolType, State: g.state, Members: len(g.members)}
	if c := g.consumer; c != nil {
		l.Consumer = !c.share
		l.Share = c.share
		l.State = c.state()
		l.Members = len(c.members)
	}
	return l
}

// Described is the full description of a group.
type Described struct {
	Listed
	Generation int32  // or the group epoch of a consumer group
	Assigned   int32  // assignment epoch of a consumer group
	Protocol   string // set while Stable; for a consumer group, its assignor
	Leader     string
	Members    []DescribedMember
	Consumers  []Consumer
}

// DescribedMember describes a member. Metadata is set while the group is Stable.
type DescribedMember struct {
	ID, Instance         string
	ClientID, ClientHost string
	Metadata, Assignment []byte
	*Subscriber
}

// Subscriber holds the additional description of a consumer group member.
type Subscriber struct {
	Epoch       int32
	Rack        string
	Topics      []string
	Regex       string
	Classic     bool // uses the classic protocol
	Has, Target []message.Queue
}

// Describe describes a group, or returns false if it does not exist.
func (m *Machine) Describe(name string) (Described, bool) {
	g := m.groups[name]
	if g == nil {
		return Described{Listed: Listed{Group: name, State: Dead}}, false
	}
	if g.consumer != nil {
		return g.consumer.describe(), true
	}
	d := Described{
		Listed:     g.listed(),
		Generation: g.generation, Leader: g.leader, Members: make([]DescribedMember, len(g.members)),
	}
	if g.state == Stable {
		d.Protocol = g.protocol
	}
	for i, mem := range g.members {
		d.Members[i] = DescribedMember{
			ID: mem.id, Instance: mem.instance, ClientID: mem.clientID, ClientHost: mem.clientHost,
			Assignment: mem.assignment,
		}
		if g.state == Stable {
			d.Members[i].Metadata, _ = mem.metadata(g.protocol)
		}
	}
	return d, true
}

func (c *consumerGroup) describe() Described {
	d := Described{
		Listed: c.g.listed(), Generation: c.epoch, Assigned: c.assigned, Protocol: cmp.Or(c.assignor, c.preferred()),
		Members: make([]DescribedMember, len(c.members)),
	}
	for i, mem := range c.members {
		has := queuesHeld(slices.Concat(mem.has, mem.revoking))
		slices.SortFunc(has, message.Queue.Compare)
		d.Members[i] = DescribedMember{ID: mem.id, Instance: mem.instance, ClientID: mem.clientID,
			ClientHost: mem.clientHost, Subscriber: &Subscriber{
				Epoch: mem.epoch, Rack: mem.rack, Topics: mem.topics, Regex: mem.regex, Classic: mem.classic != nil,
				Has: has, Target: mem.target,
			}}
	}
	return d
}

// List lists the groups in the given states, or all groups if states is empty. It includes groups that have or had
// members, and groups that have only offsets, which count as Empty.
func (h *Host) List(states []State) ([]Listed, error) {
	var out []Listed
	err := h.with(func(l *leadership) {
		out = l.machine.List(nil)
		consumers := l.clients.sizes()
		others := slices.Concat(h.cfg.Storage.Groups(), slices.Collect(maps.Keys(consumers)))
		slices.Sort(others)
		for _, name := range slices.Compact(others) {
			// nodes also report RocketMQ consumers to a group's previous coordinator
			if !l.machine.Knows(name) && (h.cfg.Holds == nil || h.cfg.Holds(name)) {
				out = append(out, Listed{Group: name, State: Empty})
			}
		}
		for i := range out {
			out[i].setConsumers(consumers[out[i].Group])
		}
	})
	if len(states) > 0 {
		out = slices.DeleteFunc(out, func(l Listed) bool { return !slices.Contains(states, l.State) })
	}
	return out, err
}

// Describe describes a group. For an unknown group it returns ErrUnknownGroup and a Dead description. ErrLoading means
// that the group may have RocketMQ consumers that the coordinator has not learned of yet.
func (h *Host) Describe(name string) (Described, error) {
	var d Described
	var clients *clientCollector
	known := false
	err := h.with(func(l *leadership) {
		d, known = l.machine.Describe(name)
		if !known && h.hasOffsets(l, name) {
			d.State, known = Empty, true
		}
		clients = l.clients
		d.Consumers = clients.Consumers(name)
		d.setConsumers(len(d.Consumers))
		held := l.locks.of(name)
		for i := range d.Consumers {
			d.Consumers[i].Locked = held[d.Consumers[i].ID]
		}
	})
	if err == nil && !known && len(d.Consumers) == 0 {
		if err = ErrUnknownGroup; !clients.complete() {
			err = ErrLoading
		}
	}
	return d, err
}
