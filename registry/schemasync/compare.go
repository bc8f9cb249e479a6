package schemasync

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Change is one step of a copy, and the body of POST /sync. It has one of Put, Delete, Remove and Settings.
type Change struct {
	Subject string `json:"subject"`
	Origin  string `json:"origin,omitempty"`
	// Put stores a version. One with that number is replaced only if it has the same id.
	Put *Version `json:"put,omitempty"`
	// Delete soft-deletes a version, in a registry without the route /sync.
	Delete int32 `json:"-"`
	// Remove deletes a version of the same origin permanently.
	Remove int32 `json:"remove,omitempty"`
	// Settings replace those of the subject, except the mode of the whole registry. They may be empty.
	Settings Settings `json:"settings,omitzero"`
}

// Kind classifies a Difference.
type Kind int

// The kinds of differences.
const (
	Pending  Kind = iota // a copy resolves it
	Conflict             // the target has something else in that place, or has rejected the change
	Extra                // only the target has it, and it was not copied from the source
	adoption             // both have it, and the target does not record the origin yet
)

// Difference is a difference between a source and a target.
type Difference struct {
	Subject string
	Kind    Kind
	Text    string // names the subject
	Change  *Change

	missing bool // the target lacks a version of the source
	extra   bool // the source lacks a version of the target
}

// maxTotalLoss is the number of live versions that a copy removes if the source has none of its versions any more. A
// registry that has lost its storage must not erase the copy.
const maxTotalLoss = 10

// comparison collects differences in the order in which their changes can be applied.
type comparison struct {
	source, target *Snapshot
	origin         string
	ids            map[key]*Version // a version for each id that the target keeps
	removed        map[key]bool
	kept           map[string]bool // the subjects of which the target keeps a version
	found          []Difference
}

// Compare returns the differences between two registries. origin is that of the source, or "" if the copy neither
// records it nor removes anything.
func Compare(source, target *Snapshot, origin string) []Difference {
	return slices.DeleteFunc(compare(source, target, origin), func(d Difference) bool { return d.Kind == adoption })
}

// CompareVersions returns only the versions that one of two registries lacks or has with another id.
func CompareVersions(source, target *Snapshot) []Difference {
	return slices.DeleteFunc(compare(source, target, ""), func(d Difference) bool { return !d.missing && !d.extra })
}

func compare(source, target *Snapshot, origin string) []Difference {
	c := comparison{
		source: source, target: target, origin: origin,
		ids: map[key]*Version{}, removed: map[key]bool{}, kept: map[string]bool{},
	}
	if !target.writable {
		c.origin = ""
	}
	if !source.partial {
		c.compareTarget()
	}
	for _, v := range target.versions {
		if !c.removed[v.key()] {
			c.ids[v.idKey()] = v
			c.kept[v.Subject] = true
		}
	}
	c.compareSource()
	if !source.partial {
		scopes := slices.Concat(source.Scopes(), target.Scopes())
		for _, scope := range slices.Compact(slices.Sorted(slices.Values(scopes))) {
			c.compareSettings(scope)
		}
	}
	return c.found
}

func (c *comparison) add(v *Version, kind Kind, change *Change, format string, args ...any) {
	if change != nil {
		change.Subject, change.Origin = v.Subject, c.origin
	}
	absent := c.target.versions[v.key()] == nil || c.removed[v.key()]
	puts := change != nil && change.Put != nil
	missing := kind == Conflict || (absent && puts)
	c.found = append(c.found, Difference{
		Subject: v.Subject, Kind: kind, Change: change, missing: missing, extra: kind == Extra,
		Text: fmt.Sprintf("version %d of subject %q: ", v.Version, v.Subject) + fmt.Sprintf(format, args...),
	})
}

// sameSchema compares a schema of the source with one of the target, which may have formatted it differently.
func (c *comparison) sameSchema(a, b *Version) bool {
	references := func(v *Version) map[string]key {
		all := map[string]key{}
		for _, r := range v.References {
			all[r.Name] = v.keyOf(r)
		}
		return all
	}
	sameAnnotations := a.Type == b.Type && bytes.Equal(a.Metadata, b.Metadata) && bytes.Equal(a.RuleSet, b.RuleSet)
	if !sameAnnotations || !maps.Equal(references(a), references(b)) {
		return false
	}
	return a.Schema == b.Schema || c.source.normalized(a) == c.target.normalized(b)
}

// compareTarget finds the versions that the source lacks or has replaced, referrers first.
func (c *comparison) compareTarget() {
	var obsolete []*Version
	copied, live := 0, 0
	for _, v := range slices.Backward(c.target.ordered(nil)) {
		original := c.source.versions[v.key()]
		if c.origin == "" || v.Origin != c.origin {
			if original == nil {
				c.add(v, Extra, nil, "id %d is not at the source", v.ID)
			}
			continue
		}
		copied++
		if original == nil || original.ID != v.ID || !c.sameSchema(original, v) {
			obsolete = append(obsolete, v)
			if !v.Deleted {
				live++
			}
		}
	}
	if len(obsolete) == copied && live > maxTotalLoss {
		text := fmt.Sprintf("the source has none of the %d versions that were copied from it; they are kept, in case "+
			"it has lost its data", copied)
		c.found = append(c.found, Difference{Kind: Conflict, Text: text})
		return
	}
	for _, v := range obsolete {
		c.removed[v.key()] = true
		c.add(v, Pending, &Change{Remove: v.Version}, "id %d was removed at the source", v.ID)
	}
}

// compareSource finds the versions that the target lacks or has in another state.
func (c *comparison) compareSource() {
	var deleted []*Version
	for _, v := range c.source.ordered(nil) {
		copied := c.target.versions[v.key()]
		holder := c.ids[v.idKey()]
		if c.removed[v.key()] {
			copied = nil
		}
		switch {
		case copied != nil && copied.ID != v.ID:
			c.add(v, Conflict, nil, "it has id %d at the source, and id %d at the destination", v.ID, copied.ID)
			continue
		case holder != nil && !c.sameSchema(v, cmp.Or(copied, holder)):
			c.add(v, Conflict, nil, "id %d already belongs to another schema at the destination", v.ID)
			continue
		case copied == nil:
			c.add(v, Pending, &Change{Put: v}, "id %d is not copied", v.ID)
		case copied.Deleted != v.Deleted && (c.target.writable || copied.Deleted):
			c.add(v, Pending, &Change{Put: v}, "it is soft-deleted on only one side")
		case c.origin != "" && copied.Origin != c.origin:
			c.add(v, adoption, &Change{Put: v}, "its origin is not recorded")
		}
		// Confluent's API imports only live versions. They are deleted last, and referrers first.
		liveAtTarget := copied == nil || !copied.Deleted
		if !c.target.writable && v.Deleted && liveAtTarget {
			deleted = append(deleted, v)
		}
	}
	for _, v := range slices.Backward(deleted) {
		c.add(v, Pending, &Change{Delete: v.Version}, "it is soft-deleted only at the source")
	}
}

// compareSettings keeps the settings that were made at the target, unless the source has others of the same name.
func (c *comparison) compareSettings(scope string) {
	original := c.source.settings[scope].withoutOrigin()
	current := c.target.settings[scope].withoutOrigin()
	copied := c.origin != "" && c.target.settings[scope][Origin] == c.origin
	if c.target.subjects[scope] && !c.kept[scope] {
		clear(current) // they are removed with the last version
	}
	wanted := maps.Clone(current)
	if copied {
		clear(wanted)
	}
	maps.Copy(wanted, original)
	d := Difference{
		Subject: scope, Change: &Change{Subject: scope, Settings: wanted},
		Text: fmt.Sprintf("settings of %s: the source has %v, and the destination %v", describeScope(scope), original,
			current),
	}
	exact := maps.Equal(wanted, original)
	if exact {
		d.Change.Origin = c.origin
	}
	switch {
	case !maps.Equal(wanted, current):
		d.Kind = Pending
	case !exact && IsRegistryScope(scope) && !c.target.writable:
		return // Confluent's API reports its defaults as settings
	case !exact:
		d.Kind, d.Change = Extra, nil
	case c.origin != "" && !copied && len(wanted) > 0:
		d.Kind = adoption
	default:
		return
	}
	c.found = append(c.found, d)
}
