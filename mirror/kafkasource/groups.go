package kafkasource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
)

// groupsPerRequest limits the groups whose offsets one request fetches.
const groupsPerRequest = 200

// Groups implements source.Source.
func (s *Source) Groups(ctx context.Context) (all []source.Group, _ error) {
	var names []string
	warnings, lookups := map[string]string{}, map[string]string{}
	typed := map[string]bool{} // a broker that reports no group types has no group configs either
	for _, shard := range s.client.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			return nil, fmt.Errorf("list groups: %w", shard.Err)
		}
		listed := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(listed.ErrorCode); err != nil {
			return nil, fmt.Errorf("list groups: %w", err)
		}
		for _, g := range listed.Groups {
			kind := cmp.Or(strings.ToLower(g.GroupType), classicType)
			typed[g.Group] = g.GroupType != ""
			if !strings.EqualFold(g.GroupState, "Empty") && !strings.EqualFold(g.GroupState, "Dead") {
				lookups[g.Group] = kind
			}
			switch kind {
			case shareType:
				group, err := s.shareGroup(ctx, g.Group)
				if err != nil {
					return nil, fmt.Errorf("fetch the offsets of share group %q: %w", g.Group, err)
				}
				group.Lookup = lookups[g.Group]
				all = append(all, group)
				continue
			case streamsType:
				warnings[g.Group] = "its offsets are copied, but the application must run with group.protocol=classic"
			}
			names = append(names, g.Group)
		}
	}
	slices.Sort(names)
	for part := range slices.Chunk(slices.Compact(names), groupsPerRequest) {
		fetched := s.admin.FetchManyOffsets(ctx, part...)
		for _, name := range part {
			g, r := source.Group{Name: name, Warning: warnings[name], Lookup: lookups[name]}, fetched[name]
			switch err := errors.Join(r.Err, r.Fetched.Error()); {
			case errors.Is(err, kerr.GroupIDNotFound):
				continue
			case errors.Is(err, kerr.GroupAuthorizationFailed):
				g.Denied = true
			case r.Err != nil, kerr.IsRetriable(r.Fetched.Error()):
				return nil, fmt.Errorf("fetch the offsets of group %q: %w", name, err)
			}
			for _, o := range r.Fetched.Sorted() {
				if o.Err == nil && o.At >= 0 {
					g.Offsets = append(g.Offsets, source.Offset{
						Topic: o.Topic, Queue: source.Queue{Number: o.Partition}, Offset: o.At, Metadata: o.Metadata,
					})
				}
			}
			all = append(all, g)
		}
	}
	var configurable []*source.Group
	for i := range all {
		if typed[all[i].Name] && !all[i].Denied {
			configurable = append(configurable, &all[i])
		}
	}
	if err := s.addGroupConfigs(ctx, configurable); err != nil {
		return nil, err
	}
	return all, nil
}

// shareGroup returns the positions of a share group. Kafka moves a stored start offset only now and then, and reports
// as the lag how many later records are not acknowledged (KIP-1226).
func (s *Source) shareGroup(ctx context.Context, name string) (source.Group, error) {
	g := source.Group{Name: name, Share: true}
	started, err := s.shareOffsets(ctx, name)
	if errors.Is(err, kerr.GroupAuthorizationFailed) {
		g.Denied = true
		return g, nil
	}
	if err != nil || len(started) == 0 {
		return g, err
	}
	wanted := map[string][]int32{}
	for p := range started {
		wanted[p.topic] = append(wanted[p.topic], p.number)
	}
	// The lag is read after the ends, so a lag of 0 covers all records before them.
	ends := s.listOffsets(ctx, wanted, latest)
	if started, err = s.shareOffsets(ctx, name); err != nil {
		return g, err
	}
	for p, state := range started {
		o := source.Offset{Topic: p.topic, Queue: source.Queue{Number: p.number}}
		end, known := ends[p]
		if !known {
			end = -1
		}
		o.Offset, o.Acknowledged = state.position(end)
		g.Offsets = append(g.Offsets, o)
	}
	return g, nil
}

// shareState is the state of a share group in a partition. A lag of -1 is unknown.
type shareState struct{ start, lag int64 }

// position returns the offset at which the group continues, and how many later records it has acknowledged, or -1. end
// is the partition's end offset, or -1.
func (s shareState) position(end int64) (offset, acknowledged int64) {
	switch {
	case end >= 0 && s.start >= end:
		return s.start, 0
	case end < 0 || s.lag < 0:
		return s.start, -1
	case s.lag == 0:
		return end, 0
	}
	return s.start, max(end-s.start-s.lag, 0)
}

func (s *Source) shareOffsets(ctx context.Context, name string) (map[partition]shareState, error) {
	r := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	r.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: name}}
	response, err := r.RequestWith(ctx, s.client)
	if err != nil {
		return nil, err
	}
	states := map[partition]shareState{}
	for _, described := range response.Groups {
		if err := kerr.ErrorForCode(described.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, err
		}
		for _, t := range described.Topics {
			for _, p := range t.Partitions {
				switch err := kerr.ErrorForCode(p.ErrorCode); {
				case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.TopicAuthorizationFailed):
				case err != nil:
					return nil, err
				case p.StartOffset >= 0:
					states[partition{t.Topic, p.Partition}] = shareState{p.StartOffset, p.Lag}
				}
			}
		}
	}
	return states, nil
}

// Access implements source.Source.
func (s *Source) Access(ctx context.Context) (*source.Access, error) {
	a := &source.Access{}
	for _, part := range []struct {
		name, right string
		add         func(context.Context, *source.Access) error
		denied      *bool
	}{
		{"ACLs", "Describe", s.addACLs, &a.DeniesACLs},
		{"quotas", "DescribeConfigs", s.addQuotas, &a.DeniesQuotas},
		{"users", "Describe", s.addUsers, new(bool)},
	} {
		switch err := part.add(ctx, a); {
		case denied(err):
			*part.denied = true
			a.Warnings = append(a.Warnings, fmt.Sprintf(
				"the source's %s cannot be read: the mirror's user lacks %s on the cluster", part.name, part.right))
		case undisclosed(err):
			a.Warnings = append(a.Warnings, fmt.Sprintf("the source's %s cannot be read: %v", part.name, err))
		case err != nil:
			return nil, fmt.Errorf("describe %s: %w", part.name, err)
		}
	}
	return a, nil
}

func (s *Source) addACLs(ctx context.Context, a *source.Access) error {
	r := kmsg.NewPtrDescribeACLsRequest()
	r.ResourceType, r.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	r.Operation, r.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	response, err := r.RequestWith(ctx, s.client)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil
	}
	a.HasACLs = err == nil
	if err != nil {
		return err
	}
	for _, resource := range response.Resources {
		for _, rule := range resource.ACLs {
			a.ACLs = append(a.ACLs, image.ACL{
				Pattern: image.Pattern{
					Type:  image.ResourceType(resource.ResourceType),
					Match: image.PatternType(resource.ResourcePatternType),
					Name:  resource.ResourceName,
				},
				Rule: image.Rule{
					Principal: rule.Principal, Host: rule.Host, Operation: image.Operation(rule.Operation),
					Permission: image.Permission(rule.PermissionType),
				},
			})
		}
	}
	return nil
}

func (s *Source) addQuotas(ctx context.Context, a *source.Access) error {
	described, err := s.admin.DescribeClientQuotas(ctx, false, nil)
	a.HasQuotas = err == nil
	if err != nil {
		return err
	}
	for _, d := range described {
		q := image.Quota{Limits: map[string]float64{}}
		parts := map[string]*image.QuotaName{
			"user": &q.Entity.User, "client-id": &q.Entity.ClientID, "ip": &q.Entity.Address,
		}
		for _, c := range d.Entity {
			switch part := parts[c.Type]; {
			case part == nil:
				a.Warnings = append(a.Warnings, fmt.Sprintf("quotas for entities of type %q are not supported", c.Type))
				d.Values = nil
			case c.Name == nil:
				*part = image.DefaultQuota
			default:
				*part = image.QuotaOf(*c.Name)
			}
		}
		for _, v := range d.Values {
			q.Limits[v.Key] = v.Value
		}
		if len(q.Limits) > 0 {
			a.Quotas = append(a.Quotas, q)
		}
	}
	return nil
}

func (s *Source) addUsers(ctx context.Context, a *source.Access) error {
	r := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	// An empty list also selects all users. Kafka never responds when it denies a request with a null list.
	r.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{}
	response, err := r.RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	var names []string
	for _, u := range response.Results {
		names = append(names, u.User)
	}
	slices.Sort(names)
	if len(names) > 0 {
		a.Warnings = append(a.Warnings, "passwords cannot be read from the source; "+
			"create these users with duolog user add: "+strings.Join(names, ", "))
	}
	return kerr.ErrorForCode(response.ErrorCode)
}
