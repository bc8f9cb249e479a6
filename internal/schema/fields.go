package schema

import (
	"encoding/json"
	"strconv"
	"strings"

	pb "google.golang.org/protobuf/reflect/protoreflect"
)

// Fields gives access to the parts of a JSON value by their paths.
type Fields struct {
	root    any
	message pb.MessageDescriptor // nil unless the value is a Protobuf message
}

// ParseFields parses a JSON value that has no schema.
func ParseFields(text []byte) (*Fields, error) {
	root, err := parseDocument(strings.TrimPrefix(string(text), "\uFEFF"))
	if err != nil {
		return nil, err
	}
	return &Fields{root: root}, nil
}

// Fields parses the JSON that Decode has returned for f.
func (s *Schema) Fields(f Framed, decoded []byte) (*Fields, error) {
	fields, err := ParseFields(decoded)
	if err != nil {
		return nil, err
	}
	fields.message = s.messageOf(f)
	return fields, nil
}

// MessageName returns the full name of the Protobuf message in f, and "" for other formats.
func (s *Schema) MessageName(f Framed) string {
	if m := s.messageOf(f); m != nil {
		return string(m.FullName())
	}
	return ""
}

func (s *Schema) messageOf(f Framed) pb.MessageDescriptor {
	if s.kind != Protobuf {
		return nil
	}
	m, _, _ := s.messageAt(f.rest) // Decode reports invalid indexes
	return m
}

// Lookup returns the value at a path of names and array indexes that are separated by dots: a string without quotes,
// and any other value as JSON. The empty path is the whole value. It returns nil for null and for a missing value.
func (f *Fields) Lookup(path string) []byte {
	switch value := lookUp(f.root, f.message, path).(type) {
	case nil:
		return nil
	case string:
		return append([]byte{}, value...)
	default:
		return appendValue(nil, value)
	}
}

// lookUp follows a path. message is the type of value or, for a list or a map, of its elements. It can be nil.
func lookUp(value any, message pb.MessageDescriptor, path string) any {
	if path == "" {
		return value
	}
	switch value := value.(type) {
	case []any:
		name, rest, _ := strings.Cut(path, ".")
		if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(value) {
			return lookUp(value[i], message, rest)
		}
	case *object:
		// A name can contain dots, as does that of an Avro union's branch.
		for _, name := range value.keys {
			rest, found := strings.CutPrefix(path, name)
			if !found || rest != "" && rest[0] != '.' {
				continue
			}
			member := lookUp(value.values[name], memberType(message, name), strings.TrimPrefix(rest, "."))
			if member != nil {
				return member
			}
		}
		if message != nil && !message.IsMapEntry() {
			return implicitValue(message.Fields().ByName(pb.Name(path)))
		}
	}
	return nil
}

func memberType(message pb.MessageDescriptor, name string) pb.MessageDescriptor {
	if message == nil {
		return nil
	}
	if message.IsMapEntry() {
		name = "value"
	}
	field := message.Fields().ByName(pb.Name(name))
	if field == nil || field.Message() == nil || isWellKnown(field.Message()) {
		return nil
	}
	return field.Message()
}

// isWellKnown reports whether a message may have a JSON form of its own, which does not list its fields.
func isWellKnown(m pb.MessageDescriptor) bool { return m.FullName().Parent() == "google.protobuf" }

// implicitValue returns the value of a Protobuf field that is missing from JSON, or nil if it is then unset.
func implicitValue(field pb.FieldDescriptor) any {
	if field == nil || field.HasPresence() {
		return nil
	}
	return emptyValue(field)
}

// emptyValue returns an empty list or map, or the default of a field that is not a message.
func emptyValue(field pb.FieldDescriptor) any {
	switch {
	case field.IsMap():
		return newObject()
	case field.IsList():
		return []any{}
	}
	return zeroScalar(field)
}

func zeroScalar(field pb.FieldDescriptor) any {
	switch field.Kind() {
	case pb.BoolKind:
		return false
	case pb.StringKind, pb.BytesKind:
		return ""
	case pb.EnumKind:
		return string(field.Enum().Values().Get(0).Name())
	case pb.Int64Kind, pb.Sint64Kind, pb.Sfixed64Kind, pb.Uint64Kind, pb.Fixed64Kind:
		return "0"
	}
	return json.Number("0")
}
