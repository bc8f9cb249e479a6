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

// Rule is an ACL in the words of the command line.
type Rule struct {
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Operation  string `json:"operation"`
	Permission string `json:"permission"`
	Resource   string `json:"resource"`
}

// AddRules allows or denies actions, separated by commas, on a resource.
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
		a := image.ACL{Pattern: pattern, Rule: image.Rule{Principal: principalOf(user), Host: host, Operation: o, Permission: image.Allow}}
		if deny {
			a.Permission = image.Deny
		}
		acls = append(acls, a)
	}
	if err := c.CreateACLs(ctx, acls); err != nil {
		return nil, permissionsOff(err)
	}
	return rulesOf(acls), nil
}

// Rules lists those about a user that hold for a resource. Both may be empty.
func (c *Client) Rules(ctx context.Context, user, about string) ([]Rule, error) {
	filter := anyACL()
	if user != "" {
		filter.Principal = new(principalOf(user))
	}
	if about != "" {
		p, err := parseResource(about)
		if err != nil {
			return nil, err
		}
		filter.Type, filter.Match, filter.Name = p.Type, image.MatchPattern, &p.Name
	}
	acls, err := c.ACLs(ctx, filter)
	if err != nil {
		return nil, permissionsOff(err)
	}
	return rulesOf(acls), nil
}

// RemoveRules removes a user's rules and returns them. Fields that are empty match all.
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
		return nil, fmt.Errorf("%w: the permission is %q, must be allow or deny", ErrUsage, like.Permission)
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
		filter.Type, filter.Match, filter.Name = p.Type, p.Match, &p.Name
	}
	removed := []image.ACL{}
	for _, o := range operations {
		filter.Operation = o
		acls, err := c.DeleteACLs(ctx, filter)
		if err != nil {
			return nil, permissionsOff(err)
		}
		removed = append(removed, acls...)
	}
	if len(removed) == 0 {
		return nil, notFound("there is no such rule about %s", *filter.Principal)
	}
	return rulesOf(removed), nil
}

// Decision says whether a user may do something.
type Decision struct {
	Allowed   bool   `json:"allowed"`
	Operation string `json:"operation"`
	Principal string `json:"principal"`
	Resource  string `json:"resource"`
	Why       string `json:"why"`
}

// Explain decides as the node would. From is the client's address, and may be empty.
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
	who := authorizer.Client{Principal: principalOf(user)}
	if from != "" {
		if who.Address, err = netip.ParseAddr(from); err != nil {
			return Decision{}, fmt.Errorf("%w: --from: %w", ErrUsage, err)
		}
	}
	settings, img, err := permissionsOf(ctx, c)
	if err != nil {
		return Decision{}, err
	}
	decision := settings.Decide(img, who, operations[0], resource.Type, resource.Name)
	return Decision{decision.Allowed, operations[0].String(), who.Principal, resourceName(resource), decision.String()}, nil
}

func rulesOf(acls []image.ACL) []Rule {
	rows := []Rule{}
	for _, a := range acls {
		rows = append(rows, Rule{a.Principal, a.Host, a.Operation.String(), a.Permission.String(), resourceName(a.Pattern)})
	}
	return rows
}

// resourceName writes a pattern as the command line takes it.
func resourceName(p image.Pattern) string {
	switch {
	case p.Type == image.ClusterResource:
		return "cluster"
	case p.Match == image.Prefixed:
		return strings.ToLower(p.Type.String()) + ":" + p.Name + "*"
	}
	return strings.ToLower(p.Type.String()) + ":" + p.Name
}

// parseResource reads one.
func parseResource(text string) (image.Pattern, error) {
	kind, name, named := strings.Cut(text, ":")
	t, known := image.ParseResourceType(kind)
	p := image.Pattern{Type: t, Match: image.Literal, Name: name}
	switch {
	case t == image.ClusterResource && (!named || name == image.ClusterName):
		p.Name = image.ClusterName
	case !known || !named || name == "":
		return p, fmt.Errorf("%w: %q is no resource; it is topic:NAME, group:NAME, transactionalid:NAME or cluster", ErrUsage, text)
	case name != image.Wildcard && strings.HasSuffix(name, "*"):
		p.Match, p.Name = image.Prefixed, strings.TrimSuffix(name, "*")
	}
	return p, nil
}

func principalOf(user string) string {
	if strings.HasPrefix(user, "User:") {
		return user
	}
	return "User:" + user
}

// parseActions reads operations, also by the words that RocketMQ has for them.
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
			return nil, fmt.Errorf("%w: there is no action %q; there are read, write, create, delete, alter, describe and others (duolog acl --help)", ErrUsage, name)
		}
		operations = append(operations, o)
	}
	return operations, nil
}

// permissionsOff says what to do where rules are not taken.
func permissionsOff(err error) error {
	if errors.Is(err, kerr.SecurityDisabled) {
		return fmt.Errorf("%w; start all nodes with authorizer.class.name (duolog config explain authorizer.class.name)", err)
	}
	return err
}

// anyACL matches all rules.
func anyACL() controller.ACLFilter {
	return controller.ACLFilter{Type: image.AnyResource, Match: image.AnyPattern, Operation: image.AnyOperation, Permission: image.AnyPermission}
}

// permissionsOf reads a node's settings of permissions, and the rules.
func permissionsOf(ctx context.Context, c *Client) (*authorizer.Settings, *image.Image, error) {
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
