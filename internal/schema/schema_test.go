package schema

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/duolog/duolog/internal/testing/must"
)

func mustParse(t *testing.T, kind Type, text string, references ...Reference) *Schema {
	t.Helper()
	s, err := Parse(kind, text, references)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

func proto3(body string) string { return `syntax = "proto3"; ` + body }

func TestAvroText(t *testing.T) {
	s := mustParse(t, Avro, `{"x":1e3, "name":"a.R", "type":"record", "fields":[
		{"default":"é\n", "type":{"type":"string"}, "name":"s"}, {"name":"m","type":"a.M"}, {"name":"r","type":"a.R"}]}`,
		Reference{"a.M", `{"type":"fixed","name":"M","namespace":"a","size":1}`})
	const want = `{"type":"record","name":"R","namespace":"a","fields":[{"name":"s","type":"string","default":"é\n"},` +
		`{"name":"m","type":"M"},{"name":"r","type":"R"}],"x":1000.0}`
	if s.Text() != want {
		t.Errorf("got  %s\nwant %s", s.Text(), want)
	}
	if got := s.Resolved(); got != strings.Replace(want, `"M"`, `{"type":"fixed","name":"M","size":1}`, 1) {
		t.Errorf("resolved: %s", got)
	}
}

func TestProtobufForms(t *testing.T) {
	money := Reference{"money.proto", proto3("package shop; message Money { int64 cents = 1; }")}
	const imports = `package shop; import "money.proto"; import "confluent/meta.proto"; import "google/type/date.proto";
		import "google/protobuf/timestamp.proto"; `
	fields := []string{
		`Money net = 1 [(confluent.field_meta) = { tags: "PII" }];`, "google.type.Date day = 2;",
		"map<string, google.protobuf.Timestamp> times = 3;", "optional string note = 4;",
	}
	file := func(fields ...string) string {
		return proto3(imports + "message Z { " + strings.Join(fields, " ") + " } message A {} // comment")
	}
	s := mustParse(t, Protobuf, file(fields...), money)
	if got := mustParse(t, Protobuf, s.Serialized(), money).Text(); got != s.Text() || !strings.Contains(got, "PII") {
		t.Errorf("the descriptor of\n%s\nis printed as\n%s", s.Text(), got)
	}
	swapped := mustParse(t, Protobuf, file(fields[3], fields[1], fields[2], fields[0]), money)
	if n := s.Normalized(); swapped.Normalized() != n || swapped.Text() == s.Text() ||
		strings.Index(n, "message Z") > strings.Index(n, "message A") {
		t.Errorf("normalized:\n%s\n%s", n, swapped.Normalized())
	}
}

// repeated joins copies of a text for the numbers 1 to n. @i is the number, and @n the next one.
func repeated(n int, text, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.NewReplacer("@i", strconv.Itoa(i+1), "@n", strconv.Itoa(i+2)).Replace(text)
	}
	return strings.Join(parts, separator)
}

func descriptor(t *testing.T, messages ...*descriptorpb.DescriptorProto) string {
	t.Helper()
	data, err := proto.Marshal(&descriptorpb.FileDescriptorProto{MessageType: messages})
	must.OK(t, err)
	return base64.StdEncoding.EncodeToString(data)
}

func TestAvroAcceptsCommentsAndForwardReferences(t *testing.T) {
	s := mustParse(t, Avro, "\uFEFF/* it's \"licensed\" */\r\n"+`[ // two types
		{"type":"record","name":"A","doc":"http://a/*b*/","fields":[{"name":"b","type":"B"}]},
		{"type":"fixed","name":"B","size":1}]`)
	const want = `[{"type":"record","name":"A","doc":"http://a/*b*/","fields":[{"name":"b","type":` +
		`{"type":"fixed","name":"B","size":1}}]},"B"]`
	if s.Text() != want {
		t.Errorf("got  %s\nwant %s", s.Text(), want)
	}
}

func TestDescriptorWithoutJSONNames(t *testing.T) {
	field := func(name string, number int32) *descriptorpb.FieldDescriptorProto {
		return &descriptorpb.FieldDescriptorProto{
			Name: &name, Number: &number, Type: descriptorpb.FieldDescriptorProto_TYPE_BOOL.Enum(),
			Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum(),
		}
	}
	got := mustParse(t, Protobuf, descriptor(t, &descriptorpb.DescriptorProto{
		Name: new("M"), Field: []*descriptorpb.FieldDescriptorProto{field("is__a_1", 1), field("_b", 2)},
	}))
	want := mustParse(t, Protobuf, "message M { optional bool is__a_1 = 1; optional bool _b = 2; }")
	if got.Text() != want.Text() {
		t.Errorf("got  %s\nwant %s", got.Text(), want.Text())
	}
}

func TestBuiltInImportsCompile(t *testing.T) {
	var imports string
	for name := range builtInImports {
		imports += `import "` + name + `.proto";`
	}
	mustParse(t, Protobuf, proto3(imports))
}

func TestParseReadsNoFileOrURL(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	must.OK(t, os.WriteFile("a.json", []byte("{}"), 0o600))
	must.OK(t, os.WriteFile("a.proto", []byte(proto3("message A {}")), 0o600))
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the parser requested %s", r.URL)
	}))
	defer server.Close()
	for _, place := range []string{"", dir + "/", "file://" + dir + "/", server.URL + "/"} {
		for text, kind := range map[string]Type{
			`{"$ref":"` + place + `a.json"}`:                                JSON,
			`{"$id":"` + place + `b","not":{"$ref":"a.json"}}`:              JSON,
			proto3(`import "` + place + `a.proto"; message B { A a = 1; }`): Protobuf,
		} {
			if _, err := Parse(kind, text, nil); err == nil || !strings.Contains(err.Error(), "not among") {
				t.Errorf("%s: %v", text, err)
			}
		}
		mustParse(t, JSON, `{"$schema":"`+place+`a.json"}`)
	}
}

func TestParseRejects(t *testing.T) {
	long := strings.Repeat("n", 1000)
	nested := &descriptorpb.DescriptorProto{Name: new("M")}
	for range 200 {
		nested = &descriptorpb.DescriptorProto{Name: new("M"), NestedType: []*descriptorpb.DescriptorProto{nested}}
	}
	loop := Reference{"a/loop.json", `{"$ref":"a/loop.json"}`} // each use has a longer address
	for _, c := range []struct {
		kind       Type
		text, want string
	}{
		{Avro, `"Unknown"`, `unknown type "Unknown"`},
		{Avro, `["int","int"]`, "twice"},
		{Avro, `["int",["long"]]`, "union"},
		{Avro, `{"type":"record","name":"a-b","fields":[]}`, "valid name"},
		{Avro, `{"type":"fixed","name":"` + long + long + `","size":1}`, "valid name"},
		{Avro, `{"type":"enum","name":"E","symbols":["A"],"default":"B"}`, "default"},
		{Avro, avroRecord(`{"name":"a","type":"int"},{"name":"a","type":"int"}`), "field a is defined twice"},
		{Avro, avroRecord(`{"name":"a","type":"float","default":"none"}`), "must be a number"},
		{Avro, avroRecord(`{"name":"a","type":` + avroRecord("") + `}`), "already defined"},
		{Avro, `{"type":"map","values":[{"type":"fixed","name":"F","size":1},` +
			`{"type":"array","items":{"type":"fixed","name":"F","size":2}}]}`, "defined differently"},
		{Avro, `"int" x`, "follows"},
		{Avro, `"int" /*`, "follows"},
		{Avro, strings.Repeat("[", 1000), "deep"},
		{Avro, "[" + repeated(100, `{"type":"record","name":"R@i","fields":[{"name":"f","type":"R@n"}]}`, ",") +
			`,{"type":"fixed","name":"R101","size":1}]`, "deep"},

		{JSON, `{"maximum":1e999999999}`, "out of range"},
		{JSON, `{"properties":{"a":{"type":"text"}}}`, "/properties/a/type"},
		{JSON, `{"$ref":"#/definitions/missing"}`, "missing"},
		{JSON, `{"allOf":[` + repeated(maxJSONObjects, "{}", ",") + `]}`, "subschemas"},
		{JSON, `{"properties":{"` + strings.Repeat(long, 10) + `":{"allOf":[` + repeated(999, "{}", ",") + `]}}}`, "paths"},
		{JSON, loop.Text, "paths"},

		{Protobuf, "message {", "line 1, column 9: syntax error"},
		{Protobuf, proto3(`import "default";`), "cycle"},
		{Protobuf, "option (a) = " + strings.Repeat("{a:", 100_000), "deep"},
		{Protobuf, "option " + strings.Repeat("(a).", 1000) + "a = 1;", "deep"},
		{Protobuf, "message " + long + long + " {}", "name exceeds"},
		{Protobuf, "enum E {" + repeated(maxProtoDeclarations, "V@i = @i;", "") + "}", "declarations"},
		{Protobuf, strings.Repeat("message "+long+" {", 20) + repeated(1000, "message M@i {}", ""), "full names"},
		{Protobuf, descriptor(t, nested), "neither"},
		{Protobuf, descriptor(t, &descriptorpb.DescriptorProto{Name: new(long + long)}), "name exceeds"},
	} {
		var references []Reference
		if c.text == loop.Text {
			references = append(references, loop)
		}
		_, err := Parse(c.kind, c.text, references)
		if err == nil || !strings.Contains(err.Error(), c.want) || len(err.Error()) > 1000 {
			t.Errorf("%.80s: %.300v, want %q", c.text, err, c.want)
		}
	}
}

// FuzzSchemas checks that the canonical text is stable, that a schema reads its own data, and that decoded data can be
// encoded again.
func FuzzSchemas(f *testing.F) {
	for _, cases := range [][]checkCase{avroCases, protobufCases, jsonCases} {
		for _, c := range cases {
			f.Add(c.writer, c.reader, []byte{0, 2, 0})
		}
	}
	f.Add(avroOrder, avroOrder, []byte("\x02\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, text, otherText string, data []byte) {
		for _, kind := range []Type{Avro, JSON, Protobuf} {
			s, err := Parse(kind, text, nil)
			if err != nil {
				continue
			}
			again := mustParse(t, kind, s.Text())
			if found := Check(mustParse(t, kind, s.Normalized()), again); again.Text() != s.Text() ||
				len(found) > 0 && kind != Avro { // an Avro alias can make a field ambiguous
				t.Errorf("%s is printed again as %s, with the findings %v", s.Text(), again.Text(), found)
			}
			if other, err := Parse(kind, otherText, nil); err == nil {
				Check(other, s)
			}
			decoded, err := s.Decode(Framed{rest: data}, 1<<16)
			if err == nil && !json.Valid(decoded) {
				t.Errorf("%x is decoded to %s", data, decoded)
			}
			if e, err := s.NewEncoder(1, ""); err == nil {
				_, _ = e.Encode(decoded)
			}
		}
	})
}
