// Package strictjson reads JSON that users wrote. It rejects the input that encoding/json drops or alters: duplicate
// and unknown fields, data after the value, and invalid text. Errors give the line, and never name a Go type.
package strictjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Kind is the type of a value, as errors name it.
type Kind string

// The kinds of values.
const (
	Null    Kind = "null"
	Boolean Kind = "true or false"
	Number  Kind = "a number"
	String  Kind = "a string"
	Array   Kind = "a list"
	Object  Kind = "an object"
)

// Value is a parsed JSON value.
type Value struct {
	Kind Kind
	Name string // of a field
	Line int
	// Text is the content of a string, or the literal of a number or boolean. Bytes that are not UTF-8 are kept.
	Text  string
	Items []Value // the items of a list or the fields of an object, in order
}

// Errorf returns an error at the value's line.
func (v *Value) Errorf(format string, args ...any) error {
	return fmt.Errorf("line %d: %s", v.Line, fmt.Sprintf(format, args...))
}

// Expect returns an error unless the value is of a kind.
func (v *Value) Expect(kind Kind) error {
	if v.Kind == kind {
		return nil
	}
	return v.Mismatch(string(kind))
}

// Mismatch returns the error for a value that does not fit the description of the expected values.
func (v *Value) Mismatch(expected string) error {
	subject, found := "the value", string(v.Kind)
	if v.Name != "" {
		subject = fmt.Sprintf("%.60q", v.Name)
	}
	if v.Kind == Number || v.Kind == Boolean {
		found = fmt.Sprintf("%.30s", v.Text)
	}
	return v.Errorf("%s must be %s, not %s", subject, expected, found)
}

// Int returns a whole number that fits a signed integer of the given size.
func (v *Value) Int(bits int) (int64, error) {
	n, err := strconv.ParseInt(v.Text, 10, bits)
	if v.Kind != Number || err != nil {
		return 0, v.Mismatch(fmt.Sprintf("a whole number of up to %d bits", bits))
	}
	return n, nil
}

// CheckText returns an error if a name or string in the value is not valid UTF-8.
func (v *Value) CheckText() error {
	if !utf8.ValidString(v.Name) || !utf8.ValidString(v.Text) {
		return v.Errorf("the JSON is not valid UTF-8")
	}
	for i := range v.Items {
		if err := v.Items[i].CheckText(); err != nil {
			return err
		}
	}
	return nil
}

// Parse parses a text that consists of one value.
func Parse(data []byte) (Value, error) { return parseAt(data, 1) }

func parseAt(data []byte, line int) (Value, error) {
	if !json.Valid(data) {
		return Value{}, syntaxError(data, line)
	}
	p := parser{rest: data, line: line}
	return p.value()
}

func syntaxError(data []byte, line int) error {
	reason := "invalid JSON"
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(json.RawMessage))); ok {
		line += bytes.Count(data[:max(syntax.Offset-1, 0)], []byte("\n"))
		reason = syntax.Error()
		switch {
		case strings.HasSuffix(reason, "after top-level value"):
			reason = "unexpected data after the end of the JSON"
		case strings.HasPrefix(reason, "unexpected end"):
			reason = "the JSON is incomplete"
		default:
			reason = "invalid JSON: " + reason
		}
	}
	return fmt.Errorf("line %d: %s", line, reason)
}

// parser reads text that is known to be valid JSON.
type parser struct {
	rest []byte
	line int
}

// peek skips white space and separators, and returns the first byte of the next token.
func (p *parser) peek() byte {
	for strings.IndexByte(" \t\r\n,:", p.rest[0]) >= 0 {
		if p.rest[0] == '\n' {
			p.line++
		}
		p.rest = p.rest[1:]
	}
	return p.rest[0]
}

func (p *parser) value() (v Value, err error) {
	first := p.peek()
	v.Line = p.line
	switch first {
	case '"':
		v.Kind = String
		v.Text, err = p.text()
		return v, err
	case '[':
		v.Kind = Array
		v.Items, err = p.items(']')
		return v, err
	case '{':
		v.Kind = Object
		v.Items, err = p.items('}')
		return v, err
	case 'n':
		v.Kind, p.rest = Null, p.rest[len("null"):]
		return v, nil
	case 't', 'f':
		v.Kind = Boolean
	default:
		v.Kind = Number
	}
	end := bytes.IndexAny(p.rest, " \t\r\n,]}")
	if end < 0 {
		end = len(p.rest)
	}
	v.Text, p.rest = string(p.rest[:end]), p.rest[end:]
	return v, nil
}

func (p *parser) items(closing byte) (items []Value, err error) {
	seen := map[string]bool{}
	p.rest = p.rest[1:]
	for p.peek() != closing {
		var name string
		if closing == '}' {
			if name, err = p.text(); err != nil {
				return nil, err
			}
			if seen[name] {
				return nil, fmt.Errorf("line %d: duplicate field %.60q", p.line, name)
			}
			seen[name] = true
		}
		item, err := p.value()
		if err != nil {
			return nil, err
		}
		item.Name = name
		items = append(items, item)
	}
	p.rest = p.rest[1:]
	return items, nil
}

// text reads a string.
func (p *parser) text() (string, error) {
	var out strings.Builder
	p.rest = p.rest[1:]
	for {
		at := bytes.IndexAny(p.rest, `"\`)
		out.Write(p.rest[:at])
		if p.rest[at] == '"' {
			p.rest = p.rest[at+1:]
			return out.String(), nil
		}
		p.rest = p.rest[at:]
		r := p.escape()
		if utf16.IsSurrogate(r) {
			var second rune
			if p.rest[0] == '\\' {
				second = p.escape()
			}
			r = utf16.DecodeRune(r, second)
			if r == utf8.RuneError {
				return "", fmt.Errorf(`line %d: a \u escape is half of a surrogate pair`, p.line)
			}
		}
		out.WriteRune(r)
	}
}

// escape reads a backslash escape.
func (p *parser) escape() rune {
	letter := p.rest[1]
	p.rest = p.rest[2:]
	if letter != 'u' {
		return rune("\"\\/\b\f\n\r\t"[strings.IndexByte(`"\/bfnrt`, letter)])
	}
	code, _ := strconv.ParseUint(string(p.rest[:4]), 16, 16) // the text is valid
	p.rest = p.rest[4:]
	return rune(code)
}
