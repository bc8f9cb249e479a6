package controller

import (
	"errors"
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// The proposer of a schema command parses schemas and checks compatibility and modes, because those results may differ
// between releases. The command lists the subjects that the checks have read, and is rejected if one has changed since.

// Reasons for rejecting a schema command.
var (
	ErrSubjectChanged   = errors.New("the subject has changed since the command was validated")
	ErrSchemaConflict   = errors.New("the schema id or version is not available")
	ErrSchemaReferenced = errors.New("the version is referenced by another schema")
)

// SubjectState is the state of a subject, or of the settings of a context, that a command was validated against.
type SubjectState struct {
	Subject string
	State   uint64 // image.Subject.State
}

// SubjectChange is the common part of the schema commands.
type SubjectChange struct {
	Subject  string
	Expected []SubjectState
}

const maxExpectedStates = 2 * image.MaxSchemaReferences

func (c *SubjectChange) fields(e *enc.Codec) {
	enc.String(e, &c.Subject, maxTextBytes)
	enc.List(e, &c.Expected, maxExpectedStates, func(s *SubjectState) {
		enc.String(e, &s.Subject, maxTextBytes)
		enc.Uint(e, &s.State)
	})
}

func (c *SubjectChange) check(all *image.Schemas) error {
	if !image.StorableSubject(c.Subject) {
		return reject(ErrInvalidRequest, "invalid subject %s", quoted(c.Subject))
	}
	for _, s := range c.Expected {
		if all.Subject(s.Subject).State != s.State {
			return ErrSubjectChanged
		}
	}
	return nil
}

// RegisterSchema adds a version to a subject. Its result is *image.SchemaVersion.
type RegisterSchema struct {
	SubjectChange
	Content image.SchemaContent
	ID      int32 // 0: the id that the context has for this content, or else its next id
	Version int32 // 0: one above the subject's highest

	// The remaining fields require version 2.

	// Replace allows Version to exist. If it has another schema, no schema may reference it.
	Replace bool
	// Prune removes the subject's soft-deleted versions that have the same id, unless they are referenced.
	Prune bool
	// Origin and Deleted are those of a version that is copied from another registry. Its references need not exist.
	Origin  string
	Deleted bool
}

func (c *RegisterSchema) version() uint8 {
	if c.Replace || c.Prune || c.Origin != "" || c.Deleted {
		return 2
	}
	return 1
}

// Kind implements Command.
func (*RegisterSchema) Kind() Kind { return KindRegisterSchema }

func (*RegisterSchema) resultType(*image.SchemaVersion) {}

func (c *RegisterSchema) fields(e *enc.Codec) {
	c.SubjectChange.fields(e)
	image.SchemaFields(e, &c.Content)
	enc.NonNegative(e, &c.ID)
	enc.NonNegative(e, &c.Version)
	if e.Version >= 2 {
		enc.Bool(e, &c.Replace)
		enc.Bool(e, &c.Prune)
		enc.String(e, &c.Origin, image.MaxNameBytes)
		enc.Bool(e, &c.Deleted)
	}
}

func (c *RegisterSchema) decide(d *draft) any {
	all := d.img.Schemas()
	if err := c.check(all); err != nil {
		return err
	}
	if _, mirrored := d.img.RegistryMirror(); mirrored && c.ID == 0 {
		return ErrSubjectChanged // the mirror was created after the proposer's check
	}
	context, _ := image.SplitSubject(c.Subject)
	for _, r := range c.Content.References {
		if _, ok := all.Version(image.QualifySubject(context, r.Subject), r.Version); !ok && c.Origin == "" {
			return ErrSubjectChanged
		}
	}
	v := &image.SchemaVersion{Subject: c.Subject, Created: d.now, Origin: c.Origin, Deleted: c.Deleted}
	// The replaced version is removed from a copy of the draft, so that a rejected command has no records.
	next := draft{img: d.img, now: d.now}
	if old, exists := all.Version(c.Subject, c.Version); exists && c.Replace {
		if old.ID == c.ID && SameSchema(&all.SchemaOf(old).SchemaContent, &c.Content) {
			v.Version = old.Version
			v.ID = old.ID
			v.Created = old.Created
			d.put(v)
			return v
		}
		if hasReferrers(all, old) {
			return errReferenced(old)
		}
		next.removeVersion(old)
		all = next.img.Schemas()
	}
	var err error
	if v.Version, err = c.number(all); err != nil {
		return err
	}
	if v.ID, err = c.id(all, context); err != nil {
		return err
	}
	d.put(next.records...)
	if _, exists := all.Schema(context, v.ID); !exists {
		d.put(&image.Schema{Context: context, ID: v.ID, SchemaContent: c.Content})
	}
	if v.ID > all.LastID(context) {
		d.put(&image.SchemaContext{Name: context, LastID: v.ID})
	}
	d.put(v)
	if c.Prune {
		for old := range all.Versions(c.Subject, true) {
			if old.Deleted && old.ID == v.ID && !hasReferrers(d.img.Schemas(), old) {
				d.removeVersion(old)
			}
		}
	}
	return v
}

// removeVersion also removes the version's schema, unless another version has it.
func (d *draft) removeVersion(v *image.SchemaVersion) {
	s := d.img.Schemas().SchemaOf(v)
	d.put(image.Remove(v))
	if !inUse(d.img.Schemas(), s) {
		d.put(image.Remove(s))
	}
}

func hasReferrers(all *image.Schemas, v *image.SchemaVersion) bool {
	for range all.Referrers(v) {
		return true
	}
	return false
}

func errReferenced(v *image.SchemaVersion) error {
	return reject(ErrSchemaReferenced, "version %d of subject %s is referenced by another schema", v.Version,
		quoted(v.Subject))
}

func (c *RegisterSchema) number(all *image.Schemas) (int32, error) {
	latest, exists := all.Latest(c.Subject, true)
	_, taken := all.Version(c.Subject, c.Version)
	switch {
	case taken:
		return 0, reject(ErrSchemaConflict, "version %d of subject %s already has another schema", c.Version,
			quoted(c.Subject))
	case c.Version > 0:
		return c.Version, nil
	case !exists:
		return 1, nil
	case latest.Version == math.MaxInt32:
		return 0, reject(ErrSchemaConflict, "subject %s has reached the highest version number", quoted(c.Subject))
	}
	return latest.Version + 1, nil
}

func (c *RegisterSchema) id(all *image.Schemas, context string) (int32, error) {
	if c.ID > 0 {
		if s, exists := all.Schema(context, c.ID); exists && !SameSchema(&s.SchemaContent, &c.Content) {
			return 0, reject(ErrSchemaConflict, "id %d already belongs to another schema", c.ID)
		}
		return c.ID, nil
	}
	for s := range all.WithGUID(c.Content.GUID) {
		if s.Context == context && SameSchema(&s.SchemaContent, &c.Content) {
			return s.ID, nil
		}
	}
	if all.LastID(context) == math.MaxInt32 {
		return 0, reject(ErrSchemaConflict, "context %s has reached the highest schema id", quoted(context))
	}
	return all.LastID(context) + 1, nil
}

// SameSchema compares the contents and not their digests, for which collisions can be constructed.
func SameSchema(a, b *image.SchemaContent) bool {
	return a.Type == b.Type && a.Text == b.Text && a.Metadata == b.Metadata && a.RuleSet == b.RuleSet &&
		slices.Equal(a.References, b.References)
}

// DeleteSchemas soft-deletes or removes versions of a subject, all of them or none. A schema is removed with its last
// version, and so are a subject's settings. The result is nil.
type DeleteSchemas struct {
	SubjectChange
	Version   int32 // 0: all
	Permanent bool
}

// Kind implements Command.
func (*DeleteSchemas) Kind() Kind { return KindDeleteSchemas }

func (c *DeleteSchemas) fields(e *enc.Codec) {
	c.SubjectChange.fields(e)
	enc.NonNegative(e, &c.Version)
	enc.Bool(e, &c.Permanent)
}

func (c *DeleteSchemas) covers(v *image.SchemaVersion) bool {
	return v.Subject == c.Subject && (c.Version == 0 || v.Version == c.Version)
}

func (c *DeleteSchemas) decide(d *draft) any {
	all := d.img.Schemas()
	if err := c.check(all); err != nil {
		return err
	}
	var versions []*image.SchemaVersion
	for v := range all.Versions(c.Subject, c.Permanent) {
		if !c.covers(v) {
			continue
		}
		if c.referenced(all, v) {
			return errReferenced(v)
		}
		versions = append(versions, v)
	}
	for _, v := range versions {
		if !c.Permanent {
			deleted := *v
			deleted.Deleted = true
			d.put(&deleted)
			continue
		}
		d.removeVersion(v)
	}
	if s := d.img.Schemas().Subject(c.Subject); len(versions) > 0 && s.Versions == 0 && s.Config != nil {
		d.put(image.Remove(s.Config))
	}
	return nil
}

// referenced reports whether a version that remains needs v. The id of a soft-deleted version still resolves, so its
// references may be soft-deleted, but not removed.
func (c *DeleteSchemas) referenced(all *image.Schemas, v *image.SchemaVersion) bool {
	for s := range all.Referrers(v) {
		for use := range all.Uses(s) {
			if !c.covers(use) && (c.Permanent || !use.Deleted) {
				return true
			}
		}
	}
	return false
}

func inUse(all *image.Schemas, s *image.Schema) bool {
	for range all.Uses(s) {
		return true
	}
	return false
}

// ConfigureSubject replaces the settings of a subject, a context or the registry. Its result is nil.
type ConfigureSubject struct {
	SubjectChange
	Configs map[string]string
}

// Kind implements Command.
func (*ConfigureSubject) Kind() Kind { return KindConfigureSubject }

func (c *ConfigureSubject) fields(e *enc.Codec) {
	c.SubjectChange.fields(e)
	enc.Map(e, &c.Configs, image.MaxConfigs, func(name, value *string) {
		enc.String(e, name, image.MaxNameBytes)
		enc.String(e, value, image.MaxConfigBytes)
	})
}

func (c *ConfigureSubject) decide(d *draft) any {
	all := d.img.Schemas()
	if err := c.check(all); err != nil {
		return err
	}
	if old := all.Subject(c.Subject).Config; len(c.Configs) > 0 {
		d.put(&image.SubjectConfig{Subject: c.Subject, Configs: c.Configs})
	} else if old != nil {
		d.put(image.Remove(old))
	}
	return nil
}
