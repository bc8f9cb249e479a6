package schema

import (
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/duolog/duolog/internal/pattern"
)

type (
	node      = jsonschema.Schema
	jsonPairs = comparison[*node]
)

var anything, nothing = &node{Bool: new(true)}, &node{Bool: new(false)}

// jsonCheck decides whether a reader accepts every document that a writer does. Where it cannot tell, it reports a
// finding. Like Confluent's registry, it treats oneOf as anyOf. Derived schemas are cached, so that recursion meets the
// same pairs again.
type jsonCheck struct {
	lenient      bool
	plain        map[*node]*node    // without combinators
	single       map[*node][]*node  // one for each type
	scoped       map[[2]*node]*node // see inScope
	constantSets map[*node]*constantSet
	patterns     map[string]*pattern.Pattern // nil if Go does not support the expression
}

func newJSONCheck(lenient bool) *jsonCheck {
	return &jsonCheck{
		lenient: lenient, plain: map[*node]*node{}, single: map[*node][]*node{}, scoped: map[[2]*node]*node{},
		constantSets: map[*node]*constantSet{}, patterns: map[string]*pattern.Pattern{},
	}
}

// included returns the schemas that a schema includes directly. A dynamic reference counts as its static target.
func included(s *node) []*node {
	all := s.AllOf
	if s.Ref != nil || s.RecursiveRef != nil {
		all = slices.DeleteFunc(append(slices.Clip(all), s.Ref, s.RecursiveRef), func(n *node) bool { return n == nil })
	}
	if s.DynamicRef != nil {
		all = append(slices.Clip(all), s.DynamicRef.Ref)
	}
	return all
}

// conjuncts returns a schema and all that it includes.
func conjuncts(c *jsonPairs, s *node) []*node {
	all, seen := []*node{s}, map[*node]bool{s: true}
	for i := 0; i < len(all) && !c.exhausted; i++ {
		for _, part := range included(all[i]) {
			if c.step() && !seen[part] {
				seen[part], all = true, append(all, part)
			}
		}
	}
	return all
}

// firstMatch calls compare for n candidates, starting at the one in the likely position, until one has no findings.
// Otherwise it returns the findings of the closest candidate: another type explains a failure badly.
func firstMatch(c *jsonPairs, n, likely int, compare func(i int) []Finding) (closest []Finding) {
	otherType := func(found []Finding) bool { return found[0].Path == "" && found[0].Remedy == typeRemedy }
	for i := 0; i < n && c.step(); i++ {
		switch found := compare((likely + i) % n); {
		case len(found) == 0:
			return nil
		case i == 0, !otherType(found) && (otherType(closest) || len(found) < len(closest)):
			closest = found
		}
	}
	return closest
}

// accepts requires that each part of the reader accepts some part of the writer.
func (j *jsonCheck) accepts(c *jsonPairs, r, w *node) (found []Finding) {
	read := conjuncts(c, r)
	written := conjuncts(c, w)
	scope := j.scopeOf(c, written)
	for at, part := range read {
		// Positions count from the end, because a $ref precedes its target.
		likely := max(len(written)-len(read)+at, 0)
		found = under(found, "",
			firstMatch(c, len(written), likely, func(i int) []Finding { return j.part(c, part, written[i], scope) }))
	}
	return found
}

// partitions returns lists of schemas. The schemas of each list together accept everything that s accepts.
func (j *jsonCheck) partitions(s *node) [][]*node {
	if s.Types != nil && j.single[s] == nil && len(s.Types.ToStrings()) > 1 {
		for _, name := range s.Types.ToStrings() {
			one := *s
			one.Types = new(jsonschema.Types)
			one.Types.Add(name)
			j.single[s] = append(j.single[s], &one)
		}
	}
	return slices.DeleteFunc([][]*node{s.OneOf, s.AnyOf, j.single[s]}, func(list []*node) bool { return list == nil })
}

// onlyRef reports whether a schema's draft ignores the keywords next to its $ref.
func onlyRef(s *node) bool { return s.Ref != nil && s.DraftVersion < 2019 }

// part compares two schemas without those that they include.
func (j *jsonCheck) part(c *jsonPairs, r, w *node, scope *writerScope) []Finding {
	if onlyRef(w) {
		w = anything
	}
	switch {
	case onlyRef(r), w.Bool != nil && !*w.Bool:
		return nil
	case r.Bool != nil && !*r.Bool:
		return finding("allow it in the reader", "the reader rejects every value")
	}
	var partitions [][]*node
	for _, list := range j.partitions(w) {
		var options []*node
		for _, option := range list {
			options = append(options, j.inScope(c, scope, option))
		}
		c.charge(len(options))
		partitions = append(partitions, options)
	}
	found := j.checkKeywords(c, r, w, scope)
	if len(found) > 0 && len(w.OneOf)+len(w.AnyOf) > 0 {
		if split := covers(c, []*node{j.plainOf(r)}, partitions); len(split) == 0 || w.Types == nil {
			found = split
		}
	}
	for _, readers := range [][]*node{r.AnyOf, r.OneOf} {
		if len(readers) == 0 {
			continue
		}
		split := covers(c, readers, partitions)
		whole := [][]*node{{j.inScope(c, scope, w)}}
		if len(partitions) == 0 {
			found = under(found, "", covers(c, readers, whole))
		} else if len(split) > 0 && len(covers(c, readers, whole)) > 0 {
			found = under(found, "", split)
		}
	}
	return found
}

// plainOf returns a schema without its references and combinators.
func (j *jsonCheck) plainOf(s *node) *node {
	if j.plain[s] == nil {
		plain := *s
		plain.Ref = nil
		plain.RecursiveRef = nil
		plain.DynamicRef = nil
		plain.AllOf = nil
		plain.AnyOf = nil
		plain.OneOf = nil
		j.plain[s], j.plain[&plain] = &plain, &plain
	}
	return j.plain[s]
}

// covers returns no findings if, in one of the partitions, each schema is accepted by one of the readers.
func covers(c *jsonPairs, readers []*node, partitions [][]*node) []Finding {
	return firstMatch(c, len(partitions), 0, func(p int) (found []Finding) {
		for at, option := range partitions[p] {
			found = firstMatch(c, len(readers), at, func(i int) []Finding { return c.check(readers[i], option) })
			if len(found) > 0 {
				break
			}
		}
		return found
	})
}

// matches reports whether a key of patternProperties matches a name. An expression that is too large, or that Go does not
// support, matches nothing.
func (j *jsonCheck) matches(c *jsonPairs, expression, name string) bool {
	p, known := j.patterns[expression]
	if !known && c.charge(len(expression)) {
		p, _ = pattern.Compile("(?s:.*)(?:" + expression + ")(?s:.*)")
		if p != nil {
			c.charge(p.Bytes() / 8)
		}
		j.patterns[expression] = p
	}
	return c.charge(1+len(expression)/100) && p != nil && c.charge(p.Bytes()*len(name)/1000) && p.Matches(name)
}
