package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/fault"
)

// AUTH_CREATE_ACL and related requests (class AuthorizationMetadataManagerImpl) expose the metadata's ACLs in
// RocketMQ's terms. An entry defines a user's access to one resource and replaces all earlier ACLs for that user and
// resource.

type aclAction struct {
	action     string
	operations []image.Operation
}

// aclActions maps RocketMQ's actions to ACL operations. An operation is displayed as the first action that includes it.
var aclActions = []aclAction{
	{"All", []image.Operation{image.All}},
	{"Pub", []image.Operation{image.Write}},
	{"Sub", []image.Operation{image.Read}},
	{"Create", []image.Operation{image.Create}},
	{"Update", []image.Operation{image.Alter, image.AlterConfigs}},
	{"Delete", []image.Operation{image.Delete}},
	{"Get", []image.Operation{image.DescribeOp, image.DescribeConfigs}},
	{"List", []image.Operation{image.DescribeOp}},
}

// actionOf returns the RocketMQ action for an operation, or false if there is none.
func actionOf(o image.Operation) (string, bool) {
	for _, w := range aclActions {
		if slices.Contains(w.operations, o) {
			return w.action, true
		}
	}
	return "", false
}

// kinds are RocketMQ's names of resource types.
var kinds = map[image.ResourceType]string{
	image.TopicResource: "Topic", image.GroupResource: "Group", image.ClusterResource: "Cluster",
}

// patternsOf parses a resource: Topic:orders, Group:billing*, Topic:*, Cluster:anything, or * for all.
func patternsOf(resource string) ([]image.Pattern, error) {
	if resource == image.Wildcard {
		return everyPattern(), nil
	}
	kind, name, named := strings.Cut(resource, ":")
	for t, word := range kinds {
		switch {
		case !named || name == "" || !strings.EqualFold(kind, word):
		case t == image.ClusterResource:
			return []image.Pattern{{Type: t, Match: image.Literal, Name: image.ClusterName}}, nil
		case name != image.Wildcard && strings.HasSuffix(name, image.Wildcard):
			return []image.Pattern{{Type: t, Match: image.Prefixed, Name: strings.TrimSuffix(name, image.Wildcard)}},
				nil
		default:
			return []image.Pattern{{Type: t, Match: image.Literal, Name: name}}, nil
		}
	}
	return nil, fault.New(fault.Forbidden,
		"invalid resource %q: use Topic:NAME, Group:NAME or Cluster:NAME, where NAME may end in *, or * alone",
		fault.Clip(resource))
}

// everyPattern returns patterns that match every topic, every group and the cluster.
func everyPattern() []image.Pattern {
	return []image.Pattern{
		{Type: image.TopicResource, Match: image.Literal, Name: image.Wildcard},
		{Type: image.GroupResource, Match: image.Literal, Name: image.Wildcard},
		{Type: image.ClusterResource, Match: image.Literal, Name: image.ClusterName},
	}
}

func allPatterns(p image.Pattern) bool { return slices.Contains(everyPattern(), p) }

// superUserACLs returns the ACLs that allow a principal every operation on every resource.
func superUserACLs(principal string) (all []image.ACL) {
	for _, p := range everyPattern() {
		all = append(all, image.ACL{
			Pattern: p, Rule: image.Rule{
				Principal: principal, Host: image.Wildcard, Operation: image.All, Permission: image.Allow,
			},
		})
	}
	return all
}

func resourceOf(p image.Pattern) (string, bool) {
	kind, ok := kinds[p.Type]
	switch {
	case p.Type == image.ClusterResource:
		return kind + ":" + image.Wildcard, ok
	case p.Match == image.Prefixed:
		return kind + ":" + p.Name + image.Wildcard, ok
	}
	return kind + ":" + p.Name, ok
}

// rulesOf converts an entry to metadata ACLs.
func rulesOf(principal string, e *remoting.AccessEntry) (rules []image.ACL, err error) {
	patterns, err := patternsOf(e.Resource)
	if err != nil {
		return nil, err
	}
	permission := image.Allow
	switch {
	case strings.EqualFold(e.Decision, image.Deny.String()):
		permission = image.Deny
	case !strings.EqualFold(e.Decision, image.Allow.String()):
		return nil, fault.New(fault.Forbidden, "invalid decision for %s: %q; use Allow or Deny", fault.Clip(e.Resource),
			fault.Clip(e.Decision))
	}
	if len(e.Actions) == 0 {
		return nil, fault.New(fault.Forbidden, "the entry for %s has no actions", fault.Clip(e.Resource))
	}
	hosts := e.Sources
	if len(hosts) == 0 {
		hosts = []string{image.Wildcard}
	}
	for _, host := range hosts {
		if _, ok := image.HostRange(host); !ok && host != image.Wildcard {
			return nil, fault.New(fault.Forbidden,
				"invalid source %q: use an IP address or a CIDR range, such as 10.0.0.7 or 10.0.0.0/24",
				fault.Clip(host))
		}
		for _, action := range e.Actions {
			i := slices.IndexFunc(aclActions, func(w aclAction) bool {
				return strings.EqualFold(w.action, strings.TrimSpace(action))
			})
			if i < 0 {
				return nil, fault.New(fault.Forbidden, "unknown action %q", fault.Clip(action))
			}
			if len(rules) > controller.MaxACLsPerCommand { // sources and actions multiply
				return nil, errTooManyRules
			}
			for _, o := range aclActions[i].operations {
				for _, p := range patterns {
					rules = append(rules, image.ACL{
						Pattern: p,
						Rule:    image.Rule{Principal: principal, Host: host, Operation: o, Permission: permission},
					})
				}
			}
		}
	}
	return rules, nil
}

// setRules creates the given ACLs and then deletes the principal's other ACLs whose patterns are selected. In this
// order, a retained ACL is never temporarily missing.
func setRules(
	ctx context.Context, f *handler.Node, principal string, selected func(image.Pattern) bool, rules []image.ACL,
) error {
	if len(rules) > 0 {
		if err := alter(ctx, f, &controller.CreateACLs{ACLs: rules}); err != nil {
			return err
		}
	}
	var stale []controller.ACLFilter
	for about := range f.Image().AllRules() {
		for _, r := range about.Rules {
			if r.Principal == principal && selected(about.Pattern) &&
				!slices.Contains(rules, image.ACL{Pattern: about.Pattern, Rule: r}) {
				stale = append(stale, controller.ACLFilter{
					Type: about.Type, Match: about.Match, Name: &about.Name, Principal: &r.Principal, Host: &r.Host,
					Operation: r.Operation, Permission: r.Permission,
				})
			}
		}
	}
	ctx, cancel := f.WithMetadataWait(ctx)
	defer cancel()
	for some := range slices.Chunk(stale, controller.MaxFiltersPerCommand) {
		result, err := controller.Propose(ctx, f.Node, &controller.DeleteACLs{Filters: some})
		if err != nil {
			return err
		}
		for _, gone := range result.Filters {
			if gone.Err != nil {
				return gone.Err
			}
		}
	}
	return nil
}

var errAuthorizationDisabled = fault.New(fault.Internal,
	"authorization is disabled (authorizer.class.name): all operations are allowed for every client")

// subject returns the principal that an ACL request refers to.
func subject(r *handler.Request) (principal string, err error) {
	principal, _ = r.Fields.Get("subject")
	name, isUser := strings.CutPrefix(principal, "User:")
	switch {
	case !r.Node.Guard.Enabled():
		return "", errAuthorizationDisabled
	case principal == "":
		return "", fault.New(fault.Invalid, "the request has no subject")
	case !isUser:
		return "", fault.New(fault.Forbidden, "invalid subject %q: expected the form User:alice", fault.Clip(principal))
	}
	if _, exists := r.Node.Image().User(name); !exists {
		return "", fault.New(fault.Forbidden, "user %q does not exist", fault.Clip(name))
	}
	return principal, nil
}

// SetAccess serves AUTH_CREATE_ACL and AUTH_UPDATE_ACL, which are also equivalent in Apache RocketMQ.
func SetAccess(ctx context.Context, r *handler.Request) error {
	var req remoting.AccessRules
	principal, err := subject(r)
	if err := cmp.Or(err, remoting.DecodeBody(r.Body, &req)); err != nil {
		return err
	}
	rules, about := []image.ACL{}, map[image.Pattern]bool{}
	for _, policy := range req.Policies {
		if policy.Type != "" && !strings.EqualFold(policy.Type, customPolicy) {
			return fault.New(fault.Forbidden,
				"policy type %s is not supported: an ACL for * applies wherever no other ACL allows or denies access",
				fault.Clip(policy.Type))
		}
		for i := range policy.Entries {
			of, err := rulesOf(principal, &policy.Entries[i])
			if err != nil {
				return err
			}
			for _, a := range of {
				about[a.Pattern] = true
			}
			rules = append(rules, of...)
			if len(rules) > controller.MaxACLsPerCommand {
				return errTooManyRules
			}
		}
	}
	if len(rules) == 0 {
		return fault.New(fault.Forbidden, "the request has no ACL entries")
	}
	if err := checkPrecedence(r.Node.Image(), principal, about, rules); err != nil {
		return err
	}
	return setRules(ctx, r.Node, principal, func(p image.Pattern) bool { return about[p] }, rules)
}

var errTooManyRules = fault.New(fault.Forbidden,
	"the request expands to more than %d ACLs, one for each resource, source and operation",
	controller.MaxACLsPerCommand)

// customPolicy is the type of explicit, non-default policies.
const customPolicy = "Custom"

// DeleteAccess serves AUTH_DELETE_ACL.
func DeleteAccess(ctx context.Context, r *handler.Request) error {
	principal, err := subject(r)
	if err != nil {
		return err
	}
	selected := func(image.Pattern) bool { return true }
	if resource, ok := r.Fields.Get("resource"); ok && resource != "" {
		patterns, err := patternsOf(resource)
		if err != nil {
			return err
		}
		selected = func(p image.Pattern) bool { return slices.Contains(patterns, p) }
	}
	return setRules(ctx, r.Node, principal, selected, nil)
}

// GetAccess serves AUTH_GET_ACL.
func GetAccess(r *handler.Request) *remoting.Command {
	principal, err := subject(r)
	if err != nil {
		return r.Fail(err)
	}
	all := accessOf(r.Node.Image(), func(p string) bool { return p == principal }, "")
	if len(all) == 0 {
		return r.OK()
	}
	return r.WithBody(remoting.EncodeBody(all[0]), nil)
}

// ListAccess serves AUTH_LIST_ACL.
func ListAccess(r *handler.Request) *remoting.Command {
	subject, _ := r.Fields.Get("subjectFilter")
	resource, _ := r.Fields.Get("resourceFilter")
	all := accessOf(r.Node.Image(), func(p string) bool { return strings.Contains(p, subject) }, resource)
	if len(all) == 0 {
		return r.OK()
	}
	return r.WithBody(remoting.EncodeBody(all), nil)
}

// accessOf returns the ACLs of the selected principals, omitting those that RocketMQ cannot express.
func accessOf(
	img *image.Image, selected func(principal string) bool, resourceFilter string,
) (all []remoting.AccessRules) {
	entries := map[string][]remoting.AccessEntry{}
	for about := range img.AllRules() {
		resource, ok := resourceOf(about.Pattern)
		if !ok || !strings.Contains(resource, resourceFilter) {
			continue
		}
		type source struct {
			principal, host string
			permission      image.Permission
		}
		actions := map[source][]string{}
		for _, r := range about.Rules {
			if action, ok := actionOf(r.Operation); ok && selected(r.Principal) {
				from := source{r.Principal, r.Host, r.Permission}
				if !slices.Contains(actions[from], action) {
					actions[from] = append(actions[from], action)
				}
			}
		}
		for _, from := range slices.SortedFunc(maps.Keys(actions), func(a, b source) int {
			return cmp.Or(cmp.Compare(a.permission, b.permission), strings.Compare(a.host, b.host))
		}) {
			e := remoting.AccessEntry{
				Resource: resource, Actions: actions[from], Sources: []string{}, Decision: from.permission.String(),
			}
			if from.host != image.Wildcard {
				e.Sources = []string{from.host}
			}
			entries[from.principal] = append(entries[from.principal], e)
		}
	}
	for _, principal := range slices.Sorted(maps.Keys(entries)) {
		all = append(all, remoting.AccessRules{
			Subject: principal, Policies: []remoting.AccessPolicy{{Type: customPolicy, Entries: entries[principal]}},
		})
	}
	return all
}
