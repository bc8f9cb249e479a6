package registry

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
)

// schemaRequest is the body of a registration, a lookup or a compatibility test.
type schemaRequest struct {
	Schema     string          `json:"schema"`
	Type       string          `json:"schemaType"`
	References []reference     `json:"references"`
	Metadata   json.RawMessage `json:"metadata"`
	RuleSet    json.RawMessage `json:"ruleSet"`
	ID         int32           `json:"id"`      // 0 or less: none
	Version    int32           `json:"version"` // 0: none; -1: the latest

	// Confluent edits the schema according to these, and duolog rejects them.
	AddTags       json.RawMessage `json:"schemaTagsToAdd"`
	RemoveTags    json.RawMessage `json:"schemaTagsToRemove"`
	PropagateTags bool            `json:"propagateSchemaTags"`
}

type reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// candidate is the parsed schema of a request.
type candidate struct {
	image.SchemaContent                // as it would be stored, without the GUID
	parsed              *schema.Schema // nil if invalid is set
	// invalid says why the schema cannot be parsed. It can still be imported, and found once it is.
	invalid    error
	dangling   bool   // a reference does not exist
	original   string // the request's text
	givenRules string // the request's rule set, without inherited rules
	canonical  string // the printed text, which is normalized if normalize is set
	normalize  bool
	// The request has these fields. Otherwise it matches any, and a new version inherits those of the latest.
	hasMetadata, hasRuleSet bool
	id, version             int32 // 0: not given
	asLatest                bool  // an older version with the same schema does not satisfy a registration
	onlyLatest              bool  // asLatest, in a registration
	numbered                bool  // a new version gets versionProperty
}

// candidate decodes and parses the request's schema.
func (c *call) candidate() (*candidate, error) {
	var r schemaRequest
	if err := c.decode(&r); err != nil {
		return nil, err
	}
	c.completeFromLatest(&r)
	s := &candidate{original: r.Schema, id: max(r.ID, 0), version: max(r.Version, 0), asLatest: r.Version == latest}
	s.Type, s.Text = strings.ToUpper(cmp.Or(r.Type, typeAvro)), r.Schema
	s.normalize = c.flag("normalize") || c.setting(schemasync.Normalize) == "true"
	if s.id > 0 && imports(c.mode()) {
		s.normalize = false
	}
	var err error
	switch {
	case len(s.Type) > image.MaxNameBytes:
		return nil, invalidType(r.Type)
	case !schemasync.IsUnset(r.AddTags) || !schemasync.IsUnset(r.RemoveTags) || r.PropagateTags:
		return nil, fail(codeInvalidSchema, "Invalid schema: schemaTagsToAdd, schemaTagsToRemove and "+
			"propagateSchemaTags are not supported; write the tags into the schema or its metadata")
	case strings.TrimSpace(r.Schema) == "":
		return nil, fail(codeInvalidSchema, "Invalid schema: the field schema is missing or empty")
	case len(r.Schema) > maxSchemaBytes:
		return nil, schemaTooLarge(len(r.Schema))
	}
	if s.Metadata, s.hasMetadata, err = canonicalObject("metadata", r.Metadata); err != nil {
		return nil, err
	}
	if s.RuleSet, s.hasRuleSet, err = canonicalObject("ruleSet", r.RuleSet); err != nil {
		return nil, err
	}
	s.givenRules = s.RuleSet
	if err := c.analyze(s, r.References); err != nil {
		return nil, err
	}
	if s.invalid != nil {
		return s, nil
	}
	s.canonical = s.parsed.Text()
	if s.normalize {
		s.canonical = s.parsed.Normalized()
		s.References = sortedReferences(s.References)
	}
	if s.normalize || !s.parsed.Printed() || c.legacy() {
		s.Text = s.canonical
	}
	return s, nil
}

func invalidType(name string) error {
	return fail(codeInvalidSchema, "Invalid schema type %s: use AVRO, JSON or PROTOBUF", clip(name))
}

// analyze resolves and parses a candidate that has its type and text. A fault of the schema is not an error.
func (c *call) analyze(s *candidate, references []reference) (err error) {
	if s.References, err = c.references(s, references); err != nil {
		return err
	}
	if _, known := formats[s.Type]; !known {
		s.invalid = invalidType(s.Type)
	}
	if s.invalid == nil {
		context, _ := image.SplitSubject(c.subject)
		s.parsed, _, s.invalid = c.parse(context, &s.SchemaContent, c.toReference)
	}
	if s.invalid == nil {
		s.Normalized = normalizedDigest(s.Type, s.parsed.Normalized(), s.References)
		return nil
	}
	if _, isFault := errors.AsType[*apiError](s.invalid); !isFault {
		return s.invalid
	}
	var compact bytes.Buffer
	if json.Compact(&compact, []byte(s.Text)) != nil {
		compact.WriteString(s.Text)
	}
	s.Normalized = normalizedDigest(s.Type, compact.String(), s.References)
	return nil
}

// completeFromLatest gives the latest schema to a request that has only metadata or rules.
func (c *call) completeFromLatest(r *schemaRequest) {
	v, ok := c.all.Latest(c.subject, false)
	if ok && r.Schema == "" && len(r.Metadata)+len(r.RuleSet) > 0 {
		s := newSchemaResponse(&c.all.SchemaOf(v).SchemaContent)
		r.Schema = s.Schema
		r.Type = s.Type
		r.References = s.References
	}
}

func schemaTooLarge(size int) error {
	return fail(codeTooLarge, "The schema has %s bytes, and the limit is %s", text.Number(size),
		text.Number(maxSchemaBytes))
}

func (c *call) toReference(subject string) error {
	return c.require(requirement(image.DescribeOp, subject))
}

// references validates a request's references, and replaces version -1 with the latest. It marks s as invalid if they
// can be stored but not resolved.
func (c *call) references(s *candidate, given []reference) (all []image.SchemaReference, err error) {
	if len(given) > maxReferences {
		return nil, fail(codeTooLarge, "A schema may have at most %s references", text.Number(maxReferences))
	}
	context, _ := image.SplitSubject(c.subject)
	byName := map[string]image.SchemaReference{}
	for _, g := range given {
		r, subject := image.SchemaReference(g), image.QualifySubject(context, g.Subject)
		if r.Name == "" || max(len(r.Name), len(r.Subject)) > image.MaxReferenceBytes || isScope(subject) {
			return nil, fail(codeInvalidSchema, "Invalid schema: a reference needs a subject, a version, and a name "+
				"of at most %s bytes", text.Number(image.MaxReferenceBytes))
		}
		if err := c.toReference(subject); err != nil {
			return nil, err
		}
		if v, ok := c.all.Latest(subject, false); ok && r.Version == latest {
			r.Version = v.Version
		}
		if _, ok := c.all.Version(subject, r.Version); !ok {
			s.invalid = missingReference(r)
			s.dangling = true
			r.Version = max(r.Version, 0)
		}
		if other, repeated := byName[r.Name]; repeated && other != r {
			s.invalid = fail(codeInvalidSchema, "Invalid schema: two references have the name '%s'", clip(r.Name))
		}
		byName[r.Name] = r
		c.read(subject)
		all = append(all, r)
	}
	return all, nil
}

func sortedReferences(all []image.SchemaReference) []image.SchemaReference {
	return slices.Compact(slices.SortedFunc(slices.Values(all), func(a, b image.SchemaReference) int {
		return strings.Compare(a.Name, b.Name)
	}))
}

func normalizedDigest(kind, normalized string, references []image.SchemaReference) image.UUID {
	h := sha256.New()
	fmt.Fprintf(h, "%s %d %s", kind, len(normalized), normalized)
	for _, r := range sortedReferences(references) {
		fmt.Fprintf(h, " %d %s %d %s %d", len(r.Name), r.Name, len(r.Subject), r.Subject, r.Version)
	}
	return image.UUID(h.Sum(nil))
}
