package admin

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// Rule is an ACL in command-line notation.
type Rule struct {
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Operation  string `json:"operation"`
	Permission string `json:"permission"`
	Resource   string `json:"resource"`
}

// AddRules allows or denies a comma-separated list of actions on a resource.
func (c *Client) AddRules(ctx context.Context, user, actions, about, host string, deny bool) ([]Rule, error) {
	operations, err := parseActions(actions)
	if err != nil {
		return nil, err
	}
	pattern, err := parseResource(about)
	if err != nil {
		return nil, err
	}
	var acls []image.ACL
	for _, o := range operations {
		a := image.ACL{
			Pattern: pattern,
			Rule:    image.Rule{Principal: principalOf(user), Host: host, Operation: o, Permission: image.Allow},
		}
		if deny {
			a.Permission = image.Deny
		}
		acls = append(acls, a)
	}
	if err := c.CreateACLs(ctx, acls); err != nil {
		return nil, withAuthorizerHint(err)
	}
	return rulesOf(acls), nil
}

// Rules lists the ACLs of a user that apply to a resource. An empty user or resource matches all.
func (c *Client) Rules(ctx context.Context, user, about string) ([]Rule, error) {
	filter := anyACL()
	if user != "" {
		filter.Principal = new(principalOf(user))
	}
	if about == "" {
		acls, err := c.ACLs(ctx, filter)
		return rulesOf(acls), withAuthorizerHint(err)
	}
	resources, err := c.resourcesOf(ctx, about)
	if err != nil {
		return nil, withAuthorizerHint(err)
	}
	var all []image.ACL
	seen := map[image.ACL]bool{}
	for _, p := range resources {
		filter.Type = p.Type
		filter.Match = image.MatchPattern
		filter.Name = &p.Name
		acls, err := c.ACLs(ctx, filter)
		if err != nil {
			return nil, withAuthorizerHint(err)
		}
		for _, a := range acls {
			if !seen[a] {
				seen[a], all = true, append(all, a)
			}
		}
	}
	return rulesOf(all), nil
}

// resourcesOf parses a resource and returns every name under which ACLs apply to it.
func (c *Client) resourcesOf(ctx context.Context, about string) ([]image.Pattern, error) {
	p, err := parseResource(about)
	if err != nil || p.Type != image.TopicResource || p.Match != image.Literal {
		return []image.Pattern{p}, err
	}
	names, err := c.topicNames(ctx, p.Name)
	all := []image.Pattern{{Type: p.Type, Name: names.Name}}
	if names.Alias != "" && !names.Missing {
		all = append(all, image.Pattern{Type: p.Type, Name: names.Alias})
	}
	if group, ok := image.GroupOf(names.Name); ok {
		all = append(all, image.Pattern{Type: image.GroupResource, Name: group})
	}
	return all, err
}

// RemoveRules removes a user's ACLs and returns them. Empty fields match all.
func (c *Client) RemoveRules(ctx context.Context, like Rule) ([]Rule, error) {
	filter, operations := anyACL(), []image.Operation{image.AnyOperation}
	filter.Principal = new(principalOf(like.Principal))
	if like.Host != "" {
		filter.Host = &like.Host
	}
	switch strings.ToLower(like.Permission) {
	case "":
	case "allow":
		filter.Permission = image.Allow
	case "deny":
		filter.Permission = image.Deny
	default:
		return nil, fmt.Errorf("%w: invalid permission %q; use allow or deny", ErrUsage, like.Permission)
	}
	var err error
	if like.Operation != "" {
		if operations, err = parseActions(like.Operation); err != nil {
			return nil, err
		}
	}
	if like.Resource != "" {
		p, err := parseResource(like.Resource)
		if err != nil {
			return nil, err
		}
		filter.Type = p.Type
		filter.Match = p.Match
		filter.Name = &p.Name
	}
	removed := []image.ACL{}
	for _, o := range operations {
		filter.Operation = o
		acls, err := c.DeleteACLs(ctx, filter)
		if err != nil {
			return nil, withAuthorizerHint(err)
		}
		removed = append(removed, acls...)
	}
	if len(removed) == 0 {
		return nil, notFound("no matching ACL for %s", *filter.Principal)
	}
	return rulesOf(removed), nil
}

// Decision is the result of an authorization check.
type Decision struct {
	Allowed   bool   `json:"allowed"`
	Operation string `json:"operation"`
	Principal string `json:"principal"`
	Resource  string `json:"resource"`
	Reason    string `json:"why"`
}

// Explain evaluates an authorization check as the node would. from is the client's address and may be empty.
func (c *Client) Explain(ctx context.Context, user, action, about, from string) (Decision, error) {
	operations, err := parseActions(action)
	if err != nil {
		return Decision{}, err
	}
	resource, err := parseResource(about)
	if err != nil {
		return Decision{}, err
	}
	if resource.Match != image.Literal || len(operations) != 1 {
		return Decision{}, fmt.Errorf("%w: explain takes one action and one resource", ErrUsage)
	}
	principal := authorizer.Client{Principal: principalOf(user)}
	if from != "" {
		if principal.Address, err = netip.ParseAddr(from); err != nil {
			return Decision{}, fmt.Errorf("%w: --from: %w", ErrUsage, err)
		}
	}
	settings, img, err := loadAuthorizer(ctx, c)
	if err != nil {
		return Decision{}, err
	}
	decision := settings.Decide(img, principal, operations[0], resource.Type, resource.Name)
	if resource.Type == image.TopicResource && settings.On { // img has the ACLs but no topics
		names, err := c.topicNames(ctx, resource.Name)
		if err != nil {
			return Decision{}, err
		}
		decision = settings.DecideTopic(img, principal, operations[0], names)
	}
	return Decision{decision.Allowed, operations[0].String(), principal.Principal, resourceName(resource),
		decision.String()}, nil
}

func rulesOf(acls []image.ACL) []Rule {
	rows := []Rule{}
	for _, a := range acls {
		rows = append(rows,
			Rule{a.Principal, a.Host, a.Operation.String(), a.Permission.String(), resourceName(a.Pattern)})
	}
	return rows
}

// resourceName formats a pattern in command-line notation.
func resourceName(p image.Pattern) string {
	switch {
	case p.Type == image.ClusterResource:
		return "cluster"
	case p.Match == image.Prefixed:
		return strings.ToLower(p.Type.String()) + ":" + p.Name + "*"
	}
	return strings.ToLower(p.Type.String()) + ":" + p.Name
}

// parseResource parses a pattern in command-line notation.
func parseResource(text string) (image.Pattern, error) {
	kind, name, named := strings.Cut(text, ":")
	t, known := image.ParseResourceType(kind)
	p := image.Pattern{Type: t, Match: image.Literal, Name: name}
	switch {
	case t == image.ClusterResource && (!named || name == image.ClusterName):
		p.Name = image.ClusterName
	case !known || !named || name == "":
		return p, fmt.Errorf("%w: invalid resource %q; use topic:NAME, group:NAME, transactionalid:NAME or cluster",
			ErrUsage, text)
	case name != image.Wildcard && strings.HasSuffix(name, "*"):
		p.Match, p.Name = image.Prefixed, strings.TrimSuffix(name, "*")
	}
	return p, nil
}

func principalOf(user string) string {
	if kind, name, ok := strings.Cut(user, ":"); ok && strings.EqualFold(kind, "User") {
		user = name
	}
	return "User:" + user
}

// parseActions parses operation names, including RocketMQ's pub and sub.
func parseActions(list string) (operations []image.Operation, err error) {
	for name := range strings.SplitSeq(list, ",") {
		switch strings.ToLower(name) {
		case "pub":
			name = "write"
		case "sub":
			name = "read"
		}
		o, known := image.ParseOperation(strings.ReplaceAll(name, "-", ""))
		if !known {
			return nil, fmt.Errorf("%w: unknown action %q; use read, write, create, delete, alter, describe or "+
				"another action from duolog acl --help", ErrUsage, name)
		}
		operations = append(operations, o)
	}
	return operations, nil
}

// withAuthorizerHint adds a hint to the error returned when authorization is disabled.
func withAuthorizerHint(err error) error {
	if errors.Is(err, kerr.SecurityDisabled) {
		return fmt.Errorf(
			"%w; start all nodes with authorizer.class.name (duolog config explain authorizer.class.name)", err)
	}
	return err
}

// anyACL returns a filter that matches all ACLs.
func anyACL() controller.ACLFilter {
	return controller.ACLFilter{
		Type: image.AnyResource, Match: image.AnyPattern, Operation: image.AnyOperation,
		Permission: image.AnyPermission,
	}
}

// loadAuthorizer reads a node's authorization settings and the ACLs.
func loadAuthorizer(ctx context.Context, c *Client) (*authorizer.Settings, *image.Image, error) {
	settings, img := &authorizer.Settings{}, new(image.Image)
	configs, err := c.NodeConfigs(ctx, "authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found")
	if err != nil {
		return nil, nil, err
	}
	for _, config := range configs {
		if config.Value == nil {
			continue
		}
		switch value := *config.Value; config.Name {
		case "authorizer.class.name":
			settings.On = value != ""
		case "super.users":
			settings.SuperUsers = authorizer.ParsePrincipals(value)
		case "allow.everyone.if.no.acl.found":
			settings.AllowWithoutRules = value == "true"
		}
	}
	if !settings.On {
		return settings, img, nil
	}
	acls, err := c.ACLs(ctx, anyACL())
	if err != nil {
		return nil, nil, err
	}
	rules := map[image.Pattern]*image.Rules{}
	for _, a := range acls {
		if rules[a.Pattern] == nil {
			rules[a.Pattern] = &image.Rules{Pattern: a.Pattern}
		}
		rules[a.Pattern].Rules = append(rules[a.Pattern].Rules, a.Rule)
	}
	for _, r := range rules {
		if img, err = img.Apply(r); err != nil {
			return nil, nil, err
		}
	}
	return settings, img, nil
}
