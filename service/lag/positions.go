package lag

import (
	"context"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/rpc"
)

// Position is a group's position in a partition. Nodes exchange it as JSON.
type Position struct {
	Shard  image.ShardID
	Queue  message.Queue
	Offset message.Offset // a committed offset, or a placeholder such as group.StartAtEnd
	// LeasedBy is the group, if it consumes the partition through leases.
	LeasedBy string `json:",omitempty"`

	Topic    *image.Topic `json:"-"`
	Metadata string       `json:"-"` // of the committed offset
}

// IsAdded reports whether the position is the start of an added partition rather than a committed offset.
func (p Position) IsAdded() bool { return offsets.IsAdded(p.Offset, p.Metadata) }

// Membership describes the members of a group.
type Membership struct {
	// Kafka are the Kafka members. Every node knows the RocketMQ members.
	Kafka []Member
	// Topics has the topics that members of either protocol subscribe to, by the names that they use. The value is the
	// position in a partition without a committed offset.
	Topics map[string]message.Offset
	// HasOffsets is set if the group has committed offsets.
	HasOffsets bool
}

// Member is a Kafka member of a group.
type Member struct{ ID, Host string }

type membersRequest struct{ Group string }

// Members returns the membership of a group from its coordinator. It is empty for an unknown group.
func (s *Service) Members(ctx context.Context, name string) (Membership, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	return s.members.Call(ctx, s.env.Image().Slot(name), &membersRequest{Group: name})
}

// Knows reports whether a group's coordinator has Kafka members or committed offsets for it.
func (s *Service) Knows(ctx context.Context, name string) bool {
	m, err := s.Members(ctx, name)
	return err == nil && (len(m.Kafka) > 0 || m.HasOffsets)
}

func (s *Service) serveMembers(_ context.Context, _ rpc.Origin, r *membersRequest) (Membership, error) {
	m, err := s.localMembers(r.Group)
	if store, ok := s.env.Store(s.env.Image().Slot(r.Group)); ok {
		m.HasOffsets = len(store.Offsets().OfGroup(r.Group)) > 0
	}
	return m, err
}

func (s *Service) localMembers(name string) (Membership, error) {
	state, err := s.groups.State(name)
	if err != nil || state.State == group.Dead {
		return Membership{}, err
	}
	m := Membership{Topics: s.groups.Subscriptions(state)}
	for _, member := range state.Members {
		m.Kafka = append(m.Kafka, Member{ID: member.ID, Host: member.ClientHost})
	}
	return m, nil
}

// Coordinated returns the positions of a group that this node coordinates, in order of queues. They cover every
// partition of the topics in which the group has committed offsets or to which its members subscribe, so a consumer
// that fails on its first record also has lag.
func (s *Service) Coordinated(img *image.Image, name string) []Position {
	store, ok := s.env.Store(img.Slot(name))
	if !ok {
		return nil
	}
	// On error, the coordinator is changing, and the offsets alone count.
	m, _ := s.localMembers(name)
	return positionsOf(img, name, offsets.Positions(img, store.Offsets(), name), m)
}

// Positions is Coordinated on any node. It includes every commit made before the call.
func (s *Service) Positions(ctx context.Context, name string) ([]Position, error) {
	store, err := s.offsets.Of(name)
	if err != nil {
		return nil, err
	}
	list, err := store.List(ctx, name)
	if err != nil {
		return nil, err
	}
	committed := make([]rocketcore.CommittedOffset, len(list))
	for i, o := range list {
		committed[i] = rocketcore.CommittedOffset{
			Queue: o.QueueID(), Offset: message.Offset(o.Offset), FromLeases: o.Leased,
		}
	}
	// On error, the coordinator is changing or runs an earlier release, and the offsets alone count.
	m, _ := s.Members(ctx, name)
	return positionsOf(s.env.Image(), name, committed, m), nil
}

func positionsOf(img *image.Image, name string, committed []rocketcore.CommittedOffset, m Membership) []Position {
	var all []Position
	known, starts := map[message.Queue]bool{}, map[*image.Topic]message.Offset{}
	for _, c := range committed {
		p, ok := Unstarted(img, c.Queue)
		if !ok || c.Offset < 0 {
			continue
		}
		p.Offset, p.Metadata = c.Offset, c.Metadata
		if c.FromLeases || c.Metadata == rocketcore.LeaseMetadata {
			p.LeasedBy = name
		}
		all = append(all, p)
		known[p.Queue] = true
		starts[p.Topic] = group.StartAtBeginning
	}
	for topic, start := range m.Topics {
		if t, ok := img.Resolve(topic); ok {
			starts[t] = start
		}
	}
	for t, start := range starts {
		for number := range t.Queues {
			q := message.Queue{Topic: message.TopicID(t.ID), Number: int32(number)}
			if p, ok := Unstarted(img, q); ok && !known[q] {
				p.Offset = start
				all = append(all, p)
			}
		}
	}
	slices.SortFunc(all, func(a, b Position) int { return a.Queue.Compare(b.Queue) })
	return all
}
