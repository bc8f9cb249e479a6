package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
	"github.com/duolog/duolog/service/access"
)

// The route /sync makes this registry the source or the target of a copy; see package schemasync.

// listEntries returns the visible part of the registry.
func (c *call) listEntries() (any, error) {
	includes := func(subject string) bool {
		if !isScope(subject) {
			return c.visible(subject)
		}
		if schemasync.IsRegistryScope(subject) || c.allows(access.OnCluster(image.DescribeOp)) {
			return true
		}
		for s := range c.all.Subjects(subject) {
			if s.Versions > 0 && c.visible(s.Name) {
				return true
			}
		}
		return false
	}
	var sum uint64
	for s := range c.all.Subjects("") {
		if includes(s.Name) {
			sum += s.State
		}
	}
	head := schemasync.Entry{State: fmt.Sprintf("%d-%x", c.img.FeatureLevel(), sum), Writable: !c.legacy()}
	return iter.Seq[any](func(yield func(any) bool) {
		if !yield(head) || head.State == c.query.Get("state") {
			return
		}
		for entry := range schemasync.Entries(c.all, includes) {
			if !yield(entry) {
				return
			}
		}
	}), nil
}

func toSync(c *call) error { return c.require(toImport) }

func (c *call) postChange() (any, error) {
	var change schemasync.Change
	if err := cmp.Or(c.decode(&change), c.checkNotMirrored()); err != nil {
		return nil, err
	}
	return struct{}{}, c.apply(&change)
}

// Apply applies a change of the mirror that copies a registry. It implements schemasync.Target.
func (s *Server) Apply(ctx context.Context, change *schemasync.Change) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	handle := func(c *call) (any, error) {
		if _, ok := c.img.RegistryMirror(); !ok {
			return nil, fail(http.StatusServiceUnavailable, "the registry is no longer mirrored")
		}
		return nil, c.apply(change)
	}
	c := &call{Server: s, ctx: ctx, internal: true, route: &endpoint{kind: changing, handle: handle}}
	c.named = change.Subject
	if _, err := c.run(); err != nil {
		e := errorOf(err)
		return &schemasync.Error{Status: e.status(), Message: e.Message}
	}
	return nil
}

// apply disregards the modes, which are for the clients of the source.
func (c *call) apply(change *schemasync.Change) error {
	c.subject = image.QualifySubject(image.DefaultContext, change.Subject)
	switch {
	case c.legacy():
		return fail(codeNotPermitted, "This request %s", controller.NeedsHigherLevel)
	case !image.StorableSubject(c.subject) || len(change.Origin) > image.MaxNameBytes:
		return fail(codeInvalidSubject, "A subject and an origin are limited to %d bytes other than zero",
			image.MaxNameBytes)
	case change.Put != nil:
		return c.putCopy(change.Put, change.Origin)
	case change.Remove > 0:
		return c.removeCopy(change.Remove, change.Origin)
	case change.Settings != nil:
		return c.copySettings(change.Settings, change.Origin)
	}
	return fail(http.StatusBadRequest, "The change needs one of the fields put, remove and settings")
}

// putCopy stores the text as it is, even if it cannot be parsed: records carry its id, and serving that needs no
// parser.
func (c *call) putCopy(v *schemasync.Version, origin string) error {
	if err := c.require(requirement(image.Write, c.subject)); err != nil {
		return err
	}
	s, err := c.copiedCandidate(v)
	if err != nil {
		return err
	}
	existing, exists := c.all.Version(c.subject, v.Version)
	switch {
	case s.dangling && origin == "":
		return s.invalid
	case !exists:
		if err := c.checkCapacity(&s.SchemaContent); err != nil {
			return err
		}
	case existing.ID != v.ID || !controller.SameSchema(&c.all.SchemaOf(existing).SchemaContent, &s.SchemaContent):
		return fail(codeNotPermitted, "The version already has another schema, with id %d", existing.ID)
	case v.Deleted && !existing.Deleted:
		if err := c.require(requirement(image.Delete, c.subject)); err != nil {
			return err
		}
	}
	_, err = c.propose(&controller.RegisterSchema{
		SubjectChange: c.change(), Content: s.SchemaContent, ID: v.ID, Version: v.Version, Replace: exists,
		Origin: origin, Deleted: v.Deleted,
	})
	return err
}

// copiedCandidate applies only the limits of the stored form.
func (c *call) copiedCandidate(v *schemasync.Version) (*candidate, error) {
	s := &candidate{id: v.ID, version: v.Version}
	s.Type, s.Text = cmp.Or(v.Type, typeAvro), v.Schema
	var metadataErr, ruleSetErr error
	s.Metadata, metadataErr = schemasync.CanonicalObject(v.Metadata)
	s.RuleSet, ruleSetErr = schemasync.CanonicalObject(v.RuleSet)
	switch err := errors.Join(metadataErr, ruleSetErr); {
	case err != nil:
		return nil, fail(codeInvalidSchema, "Invalid schema: metadata and ruleSet must be JSON objects")
	case v.ID < 1 || v.Version < 1 || isScope(c.subject) || len(s.Type) > image.MaxNameBytes:
		return nil, fail(codeInvalidSchema, "Invalid schema: it needs a subject, a type, a positive id and a version")
	case s.Size() > image.MaxSchemaBytes:
		return nil, fail(codeTooLarge, "The schema exceeds %s bytes", text.Number(image.MaxSchemaBytes))
	}
	var references []reference
	for _, r := range v.References {
		references = append(references, reference(r))
	}
	if err := c.analyze(s, references); err != nil {
		return nil, err
	}
	c.adoptContent(s)
	s.GUID = guidOf(&s.SchemaContent)
	return s, nil
}

func (c *call) removeCopy(version int32, origin string) error {
	if err := c.require(requirement(image.Delete, c.subject)); err != nil {
		return err
	}
	v, exists := c.all.Version(c.subject, version)
	if !exists {
		return nil
	}
	if origin == "" || v.Origin != origin {
		return fail(codeNotPermitted, "The version was not copied from that registry")
	}
	_, err := c.propose(&controller.DeleteSchemas{SubjectChange: c.change(), Version: version, Permanent: true})
	return err
}

func (c *call) copySettings(given schemasync.Settings, origin string) error {
	if err := toChangeSettings(c); err != nil {
		return err
	}
	next := schemasync.Settings{}
	for name := range given {
		value, err := schemasync.ParseSetting(name, given.JSON(name))
		if err != nil {
			return fail(codeInvalidLevel, "The setting %s %v", clip(name), err)
		}
		if value != "" {
			next[name], next[schemasync.Origin] = value, origin
		}
	}
	if schemasync.IsRegistryScope(c.subject) {
		next[schemasync.Mode] = c.own(c.subject)[schemasync.Mode]
	}
	return c.storeSettings(next)
}

// SetFetcher must be called before the server serves a request.
func (s *Server) SetFetcher(f schemasync.Fetcher) { s.fetch = f }

// fetchMissing asks the source of a mirrored registry for the schema of the request, and reports whether it has asked.
// A record can be copied before its schema, and consumers do not retry a 404.
func (c *call) fetchMissing(notFound error) (asked bool, err error) {
	e, ok := errors.AsType[*apiError](notFound)
	lacksSchema := ok && e.Code == codeNoSchema && c.route.kind == immutable
	if !lacksSchema || c.fetch == nil || c.checkNotMirrored() == nil {
		return false, nil
	}
	id, valid := c.pathID()
	if _, isGUID := c.pathGUID(); !valid && !isGUID {
		return false, nil
	}
	if err := c.fetch(c.ctx, c.path["guid"], id, c.querySubject()); err != nil {
		// The cause may name other subjects. The mirror's status reports it.
		return true, fail(codeForwarding, "The schema is not copied yet, and the source registry of the mirror "+
			"did not provide it; see duolog mirror status NAME")
	}
	return true, c.catchUp()
}
