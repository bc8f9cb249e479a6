package schema

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/duolog/duolog/internal/testing/must"
)

const (
	prefix    = "\x00\x00\x00\x00\x07"
	avroOrder = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},
		{"name":"note","type":["null","string"],"default":null},
		{"name":"items","type":{"type":"array","items":"int"},"default":[]},
		{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]},"default":"NEW"}]}`
	avroDecimal = `{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}`
	protoOrder  = `syntax = "proto3"; package shop; import "google/protobuf/any.proto"; import "google/type/date.proto";
		message Order { int64 order_id = 1; google.type.Date day = 2; google.protobuf.Any extra = 3;
			repeated Order parts = 4; }
		message Outer { map<string, int32> counts = 1; message Inner { string name = 1; } }`
)

func decode(s *Schema, data string) (string, error) {
	f, _ := Unframe([]byte(data), nil)
	text, err := s.Decode(f, 1<<20)
	return string(text), err
}

func encode(s *Schema, message, text string) (string, error) {
	e, err := s.NewEncoder(7, message)
	if err != nil {
		return "", err
	}
	data, err := e.Encode([]byte(text))
	return string(data), err
}

func TestUnframe(t *testing.T) {
	const guid = "\x01\x00\x11\x22\x33\x44\x55\x66\x77\x88\x99\xaa\xbb\xcc\xdd\xee\xff"
	s := mustParse(t, Protobuf, protoOrder)
	for _, c := range []struct {
		data, header []byte
		want         string
	}{
		{[]byte(prefix + "\x00\x08\x01"), nil, `id 7 {"order_id":"1"}`},
		{[]byte("\x08\x01"), []byte(prefix + "\x00"), `id 7 {"order_id":"1"}`},
		{[]byte{}, []byte(guid + "\x00"), `GUID 00112233-4455-6677-8899-aabbccddeeff {}`},
		{[]byte("\x0a\x01a"), []byte(guid + "\x04\x02\x00"), `GUID 00112233-4455-6677-8899-aabbccddeeff {"name":"a"}`},
		{[]byte(prefix + "\x04\x02\x02\x0a\x01a"), nil, `id 7 {"name":"a"}`}, // the index counts the map's entry type
		{nil, []byte(guid), ""},
		{[]byte(prefix[:4]), nil, ""},
		{[]byte("plain text, longer than a GUID"), nil, ""},
		{binary.BigEndian.AppendUint64(nil, 42), nil, ""},
	} {
		var got string
		if f, ok := Unframe(c.data, c.header); ok {
			text, err := s.Decode(f, 1000)
			must.OK(t, err)
			got = f.String() + " " + string(text)
		}
		if got != c.want {
			t.Errorf("%x with header %x: %s, want %s", c.data, c.header, got, c.want)
		}
	}
}

func TestEncodeAndDecode(t *testing.T) {
	for _, c := range []struct {
		kind                                 Type
		schema, message, text, data, decoded string
	}{
		{
			Avro, avroOrder, "", `{"id":-9007199254740993,"note":"é\n","items":[1,2],"state":"PAID"}`,
			"\x81\x80\x80\x80\x80\x80\x80\x20\x02\x06é\n\x04\x02\x04\x00\x02", "",
		},
		{
			Avro, avroOrder, "", "\uFEFF" + `{"note": {"string": "a"}, "id": 1}` + "\r\n", "\x02\x02\x02a\x00\x00",
			`{"id":1,"note":"a","items":[],"state":"NEW"}`,
		},
		{Avro, `["int","long","null"]`, "", `{"long":1}`, "\x02\x02", ""},
		{Avro, `["int","long","null"]`, "", `1`, "\x00\x02", `{"int":1}`},
		{Avro, `["null",{"type":"map","values":"boolean"}]`, "", `{"map":true}`, "\x02\x02\x06map\x01\x00", ""},
		{Avro, `{"type":"string","logicalType":"uuid"}`, "", `"` + zeroUUID + `"`, "\x48" + zeroUUID, ""},
		{Avro, `{"type":"int","logicalType":"time-millis"}`, "", `86399999`, "\xfe\xef\xb2\x52", ""},
		{Avro, `"bytes"`, "", `"\u0000ÿ"`, "\x00\xff", ""},
		{Avro, `{"type":"array","items":"float"}`, "", `[0.1,"-Infinity"]`, "\x04\xcd\xcc\xcc\x3d\x00\x00\x80\xff\x00", ""},
		{Avro, `[` + avroDecimal + `]`, "", `-1.28`, "\x00\x02\x80", ""},
		{Avro, `[` + avroDecimal + `]`, "", `1.28e1`, "\x00\x04\x05\x00", "12.80"},
		{Avro, `{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":4}`, "", `-1`, "\xff\xff", ""},
		{Avro, avroRecord(`{"name":"d","type":` + avroDecimal + `,"default":"ÿ"}`), "", `{}`, "\x02\xff", `{"d":-0.01}`},

		{Protobuf, protoOrder, "", `{"orderId":1}`, "\x00\x08\x01", `{"order_id":"1"}`},
		{Protobuf, protoOrder, "shop.Order", `{"day":{"month":2}}`, "\x00\x12\x02\x10\x02", ""},
		{Protobuf, protoOrder, "Outer", `{"counts":{"a":1}}`, "\x02\x02\x0a\x05\x0a\x01a\x10\x01", ""},
		{Protobuf, protoOrder, "Outer.Inner", `{"name":"a"}`, "\x04\x02\x00\x0a\x01a", ""},
		{Protobuf, protoOrder, "", `{"extra":{"@type":"t/shop.Order"}}`, "\x00\x1a\x0e\x0a\x0ct/shop.Order", ""},

		{JSON, open(`"a":{"pattern":"(?=x)"}`), "", `{ "a": "x", "n": 1.10 }`, `{"a":"x","n":1.10}`, `{"a":"x","n":1.10}`},
	} {
		s := mustParse(t, c.kind, c.schema)
		if got, err := encode(s, c.message, c.text); got != prefix+c.data || err != nil {
			t.Errorf("%s is encoded as %x (%v), want %x", c.text, got, err, prefix+c.data)
		}
		if got, err := decode(s, prefix+c.data); got != cmp.Or(c.decoded, c.text) || err != nil {
			t.Errorf("%s is decoded as %s (%v)", c.text, got, err)
		}
	}
}

func TestEncodeRejects(t *testing.T) {
	twoWays := `{"type":"record","name":"A","fields":[{"name":"n","type":["A",{"type":"map","values":"A"}]}]}`
	for _, c := range []struct {
		kind                        Type
		schema, message, text, want string
	}{
		{Avro, avroOrder, "", ``, "invalid JSON"},
		{Avro, avroOrder, "", "{\"note\":\"\xff\"}", "UTF-8"},
		{Avro, avroOrder, "", `{}`, "field id: the field is missing"},
		{Avro, avroOrder, "", `{"id":1,"nte":"a"}`, `no field "nte"`},
		{Avro, avroOrder, "", `{"id":1,"note":5}`, "field note: expected string, got 5"},
		{Avro, avroOrder, "", `{"id":1,"items":[1,3000000000]}`, "field items.1: expected int"},
		{Avro, avroOrder, "", `{"id":1,"state":"LOST"}`, "NEW, PAID"},
		{Avro, avroOrder, "Order", `{"id":1}`, "only a Protobuf schema"},
		{Avro, `["int","null","long"]`, "", `[]`, "[int null long]"},
		{Avro, avroOrder, "", `{"id":1,"id":2}`, `duplicate field "id"`},
		{JSON, open(`"a":{"type":"integer"}`), "", `{"a":"x","a":1}`, `duplicate field "a"`},
		{Avro, `["null",{"type":"string","logicalType":"uuid"}]`, "", `"42"`, "expected a UUID"},
		{Avro, `{"type":"int","logicalType":"time-millis"}`, "", `86400000`, "0 to 86399999 milliseconds"},
		{Avro, `{"type":"long","logicalType":"time-micros"}`, "", `-1`, "0 to 86399999999 microseconds"},
		{Avro, avroDecimal, "", `1.234`, "2 decimal places"},
		{Avro, avroDecimal, "", `"1"`, "a number"},
		{Avro, avroDecimal, "", `100`, "4 digits"},
		{Avro, avroRecord(`{"name":"r","type":"R","default":{}}`), "", `{}`, "too complex"},
		{Avro, twoWays, "", strings.Repeat(`{"n":`, 100) + "1" + strings.Repeat("}", 100), "too complex"},
		{Protobuf, protoOrder, "", `{"id":1}`, `unknown field "id"`},
		{Protobuf, protoOrder, "Inner", `{}`, "shop.Outer.Inner"},
		{Protobuf, message2("required int32 a = 1;"), "", `{}`, "required"},
		{JSON, open(`"a":{"pattern":"^.{1,255}$"}`), "", `{"a":""}`, "'/a'"},
		{JSON, doubling("allOf", "null"), "", `null`, "too complex"},
	} {
		_, err := encode(mustParse(t, c.kind, c.schema), c.message, c.text)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.80s: %v, want %q", c.text, err, c.want)
		}
	}
}

func TestDecodeRejects(t *testing.T) {
	huge := string(binary.AppendVarint(nil, 1<<62))
	field := func(number protowire.Number, content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
	}
	var nestedAny []byte
	for range 2 * maxProtoDepth {
		nestedAny = field(3, append(field(1, []byte("t/shop.Order")), field(2, nestedAny)...))
	}
	for _, c := range []struct {
		kind               Type
		schema, data, want string
	}{
		{Avro, avroOrder, "\x02\x02", "ends too early"},
		{Avro, avroOrder, "\x02\x04", "index 2 is out of range"},
		{Avro, `"int"`, "\x02\x02", "1 bytes follow"},
		{Avro, `"int"`, huge, "out of range"},
		{Avro, `"string"`, huge, "ends too early"},
		{Avro, `"string"`, "\x02\xff", "UTF-8"},
		{Avro, `{"type":"array","items":"null"}`, huge, "too large"},
		{Avro, avroRecord(`{"name":"r","type":"R"}`), "", "deep"},
		{Avro, avroDecimal, strings.Repeat("1", 1000), "decimal"},
		{Protobuf, protoOrder, "", "message indexes"},
		{Protobuf, protoOrder, "\x02\x04", "message indexes"},
		{Protobuf, protoOrder, huge, "message indexes"},
		{Protobuf, protoOrder, "\x00\x12\x7f", "not a valid"},
		{Protobuf, protoOrder, "\x00" + string(bytes.Repeat(field(4, nil), 100_000)), "too large"},
		{Protobuf, protoOrder, "\x00" + string(nestedAny), "deep"},
		{Protobuf, protoOrder, "\x00" + string(bytes.Repeat(field(3, nil), 2)), "split"},
		{Protobuf, protoOrder, "\x00" + string(field(3, field(1, []byte("t/Other")))), "does not import"},
		{JSON, `{}`, strings.Repeat("[", 1000) + strings.Repeat("]", 1000), "deep"},
		{JSON, `{}`, `{"a"`, "invalid JSON"},
	} {
		_, err := decode(mustParse(t, c.kind, c.schema), prefix+c.data)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.40x: %v, want %q", c.data, err, c.want)
		}
	}
}
