package schema

import (
	"cmp"
	"maps"
	"slices"
)

// The keywords unevaluatedProperties and unevaluatedItems apply to the members that no applicator has evaluated. The
// reader's keyword must therefore also accept each member that the writer may evaluate and the reader may not.

// applied returns a schema and all others that may apply to the same value.
func applied(c *jsonPairs, s *node) []*node {
	all, seen := []*node{s}, map[*node]bool{s: true, nil: true}
	for i := 0; i < len(all) && !c.exhausted; i++ {
		s := all[i]
		others := slices.Concat(included(s), s.AnyOf, s.OneOf, []*node{s.If, s.Then, s.Else})
		for _, name := range slices.Sorted(maps.Keys(s.DependentSchemas)) {
			others = append(others, s.DependentSchemas[name])
		}
		for _, next := range others {
			if c.step() && !seen[next] {
				seen[next] = true
				all = append(all, next)
			}
		}
	}
	return all
}

// evaluated returns the schemas of the members that a schema evaluates itself, by keyword and name or position.
func evaluated(s *node, items bool) map[evaluation]*node {
	all := map[evaluation]*node{}
	if items {
		first, rest := itemsOf(s)
		for i, item := range first {
			all[evaluation{keyword: "prefixItems", index: i}] = item
		}
		if s.Items2020 != nil || s.AdditionalItems != nil || s.Items != nil && first == nil {
			all[evaluation{keyword: "items"}] = rest
		}
		all[evaluation{keyword: "contains"}] = s.Contains
	} else {
		for name, property := range s.Properties {
			all[evaluation{keyword: "properties", name: name}] = property
		}
		for pattern, property := range patternsOf(s) {
			all[evaluation{keyword: "patternProperties", name: pattern}] = property
		}
		if s.AdditionalProperties != nil {
			all[evaluation{keyword: "additionalProperties"}] = asSchema(s.AdditionalProperties)
		}
	}
	maps.DeleteFunc(all, func(_ evaluation, s *node) bool { return s == nil })
	return all
}

type evaluation struct {
	keyword, name string
	index         int
}

// unevaluated compares the reader's unevaluatedItems or unevaluatedProperties with the writer.
func (k *keywords) unevaluated(keyword string, of func(*node) *node) {
	items, rest := keyword == "unevaluatedItems", of(k.r)
	if rest == nil {
		return
	}
	// A conditional part of the reader may not apply, so it counts only if the writer's part is the same.
	read := applied(k.c, k.r)
	written := applied(k.c, k.w)
	known := map[evaluation]*node{}
	for _, part := range conjuncts(k.c, k.r) {
		k.c.charge(breadth(part))
		maps.Copy(known, evaluated(part, items))
	}
	if known[evaluation{keyword: "items"}] != nil || known[evaluation{keyword: "additionalProperties"}] != nil {
		return // nothing is left
	}
	holds, closed := true, false
	for _, part := range conjuncts(k.c, k.w) {
		own := evaluated(part, items)
		closed = closed || of(part) != nil || own[evaluation{keyword: "items"}] != nil ||
			own[evaluation{keyword: "additionalProperties"}] != nil
	}
	for i, part := range written {
		k.c.charge(breadth(part))
		members := evaluated(part, items)
		if of(part) != nil {
			members[evaluation{keyword: keyword}] = of(part)
		}
		var counterpart map[evaluation]*node
		if i > 0 && i < len(read) && len(k.c.check(read[i], part)) == 0 {
			counterpart = evaluated(read[i], items)
		}
		for member, schema := range members {
			evaluator := cmp.Or(known[member], counterpart[member])
			covered := evaluator != nil && (member.keyword != "contains" || len(k.c.check(evaluator, schema)) == 0)
			holds = holds && (covered || len(k.c.check(rest, schema)) == 0)
		}
	}
	k.require(holds && (closed || len(k.c.check(rest, anything)) == 0), keyword)
}
