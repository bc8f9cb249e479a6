package schema

import (
	"strings"
	"testing"
)

const tagsEntry = `repeated .M.TagsEntry tags = 1;
	message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; }`

func TestMapEntriesAreMaps(t *testing.T) {
	entries, plain := mustParse(t, Protobuf, message(tagsEntry)), mustParse(t, Protobuf, message("map<string, int32> tags = 1;"))
	if entries.Text() != plain.Text() || entries.Normalized() != plain.Normalized() || entries.Dialect() != MapEntries {
		t.Errorf("dialect %d, text\n%s", entries.Dialect(), entries.Text())
	}
	importer := mustParse(t, Protobuf, proto3(`import "m.proto"; message O { M m = 1; }`), Reference{"m.proto", message(tagsEntry)})
	if _, err := encode(importer, "", `{"m":{"tags":{"a":1}}}`); err != nil {
		t.Error(err)
	}
}

func TestMapEntriesCountInMessageIndexes(t *testing.T) {
	const inner = "message Inner { int32 a = 1; }"
	entries := mustParse(t, Protobuf, message(tagsEntry+inner))
	stored := mustParse(t, Protobuf, entries.Text())
	normalized := mustParse(t, Protobuf, entries.Normalized())
	for s, index := range map[*Schema]byte{stored: 1, normalized: 0} {
		e, err := s.NewEncoder(1, "M.Inner")
		if err != nil {
			t.Fatal(err)
		}
		data, err := e.Encode([]byte(`{"a":1}`))
		if want := string([]byte{4, 0, 2 * index, 8, 1}); err != nil || string(data[idBytes:]) != want {
			t.Errorf("%x, %v with\n%s", data, err, s.Text())
		}
	}
}

func TestLaxSchemas(t *testing.T) {
	const draft4 = `{"$schema":"http://json-schema.org/draft-04/schema#",`
	for _, c := range []struct {
		kind           Type
		text           string
		valid, invalid string // data
	}{
		{Protobuf, message("enum A { NONE = 0; } enum B { NONE = 0; X = 1; } B b = 1;"), `{"b":"X"}`, `{"b":"Y"}`},
		{Protobuf, message("int32 foo_bar = 1; string fooBar = 2;"), `{"foo_bar":1}`, `{"foo_bar":"a"}`},
		{Protobuf, message("enum A { X = 1; } A a = 1;"), `{"a":"X"}`, `{"a":"Y"}`},
		{Protobuf, message("google.protobuf.Timestamp t = 1;"), `{"t":"2020-01-01T00:00:00Z"}`, `{"t":1}`},
		{Protobuf, message("google.type.Date d = 1;"), `{"d":{"day":1}}`, `{"d":1}`},
		{Protobuf, message(`int32 a = 1 [(confluent.field_meta) = { doc: "a; b" }];`), `{"a":1}`, `{"b":1}`},
		{Protobuf, proto3(`import "x.proto"; option (x.y).z = -1; message M { option (v) = 1;` + tagsEntry + "}"), `{"tags":{"a":1}}`, `{"tags":[]}`},
		{JSON, `{"$schema":"https://example.com/meta","type":"string"}`, `"a"`, `1`},
		{JSON, `{"$schema":"http://json-schema.org/draft-03/schema#","properties":{"a":{"type":"string","required":true}}}`, `{"a":""}`, `{"a":1}`},
		{JSON, `{"enum":[1,1,2],"required":["a","a"]}`, `2`, `3`},
		{JSON, draft4 + `"required":[],"type":"object"}`, `{}`, `1`},
		{JSON, open(`"examples":{"type":"string","examples":"x"}`), `{"examples":""}`, `{"examples":1}`},
		{JSON, open(`"a":{"$id":"x","type":"string"},"b":{"$id":"x","type":"integer"}`), `{"a":"","b":1}`, `{"b":""}`},
		{JSON, draft2020(`"properties":{"a":{"$id":"#/properties/a","type":"string"}}`), `{"a":""}`, `{"a":1}`},
		{JSON, `{"items":{"$ref":"#/$defs/A"},"definitions":{"A":{"type":"string"}}}`, `[""]`, `[1]`},
		{JSON, open(`"a":{"enum":[]},"b":{"oneOf":[]}`), `{}`, `{"b":1}`},
	} {
		s, err := Parse(c.kind, c.text, nil)
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
			continue
		}
		stored := mustParse(t, c.kind, s.Text())
		if s.Dialect() != Lax || stored.Text() != s.Text() || stored.Normalized() != s.Normalized() {
			t.Errorf("%s has dialect %d, and is stored as\n%s", c.text, s.Dialect(), s.Text())
		}
		if _, err := encode(stored, "", c.valid); err != nil {
			t.Errorf("%s rejects %s: %v", c.text, c.valid, err)
		}
		if _, err := encode(stored, "", c.invalid); err == nil {
			t.Errorf("%s accepts %s", c.text, c.invalid)
		}
	}
}

func TestLaxTextKeepsOptions(t *testing.T) {
	s := mustParse(t, Protobuf, message(`/* note */ int32 a = 1 [(unit)="m; s"];`))
	if want := "message M {\n  int32 a = 1 [(unit) = \"m; s\"];\n}\n"; !strings.HasSuffix(s.Text(), want) {
		t.Error(s.Text())
	}
}

func TestCheckDefaults(t *testing.T) {
	for field, valid := range map[string]bool{
		`"string","default":null`: false, `"long","default":"0"`: false, `"int","default":3000000000`: false,
		`{"type":"bytes","logicalType":"decimal","precision":4},"default":0`: false,
		`{"type":"array","items":"int"},"default":["a"]`:                     false,
		`["null","R"],"default":{"a":1}`:                                     false,

		`["string","null"],"default":null`: true, `"double","default":"NaN"`: true, `["null","R"],"default":{}`: true,
	} {
		s := mustParse(t, Avro, `["null",`+avroRecord(`{"name":"a","type":`+field+`}`)+`]`)
		if err := s.CheckDefaults(); (err == nil) != valid {
			t.Errorf("%s: %v", field, err)
		}
	}
}
