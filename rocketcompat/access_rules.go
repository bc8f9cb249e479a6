package rocketcompat

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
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
	return nil, reject(remoting.NoPermission,
		"invalid resource %q: use Topic:NAME, Group:NAME or Cluster:NAME, where NAME may end in *, or * alone",
		clip(resource))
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
		return nil, reject(remoting.NoPermission, "invalid decision for %s: %q; use Allow or Deny", clip(e.Resource),
			clip(e.Decision))
	}
	if len(e.Actions) == 0 {
		return nil, reject(remoting.NoPermission, "the entry for %s has no actions", clip(e.Resource))
	}
	hosts := e.Sources
	if len(hosts) == 0 {
		hosts = []string{image.Wildcard}
	}
	for _, host := range hosts {
		if _, ok := image.HostRange(host); !ok && host != image.Wildcard {
			return nil, reject(remoting.NoPermission,
				"invalid source %q: use an IP address or a CIDR range, such as 10.0.0.7 or 10.0.0.0/24", clip(host))
		}
		for _, action := range e.Actions {
			i := slices.IndexFunc(aclActions, func(w aclAction) bool {
				return strings.EqualFold(w.action, strings.TrimSpace(action))
			})
			if i < 0 {
				return nil, reject(remoting.NoPermission, "unknown action %q", clip(action))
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
func (f *Front) setRules(
	ctx context.Context, principal string, selected func(image.Pattern) bool, rules []image.ACL,
) error {
	if len(rules) > 0 {
		if err := f.alter(ctx, &controller.CreateACLs{ACLs: rules}); err != nil {
			return err
		}
	}
	var stale []controller.ACLFilter
	for about := range f.cluster.Image().AllRules() {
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
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	for some := range slices.Chunk(stale, controller.MaxFiltersPerCommand) {
		result, err := controller.Propose(ctx, f.cluster, &controller.DeleteACLs{Filters: some})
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

var errAuthorizationDisabled = reject(remoting.SystemError,
	"authorization is disabled (authorizer.class.name): all operations are allowed for every client")

// subject returns the principal that an ACL request refers to.
func (r *request) subject() (principal string, err error) {
	principal, _ = r.Fields.Get("subject")
	name, isUser := strings.CutPrefix(principal, "User:")
	switch {
	case !r.front.authorizationEnabled():
		return "", errAuthorizationDisabled
	case principal == "":
		return "", reject(remoting.InvalidParameter, "the request has no subject")
	case !isUser:
		return "", reject(remoting.NoPermission, "invalid subject %q: expected the form User:alice", clip(principal))
	}
	if _, exists := r.front.cluster.Image().User(name); !exists {
		return "", reject(remoting.NoPermission, "user %q does not exist", clip(name))
	}
	return principal, nil
}

// setAccess serves AUTH_CREATE_ACL and AUTH_UPDATE_ACL, which are also equivalent in Apache RocketMQ.
func setAccess(ctx context.Context, r *request) *remoting.Command {
	principal, err := r.subject()
	if err != nil {
		return r.failure(err)
	}
	var req remoting.AccessRules
	if err := remoting.DecodeBody(r.Body, &req); err != nil {
		return r.failure(err)
	}
	rules, about := []image.ACL{}, map[image.Pattern]bool{}
	for _, policy := range req.Policies {
		if policy.Type != "" && !strings.EqualFold(policy.Type, customPolicy) {
			return r.failure(reject(remoting.NoPermission,
				"policy type %s is not supported: an ACL for * applies wherever no other ACL allows or denies access",
				clip(policy.Type)))
		}
		for i := range policy.Entries {
			of, err := rulesOf(principal, &policy.Entries[i])
			if err != nil {
				return r.failure(err)
			}
			for _, a := range of {
				about[a.Pattern] = true
			}
			rules = append(rules, of...)
		}
	}
	if len(rules) == 0 {
		return r.failure(reject(remoting.NoPermission, "the request has no ACL entries"))
	}
	return r.done(r.front.setRules(ctx, principal, func(p image.Pattern) bool { return about[p] }, rules))
}

// customPolicy is the type of explicit, non-default policies.
const customPolicy = "Custom"

func deleteAccess(ctx context.Context, r *request) *remoting.Command {
	principal, err := r.subject()
	if err != nil {
		return r.failure(err)
	}
	selected := func(image.Pattern) bool { return true }
	if resource, ok := r.Fields.Get("resource"); ok && resource != "" {
		patterns, err := patternsOf(resource)
		if err != nil {
			return r.failure(err)
		}
		selected = func(p image.Pattern) bool { return slices.Contains(patterns, p) }
	}
	return r.done(r.front.setRules(ctx, principal, selected, nil))
}

func getAccess(r *request) *remoting.Command {
	principal, err := r.subject()
	if err != nil {
		return r.failure(err)
	}
	all := accessOf(r.front.cluster.Image(), func(p string) bool { return p == principal }, "")
	if len(all) == 0 {
		return r.ok()
	}
	return r.body(remoting.EncodeBody(all[0]), nil)
}

func listAccess(r *request) *remoting.Command {
	subject, _ := r.Fields.Get("subjectFilter")
	resource, _ := r.Fields.Get("resourceFilter")
	all := accessOf(r.front.cluster.Image(), func(p string) bool { return strings.Contains(p, subject) }, resource)
	if len(all) == 0 {
		return r.ok()
	}
	return r.body(remoting.EncodeBody(all), nil)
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
