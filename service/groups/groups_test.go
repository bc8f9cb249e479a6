package groups

import (
	"errors"
	"maps"
	"testing"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// emptyNode has no group configs and no committed offsets.
type emptyNode struct{}

func (emptyNode) Image() *image.Image                           { return &image.Image{} }
func (emptyNode) Store(image.ShardID) (*rocketcore.Store, bool) { return nil, false }

func stateOf(l group.Listed, consumers ...group.Consumer) *State {
	s := &State{Described: group.Described{Listed: l, Generation: 7, Protocol: "uniform", Consumers: consumers}}
	s.Listed.Consumers = len(consumers)
	for range l.Members {
		s.Members = append(s.Members, group.DescribedMember{ID: "kafka", Subscriber: &group.Subscriber{}})
		s.MemberTopics = []string{"orders"}
	}
	return s
}

func consumerOf(topic string, fromEnd bool) group.Consumer {
	return group.Consumer{ID: "rocketmq", Consumes: group.Consumes{Topics: []string{topic}, FromEnd: fromEnd}}
}

func TestCoordinatedKinds(t *testing.T) {
	type starts = map[string]message.Offset
	type facts struct {
		groupType, label      string
		pausable, deletable   bool
		epoch                 int32
		blocking, redirecting int // members
	}
	classic := group.Listed{ProtocolType: "consumer", Members: 1}
	for name, c := range map[string]struct {
		state  *State
		want   facts
		starts starts
	}{
		"classic": {
			stateOf(classic), facts{groupType: "classic", label: "consumer", deletable: true, blocking: 1},
			starts{"orders": group.StartAtBeginning},
		},
		"stopped connect": {
			stateOf(group.Listed{ProtocolType: "connect"}),
			facts{groupType: "classic", label: "connect", deletable: true}, nil,
		},
		"consumer": {
			stateOf(group.Listed{ProtocolType: "consumer", Consumer: true, Members: 2}),
			facts{groupType: "consumer", label: "consumer", deletable: true, epoch: 7, blocking: 2},
			starts{"orders": group.StartAtBeginning},
		},
		"share": {
			stateOf(group.Listed{ProtocolType: "share", Share: true, Members: 1}),
			facts{groupType: "share", label: "share", deletable: true, epoch: 7, blocking: 1},
			starts{"orders": group.StartAtEnd},
		},
		"rocketmq": {
			stateOf(group.Listed{}, consumerOf("orders", true)),
			facts{groupType: "rocketmq", label: "rocketmq", pausable: true, redirecting: 1},
			starts{"orders": group.StartAtEndIfTrimmed},
		},
		"both protocols": {
			stateOf(classic, consumerOf("orders", true), consumerOf("audit", true)),
			facts{groupType: "classic", label: "consumer", blocking: 1, redirecting: 2},
			starts{"orders": group.StartAtBeginning, "audit": group.StartAtEndIfTrimmed},
		},
		"offsets": {stateOf(group.Listed{}), facts{groupType: "offsets", pausable: true, deletable: true}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := New(emptyNode{}, nil)
			g := s.describe(t.Context(), c.state)
			got := facts{groupType: g.Type, label: g.Label, pausable: g.Unpausable == "", epoch: g.Epoch}
			// The coordinator itself rejects the deletion of a group with Kafka members.
			got.deletable = !errors.Is(s.prepareDelete(t.Context(), c.state), group.ErrNonEmptyGroup)
			for _, m := range g.Members {
				if m.BlocksReset {
					got.blocking++
				}
				if m.NeedsRedirect {
					got.redirecting++
				}
			}
			if got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
			if got := s.Subscriptions(c.state); !maps.Equal(got, c.starts) {
				t.Errorf("subscriptions: got %v, want %v", got, c.starts)
			}
			if size := s.Count(t.Context(), []group.Listed{c.state.Listed})[0].Size; size != len(g.Members) {
				t.Errorf("listed with %d members, described with %d", size, len(g.Members))
			}
		})
	}
}
