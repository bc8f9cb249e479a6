package schema

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Confluent's registry does not validate a JSON schema against its meta-schema. The compiler does, so it gets a
// repaired copy of a schema that it has rejected. The repairs keep the set of valid documents.

var (
	knownDraft = regexp.MustCompile(`^https?://json-schema\.org/(draft-0[467]/|draft/(2019-09|2020-12)/)?schema#?$`)

	annotationKeywords = []string{
		"title", "description", "examples", "$comment", "deprecated", "readOnly", "writeOnly", "format",
	}
	// Keywords whose value is a schema or a list of schemas, and keywords whose value maps names to schemas.
	subschemaKeywords = []string{
		"additionalItems", "additionalProperties", "allOf", "anyOf", "contains", "else", "if", "items", "not", "oneOf",
		"prefixItems", "propertyNames", "then", "unevaluatedItems", "unevaluatedProperties",
	}
	namedSubschemaKeywords = []string{
		"$defs", "definitions", "dependencies", "dependentSchemas", "patternProperties", "properties",
	}
)

// jsonRepair repairs one document in place.
type jsonRepair struct {
	root map[string]any
	ids  map[string]bool
}

func repairJSONSchema(document any) {
	root, _ := document.(map[string]any)
	r := jsonRepair{root: root, ids: map[string]bool{}}
	r.repair(document)
}

func (r *jsonRepair) repair(value any) {
	if list, ok := value.([]any); ok {
		for _, element := range list {
			r.repair(element)
		}
	}
	s, ok := value.(map[string]any)
	if !ok {
		return
	}
	for _, keyword := range annotationKeywords {
		delete(s, keyword)
	}
	if draft, _ := s["$schema"].(string); !knownDraft.MatchString(draft) {
		delete(s, "$schema")
	}
	r.repairIDs(s)
	repairLists(s)
	if ref, ok := s["$ref"].(string); ok {
		s["$ref"] = r.redirect(ref)
	}
	for _, keyword := range subschemaKeywords {
		r.repair(s[keyword])
	}
	for _, keyword := range namedSubschemaKeywords {
		named, _ := s[keyword].(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(named)) {
			r.repair(named[name])
		}
	}
}

// repairIDs removes an id that is repeated, or that is only a location.
func (r *jsonRepair) repairIDs(s map[string]any) {
	for _, keyword := range []string{"$id", "id"} {
		id, _ := s[keyword].(string)
		if r.ids[keyword+id] || strings.Contains(id, "#/") {
			delete(s, keyword)
		}
		r.ids[keyword+id] = true
	}
}

// repairLists removes repeated values and empty lists.
func repairLists(s map[string]any) {
	if _, draft3 := s["required"].(bool); draft3 {
		delete(s, "required")
	}
	for _, keyword := range []string{"enum", "required", "type"} {
		if list, ok := s[keyword].([]any); ok {
			seen := map[string]bool{}
			s[keyword] = slices.DeleteFunc(list, func(value any) bool {
				encoded, _ := json.Marshal(value) // it was decoded from JSON
				repeated := seen[string(encoded)]
				seen[string(encoded)] = true
				return repeated
			})
		}
	}
	for _, keyword := range []string{"required", "allOf", "enum", "anyOf", "oneOf"} {
		if list, ok := s[keyword].([]any); !ok || len(list) > 0 {
			continue
		}
		delete(s, keyword)
		if keyword != "required" && keyword != "allOf" { // no value is one of none
			s["not"] = map[string]any{}
		}
	}
}

// redirect points a reference at definitions if its target is there and not under $defs, and the reverse.
func (r *jsonRepair) redirect(ref string) string {
	for from, to := range map[string]string{"$defs": "definitions", "definitions": "$defs"} {
		path, ok := strings.CutPrefix(ref, "#/"+from+"/")
		name, _, _ := strings.Cut(path, "/")
		named, _ := r.root[from].(map[string]any)
		other, _ := r.root[to].(map[string]any)
		if ok && named[name] == nil && other[name] != nil {
			return "#/" + to + "/" + path
		}
	}
	return ref
}
