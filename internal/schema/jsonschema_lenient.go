package schema

import (
	"maps"
	"slices"
)

// The lenient policy assumes that a document has only the properties that its writer describes. Any part of the writer
// may describe a property, so the comparison of two parts needs the whole writer.

// writerScope holds the schemas that apply to the same value as a writer.
type writerScope struct {
	always    []*node // the writer, and all that it includes
	sometimes []*node // the branches of those, and all that they include or branch into
	names     map[string]*node
}

// scopeOf returns nil under the strict policy.
func (j *jsonCheck) scopeOf(c *jsonPairs, written []*node) *writerScope {
	if !j.lenient {
		return nil
	}
	all, seen := slices.Clone(written), map[*node]bool{}
	for _, s := range written {
		seen[s] = true
	}
	names := map[string]*node{}
	for i := 0; i < len(all) && c.charge(1+len(all[i].Properties)); i++ {
		maps.Copy(names, all[i].Properties)
		for _, next := range slices.Concat(included(all[i]), all[i].AnyOf, all[i].OneOf) {
			if c.step() && !seen[next] {
				seen[next] = true
				all = append(all, next)
			}
		}
	}
	return &writerScope{always: written, sometimes: all[len(written):], names: names}
}

// inScope returns a part or a branch of a writer, together with the properties that always apply to the writer.
func (j *jsonCheck) inScope(c *jsonPairs, scope *writerScope, s *node) *node {
	if scope == nil {
		return s
	}
	key := [2]*node{scope.always[0], s}
	if j.scoped[key] != nil {
		return j.scoped[key]
	}
	has := map[*node]bool{}
	for _, part := range conjuncts(c, s) {
		has[j.plainOf(part)] = true
	}
	parts := []*node{s}
	for _, part := range scope.always {
		describes := len(part.Properties)+len(part.PatternProperties) > 0 || otherProperties(part) != anything
		if c.step() && describes && !has[j.plainOf(part)] {
			parts = append(parts, j.plainOf(part))
		}
	}
	j.scoped[key] = s
	if len(parts) > 1 {
		j.scoped[key] = &node{AllOf: parts}
	}
	return j.scoped[key]
}

// lenientProperty compares the reader's schema of a property with the writer's descriptions of it.
func (k *keywords) lenientProperty(name string, read *node) []Finding {
	if read == nothing && k.r.Properties[name] == nil {
		return nil // the reader ignores the property
	}
	describedBy := func(parts []*node) (schemas []*node) {
		for _, part := range parts {
			if s := k.propertyOf(part, name); k.c.step() && s != anything {
				schemas = append(schemas, s)
			}
		}
		return schemas
	}
	always := describedBy(k.scope.always)
	found := firstMatch(k.c, len(always), 0, func(i int) []Finding { return k.c.check(read, always[i]) })
	if len(always) > 0 {
		return found
	}
	for _, written := range describedBy(k.scope.sometimes) {
		found = under(found, "", k.c.check(read, written))
	}
	return found
}
