package registry

import (
	"iter"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// allContexts starts a subject prefix that applies to every context.
const allContexts = ":*:"

// matchingSubjects yields the visible subjects that have versions and match the parameter subjectPrefix, or have an
// alias that does. Without the parameter, they are those of the path's context, or with allByDefault of all contexts.
func (c *call) matchingSubjects(allByDefault bool, aliases map[string][]string) iter.Seq[*image.Subject] {
	prefix, everywhere := strings.CutPrefix(c.query.Get("subjectPrefix"), allContexts)
	everywhere = !c.contextInPath && (everywhere || allByDefault && !c.query.Has("subjectPrefix"))
	qualified := image.QualifySubject(c.context, prefix)
	context, prefix := image.SplitSubject(qualified)
	if everywhere || len(aliases) > 0 {
		qualified = ""
	}
	matches := func(subject string) bool {
		in, name := image.SplitSubject(subject)
		return (everywhere || in == context) && strings.HasPrefix(name, prefix)
	}
	return func(yield func(*image.Subject) bool) {
		for s := range c.all.Subjects(qualified) {
			listed := matches(s.Name) || slices.ContainsFunc(aliases[s.Name], matches)
			if listed && s.Versions > 0 && c.visible(s.Name) && !yield(s) {
				return
			}
		}
	}
}

func (c *call) listSubjects() (any, error) {
	return page(c, func(yield func(string) bool) {
		for s := range c.matchingSubjects(true, nil) {
			if c.includes(s.Live == 0) && !yield(s.Name) {
				return
			}
		}
	}), nil
}

// listContexts returns the default context and those with a visible subject.
func (c *call) listContexts() (any, error) {
	names := []string{image.DefaultContext}
	for s := range c.all.Subjects(":.") {
		context, _ := image.SplitSubject(s.Name)
		listed := context == names[len(names)-1] // the subjects of a context are adjacent
		if s.Versions > 0 && !listed && c.visible(s.Name) {
			names = append(names, context)
		}
	}
	slices.Sort(names)
	prefix := c.query.Get("contextPrefix")
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
	return page(c, slices.Values(names)), nil
}

// deleteContext only checks that a context is empty, because an empty one is not listed. As in Confluent's registry,
// its settings stay.
func (c *call) deleteContext() (any, error) {
	context := contextNamed(c.path["context"])
	for s := range c.all.Subjects(image.JoinSubject(context, "")) {
		if in, _ := image.SplitSubject(s.Name); in == context && s.Versions > 0 {
			return nil, fail(codeContextNotEmpty, "The specified context '%s' is not empty.", clip(context))
		}
	}
	return noContent{}, nil
}

// checkExists returns an error unless the subject has a version.
func (c *call) checkExists(withDeleted bool) error {
	s := c.read(c.subject)
	hidden := s.Live == 0 && !withDeleted
	if s.Versions == 0 || hidden {
		return noSubject(c.subject)
	}
	return nil
}

func (c *call) listVersions() (any, error) {
	withDeleted := c.includes(true)
	negative := c.flag("deletedAsNegative")
	return page(c, func(yield func(int32) bool) {
		for v := range c.all.Versions(c.subject, withDeleted || negative) {
			number := v.Version
			if negative && v.Deleted {
				number = -number
			}
			if (negative || c.includes(v.Deleted)) && !yield(number) {
				return
			}
		}
	}), c.checkExists(withDeleted)
}

func (c *call) versionOrNil(n int32, withDeleted bool) *image.SchemaVersion {
	v, ok := c.all.Version(c.subject, n)
	if n == latest {
		v, ok = c.all.Latest(c.subject, withDeleted)
	}
	if !ok || v.Deleted && !withDeleted {
		return nil
	}
	return v
}

func noVersion(n int32) error { return fail(codeNoVersion, "Version %d not found.", n) }

// version returns the version that the path names.
func (c *call) version(withDeleted bool) (*image.SchemaVersion, error) {
	n, err := c.versionNumber()
	if err != nil {
		return nil, err
	}
	if err := c.checkExists(withDeleted); err != nil {
		return nil, err
	}
	if v := c.versionOrNil(n, withDeleted); v != nil {
		return v, nil
	}
	return nil, noVersion(n)
}

func (c *call) getVersion() (any, error) {
	v, err := c.inAnyContext(func() (*image.SchemaVersion, error) { return c.version(c.flag("deleted")) })
	if err != nil {
		return nil, err
	}
	return c.describe(v)
}

func (c *call) getText() (any, error) { return textOf(c.getVersion()) }

// getByMetadata returns the newest version whose metadata has all properties of the parameters key and value.
func (c *call) getByMetadata() (any, error) {
	if err := c.checkExists(c.flag("deleted")); err != nil {
		return nil, err
	}
	keys, values := c.query["key"], c.query["value"]
	for v := range c.all.Backward(c.subject, c.flag("deleted")) {
		properties, matches := propertiesOf(&c.all.SchemaOf(v).SchemaContent), len(keys) == len(values)
		for i := 0; i < len(keys) && matches; i++ {
			value, ok := properties[keys[i]]
			matches = ok && value == values[i]
		}
		if matches {
			return c.describe(v)
		}
	}
	return nil, fail(codeNoSchema, "Schema not found")
}

// listReferrers returns the ids of the schemas that reference a version and are in a visible version.
func (c *call) listReferrers() (any, error) {
	v, err := c.inAnyContext(func() (*image.SchemaVersion, error) { return c.version(true) })
	return page(c, func(yield func(int32) bool) {
		for s := range c.all.Referrers(v) {
			if c.visibleUse(s, !c.flag("deleted")) != nil && !yield(s.ID) {
				return
			}
		}
	}), err
}

func (c *call) deleteSubject() (any, error) {
	if err := c.checkExists(true); err != nil {
		return nil, err
	}
	permanent := c.flag("permanent")
	switch live := c.read(c.subject).Live; {
	case permanent && live > 0:
		return nil, fail(codeSubjectNotDeleted, "Subject '%s' was not deleted first before being permanently deleted",
			c.subject)
	case !permanent && live == 0:
		return nil, fail(codeSubjectDeleted, "Subject '%s' was soft deleted. Set permanent=true to delete permanently",
			c.subject)
	}
	var deleted []int32
	for v := range c.all.Versions(c.subject, permanent) {
		deleted = append(deleted, v.Version)
	}
	return deleted, c.delete(0, permanent)
}

func (c *call) deleteVersion() (any, error) {
	permanent := c.flag("permanent")
	n, _ := c.versionNumber() // version reports the error
	v, err := c.version(permanent || n != latest)
	switch {
	case err != nil:
		return nil, err
	case permanent && !v.Deleted:
		return nil, fail(codeVersionNotDeleted,
			"Subject '%s' Version %d was not deleted first before being permanently deleted", c.subject, v.Version)
	case !permanent && v.Deleted:
		return nil, fail(codeVersionDeleted,
			"Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently", c.subject, v.Version)
	}
	return v.Version, c.delete(v.Version, permanent)
}

func (c *call) delete(version int32, permanent bool) error {
	// A version that was registered here can be deleted from a mirrored registry, which resolves its conflicts.
	copied := false
	for v := range c.all.Versions(c.subject, true) {
		if v.Origin != "" && (version == 0 || v.Version == version) {
			copied = true
		}
	}
	check := c.checkMode
	if copied {
		check = c.checkWritable
	}
	if err := check(); err != nil {
		return err
	}
	_, err := c.propose(&controller.DeleteSchemas{SubjectChange: c.change(), Version: version, Permanent: permanent})
	return err
}
