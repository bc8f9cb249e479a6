package schema

import (
	"cmp"
	"strings"

	pb "google.golang.org/protobuf/reflect/protoreflect"
)

// wireGroups maps each scalar kind to one that has the same encoding. A field may change its type within a group.
var wireGroups = map[pb.Kind]pb.Kind{
	pb.Int64Kind: pb.Int32Kind, pb.Uint32Kind: pb.Int32Kind, pb.Uint64Kind: pb.Int32Kind, pb.BoolKind: pb.Int32Kind,
	pb.EnumKind: pb.Int32Kind, pb.Sint64Kind: pb.Sint32Kind, pb.BytesKind: pb.StringKind,
	pb.Sfixed32Kind: pb.Fixed32Kind, pb.Sfixed64Kind: pb.Fixed64Kind,
}

func wireGroup(f pb.FieldDescriptor) pb.Kind {
	if group, ok := wireGroups[f.Kind()]; ok {
		return group
	}
	return f.Kind()
}

// protoCheck compares messages by name, and their fields by number.
type protoCheck struct {
	found   []Finding
	seen    map[[2]pb.FullName]bool
	pending [][2]pb.MessageDescriptor // reader and writer
}

func checkProtobuf(r, w pb.FileDescriptor) []Finding {
	if r.Package() != w.Package() {
		return finding("keep the package", "the reader's package %q differs from the writer's %q", r.Package(),
			w.Package())
	}
	c := protoCheck{seen: map[[2]pb.FullName]bool{}}
	c.messages(r.Messages(), w.Messages())
	for i := 0; i < len(c.pending); i++ {
		c.message(c.pending[i][0], c.pending[i][1])
	}
	return c.found
}

func (c *protoCheck) report(at pb.Descriptor, remedy, rule string, args ...any) {
	c.found = under(c.found, string(at.FullName()), finding(remedy, rule, args...))
}

func (c *protoCheck) add(r, w pb.MessageDescriptor) {
	if pair := [2]pb.FullName{r.FullName(), w.FullName()}; !c.seen[pair] {
		c.seen[pair], c.pending = true, append(c.pending, [2]pb.MessageDescriptor{r, w})
	}
}

func (c *protoCheck) messages(r, w pb.MessageDescriptors) {
	byName := map[pb.Name]pb.MessageDescriptor{}
	for i := range r.Len() {
		byName[r.Get(i).Name()] = r.Get(i)
	}
	for i := range w.Len() {
		switch written := w.Get(i); {
		case written.IsMapEntry(): // compared with its field
		case byName[written.Name()] == nil:
			c.report(written, "keep the message", "the reader lacks this message")
		default:
			c.add(byName[written.Name()], written)
		}
	}
}

func fieldsByNumber(m pb.MessageDescriptor) map[pb.FieldNumber]pb.FieldDescriptor {
	all := map[pb.FieldNumber]pb.FieldDescriptor{}
	for i := range m.Fields().Len() {
		all[m.Fields().Get(i).Number()] = m.Fields().Get(i)
	}
	return all
}

// oneofOf returns the name of a field's oneof, or "". A proto3 optional field has none.
func oneofOf(f pb.FieldDescriptor) pb.Name {
	if f == nil || f.ContainingOneof() == nil || f.ContainingOneof().IsSynthetic() {
		return ""
	}
	return f.ContainingOneof().Name()
}

func required(f pb.FieldDescriptor) bool { return f != nil && f.Cardinality() == pb.Required }

func (c *protoCheck) message(r, w pb.MessageDescriptor) {
	c.messages(r.Messages(), w.Messages())
	read := fieldsByNumber(r)
	written := fieldsByNumber(w)
	for i := range r.Fields().Len() {
		if f := r.Fields().Get(i); required(f) && !required(written[f.Number()]) {
			c.report(f, "make the field optional", "field %d is required only by the reader", f.Number())
		}
	}
	remaining := map[pb.Name]bool{} // the writer's oneofs of which the reader has the name or a field
	for i := range r.Oneofs().Len() {
		remaining[r.Oneofs().Get(i).Name()] = true
	}
	for number := range read {
		remaining[oneofOf(written[number])] = true
	}
	for i := range w.Fields().Len() {
		old := w.Fields().Get(i)
		now := read[old.Number()]
		switch {
		case now != nil:
			c.field(now, old)
		case required(old):
			c.report(old, "keep the field", "the reader lacks the required field %d", old.Number())
		case oneofOf(old) != "" && remaining[oneofOf(old)]:
			c.report(old, "keep the field, or remove the whole oneof", "the reader lacks field %d of the oneof %s",
				old.Number(), oneofOf(old))
		}
	}
	for i := range r.Oneofs().Len() {
		// Existing fields may share a oneof only if they did before; otherwise the reader would drop one of them.
		var first pb.FieldDescriptor
		for fields, j := r.Oneofs().Get(i).Fields(), 0; j < fields.Len(); j++ {
			switch old := written[fields.Get(j).Number()]; {
			case old == nil:
			case first == nil:
				first = old
			case oneofOf(old) == "" || oneofOf(old) != oneofOf(first):
				c.report(old, "move only one existing field into a new oneof", "the writer can set both this field "+
					"and %s, which share the reader's oneof %s", first.Name(), r.Oneofs().Get(i).Name())
			}
		}
	}
}

func typeName(f pb.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "map"
	case f.Message() != nil:
		return string(f.Message().FullName())
	}
	return f.Kind().String()
}

// localName is typeName without the package, because an imported message may move to another one.
func localName(f pb.FieldDescriptor) string {
	if f.IsMap() {
		return "<map>"
	}
	return strings.TrimPrefix(typeName(f), string(f.Message().ParentFile().Package())+".")
}

// label returns the keyword before a field's type, or "".
func label(f pb.FieldDescriptor) string {
	if f.Cardinality() == pb.Optional && !f.HasOptionalKeyword() {
		return ""
	}
	return f.Cardinality().String()
}

func (c *protoCheck) field(r, w pb.FieldDescriptor) {
	const remedy = "keep the type, or use a new field number"
	switch group := wireGroup(r); {
	case group != wireGroup(w), r.Message() != nil && localName(r) != localName(w):
		c.report(r, remedy, "field %d of type %s cannot be read as %s", r.Number(), typeName(w), typeName(r))
	case r.Message() != nil:
		c.add(r.Message(), w.Message())
	case group == pb.StringKind:
	case w.IsList() && !r.IsList(), label(r) != "" && label(w) != "" && label(r) != label(w):
		c.report(r, "keep the label, or use a new field number", "the numeric field %d is %s for the writer and %s for "+
			"the reader", r.Number(), label(w), cmp.Or(label(r), "singular"))
	}
}
