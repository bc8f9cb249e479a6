package authorizer

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// Client is who wants something.
type Client struct {
	Principal string // User:alice
	Address   netip.Addr
	Listener  string // by which it came in
}

// Settings are what a node's settings say.
type Settings struct {
	On         bool     // else everybody may do everything
	SuperUsers []string // principals that may do everything (super.users)
	// AllowWithoutRules lets everybody do everything with a resource that no rule is about (allow.everyone.if.no.acl.found).
	AllowWithoutRules bool
}

// Decision is whether a client may do something, and why.
type Decision struct {
	Allowed bool
	rules   *image.Rules // that have the one that decided; nil if none did
	rule    *image.Rule
	why     string // if there is no rule
}

// Reasons that are no rules.
const (
	isOff          = "permissions are off, because authorizer.class.name is not set"
	isSuper        = "the user is one of super.users"
	noRulesAllowed = "no rule is about the resource, and allow.everyone.if.no.acl.found is true"
	noRules        = "no rule is about the resource"
	noneAllows     = "no rule about the resource allows it"
	someAllowed    = "it is allowed with some resource of this kind"
	noneAllowed    = "it is allowed with no resource of this kind"
)

// Rule is the rule that decided; false if none did.
func (d Decision) Rule() (image.ACL, bool) {
	if d.rule == nil {
		return image.ACL{}, false
	}
	return image.ACL{Pattern: d.rules.Pattern, Rule: *d.rule}, true
}

// String says why, in words.
func (d Decision) String() string {
	if rule, ok := d.Rule(); ok {
		return "rule: " + rule.String()
	}
	return d.why
}

// Decide says whether a client may do something with a resource. A rule that denies wins (StandardAuthorizerData.authorize).
func (s *Settings) Decide(img *image.Image, c Client, o image.Operation, t image.ResourceType, name string) Decision {
	if d, certain := s.withoutRules(c); certain {
		return d
	}
	d := Decision{Allowed: s.AllowWithoutRules, why: noRules}
	if s.AllowWithoutRules {
		d.why = noRulesAllowed
	}
	for rules := range img.RulesAbout(t, name) {
		if d.rule == nil {
			d = Decision{why: noneAllows}
		}
		for i := range rules.Rules {
			r := &rules.Rules[i]
			switch {
			case !concerns(r, c) || !covers(r, o):
			case r.Permission == image.Deny:
				return Decision{rules: rules, rule: r}
			case d.rule == nil:
				d = Decision{Allowed: true, rules: rules, rule: r}
			}
		}
	}
	return d
}

func (s *Settings) withoutRules(c Client) (d Decision, certain bool) {
	switch {
	case !s.On:
		return Decision{Allowed: true, why: isOff}, true
	case slices.Contains(s.SuperUsers, c.Principal):
		return Decision{Allowed: true, why: isSuper}, true
	}
	return d, false
}

// concerns says whether a rule is about a client.
func concerns(r *image.Rule, c Client) bool {
	if r.Principal != c.Principal && r.Principal != image.AnyPrincipal {
		return false
	}
	if r.Host == image.Wildcard {
		return true
	}
	hosts, ok := image.HostRange(r.Host)
	return ok && hosts.Contains(c.Address.Unmap().WithZone(""))
}

// covers says whether a rule is about an operation. Who may do something may also look at it; who may not may still be allowed to look.
func covers(r *image.Rule, o image.Operation) bool {
	if r.Operation == o || r.Operation == image.All {
		return true
	}
	if r.Permission == image.Deny {
		return false
	}
	switch o {
	case image.DescribeOp:
		return r.Operation == image.Read || r.Operation == image.Write || r.Operation == image.Delete || r.Operation == image.Alter
	case image.DescribeConfigs:
		return r.Operation == image.AlterConfigs
	}
	return false
}

// DecideAny says whether a client may do something with any resource of a kind at all (Authorizer.authorizeByResourceType): an idempotent producer
// gets its id before it says what it writes to.
func (s *Settings) DecideAny(img *image.Image, c Client, o image.Operation, t image.ResourceType) Decision {
	if d, certain := s.withoutRules(c); certain {
		return d
	}
	if s.AllowWithoutRules { // there are names that no rule is about, unless one is about all
		if d := s.Decide(img, c, o, t, "hardcode"); d.Allowed {
			return d
		}
	}
	denied := map[image.Pattern]bool{}
	var allowed []image.Pattern
	for rules := range img.AllRules() {
		if rules.Type != t {
			continue
		}
		for i := range rules.Rules {
			r := &rules.Rules[i]
			switch {
			case !concerns(r, c) || r.Operation != o && r.Operation != image.All:
			case r.Permission == image.Deny:
				denied[rules.Pattern] = true
			default:
				allowed = append(allowed, rules.Pattern)
			}
		}
	}
	if !denied[image.Pattern{Type: t, Match: image.Literal, Name: image.Wildcard}] {
		for _, p := range allowed {
			if !dominated(p, denied) {
				return Decision{Allowed: true, why: someAllowed}
			}
		}
	}
	return Decision{why: noneAllowed}
}

// dominated says whether all that a pattern allows is denied.
func dominated(p image.Pattern, denied map[image.Pattern]bool) bool {
	if p.Match == image.Literal && p.Name == image.Wildcard {
		return false // of all names, one is always left
	}
	if denied[p] {
		return true
	}
	for end := range len(p.Name) {
		if denied[image.Pattern{Type: p.Type, Match: image.Prefixed, Name: p.Name[:end+1]}] {
			return true
		}
	}
	return false
}

// operationsOf are those that can be done with each kind of resources (AclEntry.supportedOperations).
var operationsOf = map[image.ResourceType][]image.Operation{
	image.TopicResource: {image.Read, image.Write, image.Create, image.Delete, image.Alter, image.DescribeOp, image.DescribeConfigs, image.AlterConfigs},
	image.GroupResource: {image.Read, image.Delete, image.DescribeOp, image.DescribeConfigs, image.AlterConfigs},
	image.ClusterResource: {image.Create, image.Alter, image.DescribeOp, image.ClusterAction, image.DescribeConfigs, image.AlterConfigs,
		image.IdempotentWrite},
}

// Operations are what a client may do with a resource, as bits by the operations' numbers.
func (s *Settings) Operations(img *image.Image, c Client, t image.ResourceType, name string) (bits int32) {
	for _, o := range operationsOf[t] {
		if s.Decide(img, c, o, t, name).Allowed {
			bits |= 1 << o
		}
	}
	return bits
}

// ParsePrincipals reads a list of principals as super.users has it, separated by semicolons.
func ParsePrincipals(list string) (principals []string) {
	for p := range strings.SplitSeq(list, ";") {
		if p = strings.TrimSpace(p); p != "" {
			principals = append(principals, p)
		}
	}
	return principals
}
