package schema

import "slices"

// avroPromotions lists the other writer types that a reader type accepts.
var avroPromotions = map[string][]string{
	"long": {"int"}, "float": {"int", "long"}, "double": {"int", "long", "float"},
	"bytes": {"string"}, "string": {"bytes"},
}

// checkAvro applies Avro's rules of schema resolution. Like Apache Avro's Java library, it ignores logical types.
func checkAvro(c *comparison[*avroType], r, w *avroType) (found []Finding) {
	switch {
	case w.kind == "union":
		for _, branch := range w.branches {
			found = under(found, "", c.check(r, branch))
		}
		return found
	case r.kind == "union":
		return checkAvroUnion(c, r, w)
	case slices.Contains(avroPromotions[r.kind], w.kind):
		return nil
	case r.kind != w.kind:
		return finding("keep the type, or give the reader a union of both", "%s cannot be read as %s", w, r)
	case r.element != nil:
		return under(nil, avroElements[r.kind], c.check(r.element, w.element))
	case !namesMatch(c, r, w):
		found = finding("keep the name, or add the writer's name to the reader's aliases",
			"the reader's name %s differs from the writer's %s", r, w)
	}
	switch r.kind {
	case "fixed":
		if r.size != w.size {
			found = append(found, finding("keep the size", "%d bytes cannot be read as %d", w.size, r.size)...)
		}
	case "enum":
		found = append(found, checkAvroSymbols(c, r, w)...)
	case "record":
		found = checkAvroFields(c, found, r, w)
	}
	return found
}

func namesMatch(c *comparison[*avroType], r, w *avroType) bool {
	return r.name.simple == w.name.simple ||
		slices.ContainsFunc(r.aliases, func(alias avroName) bool { return !c.step() || alias == w.name })
}

// checkAvroUnion reports the findings of the branch that corresponds to the writer's type, if there is one.
func checkAvroUnion(c *comparison[*avroType], r, w *avroType) (found []Finding) {
	for _, branch := range r.branches {
		if !c.step() {
			return nil
		}
		same := branch.kind == w.kind && namesMatch(c, branch, w)
		if !same && !slices.Contains(avroPromotions[branch.kind], w.kind) {
			continue
		}
		if found = c.check(branch, w); len(found) == 0 {
			return nil
		}
	}
	if len(found) > 0 {
		return found
	}
	return finding("add it to the union", "the reader's union has no branch for %s", w)
}

func checkAvroSymbols(c *comparison[*avroType], r, w *avroType) (found []Finding) {
	if _, hasDefault := r.source.text("default"); hasDefault {
		return nil
	}
	known := map[string]bool{}
	for _, symbol := range r.symbols {
		known[symbol] = c.step()
	}
	for _, symbol := range w.symbols {
		if c.step() && !known[symbol] && len(found) < maxFindings {
			found = append(found, finding("keep the symbol, or give the reader's enum a default",
				"the reader's enum %s lacks the symbol %s", r, symbol)...)
		}
	}
	return found
}

func checkAvroFields(c *comparison[*avroType], found []Finding, r, w *avroType) []Finding {
	written := map[string]*avroType{}
	for _, f := range w.fields {
		if c.step() {
			written[f.name] = f.of
		}
	}
	for _, f := range r.fields {
		var matches []*avroType
		for _, name := range append([]string{f.name}, f.aliases...) {
			if t := written[name]; c.step() && t != nil {
				matches = append(matches, t)
			}
		}
		switch _, hasDefault := f.source.values["default"]; {
		case len(matches) > 1:
			found = under(found, f.name, finding("remove an alias",
				"the name and aliases of the reader's field match several of the writer's fields"))
		case len(matches) == 1:
			found = under(found, f.name, c.check(f.of, matches[0]))
		case !hasDefault:
			found = under(found, f.name, finding("give the field a default, or keep it in both schemas",
				"the reader's field has no default, and the writer lacks the field"))
		}
	}
	return found
}
