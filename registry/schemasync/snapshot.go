// Package schemasync copies one schema registry into another, with the same ids. Mirrors, duolog schema import and
// duolog schema export all use it.
//
// A copy reads a Snapshot of each side, compares them, and applies the Changes. Any registry with Confluent's API can
// be either side. duolog's registry also has the route /sync, which lists everything at once, applies a change
// regardless of modes, and records the origin of what it stores. A copy removes only what has its own origin.
package schemasync

import (
	"cmp"
	"encoding/json"
	"iter"
	"maps"
	"slices"

	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/kraft/image"
)

// Version is a version of a subject, in the JSON form of Confluent's API.
type Version struct {
	Subject    string          `json:"subject"`
	Version    int32           `json:"version"`
	ID         int32           `json:"id"`
	Type       string          `json:"schemaType,omitempty"`
	Schema     string          `json:"schema"`
	References []Reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
	Deleted    bool            `json:"deleted,omitempty"`
	Origin     string          `json:"origin,omitempty"`
}

// Reference names a version that a schema uses.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// key is a subject and a version number, or a context and an id.
type key struct {
	name   string
	number int32
}

func (v *Version) key() key { return key{v.Subject, v.Version} }

func (v *Version) idKey() key {
	context, _ := image.SplitSubject(v.Subject)
	return key{context, v.ID}
}

func (v *Version) keyOf(r Reference) key {
	return key{image.QualifySubject(v.idKey().name, r.Subject), r.Version}
}

// Entry is an element of the response to GET /sync. The first has the state, and each other one a version or settings.
type Entry struct {
	// State changes with the registry. If the request has the current state, no entries follow.
	State string `json:"state,omitempty"`
	// Writable is set if the cluster's feature level allows POST /sync.
	Writable bool `json:"writable,omitempty"`

	Version  *Version `json:"version,omitempty"`
	Subject  string   `json:"subject,omitempty"`
	Settings Settings `json:"settings,omitempty"`
}

// Entries yields the versions and settings of the subjects that a function includes.
func Entries(all *image.Schemas, includes func(subject string) bool) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for s := range all.Subjects("") {
			if !includes(s.Name) {
				continue
			}
			if s.Config != nil && !yield(Entry{Subject: s.Name, Settings: s.Config.Configs}) {
				return
			}
			for v := range all.Versions(s.Name, true) {
				if !yield(Entry{Version: versionOf(v, all.SchemaOf(v))}) {
					return
				}
			}
		}
	}
}

func versionOf(v *image.SchemaVersion, s *image.Schema) *Version {
	out := &Version{
		Subject: v.Subject, Version: v.Version, ID: v.ID, Type: s.Type, Schema: s.Text, Deleted: v.Deleted,
		Origin: v.Origin, Metadata: json.RawMessage(s.Metadata), RuleSet: json.RawMessage(s.RuleSet),
	}
	for _, r := range s.References {
		out.References = append(out.References, Reference(r))
	}
	return out
}

// Snapshot is the content of a registry. It is immutable once it is read.
type Snapshot struct {
	// Ignored describes the parts of the registry that are not copied.
	Ignored []string

	versions map[key]*Version
	subjects map[string]bool     // that have versions
	settings map[string]Settings // by subject or scope
	state    string              // see Entry
	writable bool                // see Entry
	partial  bool                // has only some versions, so nothing follows from an absence
}

func newSnapshot() *Snapshot {
	return &Snapshot{versions: map[key]*Version{}, subjects: map[string]bool{}, settings: map[string]Settings{}}
}

// SnapshotOf returns the content of this cluster's registry.
func SnapshotOf(all *image.Schemas) *Snapshot {
	s := newSnapshot()
	s.writable = true
	for e := range Entries(all, func(string) bool { return true }) {
		s.add(e)
	}
	return s
}

func (s *Snapshot) add(e Entry) {
	if e.Version != nil {
		s.versions[e.Version.key()] = e.Version
		s.subjects[e.Version.Subject] = true
		return
	}
	settings := maps.Clone(e.Settings)
	// Operators make a whole registry read-only before they leave it. The copy must stay writable.
	if IsRegistryScope(e.Subject) {
		if mode := settings[Mode]; mode != "" && mode != "READWRITE" {
			s.Ignored = append(s.Ignored, "mode "+mode+" of "+describeScope(e.Subject))
		}
		delete(settings, Mode)
	}
	if len(settings) > 0 {
		s.settings[e.Subject] = settings
	}
}

// Count returns the number of subjects and of versions, including the soft-deleted ones.
func (s *Snapshot) Count() (subjects, versions int) { return len(s.subjects), len(s.versions) }

// Scopes returns the subjects and scopes that have settings.
func (s *Snapshot) Scopes() []string { return slices.Collect(maps.Keys(s.settings)) }

// Except returns the versions that were not copied from an origin, and those that they reference.
func (s *Snapshot) Except(origin string) *Snapshot {
	out := newSnapshot()
	out.partial = true
	for _, v := range s.ordered(func(v *Version) bool { return v.Origin != origin }) {
		out.add(Entry{Version: v})
	}
	return out
}

// ordered returns the versions that a function includes, each after those that it references. A nil function includes
// all.
func (s *Snapshot) ordered(includes func(*Version) bool) []*Version {
	sorted := slices.SortedFunc(maps.Values(s.versions), func(a, b *Version) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	})
	var all []*Version
	seen := map[*Version]bool{nil: true}
	var add func(v *Version)
	add = func(v *Version) {
		if seen[v] {
			return
		}
		seen[v] = true
		for _, r := range v.References {
			add(s.versions[v.keyOf(r)])
		}
		all = append(all, v)
	}
	for _, v := range sorted {
		if includes == nil || includes(v) {
			add(v)
		}
	}
	return all
}

// normalized returns the normalized text of a version, or its own text if it cannot be parsed.
func (s *Snapshot) normalized(v *Version) string {
	var references []schema.Reference
	seen := map[string]bool{}
	var add func(v *Version)
	add = func(v *Version) {
		for _, r := range v.References {
			if used := s.versions[v.keyOf(r)]; used != nil && !seen[r.Name] {
				seen[r.Name] = true
				add(used)
				references = append(references, schema.Reference{Name: r.Name, Text: used.Schema})
			}
		}
	}
	add(v)
	parsed, err := schema.Parse(schema.Type(v.Type), v.Schema, references)
	if err != nil {
		return v.Schema
	}
	return parsed.Normalized()
}
