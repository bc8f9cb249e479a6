package registry

import (
	"cmp"
	"errors"
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// lookUp finds the version of the subject that has a schema.
func (c *call) lookUp() (any, error) {
	v, err := c.inAnyContext(c.lookUpVersion)
	if err != nil {
		return nil, err
	}
	return c.describe(v)
}

func (c *call) lookUpVersion() (*image.SchemaVersion, error) {
	if err := c.checkExists(c.flag("deleted")); err != nil {
		return nil, err
	}
	s, err := c.candidate()
	if err != nil {
		return nil, err
	}
	v, err := c.find(s, c.flag("deleted"), true)
	if v == nil && err == nil && c.mergesAnnotations() {
		c.inherit(s)
		v, err = c.find(s, c.flag("deleted"), true)
	}
	if v == nil && err == nil {
		err = cmp.Or(s.invalid, fail(codeNoSchema, "Schema not found"))
	}
	return v, err
}

// inAnyContext repeats a search that fails in the default context in the other contexts that have the subject, because
// a client may know only the topic. A name has the same ACLs in all contexts.
func (c *call) inAnyContext(search func() (*image.SchemaVersion, error)) (*image.SchemaVersion, error) {
	v, err := search()
	context, name := image.SplitSubject(c.subject)
	if _, rejected := errors.AsType[*apiError](err); !rejected || context != image.DefaultContext {
		return v, err
	}
	for other := range c.all.Contexts() {
		c.subject = image.JoinSubject(other.Name, name)
		if other.Name == context || c.all.Subject(c.subject).Versions == 0 {
			continue
		}
		if v, err := search(); err == nil {
			return v, nil
		}
	}
	c.subject = name
	return nil, cmp.Or(c.ctx.Err(), err)
}

// Ranks of the match between a candidate and a registered schema.
const (
	noMatch = iota
	sameNormalized
	sameText
)

// find returns the subject's version that matches the candidate best, or nil. Unless loosely is set, versions that are
// equal only after normalization do not match.
func (c *call) find(s *candidate, withDeleted, loosely bool) (found *image.SchemaVersion, err error) {
	context, _ := image.SplitSubject(c.subject)
	// The GUID also finds a schema whose digest is from a release that normalized differently.
	similar := slices.AppendSeq(slices.Collect(c.all.WithNormalized(context, s.Normalized)),
		c.all.WithGUID(guidOf(&s.SchemaContent)))
	newest, _ := c.all.Latest(c.subject, false)
	best := 0
	for _, stored := range similar {
		v, ok := c.all.VersionWithID(c.subject, stored.ID)
		if !ok || stored.Context != context {
			continue
		}
		hidden := v.Deleted && !withDeleted
		superseded := s.onlyLatest && v != newest
		if hidden || superseded || !c.sameAnnotations(s, stored, v) {
			continue
		}
		rank, err := c.rank(s, stored)
		if err != nil {
			return nil, err
		}
		matches := rank == sameText || (rank == sameNormalized && loosely)
		if !matches {
			continue
		}
		// Within a rank, a version is better if its number does not have to be disregarded.
		score := 2 * rank
		if c.legacy() || versionIn(&stored.SchemaContent) == versionIn(&s.SchemaContent) {
			score++
		}
		winsTie := score == best && v.Version > found.Version
		if score > best || winsTie {
			found, best = v, score
		}
	}
	mayBeInlined := s.Type == typeAvro && s.parsed != nil && len(s.References) == 0
	if found == nil && mayBeInlined {
		return c.findInlined(s, withDeleted)
	}
	return found, nil
}

func versionIn(s *image.SchemaContent) string { return propertiesOf(s)[versionProperty] }

// findInlined returns a recent version with references that equals the candidate once they are inlined, or nil. Classes
// that Avro generates have their schema only in that form.
func (c *call) findInlined(s *candidate, withDeleted bool) (*image.SchemaVersion, error) {
	remaining := maxInlinedVersions
	for v := range c.all.Backward(c.subject, withDeleted) {
		remaining--
		if remaining < 0 {
			break
		}
		if s.onlyLatest {
			remaining = 0
		}
		stored := c.all.SchemaOf(v)
		if len(stored.References) == 0 || !c.sameAnnotations(s, stored, v) {
			continue
		}
		parsed, err := c.parseDisclosed(stored)
		if err != nil { // a reference is hidden, or an imported schema cannot be parsed
			continue
		}
		if parsed.Resolved() == s.canonical {
			return v, nil
		}
		if s.normalize && parsed.ResolvedNormalized() == s.canonical {
			return v, nil
		}
	}
	return nil, c.ctx.Err()
}

// sameAnnotations reports whether the schema of a version has the candidate's type, and its metadata and rules if
// given.
func (c *call) sameAnnotations(s *candidate, stored *image.Schema, v *image.SchemaVersion) bool {
	otherRules := s.hasRuleSet && stored.RuleSet != s.RuleSet
	switch {
	case stored.Type != s.Type || otherRules:
		return false
	case !s.hasMetadata || stored.Metadata == s.Metadata:
		return true
	case c.legacy():
		return false
	}
	// One side may omit the version's number.
	return withVersion(stored.Metadata, 0) == s.Metadata || withVersion(stored.Metadata, v.Version) == s.Metadata
}

// rank compares the texts and references of two schemas of one type.
func (c *call) rank(s *candidate, stored *image.Schema) (int, error) {
	sameReferences := slices.Equal(stored.References, s.References)
	switch {
	case stored.Text == s.Text && sameReferences:
		return sameText, nil
	case stored.Normalized != s.Normalized:
		return noMatch, nil
	case s.parsed == nil:
		return sameText, nil
	}
	parsed, err := c.parseStored(stored) // it may have its original text
	switch {
	case err != nil:
		return noMatch, c.ctx.Err()
	case parsed.Text() == s.canonical && sameReferences:
		return sameText, nil
	case parsed.CountsEntries() != (s.parsed.CountsEntries() && !s.normalize):
		return noMatch, nil // its consumers would misread the message indexes of the client's records
	}
	return sameNormalized, nil
}
