package schema

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	pb "google.golang.org/protobuf/reflect/protoreflect"
)

// Limits of a template. Types that are used many times would make it grow exponentially.
const (
	maxTemplateBytes = 256 << 10
	maxTemplateDepth = 32
)

// Template is a value of a schema for a user to fill in.
type Template struct {
	// Text is JSON with a placeholder for each field. It may violate constraints such as patterns.
	Text string
	// Message is the full name of its Protobuf message, and Messages are those of all that the schema declares.
	Message  string
	Messages []string
}

// Template returns a template. message is as for NewEncoder.
func (s *Schema) Template(message string) (Template, error) {
	if _, err := s.NewEncoder(1, message); err != nil {
		return Template{}, err
	}
	var out Template
	var value any
	b := templateBuilder{left: maxTemplateBytes, open: map[any]bool{}}
	switch s.kind {
	case Avro:
		value = b.avro(s.avro)
	case JSON:
		value = b.json(s.json)
	default:
		for _, m := range allMessages(messagesOf(s.protobuf)) {
			name := string(m.FullName())
			out.Messages = append(out.Messages, name)
			selected := message == "" || message == name || string(m.ParentFile().Package())+"."+message == name
			if selected && out.Message == "" {
				out.Message = name
				value = b.message(m)
			}
		}
	}
	if b.left < 0 {
		return out, fmt.Errorf("the template exceeds %d bytes", maxTemplateBytes)
	}
	out.Text = printDocument(value)
	return out, nil
}

// Messages returns the full names of the messages of a Protobuf schema. The first is the default of NewEncoder.
func (s *Schema) Messages() (names []string) {
	if s.kind != Protobuf {
		return nil
	}
	for _, m := range allMessages(messagesOf(s.protobuf)) {
		names = append(names, string(m.FullName()))
	}
	return names
}

// allMessages lists messages and, after them, those nested in them, without the entries of maps.
func allMessages(top pb.MessageDescriptors) (all []pb.MessageDescriptor) {
	for pending := []pb.MessageDescriptors{top}; len(pending) > 0; pending = pending[1:] {
		for i := range pending[0].Len() {
			if m := pending[0].Get(i); !m.IsMapEntry() {
				all = append(all, m)
				pending = append(pending, m.Messages())
			}
		}
	}
	return all
}

type templateBuilder struct {
	left int          // approximate bytes
	open map[any]bool // the types that enclose the current value
}

// expands reports whether a value of a type can be added here. Recursive types end where they would repeat.
func (b *templateBuilder) expands(t any) bool {
	return b.left >= 0 && !b.open[t] && len(b.open) < maxTemplateDepth
}

func (b *templateBuilder) set(o *object, name string, value any) {
	b.left -= len(name) + len(`"":null,`)
	if text, ok := value.(string); ok {
		b.left -= len(text)
	}
	o.set(name, value)
}

const zeroUUID = "00000000-0000-0000-0000-000000000000"

func (b *templateBuilder) avro(t *avroType) any {
	if _, isDecimal := t.decimalScale(); isDecimal && (t.kind == "bytes" || t.kind == "fixed") {
		return json.Number("0")
	}
	switch t.kind {
	case "null":
		return nil
	case "boolean":
		return false
	case "string", "bytes":
		if t.source != nil && t.source.values["logicalType"] == "uuid" {
			return zeroUUID
		}
		return ""
	case "fixed":
		b.left -= int(min(t.size, maxTemplateBytes)) * len(`\u0000`)
		if b.left < 0 {
			return nil
		}
		return strings.Repeat("\x00", int(t.size))
	case "enum":
		if len(t.symbols) == 0 {
			return nil
		}
		b.left -= len(t.symbols[0])
		return t.symbols[0]
	case "union":
		return b.avroUnion(t)
	case "array":
		if !b.expandsAvro(t.element) {
			return []any{}
		}
		return []any{b.avro(t.element)}
	case "map":
		entries := newObject()
		if b.expandsAvro(t.element) {
			b.set(entries, "key", b.avro(t.element))
		}
		return entries
	case "record":
		return b.avroRecord(t)
	}
	return json.Number("0")
}

func (b *templateBuilder) expandsAvro(t *avroType) bool {
	b.left--
	return t.kind != "record" || b.expands(t)
}

// avroUnion prefers a branch that is not null, which shows the user more of the schema.
func (b *templateBuilder) avroUnion(t *avroType) any {
	for _, branch := range t.branches {
		if branch.kind == "null" || !b.expandsAvro(branch) {
			continue
		}
		if t.plainBranch() != nil {
			return b.avro(branch)
		}
		wrapper := newObject()
		b.set(wrapper, branch.String(), b.avro(branch))
		return wrapper
	}
	return nil
}

func (b *templateBuilder) avroRecord(t *avroType) any {
	if !b.expands(t) {
		return nil
	}
	b.open[t] = true
	defer delete(b.open, t)
	record := newObject()
	for _, f := range t.fields {
		b.set(record, f.name, b.avro(f.of))
	}
	return record
}

// wellKnownValues are the placeholders of the messages whose JSON form does not list their fields.
var wellKnownValues = map[pb.Name]any{
	"Timestamp": "1970-01-01T00:00:00Z", "Duration": "0s", "FieldMask": "", "Value": nil, "ListValue": []any{},
	"Any": newObject(), "Struct": newObject(), "BoolValue": false, "StringValue": "", "BytesValue": "",
	"Int64Value": "0", "UInt64Value": "0", "Int32Value": json.Number("0"), "UInt32Value": json.Number("0"),
	"FloatValue": json.Number("0"), "DoubleValue": json.Number("0"),
}

func (b *templateBuilder) message(m pb.MessageDescriptor) any {
	if value, special := wellKnownValues[m.Name()]; special && isWellKnown(m) {
		return value
	}
	b.open[m] = true
	defer delete(b.open, m)
	members := newObject()
	for i := range m.Fields().Len() {
		field := m.Fields().Get(i)
		if oneof := field.ContainingOneof(); oneof != nil && oneof.Fields().Get(0) != field {
			b.left--
			continue // only one of them can be set
		}
		b.set(members, field.TextName(), b.field(field))
	}
	return members
}

func (b *templateBuilder) field(field pb.FieldDescriptor) any {
	element := field
	if field.IsMap() {
		element = field.MapValue()
	}
	var value any
	switch {
	case element.Message() == nil:
		value = zeroScalar(element)
	case b.expands(element.Message()):
		value = b.message(element.Message())
	case field.Cardinality() == pb.Repeated:
		return emptyValue(field)
	}
	switch {
	case field.IsList():
		return []any{value}
	case field.IsMap():
		key := fmt.Sprint(zeroScalar(field.MapKey()))
		if key == "" {
			key = "key"
		}
		entries := newObject()
		b.set(entries, key, value)
		return entries
	}
	return value
}

// formatValues are the placeholders of JSON Schema's formats.
var formatValues = map[string]string{
	"date-time": "1970-01-01T00:00:00Z", "date": "1970-01-01", "time": "00:00:00Z", "duration": "PT0S",
	"email": "user@example.com", "hostname": "example.com", "ipv4": "192.0.2.1", "ipv6": "2001:db8::1",
	"uri": "https://example.com", "uuid": zeroUUID,
}

func (b *templateBuilder) json(s *jsonschema.Schema) any {
	b.left--
	if !b.expands(s) {
		return nil
	}
	for _, given := range []*any{s.Const, s.Default} {
		if given != nil {
			return b.literal(*given)
		}
	}
	if s.Enum != nil && len(s.Enum.Values) > 0 {
		return b.literal(s.Enum.Values[0])
	}
	b.open[s] = true
	defer delete(b.open, s)
	value := b.jsonOfType(s)
	for _, part := range appliedSchemas(s) {
		value = merge(value, b.json(part))
	}
	return value
}

// appliedSchemas returns the subschemas that a value must also match, with one of each list of alternatives.
func appliedSchemas(s *jsonschema.Schema) []*jsonschema.Schema {
	parts := slices.Clone(s.AllOf)
	if s.Ref != nil {
		parts = append(parts, s.Ref)
	}
	for _, alternatives := range [][]*jsonschema.Schema{s.OneOf, s.AnyOf} {
		i := slices.IndexFunc(alternatives, func(a *jsonschema.Schema) bool { return jsonType(a) != "null" })
		if i >= 0 {
			parts = append(parts, alternatives[i])
		}
	}
	return parts
}

// merge adds the members of other that an object lacks. Any other value is replaced only if it is null.
func merge(value, other any) any {
	if value == nil {
		return other
	}
	to, isObject := value.(*object)
	from, isOtherObject := other.(*object)
	if isObject && isOtherObject {
		for _, name := range from.keys {
			to.set(name, merge(to.values[name], from.values[name]))
		}
	}
	return value
}

// jsonType returns a type that a schema allows, and "null" only if it allows no other.
func jsonType(s *jsonschema.Schema) string {
	switch {
	case s.Types != nil:
		for _, name := range s.Types.ToStrings() {
			if name != "null" {
				return name
			}
		}
		return "null"
	case len(s.Properties) > 0:
		return "object"
	}
	return ""
}

func (b *templateBuilder) jsonOfType(s *jsonschema.Schema) any {
	switch jsonType(s) {
	case "boolean":
		return false
	case "integer", "number":
		return smallestNumber(s)
	case "string":
		if s.Format != nil {
			return formatValues[s.Format.Name]
		}
		return ""
	case "array":
		return b.jsonArray(s)
	case "object":
		members := newObject()
		for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
			value := b.json(s.Properties[name])
			if value != nil || slices.Contains(s.Required, name) {
				b.set(members, name, value)
			}
		}
		return members
	}
	return nil
}

func (b *templateBuilder) jsonArray(s *jsonschema.Schema) any {
	items := s.PrefixItems
	switch older := s.Items.(type) {
	case *jsonschema.Schema:
		items = []*jsonschema.Schema{older}
	case []*jsonschema.Schema:
		items = older
	}
	if len(items) == 0 && s.Items2020 != nil {
		items = []*jsonschema.Schema{s.Items2020}
	}
	elements := []any{}
	for _, item := range items {
		value := b.json(item)
		if value == nil {
			break
		}
		elements = append(elements, value)
	}
	return elements
}

// smallestNumber returns zero, or the first integer from a lower bound that excludes zero.
func smallestNumber(s *jsonschema.Schema) json.Number {
	n := new(big.Int)
	switch {
	case s.Minimum != nil && s.Minimum.Sign() > 0:
		n.Quo(s.Minimum.Num(), s.Minimum.Denom())
		if !s.Minimum.IsInt() {
			n.Add(n, big.NewInt(1))
		}
	case s.ExclusiveMinimum != nil && s.ExclusiveMinimum.Sign() >= 0:
		n.Quo(s.ExclusiveMinimum.Num(), s.ExclusiveMinimum.Denom())
		n.Add(n, big.NewInt(1))
	}
	return json.Number(n.String())
}

// literal converts a value of the schema's text, such as a default.
func (b *templateBuilder) literal(value any) any {
	text, _ := json.Marshal(value) // it was parsed from JSON
	b.left -= len(text)
	document, _ := parseDocument(string(text))
	return document
}
