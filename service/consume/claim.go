package consume

import (
	"cmp"
	"context"
	"slices"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service/route"
)

// Claimer is the group coordinator, which keeps incompatible kinds of consumers off one topic; see group.Claim.
type Claimer interface {
	Claim(ctx context.Context, claim group.Claim) error
}

// claim returns an error if the group consumes the topic with another kind of consumer. Exempt are pulls that take no
// part in the group's division of the topic: those of broadcasting consumers and of clients that are not members.
func (s *Service) claim(ctx context.Context, r *Read, t *image.Topic, leases bool) error {
	if s.Claimer == nil || image.GroupTopic(t.Name) || route.ToolGroups[r.Group] ||
		!leases && (r.Caller.ClientID == "" || r.broadcasting()) {
		return nil
	}
	img := s.env.Image()
	popped, _ := controller.ParsePopTopics(route.GroupConfigs(img, r.Group)[controller.PopTopics]) // validated when set
	return s.Claimer.Claim(ctx, group.Claim{
		Group: r.Group, Topic: cmp.Or(route.ResolveID(img, t.ID).Name, t.Name), Client: r.Caller.ClientID,
		Leases: leases, FollowsMode: leases && r.Member != nil,
		PopMode: slices.ContainsFunc(popped, func(p controller.PopTopic) bool { return p.Name == t.Name }),
	})
}
