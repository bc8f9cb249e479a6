package registry

import (
	"cmp"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
)

// register adds a version to the subject, or returns the version that already has the schema.
func (c *call) register() (any, error) {
	if isScope(c.subject) {
		return nil, fail(codeInvalidSubject, "The specified subject '%s' is not valid: it has no name", clip(c.subject))
	}
	if err := checkSubject(c.subject); err != nil {
		return nil, err
	}
	s, err := c.candidate()
	if err != nil {
		return nil, err
	}
	if imports(c.mode()) && s.id > 0 {
		return c.importSchema(s)
	}
	v, err := c.findRegistered(s)
	if err != nil {
		return nil, err
	}
	if v != nil {
		return c.describe(v)
	}
	c.inherit(s)
	for _, check := range []func(*candidate) error{c.validate, c.checkNewVersion, c.checkCompatible} {
		if err := check(s); err != nil {
			return nil, err
		}
	}
	if !c.legacy() {
		if s.numbered || s.version > 0 || s.asLatest {
			s.Metadata = withVersion(s.Metadata, c.nextVersion())
		}
		if err := c.shareContent(s); err != nil {
			return nil, err
		}
	}
	return c.store(s, false)
}

// findRegistered returns the version that satisfies a registration, or nil.
func (c *call) findRegistered(s *candidate) (*image.SchemaVersion, error) {
	wanted := *s
	wanted.onlyLatest = s.asLatest
	if c.mergesAnnotations() {
		c.inherit(&wanted)
	}
	if s.asLatest && !c.legacy() {
		wanted.hasMetadata = true
	}
	// The order of an object's members means nothing in JSON Schema.
	switch v, err := c.find(&wanted, false, s.normalize || s.Type == typeJSON); {
	case err != nil || v == nil:
		return nil, err
	case s.id > 0 && s.id != v.ID:
		return nil, fail(codeIDMismatch, "Schema already registered with id %d instead of input id %d", v.ID, s.id)
	case s.version == 0, s.version == v.Version && (s.id > 0 || versionIn(&c.all.SchemaOf(v).SchemaContent) == ""):
		// A request with a number asks for the next version, so that only one of several clients succeeds.
		return v, nil
	}
	return nil, nil
}

// checkCompatible lets a caller that may change the subject's level skip the check instead.
func (c *call) checkCompatible(s *candidate) error {
	if c.flag("force") {
		return c.require(requirement(image.AlterConfigs, c.subject))
	}
	messages, err := c.incompatibilities(s, c.checkedVersions(s))
	if err != nil || len(messages) == 0 {
		return err
	}
	return fail(codeIncompatible, "Schema being registered is incompatible with an earlier schema for subject %q, "+
		"details: [%s]", c.subject, strings.Join(messages, "; "))
}

func (c *call) nextVersion() int32 {
	if v, ok := c.all.Latest(c.subject, true); ok {
		return v.Version + 1
	}
	return 1
}

// shareContent gives the candidate the text of an equal schema of its context, so that it gets that id.
func (c *call) shareContent(s *candidate) error {
	context, _ := image.SplitSubject(c.subject)
	content := s.SchemaContent
	for stored := range c.all.WithNormalized(context, s.Normalized) {
		if stored.Metadata != s.Metadata || stored.RuleSet != s.RuleSet {
			continue
		}
		if controller.SameSchema(&stored.SchemaContent, &s.SchemaContent) {
			return nil
		}
		rank, err := c.rank(s, stored)
		if err != nil {
			return err
		}
		if rank == sameText {
			content = stored.SchemaContent
		}
	}
	s.SchemaContent = content
	return nil
}

// checkNewVersion checks that the mode allows a registration, and that the request's id, version and references do.
func (c *call) checkNewVersion(s *candidate) error {
	if err := c.checkWritable(); err != nil {
		return err
	}
	context, _ := image.SplitSubject(c.subject)
	switch next := c.nextVersion(); {
	case image.JoinSubject(context, "") == image.GlobalScope && !c.legacy():
		return fail(codeInvalidSubject, "The specified subject '%s' is not valid: the context is reserved for settings",
			clip(c.subject))
	case imports(c.mode()):
		return fail(codeNotPermitted, "Subject %s is not in read-write mode: in mode IMPORT, a schema needs an id",
			c.subject)
	case s.id > 0:
		return fail(codeNotPermitted, "Subject %s is not in import mode, so a schema cannot have an id", c.subject)
	case s.version > 0 && s.version != next:
		return fail(codeInvalidSchema, "Invalid schema: version %d was requested, but the next version is %d",
			s.version, next)
	}
	for _, r := range s.References {
		if v, _ := c.all.Version(image.QualifySubject(context, r.Subject), r.Version); v.Deleted {
			return missingReference(r)
		}
	}
	return nil
}

// mergesAnnotations reports whether settings add to the metadata or the rules of the subject's new versions.
func (c *call) mergesAnnotations() bool {
	return c.setting(schemasync.DefaultMetadata)+c.setting(schemasync.OverrideMetadata)+
		c.setting(schemasync.DefaultRuleSet)+c.setting(schemasync.OverrideRuleSet) != ""
}

// inherit completes the metadata and rules. It keeps those of the latest version, which serializers that register a
// schema do not send, and merges them with those of the settings.
func (c *call) inherit(s *candidate) {
	if v, ok := c.all.Latest(c.subject, false); ok {
		previous := c.all.SchemaOf(v)
		if !s.hasMetadata {
			s.Metadata = previous.Metadata
		}
		if !s.hasRuleSet {
			s.RuleSet = previous.RuleSet
		}
	}
	s.Metadata = mergeAnnotations(c.setting(schemasync.DefaultMetadata), s.Metadata,
		c.setting(schemasync.OverrideMetadata))
	s.RuleSet = mergeAnnotations(c.setting(schemasync.DefaultRuleSet), s.RuleSet, c.setting(schemasync.OverrideRuleSet))
	s.numbered = versionIn(&s.SchemaContent) != ""
	if !s.hasMetadata && !c.legacy() {
		s.Metadata = withVersion(s.Metadata, 0) // the number is that of the previous version
	}
	s.hasMetadata, s.hasRuleSet = true, true
}

// importSchema registers a schema under a given id, without validation or a compatibility check. It can be repeated.
func (c *call) importSchema(s *candidate) (any, error) {
	if err := cmp.Or(c.require(toImport), c.checkNotMirrored()); err != nil {
		return nil, err
	}
	if s.dangling {
		return nil, s.invalid
	}
	// The original text keeps the GUID that records may carry. A serialized descriptor has no spaces.
	if s.Type != typeProtobuf || strings.ContainsAny(s.original, " ;") {
		s.Text = s.original
	}
	c.adoptContent(s)
	v, exists := c.all.Version(c.subject, s.version)
	if s.version == 0 {
		v, exists = c.all.VersionWithID(c.subject, s.id)
		exists = exists && !v.Deleted
	}
	replace := exists && v.Deleted && !c.legacy()
	hasID := exists && !replace && v.ID == s.id
	if hasID && controller.SameSchema(&c.all.SchemaOf(v).SchemaContent, &s.SchemaContent) {
		return c.describe(v)
	}
	return c.store(s, replace)
}

// adoptContent gives an imported schema the text that its id has here, if that is only formatted differently.
func (c *call) adoptContent(s *candidate) {
	context, _ := image.SplitSubject(c.subject)
	stored, ok := c.all.Schema(context, s.id)
	if ok && stored.Normalized == s.Normalized && stored.Metadata == s.Metadata && stored.RuleSet == s.RuleSet {
		s.SchemaContent = stored.SchemaContent
	}
}

// store adds a version. With replace, it takes the place of the soft-deleted version of that number.
func (c *call) store(s *candidate, replace bool) (any, error) {
	if err := c.checkLegacyText(s); err != nil {
		return nil, err
	}
	if len(s.Text) > maxSchemaBytes { // printing can enlarge a schema
		return nil, schemaTooLarge(len(s.Text))
	}
	if err := c.checkCapacity(&s.SchemaContent); err != nil {
		return nil, err
	}
	s.GUID = guidOf(&s.SchemaContent)
	result, err := c.propose(&controller.RegisterSchema{
		SubjectChange: c.change(), Content: s.SchemaContent, ID: s.id, Version: s.version,
		Replace: replace, Prune: !c.legacy() && s.id == 0,
	})
	if err != nil {
		return nil, err
	}
	// A later image may no longer have the version.
	out := newSchemaResponse(&s.SchemaContent).at(result.(*image.SchemaVersion))
	if format := c.formatter(&s.SchemaContent); format != nil && s.parsed != nil {
		out.Schema = format(s.parsed)
	}
	return out, nil
}
