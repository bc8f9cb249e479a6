package image

import (
	"cmp"
	"iter"
	"math"
	"strings"

	"github.com/duolog/duolog/kraft/internal/ordered"
)

// Schemas is the schema registry's part of an image, with its indexes. Lookups and changes take logarithmic time.
type Schemas struct {
	schemas  ordered.Map[schemaKey, *Schema]        // context, id
	versions ordered.Map[schemaKey, *SchemaVersion] // subject, version
	subjects ordered.Map[ordered.String, *Subject]
	contexts ordered.Map[ordered.String, *SchemaContext]
	sources  ordered.Map[ordered.String, *MirrorRegistry] // by mirror

	live       ordered.Map[schemaKey, *SchemaVersion] // as versions, without the soft-deleted ones
	uses       ordered.Map[schemaKey, *SchemaVersion] // context, id, subject, version
	guids      ordered.Map[schemaKey, *Schema]        // digest, 0, context, id
	normalized ordered.Map[schemaKey, *Schema]        // digest, 0, context, id
	referrers  ordered.Map[schemaKey, referrer]       // subject, version, context, id

	bytes int
}

// schemaKey is the key of all indexes: one or two pairs of a name and a number.
type schemaKey struct {
	name, second string
	n, m         int32
}

func (k schemaKey) Compare(o schemaKey) int {
	if c := strings.Compare(k.name, o.name); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(k.n, o.n), strings.Compare(k.second, o.second), cmp.Compare(k.m, o.m))
}

// referrer is a schema that references a version.
type referrer struct {
	subject string
	version int32
	schema  *Schema
}

// Subject summarizes the records of a subject.
type Subject struct {
	Name           string
	Versions, Live int            // Versions includes the soft-deleted ones
	Config         *SubjectConfig // nil if it has none
	// State is the sum of the hashes of those records. A command that was validated against a subject carries it.
	State uint64
}

var noSchemas Schemas

// Schemas returns the schema registry's state.
func (i *Image) Schemas() *Schemas { return cmp.Or(i.schemas, &noSchemas) }

// SchemaCounts is the size of the registry. Subjects includes subjects and contexts that have only settings.
type SchemaCounts struct{ Schemas, Versions, Contexts, Subjects int }

// Count returns the size of the registry.
func (s *Schemas) Count() SchemaCounts {
	return SchemaCounts{s.schemas.Len(), s.versions.Len(), s.contexts.Len(), s.subjects.Len()}
}

// Bytes is the total size of all schemas.
func (s *Schemas) Bytes() int { return s.bytes }

// Schema finds a schema by id.
func (s *Schemas) Schema(context string, id int32) (*Schema, bool) {
	return s.schemas.Get(schemaKey{name: context, n: id})
}

// SchemaOf returns the schema of a version.
func (s *Schemas) SchemaOf(v *SchemaVersion) *Schema {
	context, _ := SplitSubject(v.Subject)
	found, _ := s.Schema(context, v.ID)
	return found
}

// WithGUID yields the schemas of all contexts that have a GUID, by context and id.
func (s *Schemas) WithGUID(guid UUID) iter.Seq[*Schema] {
	return while(s.guids.From(schemaKey{name: string(guid[:])}), func(c *Schema) bool { return c.GUID == guid })
}

// WithNormalized yields the schemas of a context that have the digest of a normalized text.
func (s *Schemas) WithNormalized(context string, digest UUID) iter.Seq[*Schema] {
	return while(s.normalized.From(schemaKey{name: string(digest[:]), second: context}),
		func(c *Schema) bool { return c.Normalized == digest && c.Context == context })
}

// Contexts yields the contexts that have ever had a schema, by name.
func (s *Schemas) Contexts() iter.Seq[*SchemaContext] { return s.contexts.Values() }

// LastID returns the highest id that a context has used, or 0.
func (s *Schemas) LastID(context string) int32 {
	if c, ok := s.contexts.Get(ordered.String(context)); ok {
		return c.LastID
	}
	return 0
}

// Subject returns the summary of a subject, which is empty if the subject has no records.
func (s *Schemas) Subject(name string) Subject {
	if found, ok := s.subjects.Get(ordered.String(name)); ok {
		return *found
	}
	return Subject{Name: name}
}

// Subjects yields the subjects with a prefix that have versions or settings, by name.
func (s *Schemas) Subjects(prefix string) iter.Seq[*Subject] {
	return while(s.subjects.From(ordered.String(prefix)),
		func(c *Subject) bool { return strings.HasPrefix(c.Name, prefix) })
}

func (s *Schemas) index(withDeleted bool) ordered.Map[schemaKey, *SchemaVersion] {
	if withDeleted {
		return s.versions
	}
	return s.live
}

// Version finds a version of a subject, even if it is soft-deleted.
func (s *Schemas) Version(subject string, version int32) (*SchemaVersion, bool) {
	return s.versions.Get(schemaKey{name: subject, n: version})
}

// Versions yields the versions of a subject, oldest first.
func (s *Schemas) Versions(subject string, withDeleted bool) iter.Seq[*SchemaVersion] {
	return while(s.index(withDeleted).From(schemaKey{name: subject}),
		func(v *SchemaVersion) bool { return v.Subject == subject })
}

// Backward yields the versions of a subject, newest first.
func (s *Schemas) Backward(subject string, withDeleted bool) iter.Seq[*SchemaVersion] {
	return func(yield func(*SchemaVersion) bool) {
		for at := (schemaKey{name: subject, n: math.MaxInt32}); ; at.n-- {
			var v *SchemaVersion
			at, v, _ = s.index(withDeleted).Floor(at)
			if v == nil || v.Subject != subject || !yield(v) {
				return
			}
		}
	}
}

// Latest returns the newest version of a subject.
func (s *Schemas) Latest(subject string, withDeleted bool) (*SchemaVersion, bool) {
	for v := range s.Backward(subject, withDeleted) {
		return v, true
	}
	return nil, false
}

// Uses yields the versions that have a schema, soft-deleted ones too, by subject.
func (s *Schemas) Uses(c *Schema) iter.Seq[*SchemaVersion] {
	return while(s.uses.From(schemaKey{name: c.Context, n: c.ID}), func(v *SchemaVersion) bool {
		context, _ := SplitSubject(v.Subject)
		return v.ID == c.ID && context == c.Context
	})
}

// VersionWithID returns the newest version of a subject that has a schema id. It prefers one that is not soft-deleted.
func (s *Schemas) VersionWithID(subject string, id int32) (found *SchemaVersion, ok bool) {
	context, _ := SplitSubject(subject)
	for v := range s.uses.From(schemaKey{name: context, n: id, second: subject}) {
		if v.ID != id || v.Subject != subject {
			break
		}
		if found == nil || found.Deleted || !v.Deleted {
			found = v
		}
	}
	return found, found != nil
}

// Referrers yields the schemas that reference a version.
func (s *Schemas) Referrers(v *SchemaVersion) iter.Seq[*Schema] {
	return func(yield func(*Schema) bool) {
		for r := range s.referrers.From(schemaKey{name: v.Subject, n: v.Version}) {
			if r.subject != v.Subject || r.version != v.Version || !yield(r.schema) {
				return
			}
		}
	}
}

// while yields the values of all until one does not match.
func while[V any](all iter.Seq[V], matches func(V) bool) iter.Seq[V] {
	return func(yield func(V) bool) {
		for v := range all {
			if !matches(v) || !yield(v) {
				return
			}
		}
	}
}

// find returns the record with a valid key, or nil.
func (s *Schemas) find(kind Kind, key []byte) Record {
	name, n, _ := splitNumberedKey(key)
	switch kind {
	case KindSchema:
		if found, ok := s.Schema(name, n); ok {
			return found
		}
	case KindSchemaVersion:
		if found, ok := s.Version(name, n); ok {
			return found
		}
	case KindSubjectConfig:
		if found := s.Subject(string(key)).Config; found != nil {
			return found
		}
	case KindSchemaContext:
		if found, ok := s.contexts.Get(ordered.String(key)); ok {
			return found
		}
	case KindMirrorRegistry:
		if found, ok := s.sources.Get(ordered.String(key)); ok {
			return found
		}
	}
	return nil
}

// records yields all records in key order.
func (s *Schemas) records(yield func(Record) bool) bool {
	if !each(s.schemas.Values(), yield) || !each(s.versions.Values(), yield) {
		return false
	}
	for subject := range s.subjects.Values() {
		if subject.Config != nil && !yield(subject.Config) {
			return false
		}
	}
	return each(s.contexts.Values(), yield) && each(s.sources.Values(), yield)
}

// putSchemaRecord replaces or removes a record of the registry.
func (i *Image) putSchemaRecord(r Record) {
	next := *i.Schemas()
	key := RecordKey(r)
	update := func(r Record, by int) {
		hash := uint64(by) * recordHash(key, encodeValue(r))
		i.records, i.hash = i.records+by, i.hash+hash
		next.update(r, by, hash)
	}
	if old := next.find(r.Kind(), key[1:]); old != nil {
		update(old, -1)
	}
	if _, gone := r.(Removal); !gone {
		update(r, 1)
	}
	i.schemas = &next
}

// update adds a record to the indexes (by 1) or removes it (by -1). hash is its contribution to Subject.State.
func (s *Schemas) update(r Record, by int, hash uint64) {
	switch r := r.(type) {
	case *Schema:
		s.bytes += by * r.Size()
		setOrDelete(&s.schemas, schemaKey{name: r.Context, n: r.ID}, r, by)
		setOrDelete(&s.guids, schemaKey{name: string(r.GUID[:]), second: r.Context, m: r.ID}, r, by)
		setOrDelete(&s.normalized, schemaKey{name: string(r.Normalized[:]), second: r.Context, m: r.ID}, r, by)
		for _, ref := range r.References {
			to := referrer{QualifySubject(r.Context, ref.Subject), ref.Version, r}
			setOrDelete(&s.referrers, schemaKey{name: to.subject, n: to.version, second: r.Context, m: r.ID}, to, by)
		}
	case *SchemaVersion:
		subject, key := s.Subject(r.Subject), schemaKey{name: r.Subject, n: r.Version}
		context, _ := SplitSubject(r.Subject)
		setOrDelete(&s.versions, key, r, by)
		setOrDelete(&s.uses, schemaKey{name: context, n: r.ID, second: r.Subject, m: r.Version}, r, by)
		subject.Versions += by
		if !r.Deleted {
			setOrDelete(&s.live, key, r, by)
			subject.Live += by
		}
		s.putSubject(subject, hash)
	case *SubjectConfig:
		subject := s.Subject(r.Subject)
		subject.Config = nil
		if by > 0 {
			subject.Config = r
		}
		s.putSubject(subject, hash)
	case *SchemaContext:
		setOrDelete(&s.contexts, ordered.String(r.Name), r, by)
	case *MirrorRegistry:
		setOrDelete(&s.sources, ordered.String(r.Mirror), r, by)
	}
}

func (s *Schemas) putSubject(subject Subject, hash uint64) {
	subject.State += hash
	if key := ordered.String(subject.Name); subject.Versions > 0 || subject.Config != nil {
		s.subjects = s.subjects.Set(key, &subject)
	} else {
		s.subjects = s.subjects.Delete(key)
	}
}

func setOrDelete[K ordered.Key[K], V any](m *ordered.Map[K, V], key K, value V, by int) {
	if by > 0 {
		*m = m.Set(key, value)
	} else {
		*m = m.Delete(key)
	}
}
