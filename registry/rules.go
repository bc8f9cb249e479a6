package registry

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

var ruleName = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_-]{0,63}$`)

// checkRuleSet rejects the rule sets that Confluent's clients could not run.
func checkRuleSet(encoded string) error {
	var rules ruleSet
	if err := json.Unmarshal([]byte(cmp.Or(encoded, "{}")), &rules); err != nil {
		return fail(codeInvalidRuleSet, "Invalid rule set: %s", text.Message(err.Error()))
	}
	seen := map[string]bool{}
	for i, r := range slices.Concat(rules.MigrationRules, rules.DomainRules, rules.EncodingRules) {
		modes := []string{"WRITE", "READ", "WRITEREAD"}
		if i < len(rules.MigrationRules) {
			modes = []string{"UPGRADE", "DOWNGRADE", "UPDOWN"}
		}
		mode, reason := cmp.Or(r.Mode, "WRITEREAD"), ""
		switch {
		case !ruleName.MatchString(r.Name):
			reason = `needs a name of at most 64 letters, digits, "_" and "-" that begins with a letter or "_"`
		case seen[r.Name]:
			reason = "has the name of another rule"
		case r.Type == "":
			reason = "needs a type"
		case !slices.Contains(modes, mode):
			reason = "needs one of the modes " + strings.Join(modes, ", ")
		case mode != modes[2] && strings.Contains(r.OnSuccess+r.OnFailure, ","):
			reason = "can have two actions only in mode " + modes[2]
		default:
			seen[r.Name] = true
			continue
		}
		return fail(codeInvalidRuleSet, "Invalid rule set: rule '%s' %s", clip(r.Name), reason)
	}
	return nil
}

// hasRuleType reports whether a schema has a rule of a type. Every schema matches the empty type.
func hasRuleType(s *image.SchemaContent, kind string) bool {
	if kind == "" {
		return true
	}
	rules := decodeAnnotation[ruleSet](s.RuleSet)
	for _, r := range slices.Concat(rules.MigrationRules, rules.DomainRules, rules.EncodingRules) {
		if r.Type == kind {
			return true
		}
	}
	return false
}
