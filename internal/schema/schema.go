// Package schema parses Avro, Protobuf and JSON schemas, prints them in a canonical form, checks whether one can read
// the data of another, and converts data between Confluent's wire format and JSON. It never reads a file or a URL: a
// schema sees only the references that the caller passes.
package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Type is a schema format, named as in the registry's API.
type Type string

// The formats.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// Reference is a schema that another one uses under a name: a full name in Avro, an import path, or a $ref.
type Reference struct{ Name, Text string }

// Dialect says how far a schema and its references depart from the rules of their format.
type Dialect int

// The dialects, each of which includes those before it.
const (
	Standard Dialect = iota
	// MapEntries writes a Protobuf map as a message with the option map_entry, like Confluent's Java serializer.
	MapEntries
	// Lax has faults that Confluent's parsers tolerate, and that protoc or a JSON meta-schema does not.
	Lax
)

// Schema is a parsed schema. It is immutable.
type Schema struct {
	kind                         Type
	text, normalized, serialized string
	dialect                      Dialect

	avro *avroType

	protobuf      protoreflect.FileDescriptor
	protoTypes    func() *dynamicpb.Types // of the file and its imports
	countsEntries bool                    // message indexes include the entries of maps
	printed       bool

	json           *jsonschema.Schema
	jsonReferences []Reference
}

// Parse parses a schema. references must include indirect ones, each after those that it uses. A Protobuf schema may
// be a FileDescriptorProto in base64.
func Parse(t Type, text string, references []Reference) (s *Schema, err error) {
	defer recoverError(&err)
	text = strings.TrimPrefix(text, "\uFEFF")
	switch t {
	case Avro:
		return parseAvro(text, references)
	case Protobuf:
		return parseProtobuf(text, references)
	case JSON:
		return parseJSONSchema(text, references)
	}
	return nil, fmt.Errorf("unknown schema type %q", t)
}

// recoverError turns a panic into an error. The libraries are not hardened against hostile input.
func recoverError(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("internal error: %s", shorten(fmt.Sprint(p)))
	}
}

// Type returns the schema's format.
func (s *Schema) Type() Type { return s.kind }

// Dialect returns the strictest dialect in which the parsed text is valid.
func (s *Schema) Dialect() Dialect { return s.dialect }

// Printed reports whether the parsed text is a .proto file that needs no formatting. Serializers send such a text, and
// compute their GUIDs from it.
func (s *Schema) Printed() bool { return s.printed }

// HasField reports whether a top-level record, message or object has a field.
func (s *Schema) HasField(name string) bool {
	switch s.kind {
	case Avro:
		return slices.ContainsFunc(s.avro.fields, func(f avroField) bool { return f.name == name })
	case JSON:
		return s.json.Properties[name] != nil
	}
	for i := range s.protobuf.Messages().Len() {
		if s.protobuf.Messages().Get(i).Fields().ByName(protoreflect.Name(name)) != nil {
			return true
		}
	}
	return false
}

// Text returns the schema in canonical formatting. Avro's is that of Apache Avro's Java library.
func (s *Schema) Text() string { return s.text }

// Normalized is Text with the parts sorted whose order means nothing.
func (s *Schema) Normalized() string { return s.normalized }

// Resolved is Text, but an Avro schema also defines the types that it takes from its references.
func (s *Schema) Resolved() string {
	if s.kind != Avro {
		return s.text
	}
	return avroPrinter{inline: true}.print(s.avro)
}

// ResolvedNormalized is Resolved in the order of Normalized.
func (s *Schema) ResolvedNormalized() string {
	if s.kind != Avro {
		return s.normalized
	}
	return avroPrinter{inline: true, normalize: true}.print(s.avro)
}

// Serialized returns a Protobuf schema as a FileDescriptorProto in base64, and "" for other formats.
func (s *Schema) Serialized() string { return s.serialized }
