package schema

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	pb "google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// typesOf returns the types of a file and of its imports, which an Any can hold.
func typesOf(file pb.FileDescriptor) *dynamicpb.Types {
	files := &protoregistry.Files{}
	seen, pending := map[string]bool{file.Path(): true}, []pb.FileDescriptor{file}
	for i := 0; i < len(pending); i++ {
		_ = files.RegisterFile(pending[i]) // the compiler has rejected conflicting names
		for imports, j := pending[i].Imports(), 0; j < imports.Len(); j++ {
			if next := imports.Get(j).FileDescriptor; !seen[next.Path()] {
				seen[next.Path()], pending = true, append(pending, next)
			}
		}
	}
	return dynamicpb.NewTypes(files)
}

// messagesOf returns the top-level messages of a file, or of the file that it only re-exports.
func messagesOf(file pb.FileDescriptor) pb.MessageDescriptors {
	if imports := file.Imports(); file.Messages().Len() == 0 && imports.Len() == 1 && imports.Get(0).IsPublic {
		return imports.Get(0).Messages()
	}
	return file.Messages()
}

// declared omits the entry types of maps, which Java's serializer does not count in message indexes unless the schema
// declares them as messages.
func (s *Schema) declared(all pb.MessageDescriptors) (list []pb.MessageDescriptor) {
	for i := range all.Len() {
		if s.countsEntries || !all.Get(i).IsMapEntry() {
			list = append(list, all.Get(i))
		}
	}
	return list
}

var errMessageIndexes = errors.New("the message indexes after the schema id name no message of the schema")

// messageAt reads message indexes: their number and each index as zigzag varints, or only 0 for the first message.
func (s *Schema) messageAt(data []byte) (m pb.MessageDescriptor, rest []byte, err error) {
	count, n := binary.Varint(data)
	children := messagesOf(s.protobuf)
	if n <= 0 || count < 0 || children.Len() == 0 {
		return nil, nil, errMessageIndexes
	}
	for m, data = children.Get(0), data[n:]; count > 0; count-- {
		index, n := binary.Varint(data)
		list := s.declared(children)
		switch {
		case n <= 0 || index < 0 || index >= int64(children.Len()):
			return nil, nil, errMessageIndexes
		case index < int64(len(list)):
			m = list[index]
		default: // Python's serializer counts the entry types
			m = children.Get(int(index))
		}
		children, data = m.Messages(), data[n:]
	}
	return m, data, nil
}

// appendIndexes is the inverse of messageAt.
func (s *Schema) appendIndexes(to []byte, m pb.MessageDescriptor) []byte {
	var indexes []int
	for d := pb.Descriptor(m); d.Parent() != nil; d = d.Parent() {
		siblings := d.Parent().(interface{ Messages() pb.MessageDescriptors }).Messages()
		indexes = append(indexes, slices.IndexFunc(s.declared(siblings), func(other pb.MessageDescriptor) bool {
			return other.Name() == d.Name()
		}))
	}
	if slices.Equal(indexes, []int{0}) {
		return append(to, 0)
	}
	to = binary.AppendVarint(to, int64(len(indexes)))
	for _, index := range slices.Backward(indexes) {
		to = binary.AppendVarint(to, int64(index))
	}
	return to
}

func (s *Schema) decodeProtobuf(f Framed, limit int) (_ []byte, err error) {
	defer recoverError(&err)
	descriptor, rest, err := s.messageAt(f.rest)
	if err != nil {
		return nil, err
	}
	types := s.protoTypes()
	data := f.payload(rest)
	m := dynamicpb.NewMessage(descriptor)
	if err := (&protoBudget{types, limit}).message(descriptor, data, 0); err != nil {
		return nil, err
	}
	if err := (proto.UnmarshalOptions{AllowPartial: true, Resolver: types}).Unmarshal(data, m); err != nil {
		return nil, protoError(err)
	}
	text, err := protojson.MarshalOptions{AllowPartial: true, UseProtoNames: true, Resolver: types}.Marshal(m)
	if err != nil {
		return nil, protoError(err)
	}
	return compactJSON(text) // the library varies its spaces on purpose
}

// protoError removes the library's prefix, whose space also varies.
func protoError(err error) error {
	return errors.New(shorten(strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:"))))
}

func (s *Schema) protobufEncoder(name string) (func(to, text []byte) ([]byte, error), error) {
	var found pb.MessageDescriptor
	var names []string
	for all, i := s.declared(messagesOf(s.protobuf)), 0; found == nil && i < len(all); i++ {
		full := string(all[i].FullName())
		if name == "" || name == full || string(all[i].ParentFile().Package())+"."+name == full {
			found = all[i]
		}
		names, all = append(names, full), append(all, s.declared(all[i].Messages())...)
	}
	if found == nil {
		return nil, fmt.Errorf("the schema has no message %q; its messages are [%s]", name,
			shorten(strings.Join(names, ", ")))
	}
	indexes := s.appendIndexes(nil, found)
	return func(to, text []byte) (_ []byte, err error) {
		defer recoverError(&err)
		m := dynamicpb.NewMessage(found)
		options := protojson.UnmarshalOptions{Resolver: s.protoTypes(), RecursionLimit: maxDepth}
		if err := options.Unmarshal(text, m); err != nil {
			return nil, protoError(err)
		}
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(append(to, indexes...), m)
	}, nil
}

// protoBudget estimates the cost of decoding before the library runs, which has no limit on memory: a message of two
// bytes takes hundreds, and every level of Any copies its content.
type protoBudget struct {
	types *dynamicpb.Types
	left  int
}

const (
	messageCost = 32
	valueCost   = 4
	anyName     = "google.protobuf.Any"
)

var errProtoData = errors.New("the data is not a valid Protobuf message")

func (b *protoBudget) message(m pb.MessageDescriptor, data []byte, depth int) error {
	if depth > maxDepth {
		return errDataDepth
	}
	b.left -= messageCost
	var singular map[pb.FieldNumber]bool
	var anyParts [3][]byte // the type URL and the value, by field number
	for len(data) > 0 && b.left >= 0 {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return errProtoData
		}
		_, _, tagSize := protowire.ConsumeTag(data)
		content := data[tagSize:size]
		data = data[size:]
		switch wireType {
		case protowire.BytesType:
			content, _ = protowire.ConsumeBytes(content)
			if number < 3 {
				anyParts[number] = content
			}
		case protowire.StartGroupType:
			content, _ = protowire.ConsumeGroup(number, content)
			b.left -= len(content) / 16 // scanned again at each level
		}
		f := b.field(m, number)
		if f == nil {
			continue
		}
		b.left -= cost(f, len(content))
		if f.Message() == nil || wireType != protowire.BytesType && wireType != protowire.StartGroupType {
			continue
		}
		if f.Cardinality() != pb.Repeated { // the library would merge the parts, and so assemble an unmeasured Any
			if singular[number] {
				return fmt.Errorf("the message in field %s is split into several parts", f.FullName())
			} else if singular == nil {
				singular = map[pb.FieldNumber]bool{}
			}
			singular[number] = true
		}
		if err := b.message(f.Message(), content, depth+1); err != nil {
			return err
		}
	}
	if b.left < 0 {
		return ErrTooLarge
	}
	if m.FullName() != anyName || len(anyParts[1]) == 0 {
		return nil
	}
	inner, err := b.types.FindMessageByURL(string(anyParts[1]))
	if err != nil {
		return fmt.Errorf("an Any holds the type %q, which the schema does not import", shorten(string(anyParts[1])))
	}
	return b.message(inner.Descriptor(), anyParts[2], depth+1)
}

func (b *protoBudget) field(m pb.MessageDescriptor, number pb.FieldNumber) pb.FieldDescriptor {
	if f := m.Fields().ByNumber(number); f != nil || m.ExtensionRanges().Len() == 0 {
		return f
	}
	if extension, err := b.types.FindExtensionByNumber(m.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return nil
}

// cost returns the cost of one occurrence of a field, without that of a message in it.
func cost(f pb.FieldDescriptor, size int) int {
	n := valueCost + len(f.TextName())
	if oneof := f.ContainingOneof(); oneof != nil {
		n += oneof.Fields().Len() / 4 // setting a field clears the others
	}
	switch f.Kind() {
	case pb.MessageKind, pb.GroupKind:
	case pb.StringKind, pb.BytesKind:
		n += size
	case pb.EnumKind:
		longest := 0
		for values, i := f.Enum().Values(), 0; i < values.Len(); i++ {
			longest = max(longest, len(values.Get(i).Name()))
		}
		n += f.Enum().Values().Len()/16 + size*(valueCost+longest)
	default:
		n += size * valueCost // each byte of a packed list can be a value
	}
	return n
}

// CountsEntries reports whether the message indexes of a Protobuf schema differ from those of its normalized text,
// because it declares the entry of a map before another message.
func (s *Schema) CountsEntries() bool { return s.countsEntries && s.dialect != Lax }
