// Package groups presents every kind of consumer group in one form, for the command line, the HTTP API and the metrics.
//
// All groups have a name, configs and committed offsets, and ACLs apply to the name. They differ in their members, and
// a [Kind] holds that difference. Tools act on a group's [Traits], and only print its type.
// docs/decisions/group-kinds.md explains the design.
package groups

import (
	"context"
	"errors"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// Kind is a kind of consumer. Its methods run on a group's coordinator, and must be safe for concurrent use.
//
// A group can have members of several kinds, so all methods but Traits are called for every group. They ignore the
// members of other kinds.
type Kind interface {
	// Traits returns the traits of a group, or false if the group is not of this kind.
	Traits(l *group.Listed) (Traits, bool)
	// Count adds the members that the coordinator does not track to the entries of a listing.
	Count(ctx context.Context, listing []Entry)
	// Describe adds the members of this kind to g.
	Describe(ctx context.Context, s *State, g *Group)
	// Subscriptions reports the topics that members subscribe to, each with the placeholder for the position in a
	// partition without a committed offset. It must not block, because every scrape calls it for every group.
	Subscriptions(s *State, subscribe func(topics []string, start message.Offset))
	// PrepareDelete precedes the deletion of a group's offsets. It rejects a group with members that the coordinator
	// would not notice, and otherwise discards the positions that the kind stores elsewhere.
	PrepareDelete(ctx context.Context, s *State) error
}

// Traits are the properties of a group that depend on its kind.
type Traits struct {
	// These names are only printed.
	Type         string // in the HTTP API, such as classic or pop
	ProtocolType string // such as consumer or connect; "" for RocketMQ groups and groups that have only offsets
	Protocol     string // Kafka's group type: classic, consumer or share
	Label        string // in the tables of the command line

	// Unpausable is the reason why the group cannot be paused, or "" if it can.
	Unpausable string
	// ClientAssigned means that members divide the partitions among themselves, and report their state on request.
	ClientAssigned bool
	// RedirectAbsent means that a consumer can return with its old offsets after it has lost its membership, so a reset
	// must also reach the leaders of the partitions.
	RedirectAbsent bool
	// AllOrNothing hides the group's description from a user who may not describe a topic of its assignment. Other
	// groups are described without such topics.
	AllOrNothing bool
}

// State is a coordinator's view of a group.
type State struct {
	group.Described
	// MemberTopics are the topics that the members in Described.Members consume.
	MemberTopics []string
}

// Entry is a group in a listing.
type Entry struct {
	group.Listed
	Size int // the number of members of all kinds
}

// Group describes a group.
type Group struct {
	Traits
	State    group.State // Dead if the group does not exist
	Epoch    int32       // of a group with server-side assignment
	Assignor string      // of such a group
	Members  []Member
	// Incomplete means that the group may have more members, because a node did not report its own.
	Incomplete bool
}

// Member is a member of a group.
type Member struct {
	ID, Instance string
	Client, Host string
	Epoch        int32
	Topics       []string // subscribed by name
	Pattern      string
	Assigned     []message.Queue // grouped by topic
	// Target is the assignment that the member is converging to, if HasTarget is set.
	Target    []message.Queue
	HasTarget bool
	// Metadata and Assignment replace Topics and Assigned in Kafka's classic protocol, where clients encode them.
	Metadata, Assignment []byte

	// A member that does neither of the following takes up a reset from the committed offsets.
	BlocksReset   bool // it would overwrite the offsets, so it must be stopped first
	NeedsRedirect bool // it would overwrite them, unless the leaders of its partitions redirect it
}

// Coordinators finds the coordinators on this node.
type Coordinators interface {
	GroupHost(name string) (*group.Host, error)
	Groups() []group.Listed
}

// Node gives access to the metadata and to this node's replicas.
type Node interface {
	Image() *image.Image
	Store(image.ShardID) (*rocketcore.Store, bool)
}

// Service serves the groups that this node coordinates.
type Service struct {
	coordinators Coordinators
	// kinds is in order of precedence: the first that recognizes a group gives it its traits. The last recognizes all.
	kinds []Kind
}

// New returns a service with the kinds whose members the group coordinator tracks.
func New(n Node, c Coordinators) *Service {
	return &Service{coordinators: c, kinds: []Kind{shareKind{node: n}, consumerKind{}, classicKind{}, rocketKind{n}}}
}

// Register adds a kind. A front calls it before the node serves requests.
func (s *Service) Register(k Kind) { s.kinds = slices.Insert(s.kinds, len(s.kinds)-1, k) }

// Traits returns the traits of a group.
func (s *Service) Traits(l *group.Listed) Traits {
	for _, k := range s.kinds {
		if traits, ok := k.Traits(l); ok {
			return traits
		}
	}
	return Traits{}
}

// List lists the groups. It omits those of a coordinator that is still loading.
func (s *Service) List(ctx context.Context) []Entry { return s.Count(ctx, s.coordinators.Groups()) }

// Count completes a coordinator's listing with the members of all kinds.
func (s *Service) Count(ctx context.Context, listed []group.Listed) []Entry {
	listing := make([]Entry, len(listed))
	for i, l := range listed {
		listing[i] = Entry{Listed: l, Size: l.Members + l.Consumers}
	}
	for _, k := range s.kinds {
		k.Count(ctx, listing)
	}
	for i := range listing {
		e := &listing[i]
		e.State = stateWith(e.State, e.Size)
	}
	return listing
}

// stateWith returns the state of a group whose members the coordinator may not track. Such members never rebalance.
func stateWith(state group.State, members int) group.State {
	if idle := state == group.Empty || state == group.Dead; idle && members > 0 {
		return group.Stable
	}
	return state
}

// State returns the coordinator's view of a group. An unknown group is Dead. With group.ErrLoading, the result is nil
// unless only the group's RocketMQ consumers are still unknown.
func (s *Service) State(name string) (*State, error) {
	host, err := s.coordinators.GroupHost(name)
	if err != nil {
		return nil, err
	}
	d, err := host.Describe(name)
	if errors.Is(err, group.ErrUnknownGroup) {
		err = nil
	}
	if err != nil && d.Group == "" {
		return nil, err
	}
	return &State{Described: d, MemberTopics: host.MemberTopics(name)}, err
}

// Describe describes a group. A group that does not exist is Dead, and has the traits that its name implies.
func (s *Service) Describe(ctx context.Context, name string) (Group, error) {
	state, err := s.State(name)
	if err != nil {
		return Group{}, err
	}
	return s.describe(ctx, state), nil
}

func (s *Service) describe(ctx context.Context, state *State) Group {
	g := Group{Traits: s.Traits(&state.Listed)}
	for _, k := range s.kinds {
		k.Describe(ctx, state, &g)
	}
	g.State = stateWith(state.State, len(g.Members))
	return g
}

// Subscriptions returns the topics that a group's members subscribe to, by the names that they use. The value is the
// position in a partition without a committed offset. Of several subscribers, the one that starts earliest counts.
func (s *Service) Subscriptions(state *State) map[string]message.Offset {
	starts := map[string]message.Offset{}
	subscribe := func(topics []string, start message.Offset) {
		for _, topic := range topics {
			// The placeholders are negative, and the highest is the beginning.
			if other, known := starts[topic]; !known || start > other {
				starts[topic] = start
			}
		}
	}
	for _, k := range s.kinds {
		k.Subscriptions(state, subscribe)
	}
	return starts
}

// PrepareDelete must succeed before the coordinator deletes a group. It may call other nodes.
func (s *Service) PrepareDelete(ctx context.Context, name string) error {
	state, err := s.State(name)
	if state == nil {
		return err
	}
	return s.prepareDelete(ctx, state)
}

func (s *Service) prepareDelete(ctx context.Context, state *State) error {
	for _, k := range s.kinds {
		if err := k.PrepareDelete(ctx, state); err != nil {
			return err
		}
	}
	return nil
}
