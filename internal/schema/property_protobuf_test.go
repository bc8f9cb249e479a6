package schema

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	pb "google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

func generateProtobuf(c chooser) string {
	var b strings.Builder
	labels := []string{"", "", "optional", "repeated", "oneof", "oneof", "map", "absent"}
	if c.seed%2 == 0 {
		labels[0], labels[1] = "optional", "required"
	} else {
		b.WriteString(`syntax = "proto3";`)
	}
	for _, name := range []string{"M", "N"} {
		fields, oneofs := "", [2]string{}
		for number := 1; number <= 2; number++ {
			path := fmt.Sprint(name, number)
			group := choose(c, path+"g", "int32 int64 uint32 uint64 bool E", "int32 int64", "sint32 sint64", "string bytes",
				"fixed32 sfixed32 float", "fixed64 sfixed64 double", "N L")
			kind := choose(c, path+"t", strings.Fields(group)...)
			if kind == name {
				kind = "L"
			}
			switch label := choose(c, path+"l", labels...); label {
			case "absent":
			case "map":
				fields += fmt.Sprintf("map<string, %s> f%d = %d;", kind, number, number)
			case "oneof":
				oneofs[c.pick(path+"o", 2)] += fmt.Sprintf("%s f%d = %d;", kind, number, number)
			default:
				fields += fmt.Sprintf("%s %s f%d = %d;", label, kind, number, number)
			}
		}
		for i, members := range oneofs {
			if members != "" {
				fields += fmt.Sprintf("oneof o%d { %s }", i, members)
			}
		}
		fmt.Fprintf(&b, "message %s { %s }", name, fields)
	}
	return b.String() + "message L {} enum E { ZERO = 0; ONE = 1; }"
}

// generateMessage uses the value 1, which every numeric type has, and bytes that are valid UTF-8.
func generateMessage(d pb.MessageDescriptor, random *rand.Rand) *dynamicpb.Message {
	value := func(f pb.FieldDescriptor) pb.Value {
		if f.Message() != nil {
			return pb.ValueOfMessage(generateMessage(f.Message(), random))
		}
		return pb.ValueOf(map[pb.Kind]any{
			pb.BoolKind: true, pb.EnumKind: pb.EnumNumber(1), pb.StringKind: "a", pb.BytesKind: []byte("a"),
			pb.FloatKind: float32(1), pb.DoubleKind: 1.0, pb.Int32Kind: int32(1), pb.Sint32Kind: int32(1),
			pb.Sfixed32Kind: int32(1), pb.Int64Kind: int64(1), pb.Sint64Kind: int64(1), pb.Sfixed64Kind: int64(1),
			pb.Uint32Kind: uint32(1), pb.Fixed32Kind: uint32(1), pb.Uint64Kind: uint64(1), pb.Fixed64Kind: uint64(1),
		}[f.Kind()])
	}
	m := dynamicpb.NewMessage(d)
	for i := range d.Fields().Len() {
		switch f := d.Fields().Get(i); {
		case f.Cardinality() != pb.Required && random.IntN(4) == 0:
		case f.IsMap():
			m.Mutable(f).Map().Set(pb.ValueOfString("key").MapKey(), value(f.MapValue()))
		case f.IsList():
			m.Mutable(f).List().Append(value(f))
		default:
			m.Set(f, value(f))
		}
	}
	return m
}

// sameFields returns an error if a field that the reader knows was lost or has changed its value.
func sameFields(read, written pb.Message) (err error) {
	single := func(f pb.FieldDescriptor, v pb.Value) pb.Value {
		switch {
		case f.IsMap():
			return v.Map().Get(pb.ValueOfString("key").MapKey())
		case f.IsList():
			return v.List().Get(0)
		}
		return v
	}
	written.Range(func(w pb.FieldDescriptor, v pb.Value) bool {
		r := read.Descriptor().Fields().ByNumber(w.Number())
		if r == nil {
			return true
		}
		if !read.Has(r) || !single(r, read.Get(r)).IsValid() {
			err = fmt.Errorf("field %s is lost", w.FullName())
			return false
		}
		got := single(r, read.Get(r)).Interface()
		m, isMessage := got.(pb.Message)
		want, wantsMessage := single(w, v).Interface().(pb.Message)
		if isMessage && wantsMessage {
			err = sameFields(m, want)
		} else if text := fmt.Sprint(got); text != "1" && text != "true" && text != "a" && text != "[97]" {
			err = fmt.Errorf("field %s is read as %s", w.FullName(), text)
		}
		return err == nil
	})
	return err
}

func TestProtobufVerdictsHoldForData(t *testing.T) {
	checkVerdicts(t, Protobuf, generateProtobuf, func(reader, writer *Schema, random *rand.Rand) error {
		for i := range 20 {
			written := generateMessage(writer.protobuf.Messages().Get(i%2), random)
			data, err := proto.Marshal(written)
			if err != nil {
				t.Fatal(err)
			}
			read := dynamicpb.NewMessage(reader.protobuf.Messages().Get(i % 2))
			if err := proto.Unmarshal(data, read); err != nil {
				return err
			}
			if err := sameFields(read, written); err != nil {
				return err
			}
		}
		return nil
	})
}
