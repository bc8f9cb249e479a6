package authorizer

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
)

// Client is the subject of an authorization check.
type Client struct {
	Principal string // User:alice
	Address   netip.Addr
	Listener  string // the listener that accepted the connection
}

// Settings are the node's authorization settings.
type Settings struct {
	On         bool     // if false, every operation is allowed
	SuperUsers []string // principals with full access (super.users)
	// AllowWithoutRules allows every operation on a resource without ACLs (allow.everyone.if.no.acl.found).
	AllowWithoutRules bool
}

// Decision is the result of an authorization check, with its reason.
type Decision struct {
	Allowed bool
	rules   *image.Rules // the rule set that contains the deciding rule; nil if no rule decided
	rule    *image.Rule
	reason  string // the reason, if no rule decided
}

// Reasons for decisions that no rule made.
const (
	isOff          = "authorization is disabled because authorizer.class.name is not set"
	isSuper        = "the user is in super.users"
	noRulesAllowed = "no ACL matches the resource, and allow.everyone.if.no.acl.found is true"
	noRules        = "no ACL matches the resource"
	noneAllows     = "no ACL on the resource allows the operation"
	someAllowed    = "the operation is allowed on at least one resource of this type"
	noneAllowed    = "the operation is not allowed on any resource of this type"
)

// Rule returns the deciding rule, or false if no rule decided.
func (d Decision) Rule() (image.ACL, bool) {
	if d.rule == nil {
		return image.ACL{}, false
	}
	return image.ACL{Pattern: d.rules.Pattern, Rule: *d.rule}, true
}

// String describes the reason.
func (d Decision) String() string {
	if rule, ok := d.Rule(); ok {
		return "rule: " + rule.String()
	}
	return d.reason
}

// Decide evaluates whether a client is allowed an operation on a resource. A deny rule takes precedence
// (StandardAuthorizerData.authorize). A topic can be given by any of its names; see DecideTopic.
func (s *Settings) Decide(img *image.Image, c Client, o image.Operation, t image.ResourceType, name string) Decision {
	if d, certain := s.withoutRules(c); certain {
		return d
	}
	if t == image.TopicResource {
		return s.DecideTopic(img, c, o, NamesOf(img, name))
	}
	e := s.evaluate(img, c)
	e.add(o, t, name, true)
	return e.Decision
}

// evaluation accumulates the rules of a resource's names into one decision.
type evaluation struct {
	Decision
	img    *image.Image
	client Client
}

// evaluate starts with the decision for a resource without rules.
func (s *Settings) evaluate(img *image.Image, c Client) evaluation {
	if s.AllowWithoutRules {
		return evaluation{Decision{Allowed: true, reason: noRulesAllowed}, img, c}
	}
	return evaluation{Decision{reason: noRules}, img, c}
}

// add applies the rules that match one name, or only the deny rules if grants is false. The first deny rule decides,
// and otherwise the first allow rule.
func (e *evaluation) add(o image.Operation, t image.ResourceType, name string, grants bool) {
	if e.rule != nil && !e.Allowed {
		return
	}
	for rules := range e.img.MatchingRules(t, name) {
		if e.rule == nil && grants {
			e.Decision = Decision{reason: noneAllows}
		}
		for r := range rules.For(e.client.Principal) {
			switch {
			case !matchesClient(r, e.client) || !covers(r, o):
			case r.Permission == image.Deny:
				e.Decision = Decision{rules: rules, rule: r}
				return
			case e.rule == nil && grants:
				e.Decision = Decision{Allowed: true, rules: rules, rule: r}
			}
		}
	}
}

func (s *Settings) withoutRules(c Client) (d Decision, certain bool) {
	switch {
	case !s.On:
		return Decision{Allowed: true, reason: isOff}, true
	case slices.Contains(s.SuperUsers, c.Principal):
		return Decision{Allowed: true, reason: isSuper}, true
	}
	return d, false
}

// matchesClient reports whether a rule applies to a client.
func matchesClient(r *image.Rule, c Client) bool {
	if r.Principal != c.Principal && r.Principal != image.AnyPrincipal {
		return false
	}
	if r.Host == image.Wildcard {
		return true
	}
	hosts, ok := image.HostRange(r.Host)
	return ok && hosts.Contains(c.Address.Unmap().WithZone(""))
}

// covers reports whether a rule applies to an operation. Allowing an operation implies allowing its describe operation;
// denying it does not deny describe.
func covers(r *image.Rule, o image.Operation) bool {
	if r.Operation == o || r.Operation == image.All {
		return true
	}
	if r.Permission == image.Deny {
		return false
	}
	switch o {
	case image.DescribeOp:
		return r.Operation == image.Read || r.Operation == image.Write || r.Operation == image.Delete ||
			r.Operation == image.Alter
	case image.DescribeConfigs:
		return r.Operation == image.AlterConfigs
	}
	return false
}

// DecideAny evaluates whether a client is allowed an operation on at least one resource of a type
// (Authorizer.authorizeByResourceType). An idempotent producer requests its id before it names a topic.
func (s *Settings) DecideAny(img *image.Image, c Client, o image.Operation, t image.ResourceType) Decision {
	if d, certain := s.withoutRules(c); certain {
		return d
	}
	if s.AllowWithoutRules { // some name has no ACLs, unless there is a wildcard ACL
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
		for r := range rules.For(c.Principal) {
			switch {
			case !matchesClient(r, c) || r.Operation != o && r.Operation != image.All:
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
				return Decision{Allowed: true, reason: someAllowed}
			}
		}
	}
	return Decision{reason: noneAllowed}
}

// dominated reports whether everything that a pattern allows is also denied.
func dominated(p image.Pattern, denied map[image.Pattern]bool) bool {
	if p.Match == image.Literal && p.Name == image.Wildcard {
		return false // specific denials cannot cover all names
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

// operationsOf lists the operations that each resource type supports (AclEntry.supportedOperations).
var operationsOf = map[image.ResourceType][]image.Operation{
	image.TopicResource: {
		image.Read, image.Write, image.Create, image.Delete, image.Alter, image.DescribeOp, image.DescribeConfigs,
		image.AlterConfigs,
	},
	image.GroupResource: {image.Read, image.Delete, image.DescribeOp, image.DescribeConfigs, image.AlterConfigs},
	image.ClusterResource: {image.Create, image.Alter, image.DescribeOp, image.ClusterAction, image.DescribeConfigs,
		image.AlterConfigs,
		image.IdempotentWrite},
}

// OperationsOf returns the operations that a resource type supports. The caller must not modify the slice.
func OperationsOf(t image.ResourceType) []image.Operation { return operationsOf[t] }

// Operations returns a client's authorized operations on a resource, as a bit set indexed by operation code.
func (s *Settings) Operations(img *image.Image, c Client, t image.ResourceType, name string) (bits int32) {
	for _, o := range operationsOf[t] {
		if s.Decide(img, c, o, t, name).Allowed {
			bits |= 1 << o
		}
	}
	return bits
}

// ParsePrincipals parses a semicolon-separated list of principals, as in super.users.
func ParsePrincipals(list string) (principals []string) {
	for p := range strings.SplitSeq(list, ";") {
		p = strings.TrimSpace(p)
		if p != "" {
			principals = append(principals, p)
		}
	}
	return principals
}
