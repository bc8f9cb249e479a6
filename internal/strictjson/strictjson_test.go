package strictjson

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"
)

func TestDecode(t *testing.T) {
	for text, want := range map[string]string{
		`{"Name":"a\n\u00e9\ud83d\ude00","list":[1,2],"on":true}`: "{a\né😀 [1 2] true}",
		`{"name":null}`:                     "{ [] false}",
		"":                                  "line 1: the JSON is incomplete",
		"{\n\"name\":\"a\"":                 "line 2: the JSON is incomplete",
		"{}\n{}":                            "line 2: unexpected data after the end of the JSON",
		"{\n\"nmae\":1}":                    `line 2: unknown field "nmae"`,
		"{\"name\":\"a\",\n\"name\":\"b\"}": `line 2: duplicate field "name"`,
		`{"name":"a","NAME":"b"}`:           `line 1: duplicate field "NAME"`,
		`{"name":7}`:                        `line 1: "name" must be a string, not 7`,
		`{"list":[1.5]}`:                    `line 1: "list[]" must be a whole number of up to 32 bits, not 1.5`,
		`{"list":{}}`:                       `line 1: "list" must be a list, not an object`,
		`[]`:                                "line 1: the value must be an object, not a list",
		"{\"name\":\"\xe9\"}":               "line 1: the JSON is not valid UTF-8",
		`{"name":"\ud83d"}`:                 `line 1: a \u escape is half of a surrogate pair`,
	} {
		var into struct {
			Name string  `json:"name"`
			List []int32 `json:"list"`
			On   bool    `json:"on"`
		}
		err := Decode([]byte(text), &into)
		got := fmt.Sprint(into)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestStream(t *testing.T) {
	for text, want := range map[string]string{
		"":                                       "",
		"{\"a\":\"}\\\"\"}\r\n\ufeff{\"b\":{}}":  "a@1 b@2",
		"[\n{\"a\":1},\n{\"b\":2}\n][]{\"c\":3}": "a@2 b@3 c@4",
		"{\x00\"\x00a\x00\"\x00:\x001\x00}\x00":  "a@1",
		`[{"a":1}`:                               "a@1 line 1: the list is not closed",
		`[{"a":1},]`:                             "a@1 line 1: expected a JSON object, but found ']'",
		`[{"a":1}{"b":1}]`:                       "a@1 line 1: invalid JSON: expected a comma or the end of the list",
		"{\"a\":1}\nkey: value":                  "a@1 line 2: expected a JSON object, but found 'k'",
		"\n{\"a\":\"x}\n{\"b\":1}":               `line 2: invalid JSON: invalid character '\n' in string literal`,
		`{"a":"` + strings.Repeat("x", 99):       "line 1: the object is longer than 50 bytes",
	} {
		var got []string
		s := NewStream(iotest.OneByteReader(strings.NewReader(text)), 50)
		v, err := s.Next()
		for ; err == nil; v, err = s.Next() {
			got = append(got, fmt.Sprintf("%s@%d", v.Items[0].Name, v.Line))
		}
		if err != io.EOF {
			got = append(got, err.Error())
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// FuzzParse checks that strings have the content that encoding/json gives them.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{`"\"\\\/\b\f\n\r\t\u0000\ud83d\ude00"`, `{"a":[1e3,null,false,{}]}`, ` 1 `, `"é"`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		v, err := Parse(data)
		if err != nil || v.Kind != String || !utf8.Valid(data) {
			return
		}
		var want string
		if err := json.Unmarshal(data, &want); err != nil || v.Text != want {
			t.Errorf("%q: %q, want %q, %v", data, v.Text, want, err)
		}
	})
}
