package registry

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/buildinfo"
	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/kraft/image"
)

// schemaResponse is a schema, and the version that has it if the route names one.
type schemaResponse struct {
	Subject    string          `json:"subject,omitempty"`
	Version    int32           `json:"version,omitempty"`
	ID         int32           `json:"id,omitempty"`
	GUID       string          `json:"guid"`
	Type       string          `json:"schemaType"`
	References []reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
	Schema     string          `json:"schema"`
	Created    int64           `json:"ts,omitempty"`
	Deleted    *bool           `json:"deleted,omitempty"`
	Aliases    []string        `json:"aliases,omitempty"`
	MaxID      int32           `json:"maxId,omitempty"`
}

func newSchemaResponse(s *image.SchemaContent) *schemaResponse {
	g := s.GUID[:]
	out := &schemaResponse{
		GUID: fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:]), Type: s.Type, Schema: s.Text,
		Metadata: json.RawMessage(s.Metadata), RuleSet: json.RawMessage(s.RuleSet),
	}
	for _, r := range s.References {
		out.References = append(out.References, reference(r))
	}
	return out
}

func (r *schemaResponse) at(v *image.SchemaVersion) *schemaResponse {
	r.Subject = v.Subject
	r.Version = v.Version
	r.ID = v.ID
	r.Created = v.Created
	r.Deleted = new(v.Deleted)
	return r
}

// formatter returns the function that prints a schema in the requested format, or nil for the stored text.
func (c *call) formatter(s *image.SchemaContent) func(*schema.Schema) string {
	switch format := strings.ToLower(c.query.Get("format")); {
	case format == "serialized" && s.Type == typeProtobuf:
		return (*schema.Schema).Serialized
	case format == "resolved" && s.Type == typeAvro && len(s.References) > 0:
		return (*schema.Schema).Resolved
	}
	return nil
}

// describeSchema returns a schema in the requested format.
func (c *call) describeSchema(s *image.Schema) (*schemaResponse, error) {
	out := newSchemaResponse(&s.SchemaContent)
	if c.query.Get("referenceFormat") == "qualified" {
		for i := range out.References {
			out.References[i].Subject = image.QualifySubject(s.Context, out.References[i].Subject)
		}
	}
	if format := c.formatter(&s.SchemaContent); format != nil {
		parse := c.parseStored
		if s.Type == typeAvro {
			parse = c.parseDisclosed
		}
		parsed, err := parse(s)
		if err != nil {
			return nil, err
		}
		out.Schema = format(parsed)
	}
	return out, nil
}

func (c *call) describe(v *image.SchemaVersion) (*schemaResponse, error) {
	out, err := c.describeSchema(c.all.SchemaOf(v))
	if err != nil {
		return nil, err
	}
	return out.at(v), nil
}

// textOf reduces a handler's schemaResponse to its text.
func textOf(out any, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return plainText(out.(*schemaResponse).Schema), nil
}

func (c *call) clusterID() (any, error) {
	id := c.service.Image().ClusterID()
	clusters := map[string]string{"kafka-cluster": id, "schema-registry-cluster": "schema-registry"}
	return map[string]any{"scope": map[string]any{"path": []string{}, "clusters": clusters}, "id": ""}, nil
}

func (c *call) listTypes() (any, error) { return slices.Sorted(maps.Keys(formats)), nil }

func (c *call) serverVersion() (any, error) {
	return map[string]string{"version": buildinfo.Version, "commitId": "duolog"}, nil
}

func (c *call) deployment() (any, error) {
	return map[string]any{"attributes": []string{}}, nil
}

func (c *call) listSchemas() (any, error) {
	var aliases map[string][]string
	if c.flag("aliases") {
		aliases = c.aliases()
	}
	return page(c, func(yield func(*schemaResponse) bool) {
		for s := range c.matchingSubjects(false, aliases) {
			newest, _ := c.all.Latest(s.Name, c.includes(true))
			for v := range c.all.Versions(s.Name, c.includes(true)) {
				content := &c.all.SchemaOf(v).SchemaContent
				superseded := v != newest && c.flag("latestOnly")
				if superseded || !c.includes(v.Deleted) || !hasRuleType(content, c.query.Get("ruleType")) {
					continue
				}
				out := newSchemaResponse(content).at(v)
				out.Aliases = aliases[s.Name]
				if !yield(out) {
					return
				}
			}
		}
	}), nil
}

func (c *call) pathID() (id int32, ok bool) {
	n, err := strconv.ParseInt(c.path["id"], 10, 32)
	return int32(n), err == nil
}

func (c *call) pathGUID() (guid image.UUID, ok bool) {
	decoded, err := hex.DecodeString(strings.ReplaceAll(c.path["guid"], "-", ""))
	copy(guid[:], decoded)
	return guid, err == nil && len(decoded) == len(guid)
}

// querySubject returns the subject that selects the context of the path's id.
func (c *call) querySubject() string {
	return c.aliasOf(image.QualifySubject(c.context, c.query.Get("subject")))
}

// byID finds the schema of the path's id.
func (c *call) byID() (*image.Schema, error) {
	notFound := fail(codeNoSchema, "Schema %s not found", clip(c.path["id"]))
	id, ok := c.pathID()
	if !ok {
		return nil, notFound
	}
	subject := c.querySubject()
	context, name := image.SplitSubject(subject)
	if _, has := c.all.VersionWithID(subject, id); !has && name != "" && context == image.DefaultContext {
		// A deserializer knows only the topic, whose subject may be in any context.
		if !c.caughtUp {
			return nil, notFound
		}
		for other := range c.all.Contexts() {
			if _, has := c.all.VersionWithID(image.JoinSubject(other.Name, name), id); has && c.visible(name) {
				context = other.Name
				break
			}
		}
	}
	s, ok := c.all.Schema(context, id)
	if !ok {
		return nil, notFound
	}
	if c.visibleUse(s, false) == nil {
		return nil, c.hidden(s)
	}
	return s, nil
}

func (c *call) getByID() (any, error) {
	s, err := c.byID()
	if err != nil {
		return nil, err
	}
	out, err := c.describeSchema(s)
	if err != nil {
		return nil, err
	}
	_, name := image.SplitSubject(c.querySubject())
	v, ok := c.all.VersionWithID(image.JoinSubject(s.Context, name), s.ID)
	if !ok || !c.visible(v.Subject) {
		v = cmp.Or(c.visibleUse(s, true), c.visibleUse(s, false))
	}
	if v != nil { // unless an ACL has just changed
		out.at(v)
	}
	if c.flag("fetchMaxId") {
		out.MaxID = c.all.LastID(s.Context)
	}
	return out, nil
}

func (c *call) getTextByID() (any, error) { return textOf(c.getByID()) }

type subjectVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// usesOfID returns the visible versions that have the path's id.
func (c *call) usesOfID() (uses []subjectVersion, err error) {
	s, err := c.byID()
	if err != nil {
		return nil, err
	}
	for v := range c.all.Uses(s) {
		if c.includes(v.Deleted) && c.visible(v.Subject) {
			uses = append(uses, subjectVersion{v.Subject, v.Version})
		}
	}
	return uses, nil
}

func (c *call) listVersionsOfID() (any, error) {
	uses, err := c.usesOfID()
	return page(c, slices.Values(uses)), err
}

func (c *call) listSubjectsOfID() (any, error) {
	uses, err := c.usesOfID()
	var subjects []string
	for _, u := range uses {
		subjects = append(subjects, u.Subject)
	}
	return page(c, slices.Values(slices.Compact(subjects))), err
}

// byGUID returns the visible schemas that have the path's GUID, at least one.
func (c *call) byGUID() (visible []*image.Schema, err error) {
	var all []*image.Schema
	if guid, ok := c.pathGUID(); ok {
		all = slices.Collect(c.all.WithGUID(guid))
	}
	if len(all) == 0 {
		return nil, fail(codeNoSchema, "Schema %s not found", clip(c.path["guid"]))
	}
	first := all[0]
	visible = slices.DeleteFunc(all, func(s *image.Schema) bool { return c.visibleUse(s, false) == nil })
	if len(visible) == 0 {
		return nil, c.hidden(first)
	}
	return visible, nil
}

func (c *call) getByGUID() (any, error) {
	all, err := c.byGUID()
	if err != nil {
		return nil, err
	}
	// The references of a schema are relative to its context, so the request's own context comes first.
	own := slices.IndexFunc(all, func(s *image.Schema) bool { return s.Context == c.context })
	return c.describeSchema(all[max(own, 0)])
}

func (c *call) listIDsOfGUID() (any, error) {
	all, err := c.byGUID()
	var ids []map[string]any
	for _, s := range all {
		ids = append(ids, map[string]any{"context": s.Context, "id": s.ID})
	}
	return ids, err
}
