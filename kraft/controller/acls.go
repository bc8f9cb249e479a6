package controller

import (
	"iter"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// CreateACLs adds ACL rules, each independently. Adding an existing rule has no effect. Its result is
// *AlterConfigsResult, with one outcome per rule.
type CreateACLs struct{ ACLs []image.ACL }

// DeleteACLs removes the rules that match the filters. Its result is *DeleteACLsResult.
type DeleteACLs struct{ Filters []ACLFilter }

// DeleteACLsResult has one result per filter, in order.
type DeleteACLsResult struct{ Filters []DeletedACLs }

// DeletedACLs lists the rules that a filter matched.
type DeletedACLs struct {
	ACLs []image.ACL
	Err  error
}

// ACLFilter matches rules. The Any constants and nil strings match everything.
type ACLFilter struct {
	Type            image.ResourceType
	Match           image.PatternType
	Name            *string
	Principal, Host *string
	Operation       image.Operation
	Permission      image.Permission
}

// Limits of one command.
const (
	MaxACLsPerCommand    = 10_000
	MaxFiltersPerCommand = 1000
)

// Kind implements Command.
func (*CreateACLs) Kind() Kind { return KindCreateACLs }

// Kind implements Command.
func (*DeleteACLs) Kind() Kind { return KindDeleteACLs }

func (c *CreateACLs) fields(e *enc.Codec) {
	enc.List(e, &c.ACLs, MaxACLsPerCommand, func(a *image.ACL) {
		enc.Uint(e, &a.Type)
		enc.Uint(e, &a.Match)
		enc.String(e, &a.Name, maxTextBytes)
		enc.String(e, &a.Principal, maxTextBytes)
		enc.String(e, &a.Host, maxTextBytes)
		enc.Uint(e, &a.Operation)
		enc.Uint(e, &a.Permission)
	})
}

func (c *DeleteACLs) fields(e *enc.Codec) {
	enc.List(e, &c.Filters, MaxFiltersPerCommand, func(f *ACLFilter) {
		enc.Uint(e, &f.Type)
		enc.Uint(e, &f.Match)
		enc.Optional(e, &f.Name, maxTextBytes)
		enc.Optional(e, &f.Principal, maxTextBytes)
		enc.Optional(e, &f.Host, maxTextBytes)
		enc.Uint(e, &f.Operation)
		enc.Uint(e, &f.Permission)
	})
}

func (c *CreateACLs) decide(d *draft) any {
	result := &AlterConfigsResult{Outcomes: make([]Outcome, len(c.ACLs))}
	for i := range c.ACLs {
		result.Outcomes[i].Name = c.ACLs[i].Name
		result.Outcomes[i].Err = addRule(d, &c.ACLs[i])
	}
	return result
}

// addRule adds a rule to the rule set of its pattern.
func addRule(d *draft, a *image.ACL) error {
	if err := CheckACL(a); err != nil {
		return err
	}
	switch set := d.img.RuleSet(a.Pattern); {
	case set.Has(a.Rule):
	case set.Len() >= image.MaxRules:
		return reject(ErrInvalidRequest, "the limit of %d ACLs on %v %s is reached", set.Len(), a.Type, quoted(a.Name))
	default:
		d.put(set.With(a.Rule))
	}
	return nil
}

// CheckACL rejects an invalid rule (AclControlManager.validateNewAcl, AclApis).
func CheckACL(a *image.ACL) error {
	switch {
	case a.Type < image.TopicResource || a.Type > image.UserResource:
		return reject(ErrInvalidRequest, "%v is not a valid resource type for an ACL", a.Type)
	case a.Match != image.Literal && a.Match != image.Prefixed:
		return reject(ErrInvalidRequest, "ACL pattern type must be literal or prefixed, not %v", a.Match)
	case a.Operation < image.All || a.Operation > image.TwoPhaseCommit:
		return reject(ErrInvalidRequest, "%v is not a valid operation for an ACL", a.Operation)
	case a.Permission != image.Allow && a.Permission != image.Deny:
		return reject(ErrInvalidRequest, "ACL permission must be allow or deny, not %v", a.Permission)
	case a.Name == "" || len(a.Name) > image.MaxNameBytes:
		return reject(ErrInvalidRequest, "ACL resource name must be 1 to %d bytes, got %d", image.MaxNameBytes,
			len(a.Name))
	case a.Type == image.ClusterResource && a.Name != image.ClusterName:
		return reject(ErrInvalidRequest, "the cluster resource must be named %s, not %s", image.ClusterName,
			quoted(a.Name))
	case !strings.Contains(a.Principal, ":"):
		return reject(ErrInvalidRequest, "%s is not a valid principal: it must include a type, as in User:alice",
			quoted(a.Principal))
	case a.Host == "":
		return reject(ErrInvalidRequest, "ACL host must be an address, or * for all hosts")
	case len(a.Principal) > image.MaxRuleBytes || len(a.Host) > image.MaxRuleBytes:
		return reject(ErrInvalidRequest, "ACL principal and host must be at most %d bytes", image.MaxRuleBytes)
	}
	return nil
}

// maxRepeatedACLs bounds the result of DeleteACLs, which could otherwise list every rule once per filter.
const maxRepeatedACLs = 100_000

// decide reports a rule that matches two filters for both, until the result has maxRepeatedACLs entries. Later filters
// report only the rules that they remove.
func (c *DeleteACLs) decide(d *draft) any {
	result := &DeleteACLsResult{Filters: make([]DeletedACLs, len(c.Filters))}
	searched, reported := d.img, 0
	for i := range c.Filters {
		f, out := &c.Filters[i], &result.Filters[i]
		if out.Err = f.Check(); out.Err != nil {
			continue
		}
		if reported >= maxRepeatedACLs {
			searched = d.img
		}
		for matched := range f.Find(searched) {
			out.ACLs = append(out.ACLs, matched...)
			removeRules(d, matched)
		}
		reported += len(out.ACLs)
	}
	return result
}

// removeRules removes rules of one pattern.
func removeRules(d *draft, acls []image.ACL) {
	before := d.img.RuleSet(acls[0].Pattern)
	left := before
	for i := range acls {
		left = left.Without(acls[i].Rule)
	}
	switch left.Len() {
	case before.Len():
	case 0:
		d.put(image.RemoveRules(left.Pattern))
	default:
		d.put(left)
	}
}

// Check rejects a filter with unknown enum values.
func (f *ACLFilter) Check() error {
	if f.Type < image.AnyResource || f.Type > image.UserResource || f.Match < image.AnyPattern ||
		f.Match > image.Prefixed ||
		f.Operation < image.AnyOperation || f.Operation > image.TwoPhaseCommit || f.Permission < image.AnyPermission ||
		f.Permission > image.Allow {
		return reject(ErrInvalidRequest,
			"the filter has an unknown resource type, pattern type, operation or permission")
	}
	return nil
}

// Find yields the matching rules, in one non-empty slice per pattern. A filter that names a pattern and a principal
// takes logarithmic time.
func (f *ACLFilter) Find(img *image.Image) iter.Seq[[]image.ACL] {
	sets := img.RuleSets()
	if f.Type != image.AnyResource && f.Name != nil && (f.Match == image.Literal || f.Match == image.Prefixed) {
		sets = slices.Values([]*image.RuleSet{img.RuleSet(image.Pattern{Type: f.Type, Match: f.Match, Name: *f.Name})})
	}
	return func(yield func([]image.ACL) bool) {
		for set := range sets {
			if !f.matchesPattern(set.Pattern) {
				continue
			}
			if matched := f.matching(set); len(matched) > 0 && !yield(matched) {
				return
			}
		}
	}
}

func (f *ACLFilter) matching(set *image.RuleSet) (matched []image.ACL) {
	rules := set.All()
	if f.Principal != nil {
		rules = set.Of(*f.Principal)
	}
	for r := range rules {
		if f.matches(r) {
			matched = append(matched, image.ACL{Pattern: set.Pattern, Rule: r})
		}
	}
	return matched
}

// matchesPattern reports whether the filter matches a pattern (ResourcePatternFilter.matches).
func (f *ACLFilter) matchesPattern(p image.Pattern) bool {
	switch {
	case f.Type != image.AnyResource && f.Type != p.Type,
		f.Match != image.AnyPattern && f.Match != image.MatchPattern && f.Match != p.Match:
		return false
	case f.Name == nil || *f.Name == p.Name:
		return true
	case f.Match != image.MatchPattern:
		return false
	case p.Match == image.Prefixed:
		return strings.HasPrefix(*f.Name, p.Name)
	}
	return p.Name == image.Wildcard
}

func (f *ACLFilter) matches(r image.Rule) bool {
	return (f.Principal == nil || *f.Principal == r.Principal) && (f.Host == nil || *f.Host == r.Host) &&
		(f.Operation == image.AnyOperation || f.Operation == r.Operation) &&
		(f.Permission == image.AnyPermission || f.Permission == r.Permission)
}
