package schema

import (
	"fmt"
	"strings"
	"testing"
)

// checkCase has a part of the expected findings, or "" if the reader is compatible.
type checkCase struct{ writer, reader, want string }

func avroRecord(fields string) string {
	return `{"type":"record","name":"R","fields":[` + fields + `]}`
}
func message(fields string) string  { return proto3("message M { " + fields + " }") }
func message2(fields string) string { return "message M { " + fields + " }" }
func open(properties string) string { return `{"type":"object","properties":{` + properties + `}}` }

func closed(properties string) string {
	return `{"type":"object","additionalProperties":false,"properties":{` + properties + `}}`
}

func draft2020(keywords string) string {
	return `{"$schema":"https://json-schema.org/draft/2020-12/schema",` + keywords + `}`
}

// go run ./test/lab avro compares many more pairs with Apache Avro.
var avroCases = []checkCase{
	{`"int"`, `["null","long"]`, ""},
	{`"long"`, `"float"`, ""},
	{`"string"`, `"bytes"`, ""},
	{`"long"`, `"int"`, "long cannot be read as int (keep the type"},
	{`["null","int"]`, `"int"`, "null cannot be read as int"},
	{`["null","int"]`, `["null","string"]`, "no branch for int (add it"},
	{`{"type":"map","values":"long"}`, `{"type":"map","values":"int"}`, "values: long"},
	{avroRecord(``), avroRecord(`{"name":"a","type":"int"}`), "a: the reader's field has no default"},
	{avroRecord(``), avroRecord(`{"name":"a","type":["null","int"],"default":null}`), ""},
	{avroRecord(`{"name":"a","type":"int"}`), avroRecord(``), ""},
	{avroRecord(`{"name":"a","type":"int"}`), avroRecord(`{"name":"b","aliases":["a"],"type":"long"}`), ""},
	{
		avroRecord(`{"name":"a","type":"int"},{"name":"b","type":"int"}`),
		avroRecord(`{"name":"b","aliases":["a"],"type":"int"}`), "b: the name and aliases",
	},
	{avroRecord(`{"name":"next","type":["null","R"]}`), avroRecord(`{"name":"next","type":"R"}`), "next: null"},
	{avroRecord(``), `{"type":"record","name":"other.R","fields":[]}`, ""},
	{avroRecord(``), `{"type":"record","name":"S","fields":[]}`, "add the writer's name to the reader's aliases"},
	{avroRecord(``), `{"type":"record","name":"S","aliases":["R"],"fields":[]}`, ""},
	{`{"type":"enum","name":"E","symbols":["A","B"]}`, `{"type":"enum","name":"E","symbols":["A"]}`, "symbol B"},
	{`{"type":"enum","name":"E","symbols":["B"]}`, `{"type":"enum","name":"E","symbols":["A"],"default":"A"}`, ""},
	{`{"type":"fixed","name":"F","size":1}`, `{"type":"fixed","name":"F","size":2}`, "keep the size"},
}

var protobufCases = []checkCase{
	{message("int32 a = 1; string b = 2;"), message("bool x = 1; bytes y = 2; M z = 3;"), ""},
	{message("sint32 a = 1; fixed64 b = 2; float c = 3;"), message("sint64 a = 1; sfixed64 b = 2;"), ""},
	{message("enum E { A = 0; B = 1; } E a = 1;"), message("uint64 a = 1;"), ""},
	{message("int32 a = 1;"), message("sint32 a = 1;"), "M.a: field 1 of type int32 cannot be read as sint32"},
	{message("float a = 1;"), message("double a = 1;"), "use a new field number"},
	{message("fixed32 a = 1;"), message("fixed64 a = 1;"), "cannot be read"},
	{message("M a = 1;"), message("bytes a = 1;"), "cannot be read"},
	{message("M a = 1;"), message("message N {} N a = 1;"), "type M cannot be read as M.N"},

	{message("int32 a = 1;"), message("repeated int32 a = 1;"), ""},
	{message("int32 a = 1;"), message("optional int32 a = 1;"), ""},
	{message("repeated string a = 1; repeated M b = 2;"), message("string a = 1; M b = 2;"), ""},
	{message("repeated int32 a = 1;"), message("int32 a = 1;"), "repeated for the writer and singular for the reader"},
	{message("optional int32 a = 1;"), message("repeated int32 a = 1;"), "keep the label"},
	{message2(""), message2("required int32 a = 1;"), "M.a: field 1 is required only by the reader"},
	{message2("required int32 a = 1;"), message2(""), "lacks the required field 1"},
	{message2("required int32 a = 1;"), message2("optional int32 a = 1;"), "keep the label"},
	{message2("required string a = 1;"), message2("optional string a = 1;"), ""},

	{message("map<string, int32> a = 1;"), message("map<string, int64> b = 1;"), ""},
	{message("map<string, int32> a = 1;"), message("map<string, M> a = 1;"), "cannot be read"},
	{message("map<string, int32> a = 1;"), message(""), ""},
	{message("message N {}"), message(""), "M.N: the reader lacks this message"},
	{message(""), proto3("message First {} message M {}"), ""},
	{proto3("package a;"), proto3("package b;"), "keep the package"},

	{message("int32 a = 1;"), message("oneof o { int32 a = 1; int32 b = 2; }"), ""},
	{message("oneof o { int32 a = 1; int32 b = 2; }"), message("oneof p { int32 a = 1; int32 b = 2; }"), ""},
	{message("oneof o { int32 a = 1; int32 b = 2; }"), message("int32 a = 1; int32 b = 2;"), ""},
	{message("oneof o { int32 a = 1; int32 b = 2; }"), message(""), ""},
	{message("oneof o { int32 a = 1; int32 b = 2; }"), message("oneof o { int32 a = 1; }"), "M.b: the reader lacks"},
	{message("oneof o { int32 a = 1; int32 b = 2; }"), message("int32 a = 1;"), "field 2 of the oneof o"},
	{message("oneof o { int32 a = 1; }"), message("string a = 1;"), "cannot be read"},
	{message("int32 a = 1; int32 b = 2;"), message("oneof o { int32 a = 1; int32 b = 2; }"), "can set both"},
	{message("oneof o { int32 a = 1; } int32 b = 2;"), message("oneof o { int32 a = 1; int32 b = 2; }"), "both"},
}

func nullable(schema string) string { return `{"oneOf":[{"type":"null"},` + schema + `]}` }

// cycle defines A and B, which refer to each other. Only A has a property of the given type.
func cycle(root, kind string) string {
	return `{` + root + `,"definitions":{"A":` + open(`"b":{"$ref":"#/definitions/B"},"x":{"type":"`+kind+`"}`) +
		`,"B":` + open(`"a":{"$ref":"#/definitions/A"}`) + `}}`
}

const cycleRoot = `"properties":{"p":{"anyOf":[{"$ref":"#/definitions/A"},{}]},"q":{"$ref":"#/definitions/B"}}`

var jsonCases = []checkCase{
	{`{"type":"integer","maximum":5}`, `{"type":"number","exclusiveMaximum":6}`, ""},
	{`{"type":"number"}`, `{"type":"integer"}`, "type number"},
	{`{"minimum":1}`, `{"minimum":2}`, "minimum is stricter than the writer's (keep or loosen it)"},
	{`{"multipleOf":4}`, `{"multipleOf":2}`, ""},
	{`{"multipleOf":2}`, `{"multipleOf":4}`, "multipleOf"},
	{`{"type":"string"}`, `{"type":"string","maxLength":3}`, "maxLength"},
	{`{"type":"string","pattern":"(?=a)"}`, `{"type":"string","title":"t","format":"date"}`, ""},
	{`{"pattern":"a"}`, `{"pattern":"b"}`, "pattern"},
	{`{"enum":["a"]}`, `{"type":"string","enum":["a","b"]}`, ""},
	{`{"enum":["a","b"]}`, `{"const":"a"}`, `lacks the value "b"`},
	{`false`, `{"type":"null"}`, ""},
	{`{"type":"null"}`, `false`, "rejects every value"},
	{`{"not":{"type":"number"}}`, `{"not":{"type":"integer"}}`, ""},
	{`{"not":{"type":"integer"}}`, `{"not":{"type":"number"}}`, "not is stricter"},

	{open(``), open(`"a":{"type":"string"}`), "a: only the reader defines this property"},
	{open(``), open(`"a":{}`), ""},
	{open(`"a":{"type":"string"}`), open(``), ""},
	{open(``), closed(``), "additionalProperties is stricter"},
	{closed(``), closed(`"a":{"type":"string"}`), ""},
	{closed(`"a":{}`), closed(``), "a: the reader lacks"},
	{closed(`"a":false`), closed(``), ""},
	{open(``), `{"type":"object","required":["a"]}`, "a: only the reader requires"},
	{closed(``), `{"required":["a"],"properties":{"a":{"default":1}}}`, ""},
	{`{"additionalProperties":{"type":"integer"}}`, `{"properties":{"a":{"type":"number"}}}`, ""},
	{`{"additionalProperties":{"type":"number"}}`, `{"additionalProperties":{"type":"null"}}`, "additionalProperties: "},
	{`{"patternProperties":{"^s_":{"type":"string"}}}`, `{"properties":{"s_a":{"type":"string"}}}`, ""},
	{`{"patternProperties":{"^s_":{"type":"string"}}}`, `{"properties":{"as_":{"type":"string"}}}`, "as_: "},
	{`{"dependencies":{"a":["b","c"]}}`, `{"dependencies":{"a":["b"]}}`, ""},
	{`{"dependencies":{"a":["b"]}}`, `{"dependencies":{"a":["b","c"]}}`, "dependency of a"},
	{
		draft2020(`"unevaluatedProperties":false`),
		draft2020(`"unevaluatedProperties":false,"properties":{"a":{"type":"null"}}`), "",
	},
	{
		draft2020(`"unevaluatedProperties":false,"properties":{"a":{}}`), draft2020(`"unevaluatedProperties":false`),
		"a: the reader lacks",
	},

	{`{"items":{"type":"string"}}`, `{"items":{"type":"null"}}`, "items: "},
	{`{"type":"array"}`, `{"uniqueItems":true}`, "uniqueItems"},
	{`{"items":[{}],"additionalItems":false}`, `{"items":[{},{"type":"null"}]}`, ""},
	{`{"items":[{}]}`, `{"items":[{},{"type":"null"}]}`, "items: "},
	{`{"items":[{"type":"null"}]}`, draft2020(`"prefixItems":[{"type":"null"}]`), ""},

	{`{"type":["null","string"]}`, nullable(`{"type":"string"}`), ""},
	{nullable(`{"type":"string"}`), `{"type":["null","string"]}`, ""},
	{`{"type":"string"}`, nullable(`{"type":"string"}`), ""},
	{nullable(`{"type":"string"}`), `{"oneOf":[{"type":"null"}]}`, "allows the type string"},
	{nullable(closed(`"a":{}`)), nullable(closed(``)), "a: the reader lacks"},
	{`{"allOf":[{"minimum":1},{"maximum":2}]}`, `{"allOf":[{"maximum":2}]}`, ""},
	{`{"allOf":[{"maximum":2}]}`, `{"allOf":[{"minimum":1},{"maximum":2}]}`, "minimum"},
	{`{"oneOf":[{"type":"null"}],"anyOf":[{"const":1}]}`, `{"anyOf":[{"const":1}]}`, ""},

	{closed(`"n":{"$ref":"#"},"a":{"type":"null"}`), closed(`"n":{"$ref":"#"},"a":{}`), ""},
	{closed(`"n":{"$ref":"#"},"a":{}`), closed(`"n":{"$ref":"#"},"a":{"type":"null"}`), "a: the writer allows"},
	// B first counts as compatible, while the comparison of A is in progress.
	{cycle(cycleRoot, "string"), cycle(cycleRoot, "null"), "q.a.x: the writer allows"},
}

func expectFindings(t *testing.T, got []Finding, c checkCase) {
	t.Helper()
	if (len(got) == 0) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
		t.Errorf("writer %.300s, reader %.300s: %.500s, want %q", c.writer, c.reader, fmt.Sprint(got), c.want)
	}
}

func TestCheck(t *testing.T) {
	for kind, cases := range map[Type][]checkCase{Avro: avroCases, Protobuf: protobufCases, JSON: jsonCases} {
		for _, c := range cases {
			expectFindings(t, Check(mustParse(t, kind, c.reader), mustParse(t, kind, c.writer)), c)
		}
	}
}

func TestCheckLenient(t *testing.T) {
	for _, c := range []checkCase{
		{open(``), open(`"a":{"type":"string"}`), ""},
		{closed(`"a":{}`), closed(``), ""},
		{open(``), closed(``), ""},
		{open(`"a":{"type":"null"}`), open(`"a":{"type":"string"}`), "a: the writer allows"},
		{open(``), `{"required":["a"],"properties":{"a":{"type":"null"}}}`, "a: only the reader requires"},
	} {
		expectFindings(t, CheckLenient(mustParse(t, JSON, c.reader), mustParse(t, JSON, c.writer)), c)
	}
}

func TestCheckFollowsReferences(t *testing.T) {
	for _, c := range []struct {
		kind                  Type
		text, name, reference string
		want                  string
	}{
		{
			Avro, avroRecord(`{"name":"m","type":"Money"}`), "Money",
			`{"type":"record","name":"Money","fields":[{"name":"cents","type":"TYPE"}]}`, "m.cents: string",
		},
		{
			Protobuf, proto3(`import "money.proto"; message M { Money m = 1; }`), "money.proto",
			proto3("message Money { TYPE cents = 1; }"), "Money.cents: field 1",
		},
		{
			JSON, open(`"m":{"$ref":"../my types/money.json"}`), "../my types/money.json",
			open(`"cents":{"type":"TYPE"}`), "m.cents: the writer",
		},
	} {
		with := func(kind string) *Schema {
			return mustParse(t, c.kind, c.text, Reference{c.name, strings.Replace(c.reference, "TYPE", kind, 1)})
		}
		other := map[Type]string{Avro: "int", Protobuf: "int32", JSON: "integer"}[c.kind]
		expectFindings(t, Check(with(other), with("string")), checkCase{c.text, c.text, c.want})
	}
}

// doubling has 2^60 paths from its root to a leaf.
func doubling(keyword, leaf string) string {
	const next = `{"$ref":"#/definitions/d@n"}`
	return `{"$ref":"#/definitions/d1","definitions":{` + repeated(60, `"d@i":{"`+keyword+`":[`+next+`,`+next+`]}`, ",") +
		`,"d61":{"type":"` + leaf + `"}}}`
}

func TestCheckWorkIsBounded(t *testing.T) {
	records := func(leaf string) string {
		text := `{"type":"record","name":"R0","fields":[{"name":"x","type":"` + leaf + `"}]}`
		for i := range 60 {
			text = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`,
				i+1, text, i)
		}
		return text
	}
	messages := func(leaf string) string {
		return proto3(repeated(60, "message M@i { M@n a = 1; M@n b = 2; }", "") + "message M61 {" + leaf + " x = 1; }")
	}
	events := func(n int) string {
		return `{"oneOf":[` + repeated(n, closed(`"kind":{"const":@i},"field@i":{"type":"string"}`), ",") + `]}`
	}
	constants := func(each string) string { return `{"anyOf":[` + repeated(1000, each, ",") + `]}` }
	for kind, cases := range map[Type][]checkCase{
		Avro:     {{records("int"), records("long"), ""}, {records("long"), records("int"), "a.x: long"}},
		Protobuf: {{messages("int32"), messages("int64"), ""}, {messages("int32"), messages("float"), "M61.x"}},
		JSON: {
			{doubling("anyOf", "integer"), doubling("anyOf", "number"), ""},
			{doubling("allOf", "number"), doubling("allOf", "integer"), "type number"},
			{doubling("items", "number"), doubling("items", "integer"), "type number"},
			{events(300), events(301), ""},
			{constants(`{"const":@i}`), strings.Replace(constants(`{"const":@i}`), `[`, `[false,`, 1), ""},
			{constants(`{"const":@n}`), strings.Replace(constants(`{"const":@i}`), `]`, `,{}]`, 1), ""},
			{constants(`{"const":@i}`), strings.Replace(constants(`{"const":-@i}`), `[`, `[{},`, 1), "too complex"},
		},
	} {
		for _, c := range cases {
			expectFindings(t, Check(mustParse(t, kind, c.reader), mustParse(t, kind, c.writer)), c)
		}
	}
}
