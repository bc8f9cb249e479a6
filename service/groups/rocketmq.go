package groups

import (
	"context"
	"fmt"
	"slices"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// rocketKind is RocketMQ's push, lite pull, broadcast, POP and gRPC consumers, which all join a group in the same way.
// They leave no record when they stop, so every group that no other kind recognizes may be theirs.
type rocketKind struct{ node Node }

func (k rocketKind) Traits(l *group.Listed) (Traits, bool) {
	t := Traits{Type: "offsets", Protocol: Classic, ClientAssigned: true, RedirectAbsent: true}
	if l.Consumers > 0 {
		t.Type, t.Label = "rocketmq", "rocketmq"
	}
	if k.hasLeasedOffsets(l.Group) {
		t.Type = "pop"
	}
	return t, true
}

func (k rocketKind) hasLeasedOffsets(name string) bool {
	store, ok := k.node.Store(k.node.Image().Slot(name))
	return ok && slices.ContainsFunc(store.Offsets().OfGroup(name), func(o rocketcore.CommittedOffset) bool {
		return o.Metadata == rocketcore.LeaseMetadata
	})
}

func (rocketKind) Count(context.Context, []Entry) {} // the coordinator counts them

func (rocketKind) Describe(_ context.Context, s *State, g *Group) {
	for i := range s.Consumers {
		c := &s.Consumers[i]
		m := Member{ID: c.ID, Client: c.ID, Host: "/" + c.Host, Assigned: c.Locked, NeedsRedirect: true}
		// The client registry has their subscriptions, with the filters. A Kafka group also lists them in its own form.
		if s.ProtocolType != "" {
			m.Topics = c.Topics
		}
		g.Members = append(g.Members, m)
	}
}

func (rocketKind) Subscriptions(s *State, subscribe func([]string, message.Offset)) {
	for i := range s.Consumers {
		c := &s.Consumers[i]
		if c.FromEnd {
			subscribe(c.Topics, group.StartAtEndIfTrimmed)
		} else {
			subscribe(c.Topics, group.StartAtBeginning)
		}
	}
}

func (rocketKind) PrepareDelete(_ context.Context, s *State) error {
	if len(s.Consumers) > 0 {
		return fmt.Errorf("%w: %d RocketMQ consumers", group.ErrNonEmptyGroup, len(s.Consumers))
	}
	return nil
}
