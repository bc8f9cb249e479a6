package schema

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// generateJSONSchema avoids the exceptions that the manual lists: its oneOf has disjoint branches, and no required
// property has a default.
func generateJSONSchema(c chooser, path string, depth int, modern bool) any {
	if depth > 0 && c.pick(path+"b", 10) == 0 {
		return c.pick(path+"v", 2) == 0
	}
	if depth > 0 && c.pick(path+"leaf", 3) < depth {
		return plain{"type": choose(c, path+"t", "string", "integer", "number")}
	}
	s := plain{}
	maybe := func(keyword string, oneIn int, value func(path string) any) {
		if c.pick(path+keyword+"?", oneIn) == 0 {
			s[keyword] = value(path + keyword)
		}
	}
	of := func(options ...any) func(string) any {
		return func(path string) any { return choose(c, path, options...) }
	}
	sub := func(path string) any { return generateJSONSchema(c, path, depth+1, modern) }
	pair := func(path string) any { return []any{sub(path + "0"), sub(path + "1")} }
	named := func(names ...string) func(string) any {
		return func(path string) any { return plain{choose(c, path+"n", names...): sub(path)} }
	}
	small := of(0, 1, 2)
	maybe("type", 4, of("object", "array", "string", "integer", "number", []any{"string", "null"}))
	maybe("enum", 15, of([]any{1}, []any{1, "a"}, []any{1.5, "ab", nil}))
	switch focus := c.seed % 4; {
	case depth > 1 || focus == 0 && depth > 0:
		for _, keyword := range []string{"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "minLength", "maxLength"} {
			maybe(keyword, 8, small)
		}
		maybe("multipleOf", 8, of(0.5, 1, 2))
		maybe("pattern", 8, of("^a", "b$"))
	case focus == 0:
		maybe("anyOf", 3, pair)
		maybe("allOf", 3, pair)
		maybe("oneOf", 4, of([]any{plain{"type": "string"}, plain{"type": "number"}}, []any{plain{"type": "integer"}}))
		maybe("not", 4, sub)
		maybe("$ref", 5, of("#/definitions/d"))
		s["definitions"] = named("d")(path + "d")
		for _, keyword := range []string{"if", "then", "else"} {
			maybe(keyword, 3, sub)
		}
	case focus == 1:
		maybe("items", 3, sub)
		maybe("contains", 4, sub)
		maybe("minItems", 6, small)
		maybe("maxItems", 6, small)
		maybe("uniqueItems", 6, of(true, false))
		maybe("allOf", 8, pair)
		if modern {
			maybe("prefixItems", 3, pair)
			maybe("unevaluatedItems", 4, sub)
			maybe("minContains", 5, small)
			maybe("maxContains", 5, small)
		} else {
			maybe("items", 2, pair)
			maybe("additionalItems", 3, sub)
		}
	default:
		maybe("properties", 2, named("a", "ab", "b"))
		maybe("patternProperties", 4, named("^a", "b$"))
		maybe("additionalProperties", 3, sub)
		maybe("required", 5, of([]any{"a"}, []any{"a", "b"}))
		maybe("propertyNames", 10, sub)
		maybe("maxProperties", 10, small)
		maybe("anyOf", 8, pair)
		maybe("allOf", 8, pair)
		if modern {
			maybe("unevaluatedProperties", 4, sub)
			maybe("dependentSchemas", 8, named("a", "b"))
		} else {
			maybe("dependencies", 8, of(plain{"a": []any{"b"}}, plain{"b": []any{"a"}}))
		}
	}
	if depth == 0 && modern {
		s["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	}
	return s
}

func generateDocument(random *rand.Rand, depth int, container uint64) any {
	scalars := []any{nil, true, -1.0, 0.0, 0.5, 1.0, 1.5, 2.0, 3.0, "", "a", "b", "ab", "abc"}
	switch {
	case depth > 1 || random.IntN(4) < 1+2*depth || container == 0:
		return scalars[random.IntN(len(scalars))]
	case container == 1:
		list := []any{}
		for range random.IntN(4) {
			list = append(list, generateDocument(random, depth+1, container))
		}
		return list
	}
	object := plain{}
	for range random.IntN(3) {
		object[[]string{"a", "ab", "b", "c"}[random.IntN(4)]] = generateDocument(random, depth+1, container)
	}
	return object
}

func TestJSONVerdictsHoldForData(t *testing.T) {
	var seed uint64
	generate := func(c chooser) string {
		seed = c.seed
		return jsonOf(generateJSONSchema(c, "", 0, c.seed/4%2 == 0))
	}
	validator := func(s *Schema) *jsonschema.Schema {
		compiled, err := s.compileJSON(jsonschema.NewCompiler()) // with regular expressions
		if err != nil {
			t.Fatal(err)
		}
		return compiled
	}
	checkVerdicts(t, JSON, generate, func(reader, writer *Schema, random *rand.Rand) error {
		r, w := validator(reader), validator(writer)
		for range 100 {
			if document := generateDocument(random, 0, seed%4); w.Validate(document) == nil && r.Validate(document) != nil {
				return fmt.Errorf("the reader rejects %s", jsonOf(document))
			}
		}
		return nil
	})
}

func TestLenientCheckFindsTypeChangesAnywhere(t *testing.T) {
	// Each wrapper describes the property x somewhere else. $ stands for the inner schema.
	wrappers := []string{
		`$`, `{"oneOf":[$]}`, `{"anyOf":[$,{"type":"null"}]}`, `{"allOf":[{"properties":{"y":{}}},$]}`,
		`{"allOf":[$],"oneOf":[{"properties":{"y":{}}},{"properties":{"z":{}}}]}`,
		`{"allOf":[{"$ref":"#/definitions/d"}],"definitions":{"d":$}}`,
	}
	shapes := []string{`{"properties":{"x":{"type":"T"}}}`, `{"additionalProperties":{"type":"T"}}`}
	parse := func(wrapper, shape, kind string) *Schema {
		i := strings.LastIndexByte(wrapper, '$')
		return mustParse(t, JSON, wrapper[:i]+strings.Replace(shape, "T", kind, 1)+wrapper[i+1:])
	}
	for _, read := range wrappers {
		for _, written := range wrappers {
			for _, shape := range shapes {
				reader, writer := parse(read, shapes[0], "integer"), parse(written, shape, "string")
				if len(CheckLenient(reader, writer)) == 0 {
					t.Errorf("%s is called a reader of %s", reader.Text(), writer.Text())
				}
			}
		}
		if found := CheckLenient(parse(read, shapes[0], "number"), parse(read, shapes[0], "integer")); len(found) > 0 {
			t.Errorf("a wider type in %s: %v", read, found)
		}
	}
}
