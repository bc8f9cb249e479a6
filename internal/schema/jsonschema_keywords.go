package schema

import (
	"cmp"
	"encoding/json"
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strings"
)

// allows reports whether a schema's keyword type allows values of a type.
func allows(s *node, name string) bool {
	if s.Types == nil {
		return true
	}
	all := s.Types.ToStrings()
	return slices.Contains(all, name) || name == "integer" && slices.Contains(all, "number")
}

// constantSet holds the only values that a schema allows, as JSON.
type constantSet struct {
	list       []string
	has, types map[string]bool
}

// constantsOf returns nil for a schema without enum and const.
func (j *jsonCheck) constantsOf(s *node) *constantSet {
	var values []any
	switch {
	case j.constantSets[s] != nil:
		return j.constantSets[s]
	case s.Const != nil:
		values = []any{*s.Const}
	case s.Enum != nil:
		values = s.Enum.Values
	default:
		return nil
	}
	set := &constantSet{has: map[string]bool{}, types: map[string]bool{}}
	for _, value := range values {
		data, _ := json.Marshal(value) // it was decoded from JSON
		set.list = append(set.list, string(data))
		set.has[string(data)] = true
		set.types[typeOf(value)] = true
	}
	j.constantSets[s] = set
	return set
}

func typeOf(value any) string {
	switch value := value.(type) {
	case bool:
		return "boolean"
	case string:
		return "string"
	case []any:
		return "array"
	case map[string]any:
		return "object"
	case json.Number:
		if n, ok := new(big.Rat).SetString(string(value)); ok && n.IsInt() {
			return "integer"
		}
		return "number"
	}
	return "null"
}

// keywords collects the findings of one pair of schemas.
type keywords struct {
	*jsonCheck
	c     *jsonPairs
	r, w  *node
	scope *writerScope // nil under the strict policy
	found []Finding
}

func (k *keywords) require(holds bool, keyword string) {
	if !holds {
		k.found = under(k.found, "",
			finding("keep or loosen it", "the reader's %s is stricter than the writer's", shorten(keyword)))
	}
}

// nested compares subschemas, of which a missing one accepts anything.
func (k *keywords) nested(name string, r, w *node) {
	if r != nil {
		k.found = under(k.found, name, k.c.check(r, cmp.Or(w, anything)))
	}
}

func (k *keywords) counts(suffix string, rMin, wMin, rMax, wMax *int) {
	k.require(rMin == nil || *rMin == 0 || wMin != nil && *wMin >= *rMin, "min"+suffix)
	k.require(rMax == nil || wMax != nil && *wMax <= *rMax, "max"+suffix)
}

// checkKeywords compares all keywords except $ref and the combinators.
func (j *jsonCheck) checkKeywords(c *jsonPairs, r, w *node, scope *writerScope) []Finding {
	k := keywords{jsonCheck: j, c: c, r: r, w: w, scope: scope}
	if !c.charge(keywordSteps + breadth(r) + breadth(w)) {
		return nil
	}
	values := j.constantsOf(w)
	compared := false // the keywords of numbers
	for _, name := range []string{"null", "boolean", "integer", "number", "string", "array", "object"} {
		if !allows(w, name) || values != nil && !values.types[name] {
			continue
		}
		if !allows(r, name) {
			return finding(typeRemedy, "the writer allows the type %s, and the reader does not", name)
		}
		switch name {
		case "integer", "number":
			if !compared {
				k.numbers()
			}
			compared = true
		case "string":
			k.counts("Length", r.MinLength, w.MinLength, r.MaxLength, w.MaxLength)
			k.require(r.Pattern == nil || r.Pattern == w.Pattern, "pattern")
		case "array":
			k.arrays()
		case "object":
			k.objects()
		}
	}
	k.constants(j.constantsOf(r), values)
	k.require(r.Not == nil || w.Not != nil && len(c.check(w.Not, r.Not)) == 0, "not")
	if r.Then != nil || r.Else != nil {
		k.require(w.If != nil && len(c.check(w.If, r.If))+len(c.check(r.If, w.If)) == 0, "if")
		k.nested("then", r.Then, w.Then)
		k.nested("else", r.Else, w.Else)
	}
	return k.found
}

// keywordSteps is the cost of comparing the keywords that have no list of values.
const keywordSteps = 10

const typeRemedy = "keep the type, or allow both"

// breadth is the cost of visiting the members of a schema's keywords.
func breadth(s *node) int {
	first, _ := itemsOf(s)
	return len(first) + len(s.Required) + 4*(len(s.Properties)+len(s.PatternProperties)+len(s.Dependencies)+
		len(s.DependentRequired)+len(s.DependentSchemas))
}

func (k *keywords) constants(r, w *constantSet) {
	k.require(r == nil || w != nil, "enum or const")
	if r == nil || w == nil {
		return
	}
	for _, value := range w.list {
		if k.c.charge(1+len(value)/100) && !r.has[value] && len(k.found) < maxFindings {
			k.found = append(k.found,
				finding("keep the value", "the reader's enum or const lacks the value %s", shorten(value))...)
		}
	}
}

func (k *keywords) numbers() {
	r, w := k.r, k.w
	// within reports whether the writer's bound is on the given side of the reader's.
	within := func(reader, writer *big.Rat, side int, strictly bool) bool {
		return reader == nil || writer != nil && (writer.Cmp(reader) == side || !strictly && writer.Cmp(reader) == 0)
	}
	k.require(within(r.Maximum, w.Maximum, -1, false) || within(r.Maximum, w.ExclusiveMaximum, -1, false), "maximum")
	k.require(within(r.Minimum, w.Minimum, 1, false) || within(r.Minimum, w.ExclusiveMinimum, 1, false), "minimum")
	k.require(within(r.ExclusiveMaximum, w.ExclusiveMaximum, -1, false) ||
		within(r.ExclusiveMaximum, w.Maximum, -1, true), "exclusiveMaximum")
	k.require(within(r.ExclusiveMinimum, w.ExclusiveMinimum, 1, false) ||
		within(r.ExclusiveMinimum, w.Minimum, 1, true), "exclusiveMinimum")
	k.require(r.MultipleOf == nil || w.MultipleOf != nil && r.MultipleOf.Sign() != 0 &&
		new(big.Rat).Quo(w.MultipleOf, r.MultipleOf).IsInt(), "multipleOf")
}

// asSchema converts the value of a keyword that may be missing, a boolean or a schema.
func asSchema(value any) *node {
	s, _ := value.(*node)
	switch {
	case s != nil && s.Bool == nil:
		return s
	case value == false, s != nil && !*s.Bool:
		return nothing
	}
	return anything
}

// itemsOf returns the schemas of an array's first elements and of the others, in any draft.
func itemsOf(s *node) (first []*node, rest *node) {
	switch items := s.Items.(type) {
	case []*node:
		return items, asSchema(s.AdditionalItems)
	case *node:
		return nil, items
	}
	if s.Items2020 == nil && s.Contains == nil && !hasApplicators(s) {
		return s.PrefixItems, asSchema(s.UnevaluatedItems)
	}
	return s.PrefixItems, asSchema(s.Items2020)
}

func (k *keywords) arrays() {
	r, w := k.r, k.w
	k.counts("Items", r.MinItems, w.MinItems, r.MaxItems, w.MaxItems)
	k.require(!r.UniqueItems || w.UniqueItems, "uniqueItems")
	if r.Contains != nil {
		k.require(w.Contains != nil && len(k.c.check(r.Contains, w.Contains)) == 0, "contains")
		k.counts("Contains", cmp.Or(r.MinContains, new(1)), cmp.Or(w.MinContains, new(1)), r.MaxContains, w.MaxContains)
		// A wider schema matches more elements.
		k.require(r.MaxContains == nil || w.Contains == nil || len(k.c.check(w.Contains, r.Contains)) == 0,
			"maxContains")
	}
	rFirst, rRest := itemsOf(r)
	wFirst, wRest := itemsOf(w)
	at := func(first []*node, rest *node, i int) *node {
		if i < len(first) {
			return first[i]
		}
		return rest
	}
	for i := range max(len(rFirst), len(wFirst)) + 1 {
		if item := at(rFirst, rRest, i); item != anything {
			k.nested("items", item, at(wFirst, wRest, i))
		}
	}
	if r.Contains != nil || hasApplicators(r) {
		k.unevaluated("unevaluatedItems", func(s *node) *node { return s.UnevaluatedItems })
	}
}

func patternsOf(s *node) map[string]*node {
	all := map[string]*node{}
	for pattern, schema := range s.PatternProperties {
		all[pattern.String()] = schema
	}
	return all
}

// propertyOf returns the schema that applies to a property.
func (k *keywords) propertyOf(s *node, name string) (found *node) {
	if found = s.Properties[name]; found != nil {
		return found
	}
	first := "" // maps have no order
	for pattern, schema := range s.PatternProperties {
		if k.matches(k.c, pattern.String(), name) && (found == nil || pattern.String() < first) {
			found, first = schema, pattern.String()
		}
	}
	return cmp.Or(found, otherProperties(s))
}

// hasApplicators reports whether other schemas apply to the same value, and so decide what counts as evaluated.
func hasApplicators(s *node) bool {
	return s.If != nil || len(included(s))+len(s.AnyOf)+len(s.OneOf)+len(s.DependentSchemas) > 0
}

// otherProperties returns the schema of the properties that match no name and no pattern.
func otherProperties(s *node) *node {
	if s.AdditionalProperties == nil && !hasApplicators(s) {
		return asSchema(s.UnevaluatedProperties)
	}
	return asSchema(s.AdditionalProperties)
}

func sortedKeys[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (k *keywords) objects() {
	r, w := k.r, k.w
	names := w.Properties
	if k.lenient {
		names = k.scope.names
	}
	for _, name := range sortedKeys(r.Properties, names) {
		k.c.charge(1 + len(name)/100)
		read := k.propertyOf(r, name)
		written := k.propertyOf(w, name)
		if read == anything {
			continue
		}
		if k.lenient {
			k.found = under(k.found, name, k.lenientProperty(name, read))
			continue
		}
		found := k.c.check(read, written)
		switch {
		case len(found) == 0:
		case written == anything:
			found = finding("set additionalProperties to false from the first version on, or set the subject's "+
				"compatibilityPolicy to LENIENT",
				"only the reader defines this property, and the writer's additionalProperties allows any value for it")
		case read == nothing:
			found = finding("keep the property", "the reader lacks this property, and its additionalProperties is false")
		}
		k.found = under(k.found, name, found)
	}
	required := map[string]bool{}
	for _, name := range w.Required {
		required[name] = true
	}
	for _, name := range r.Required {
		if !required[name] && !hasDefault(r.Properties[name]) {
			k.found = under(k.found, name,
				finding("remove it from required, or give it a default", "only the reader requires this property"))
		}
	}
	rRest := otherProperties(r)
	wRest := otherProperties(w)
	rPatterns := patternsOf(r)
	wPatterns := patternsOf(w)
	switch {
	case rRest == anything, k.lenient && (rRest == nothing || wRest == anything):
	case rRest == nothing || wRest == anything:
		k.require(len(k.c.check(rRest, wRest)) == 0, "additionalProperties")
	default:
		k.nested("additionalProperties", rRest, wRest)
	}
	for _, pattern := range sortedKeys(rPatterns, wPatterns) {
		k.nested(pattern, cmp.Or(rPatterns[pattern], rRest), cmp.Or(wPatterns[pattern], wRest))
		if rPatterns[pattern] != nil && wPatterns[pattern] == nil {
			k.addedPattern(pattern, rPatterns[pattern], wPatterns)
		}
	}
	k.counts("Properties", r.MinProperties, w.MinProperties, r.MaxProperties, w.MaxProperties)
	k.nested("propertyNames", r.PropertyNames, w.PropertyNames)
	if r.AdditionalProperties == nil && hasApplicators(r) && !k.lenient {
		k.unevaluated("unevaluatedProperties", func(s *node) *node { return s.UnevaluatedProperties })
	}
	k.dependencies()
}

// addedPattern compares a pattern that only the reader has with the writer's properties that it may match. A property
// must satisfy every pattern that matches its name.
func (k *keywords) addedPattern(pattern string, read *node, written map[string]*node) {
	for _, name := range sortedKeys(k.w.Properties, nil) {
		if k.matches(k.c, pattern, name) {
			k.nested(name, read, k.w.Properties[name])
		}
	}
	for _, other := range sortedKeys(written, nil) {
		if a, b := literalPrefix(pattern), literalPrefix(other); k.c.step() &&
			(strings.HasPrefix(a, b) || strings.HasPrefix(b, a)) {
			k.nested(pattern, read, written[other])
		}
	}
}

var anchoredLiteral = regexp.MustCompile(`^\^([\w-]*)(?:[^?*{|][^|]*)?$`)

// literalPrefix returns a text with which every match of a pattern begins.
func literalPrefix(pattern string) string {
	if match := anchoredLiteral.FindStringSubmatch(pattern); match != nil {
		return match[1]
	}
	return ""
}

func hasDefault(s *node) bool {
	return s != nil && (s.Default != nil || s.Ref != nil && s.Ref.Default != nil)
}

// dependenciesOf returns the properties and the schemas that a property requires, in any draft.
func dependenciesOf(s *node) (names map[string][]string, schemas map[string]*node) {
	names, schemas = map[string][]string{}, map[string]*node{}
	maps.Copy(names, s.DependentRequired)
	maps.Copy(schemas, s.DependentSchemas)
	for name, value := range s.Dependencies {
		if list, ok := value.([]string); ok {
			names[name] = list
		} else {
			schemas[name] = asSchema(value)
		}
	}
	return names, schemas
}

func (k *keywords) dependencies() {
	rNames, rSchemas := dependenciesOf(k.r)
	wNames, wSchemas := dependenciesOf(k.w)
	for _, name := range sortedKeys(rNames, nil) {
		k.require(!slices.ContainsFunc(rNames[name], func(needed string) bool {
			return !slices.ContainsFunc(wNames[name], func(n string) bool { return !k.c.step() || n == needed })
		}), "dependency of "+shorten(name))
	}
	for _, name := range sortedKeys(rSchemas, nil) {
		k.nested("dependency of "+shorten(name), rSchemas[name], wSchemas[name])
	}
}
