package registry

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
)

// lenient is the compatibility policy under which optional JSON properties can be added and removed.
const lenient = "LENIENT"

// maxFindings limits the incompatibilities that a response lists.
const maxFindings = 20

// checkedVersions yields the versions with which the subject's level requires a new schema to be compatible, newest
// first. With a compatibility group, only versions that have the same value of that metadata property count.
func (c *call) checkedVersions(s *candidate) iter.Seq[*image.SchemaVersion] {
	transitive := strings.HasSuffix(c.level(), "_TRANSITIVE")
	group := c.setting(schemasync.Group)
	own := propertiesOf(&s.SchemaContent)[group]
	return func(yield func(*image.SchemaVersion) bool) {
		for v := range c.all.Backward(c.subject, false) {
			if group != "" && propertiesOf(&c.all.SchemaOf(v).SchemaContent)[group] != own {
				continue
			}
			if !yield(v) || !transitive {
				return
			}
		}
	}
}

// incompatibilities describes how a schema breaks the subject's level for the first version for which it does.
func (c *call) incompatibilities(s *candidate, versions iter.Seq[*image.SchemaVersion]) (messages []string, err error) {
	level := c.level()
	messages = c.reservedConflicts(s)
	if len(messages) > 0 || level == "NONE" {
		return messages, nil
	}
	check := schema.Check
	if c.setting(schemasync.Policy) == lenient {
		check = schema.CheckLenient
	}
	for v := range versions {
		stored := c.all.SchemaOf(v)
		if stored.Type != s.Type {
			return []string{fmt.Sprintf("version %d is of type %s and the new schema of type %s; changing the type "+
				"requires compatibility NONE, not %s", v.Version, stored.Type, s.Type, level)}, nil
		}
		earlier, err := c.parseStored(stored)
		if c.ctx.Err() != nil {
			return nil, c.ctx.Err()
		}
		if err != nil {
			return []string{fmt.Sprintf("version %d cannot be compared (register with force=true, or set the "+
				"compatibility to NONE): %v", v.Version, err)}, nil
		}
		report := func(findings []schema.Finding, direction string) {
			for _, f := range findings {
				messages = append(messages, fmt.Sprintf(direction+" (%s): %s", v.Version, level, text.Message(f.String())))
			}
		}
		if !strings.HasPrefix(level, "FORWARD") {
			report(check(s.parsed, earlier), "the new schema cannot read data of version %d")
		}
		if !strings.HasPrefix(level, "BACKWARD") {
			report(check(earlier, s.parsed), "version %d cannot read data of the new schema")
		}
		if more := len(messages) - maxFindings; more > 0 {
			return append(messages[:maxFindings], fmt.Sprintf("and %d more", more)), nil
		} else if len(messages) > 0 {
			return messages, nil
		}
	}
	return nil, nil
}

// reservedConflicts describes how a schema breaks its list of reserved names, if the subject validates fields.
func (c *call) reservedConflicts(s *candidate) (messages []string) {
	if c.setting(schemasync.ValidateFields) != "true" {
		return nil
	}
	reservedBy := func(s *image.SchemaContent) []string {
		names := strings.Split(propertiesOf(s)[reservedProperty], ",")
		for i := range names {
			names[i] = strings.TrimSpace(names[i])
		}
		slices.Sort(names)
		return slices.DeleteFunc(names, func(name string) bool { return name == "" })
	}
	reserved := reservedBy(&s.SchemaContent)
	for _, name := range reserved {
		if s.parsed.HasField(name) {
			messages = append(messages, fmt.Sprintf("field %s is listed in %s", clip(name), reservedProperty))
		}
	}
	if v, ok := c.all.Latest(c.subject, false); ok {
		for _, name := range reservedBy(&c.all.SchemaOf(v).SchemaContent) {
			if _, kept := slices.BinarySearch(reserved, name); !kept {
				messages = append(messages, fmt.Sprintf("version %d lists %s in %s, and the new schema does not",
					v.Version, clip(name), reservedProperty))
			}
		}
	}
	return messages[:min(len(messages), maxFindings)]
}

// validate applies the rules that hold for new versions, but not for imported ones.
func (c *call) validate(s *candidate) error {
	if s.invalid != nil || c.legacy() {
		return s.invalid
	}
	if c.setting(schemasync.ValidateNewSchemas) != "false" {
		if err := s.parsed.CheckDefaults(); err != nil {
			return fail(codeInvalidSchema, "Invalid schema of type %s: %s (correct it, or set validateNewSchemas to "+
				"false in /config)", s.Type, text.Message(err.Error()))
		}
	}
	if c.setting(schemasync.ValidateFields) == "true" && s.Type == typeProtobuf && s.parsed.Dialect() == schema.Lax {
		return fail(codeInvalidSchema, "Invalid schema of type %s: with validateFields, it must compile with protoc, "+
			"and import the files of all its types and options", s.Type)
	}
	return checkRuleSet(s.givenRules)
}

// test checks a schema against one version or, without one, as a registration would.
func (c *call) test() (any, error) {
	if c.stale != nil {
		return nil, c.stale
	}
	var one *image.SchemaVersion
	if _, given := c.path["version"]; given {
		n, err := c.versionNumber()
		if err != nil {
			return nil, err
		}
		one = c.versionOrNil(n, false)
		if one == nil && n != latest {
			return nil, noVersion(n)
		}
	}
	s, err := c.candidate()
	if err != nil {
		return nil, err
	}
	c.inherit(s)
	if err := c.validate(s); err != nil && c.flag("verbose") {
		return map[string]any{"is_compatible": false, "messages": []string{err.Error()}}, nil
	} else if err != nil {
		return nil, err
	}
	versions := c.checkedVersions(s)
	if one != nil {
		versions = slices.Values([]*image.SchemaVersion{one})
	}
	messages, err := c.incompatibilities(s, versions)
	result := map[string]any{"is_compatible": len(messages) == 0}
	if c.flag("verbose") {
		result["messages"] = append([]string{}, messages...)
	}
	return result, err
}
