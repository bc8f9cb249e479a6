package groups

import (
	"context"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// Kafka's group types. A group without Kafka members has the type Classic.
const (
	Classic  = "classic"
	Consumer = "consumer" // KIP-848
	Share    = "share"    // KIP-932
)

// coordinated has the methods of a kind whose members the coordinator counts, and protects from a deletion.
type coordinated struct{}

func (coordinated) Count(context.Context, []Entry)              {}
func (coordinated) PrepareDelete(context.Context, *State) error { return nil }

func kafkaTraits(l *group.Listed, protocol string) Traits {
	return Traits{
		Type: protocol, ProtocolType: l.ProtocolType, Protocol: protocol, Label: l.ProtocolType,
		Unpausable: "it is a group of Kafka clients, and only RocketMQ and MQTT consumers can be paused; " +
			"stop its consumers instead",
		AllOrNothing: protocol != Classic,
	}
}

func kafkaMember(m *group.DescribedMember) Member {
	return Member{ID: m.ID, Client: m.ClientID, Host: m.ClientHost, BlocksReset: true}
}

// classicKind is Kafka's classic protocol, in which a member computes the assignment. Kafka Connect uses it too.
type classicKind struct{ coordinated }

func isClassic(l *group.Listed) bool { return l.ProtocolType != "" && !l.Consumer && !l.Share }

func (classicKind) Traits(l *group.Listed) (Traits, bool) {
	return kafkaTraits(l, Classic), isClassic(l)
}

func (classicKind) Describe(_ context.Context, s *State, g *Group) {
	if !isClassic(&s.Listed) {
		return
	}
	for i := range s.Members {
		from := &s.Members[i]
		m := kafkaMember(from)
		m.Instance = from.Instance
		m.Metadata, m.Assignment = from.Metadata, from.Assignment
		g.Members = append(g.Members, m)
	}
}

func (classicKind) Subscriptions(s *State, subscribe func([]string, message.Offset)) {
	if isClassic(&s.Listed) {
		subscribe(s.MemberTopics, group.StartAtBeginning) // consumers do not report their reset policy
	}
}

// consumerKind is Kafka's consumer protocol, in which the coordinator computes the assignment.
type consumerKind struct{ coordinated }

func (consumerKind) Traits(l *group.Listed) (Traits, bool) {
	return kafkaTraits(l, Consumer), l.Consumer
}

func (consumerKind) Describe(_ context.Context, s *State, g *Group) {
	if !s.Consumer {
		return
	}
	g.Epoch, g.Assignor = s.Generation, s.Protocol
	for i := range s.Members {
		from := &s.Members[i]
		m := assignedMember(from)
		m.Instance = from.Instance
		m.Pattern = from.Regex
		m.Target, m.HasTarget = from.Target, true
		g.Members = append(g.Members, m)
	}
}

func (consumerKind) Subscriptions(s *State, subscribe func([]string, message.Offset)) {
	if s.Consumer {
		subscribe(s.MemberTopics, group.StartAtBeginning) // consumers do not report their reset policy
	}
}

// assignedMember converts a member of a group with server-side assignment.
func assignedMember(from *group.DescribedMember) Member {
	m := kafkaMember(from)
	m.Epoch = from.Epoch
	m.Topics = from.Topics
	m.Assigned = from.Has
	return m
}

// shareKind is Kafka's share groups, whose members lease records.
type shareKind struct {
	coordinated
	node Node
}

func (shareKind) Traits(l *group.Listed) (Traits, bool) { return kafkaTraits(l, Share), l.Share }

func (shareKind) Describe(_ context.Context, s *State, g *Group) {
	if !s.Share {
		return
	}
	g.Epoch, g.Assignor = s.Generation, s.Protocol
	for i := range s.Members {
		g.Members = append(g.Members, assignedMember(&s.Members[i]))
	}
}

func (k shareKind) Subscriptions(s *State, subscribe func([]string, message.Offset)) {
	switch {
	case !s.Share:
	case startsAtLatest(k.node.Image(), s.Group):
		subscribe(s.MemberTopics, group.StartAtEnd)
	default:
		subscribe(s.MemberTopics, group.StartAtBeginning)
	}
}

func startsAtLatest(img *image.Image, shareGroup string) bool {
	g, ok := img.Group(shareGroup)
	if !ok {
		return true
	}
	reset, _ := controller.ParseOffsetReset(g.Configs[controller.ShareReset]) // validated when it was set
	return !reset.Earliest && reset.Ago == 0
}
