package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// A JSON document consists of *object, []any, string, json.Number, bool and nil.

// object is a JSON object that keeps the order of its members.
type object struct {
	keys   []string
	values map[string]any
}

func newObject() *object { return &object{values: map[string]any{}} }

func (o *object) set(key string, value any) {
	if _, exists := o.values[key]; !exists {
		o.keys = append(o.keys, key)
	}
	o.values[key] = value
}

func (o *object) text(key string) (string, bool) {
	s, ok := o.values[key].(string)
	return s, ok
}

// Limits of a document. Exact arithmetic on a number takes memory in proportion to its exponent.
const (
	maxDepth          = 200
	maxNumberBytes    = 400
	maxExponentDigits = 3
)

// jsonNumber is compiled on first use, because its counted repetitions would slow down every start.
var jsonNumber = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^-?(0|[1-9]\d{0,99})(\.\d{1,99})?([eE][-+]?\d{1,3})?$`)
})

// blankComments replaces the comments of Avro's JSON and of .proto files with spaces. Positions do not change.
func blankComments(text string) string {
	out := []byte(text)
	for i := 0; i < len(text); i++ {
		end := i
		switch rest := text[i:]; {
		case rest[0] == '"' || rest[0] == '\'':
			i = endOfString(text, i)
		case strings.HasPrefix(rest, "//"):
			end = len(text)
			if strings.Contains(rest, "\n") {
				end = i + strings.IndexByte(rest, '\n')
			}
		case strings.HasPrefix(rest, "/*"):
			body, _, closed := strings.Cut(rest[2:], "*/")
			if !closed {
				return string(out) // for the parser to reject
			}
			end = i + len(body) + len("/**/")
		}
		if end > i {
			copy(out[i:], strings.Repeat(" ", end-i))
			i = end - 1
		}
	}
	return string(out)
}

// endOfString returns the position of the quote that matches the one at start, or the end of the line.
func endOfString(text string, start int) int {
	i := start + 1
	for ; i < len(text) && text[i] != text[start] && text[i] != '\n'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}

// parseDocument keeps the last of the members that have the same name, as Confluent's parsers of schemas do.
func parseDocument(text string) (any, error) { return parseJSON(text, false) }

// parseData parses a value to encode. It rejects duplicate members, because one of them would be lost.
func parseData(text []byte) (any, error) { return parseJSON(string(text), true) }

func parseJSON(text string, unique bool) (any, error) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	value, err := parseValue(d, 0, unique)
	if err == nil {
		if _, end := d.Token(); end != io.EOF {
			err = errors.New("text follows the value")
		}
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, fmt.Errorf("invalid JSON at byte %d: %w", d.InputOffset(), err)
	}
	return value, nil
}

func parseValue(d *json.Decoder, depth int, unique bool) (any, error) {
	if depth > maxDepth {
		return nil, fmt.Errorf("nested more than %d levels deep", maxDepth)
	}
	token, err := d.Token()
	if n, ok := token.(json.Number); ok {
		_, exponent, _ := strings.Cut(strings.ToLower(string(n)), "e")
		if len(n) > maxNumberBytes || len(strings.TrimLeft(exponent, "+-0")) > maxExponentDigits {
			return nil, errors.New("a number is out of range")
		}
	}
	if err != nil || token != json.Delim('{') && token != json.Delim('[') {
		return token, err
	}
	members, elements := newObject(), []any{}
	for d.More() {
		var key json.Token
		if token == json.Delim('{') {
			if key, err = d.Token(); err != nil {
				return nil, err
			}
		}
		value, err := parseValue(d, depth+1, unique)
		if err != nil {
			return nil, err
		}
		if name, ok := key.(string); ok {
			if _, exists := members.values[name]; exists && unique {
				return nil, fmt.Errorf("duplicate field %q", shorten(name))
			}
			members.set(name, value)
		} else {
			elements = append(elements, value)
		}
	}
	if _, err = d.Token(); token == json.Delim('{') {
		return members, err
	}
	return elements, err
}

// sortedDocument returns a copy in which all objects have sorted keys.
func sortedDocument(value any) any {
	switch value := value.(type) {
	case *object:
		sorted := newObject()
		for _, key := range slices.Sorted(slices.Values(value.keys)) {
			sorted.set(key, sortedDocument(value.values[key]))
		}
		return sorted
	case []any:
		sorted := make([]any, len(value))
		for i, element := range value {
			sorted[i] = sortedDocument(element)
		}
		return sorted
	}
	return value
}

// printDocument prints without spaces, and escapes strings as Jackson does.
func printDocument(value any) string { return string(appendValue(nil, value)) }

func appendValue(b []byte, value any) []byte {
	switch value := value.(type) {
	case *object:
		b = append(b, '{')
		for i, key := range value.keys {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendValue(append(appendValue(b, key), ':'), value.values[key])
		}
		return append(b, '}')
	case []any:
		b = append(b, '[')
		for i, element := range value {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendValue(b, element)
		}
		return append(b, ']')
	case string:
		b = append(b, '"')
		for _, c := range []byte(value) {
			if i := strings.IndexByte("\"\\\b\f\n\r\t", c); i >= 0 {
				b = append(b, '\\', `"\bfnrt`[i])
			} else if c < ' ' {
				b = fmt.Appendf(b, `\u%04X`, c)
			} else {
				b = append(b, c)
			}
		}
		return append(b, '"')
	case nil:
		return append(b, "null"...)
	}
	return fmt.Append(b, value)
}
