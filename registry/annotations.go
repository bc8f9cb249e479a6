package registry

import (
	"cmp"
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/registry/schemasync"
)

// A schema's metadata and rule set are stored for clients, which run the rules.

// canonicalObject returns the stored form of a request's metadata or rule set, and whether the request has it.
func canonicalObject(field string, raw json.RawMessage) (encoded string, given bool, err error) {
	if len(raw) == 0 || string(raw) == "null" {
		return "", false, nil
	}
	if len(raw) <= maxAnnotationBytes {
		if encoded, err = schemasync.CanonicalObject(raw); err == nil {
			return encoded, true, nil
		}
	}
	return "", false, fail(codeInvalidSchema, "Invalid schema: %s must be a JSON object of at most %s bytes", field,
		text.Number(maxAnnotationBytes))
}

// Metadata properties that the registry interprets.
const (
	// versionProperty is the number of the version. It gives each version an id of its own.
	versionProperty = "confluent:version"
	// reservedProperty lists the names that no field may have.
	reservedProperty = "confluent:reserved"
)

func decodeObject(encoded string) map[string]any {
	object := map[string]any{}
	decoder := json.NewDecoder(strings.NewReader(encoded))
	decoder.UseNumber()
	_ = decoder.Decode(&object) // a stored annotation is an object or empty
	return object
}

func encodeObject(object map[string]any) string {
	data, _ := json.Marshal(object)                // it was decoded from JSON
	encoded, _ := schemasync.CanonicalObject(data) // likewise
	return encoded
}

// withVersion sets versionProperty in metadata, or removes it for the number 0.
func withVersion(metadata string, number int32) string {
	if number == 0 && !strings.Contains(metadata, versionProperty) {
		return metadata
	}
	object := decodeObject(metadata)
	properties, ok := object["properties"].(map[string]any)
	if !ok {
		properties = map[string]any{}
	}
	delete(properties, versionProperty)
	if number != 0 {
		properties[versionProperty] = strconv.Itoa(int(number))
	}
	object["properties"] = properties
	return encodeObject(object)
}

// mergeAnnotations merges metadata or rule sets. A later one replaces the properties, tags and rules of the same name.
func mergeAnnotations(layers ...string) string {
	layers = slices.DeleteFunc(layers, func(layer string) bool { return layer == "" })
	if len(layers) <= 1 {
		return cmp.Or(layers...)
	}
	merged := map[string]any{}
	for _, layer := range layers {
		for name, section := range decodeObject(layer) {
			merged[name] = mergeSection(merged[name], section)
		}
	}
	return encodeObject(merged)
}

func mergeSection(earlier, later any) any {
	nameOf := func(element any) string {
		if rule, ok := element.(map[string]any); ok {
			element = rule["name"]
		}
		return fmt.Sprint(element)
	}
	switch later := later.(type) {
	case map[string]any:
		if members, ok := earlier.(map[string]any); ok {
			maps.Copy(members, later)
			return members
		}
	case []any:
		replaced := map[string]bool{}
		for _, element := range later {
			replaced[nameOf(element)] = true
		}
		kept, _ := earlier.([]any)
		return append(slices.DeleteFunc(kept, func(element any) bool { return replaced[nameOf(element)] }), later...)
	}
	return later
}

// propertiesOf returns the properties in a schema's metadata.
func propertiesOf(s *image.SchemaContent) map[string]string {
	return decodeAnnotation[metadata](s.Metadata).Properties
}

type metadata struct {
	Tags       map[string][]string
	Properties map[string]string
	Sensitive  []string
}

type ruleSet struct {
	MigrationRules, DomainRules, EncodingRules []struct {
		Name, Doc, Kind, Mode, Type, Expr, OnSuccess, OnFailure string

		Tags     []string
		Params   map[string]string
		Disabled bool
	}
	EnableAt string
}

func decodeAnnotation[T metadata | ruleSet](encoded string) (value T) {
	_ = json.Unmarshal([]byte(encoded), &value) // skips members of other types
	return value
}

// guidOf equals Confluent's GUID for a schema with the same text, so that imported schemas resolve by the GUID that
// existing records carry. The digest covers the strings of each part without separators, with sets and maps sorted.
func guidOf(s *image.SchemaContent) image.UUID {
	data := []byte(s.Text)
	add := func(parts ...string) {
		for _, part := range parts {
			data = append(data, part...)
		}
	}
	addSet := func(set []string) { add(slices.Compact(slices.Sorted(slices.Values(set)))...) }
	addMap := func(m map[string]string) {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			add(key, m[key])
		}
	}
	for _, r := range s.References {
		add(r.Name, r.Subject)
		data = binary.BigEndian.AppendUint32(data, uint32(r.Version))
	}
	m := decodeAnnotation[metadata](s.Metadata)
	for _, path := range slices.Sorted(maps.Keys(m.Tags)) {
		add(path)
		addSet(m.Tags[path])
	}
	addMap(m.Properties)
	addSet(m.Sensitive)
	rules := decodeAnnotation[ruleSet](s.RuleSet)
	for _, r := range slices.Concat(rules.MigrationRules, rules.DomainRules, rules.EncodingRules) {
		add(r.Name, r.Doc, r.Kind, r.Mode, r.Type)
		addSet(r.Tags)
		addMap(r.Params)
		add(r.Expr, r.OnSuccess, r.OnFailure)
		if r.Disabled {
			add("\x01")
		}
	}
	add(rules.EnableAt)
	return md5.Sum(data)
}
