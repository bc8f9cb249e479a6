package kafkasource

import (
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
	warnings := map[string]string{}
	for _, shard := range s.client.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			return nil, fmt.Errorf("list groups: %w", shard.Err)
		}
		listed := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(listed.ErrorCode); err != nil {
			return nil, fmt.Errorf("list groups: %w", err)
		}
		for _, g := range listed.Groups {
			switch strings.ToLower(g.GroupType) {
			case "share":
				group, err := s.shareGroup(ctx, g.Group)
				if err != nil {
					return nil, fmt.Errorf("fetch the offsets of share group %q: %w", g.Group, err)
				}
				all = append(all, group)
				continue
			case "streams":
				warnings[g.Group] = "its offsets are copied, but the application must run with group.protocol=classic"
			}
			names = append(names, g.Group)
		}
	}
	slices.Sort(names)
	for part := range slices.Chunk(slices.Compact(names), groupsPerRequest) {
		fetched := s.admin.FetchManyOffsets(ctx, part...)
		for _, name := range part {
			g, r := source.Group{Name: name, Warning: warnings[name]}, fetched[name]
			switch err := errors.Join(r.Err, r.Fetched.Error()); {
			case errors.Is(err, kerr.GroupIDNotFound):
				continue
			case errors.Is(err, kerr.GroupAuthorizationFailed):
				g.Warning = "its offsets are not copied: the source denies Describe on the group"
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
	return all, nil
}

// shareGroup returns the start offsets of a share group.
func (s *Source) shareGroup(ctx context.Context, name string) (source.Group, error) {
	g := source.Group{
		Name: name, Warning: "records that were acknowledged beyond its start offsets are delivered again",
	}
	r := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	r.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: name}}
	response, err := r.RequestWith(ctx, s.client)
	if err != nil {
		return g, err
	}
	for _, described := range response.Groups {
		if err := kerr.ErrorForCode(described.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return g, err
		}
		for _, t := range described.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); kerr.IsRetriable(err) {
					return g, err
				} else if err == nil && p.StartOffset >= 0 {
					g.Offsets = append(g.Offsets,
						source.Offset{Topic: t.Topic, Queue: source.Queue{Number: p.Partition}, Offset: p.StartOffset})
				}
			}
		}
	}
	return g, nil
}

// Access implements source.Source.
func (s *Source) Access(ctx context.Context) (*source.Access, error) {
	a := &source.Access{}
	for _, part := range []struct {
		name string
		add  func(context.Context, *source.Access) error
	}{{"ACLs", s.addACLs}, {"quotas", s.addQuotas}, {"users", s.addUsers}} {
		if err := part.add(ctx, a); undisclosed(err) {
			a.Warnings = append(a.Warnings, fmt.Sprintf("the source's %s cannot be read: %v", part.name, err))
		} else if err != nil {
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
	if a.HasACLs = err == nil; err != nil {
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
	if a.HasQuotas = err == nil; err != nil {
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
	users, err := s.admin.DescribeUserSCRAMs(ctx)
	var names []string
	for _, u := range users.Sorted() {
		names = append(names, u.User)
	}
	if len(names) > 0 {
		a.Warnings = append(a.Warnings, "passwords cannot be read from the source; "+
			"create these users with duolog user add: "+strings.Join(names, ", "))
	}
	return err
}
