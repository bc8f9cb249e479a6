package kafkacompat

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service/groups"
)

// ListGroups, v0-v5: the groups that this node coordinates, including RocketMQ groups that have committed offsets or
// members.
//
// v3 flexible; v4 state filter (KIP-518); v5 type filter (KIP-848). States and types are compared case-insensitively;
// an unknown name matches nothing. v1 and v2 change only throttling.

// typeOf returns a group's type in Kafka's terms.
func typeOf(l *group.Listed) string {
	switch {
	case l.Consumer:
		return groups.Consumer
	case l.Share:
		return groups.Share
	}
	return groups.Classic
}

func (f *Front) listGroups(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ListGroupsRequest)
	resp := kmsg.NewPtrListGroupsResponse()
	resp.Groups = []kmsg.ListGroupsResponseGroup{}
	filter := groupFilter{states: statesNamed(req.StatesFilter), types: req.TypesFilter}
	if len(req.StatesFilter) > 0 && len(filter.states) == 0 {
		return kafka.Now(resp)
	}
	var listed []group.Listed
	listed, resp.ErrorCode = f.coordinatedGroups()
	var query kafka.GroupListQuery
	if _, err := kafka.Extension(&req.UnknownTags, &query); err == nil && query.AllKinds {
		return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
			f.addAllKinds(ctx, resp, listed, &filter)
			return resp, ctx.Err()
		})
	}
	for i := range listed {
		if l := &listed[i]; filter.accepts(l.State, typeOf(l)) {
			resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{
				Group: l.Group, ProtocolType: l.ProtocolType, GroupState: l.State.String(), GroupType: typeOf(l),
			})
		}
	}
	return kafka.Now(resp)
}

// coordinatedGroups lists the groups of all coordinators on this node, or none if one of them cannot list its own.
func (f *Front) coordinatedGroups() (all []group.Listed, _ Code) {
	for _, host := range f.svc.Coordinators.GroupHosts() {
		listed, err := host.List(nil)
		switch code := coordinatorCode(err); code {
		case none:
			all = append(all, listed...)
		case notCoordinator: // another node lists this shard's groups
		default:
			return nil, code
		}
	}
	return all, none
}

// addAllKinds lists groups for duolog's tools; see kafka.GroupListQuery.
func (f *Front) addAllKinds(
	ctx context.Context, resp *kmsg.ListGroupsResponse, listed []group.Listed, filter *groupFilter,
) {
	for _, e := range f.svc.Groups.Count(ctx, listed) {
		traits := f.svc.Groups.Traits(&e.Listed)
		if !filter.accepts(e.State, traits.Protocol) {
			continue
		}
		out := kmsg.ListGroupsResponseGroup{
			Group: e.Group, ProtocolType: traits.ProtocolType, GroupState: e.State.String(), GroupType: traits.Protocol,
		}
		_ = kafka.SetExtension(&out.UnknownTags, kafka.GroupLabel{Label: traits.Label}) // a string always encodes
		resp.Groups = append(resp.Groups, out)
	}
}

// groupFilter selects groups by state and type. An empty list accepts all values.
type groupFilter struct {
	states []group.State
	types  []string
	// matched caches the result for each type, because the client decides the length of types.
	matched map[string]bool
}

func (f *groupFilter) accepts(state group.State, groupType string) bool {
	if len(f.states) > 0 && !slices.Contains(f.states, state) {
		return false
	}
	if f.matched == nil {
		f.matched = map[string]bool{}
	}
	matches, known := f.matched[groupType]
	if !known {
		matches = matchesType(f.types, groupType)
		f.matched[groupType] = matches
	}
	return matches
}

// statesNamed returns each state at most once, because every group is compared with the result.
func statesNamed(names []string) (states []group.State) {
	for s := range group.States() {
		matches := func(name string) bool { return strings.EqualFold(strings.TrimSpace(name), s.String()) }
		if slices.ContainsFunc(names, matches) {
			states = append(states, s)
		}
	}
	return states
}

// matchesType reports whether a type filter accepts kind. An empty filter accepts all types.
func matchesType(types []string, kind string) bool {
	return len(types) == 0 || slices.ContainsFunc(types, func(t string) bool { return strings.EqualFold(t, kind) })
}
