package remoting

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/duolog/duolog/internal/jsoncount"
	"github.com/duolog/duolog/internal/text"
)

// ErrBody is wrapped by every JSON body decoding error.
var ErrBody = errors.New("request body")

// MaxJSONBody bounds the JSON bodies that clients send; a heartbeat with a thousand subscriptions has about 300 KiB.
const MaxJSONBody = 2 << 20

// These limit the memory of a decoded body. Every array element is decoded into a struct, even a 0 or a null.
const (
	maxJSONObjects  = 10_000
	maxJSONElements = 100_000
)

// DecodeBody decodes a client's JSON body into v, a pointer to one of this package's body types. In addition to strict
// JSON it accepts the output of fastjson and hand-written encoders: unquoted keys, single quotes, numeric keys, and
// object keys, which become the text of that object. Invalid UTF-8 is decoded as in Java, so that a name decodes
// identically in a body and in a header.
func DecodeBody(body []byte, v any) error {
	if len(body) > MaxJSONBody {
		return fmt.Errorf("%w: %d bytes of JSON, limit %d", ErrBody, len(body), MaxJSONBody)
	}
	if n := bytes.Count(body, []byte{'{'}); n > maxJSONObjects {
		return fmt.Errorf("%w: %d objects of JSON, limit %d", ErrBody, n, maxJSONObjects)
	}
	body = text.DecodeBytes(body)
	if !json.Valid(body) {
		var err error
		if body, err = strictJSON(body); err != nil {
			return wrapBody(err)
		}
	}
	if n, _ := jsoncount.Values(body); n > maxJSONElements {
		return fmt.Errorf("%w: %d array elements of JSON, limit %d", ErrBody, n, maxJSONElements)
	}
	return wrapBody(json.Unmarshal(body, v))
}

// DecodeResponse is DecodeBody for the response of a broker, which may list all its topics or groups. Only the frame
// size limits it.
func DecodeResponse(body []byte, v any) (err error) {
	body = text.DecodeBytes(body)
	if !json.Valid(body) {
		if body, err = strictJSON(body); err != nil {
			return err
		}
	}
	return json.Unmarshal(body, v)
}

func wrapBody(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrBody, err)
}

// strictJSON rewrites fastjson's dialect as JSON. The result is at most a small multiple of the input, because an
// object used as a key is quoted once and cannot itself contain an object key.
func strictJSON(loose []byte) ([]byte, error) {
	r := rewriter{scanner: scanner{s: string(loose)}, out: make([]byte, 0, len(loose)+len(loose)/4)}
	if err := r.value(maxJSONDepth); err != nil {
		return nil, err
	}
	if r.peek() != 0 {
		return nil, r.fail("expected end of input")
	}
	return r.out, nil
}

// rewriter copies the scanner's input to out as strict JSON.
type rewriter struct {
	scanner
	out    []byte
	asName bool // inside an object that is used as a key
}

func (r *rewriter) value(depth int) error {
	if depth == 0 {
		return r.fail("nested too deep")
	}
	switch r.peek() {
	case '"', '\'':
		s, err := r.quoted()
		r.out = appendJSONString(r.out, s)
		return err
	case '{':
		return r.list('{', '}', func() error { return r.member(depth - 1) })
	case '[':
		return r.list('[', ']', func() error { return r.value(depth - 1) })
	default:
		return r.literal()
	}
}

// list copies the members of an object or the elements of an array.
func (r *rewriter) list(open, end byte, item func() error) error {
	r.i++
	r.out = append(r.out, open)
	for first := true; !r.accept(end); first = false {
		if !first {
			r.out = append(r.out, ',')
		}
		if err := item(); err != nil {
			return err
		}
		if !r.accept(',') && r.peek() != end {
			return r.fail("expected , or " + string(end))
		}
	}
	r.out = append(r.out, end)
	return nil
}

func (r *rewriter) member(depth int) error {
	if err := r.memberName(depth); err != nil {
		return err
	}
	if !r.accept(':') {
		return r.fail("expected :")
	}
	r.out = append(r.out, ':')
	return r.value(depth)
}

// memberName copies a name of any kind as a string.
func (r *rewriter) memberName(depth int) error {
	if c := r.peek(); c != '{' && c != '[' {
		name, err := r.name()
		r.out = appendJSONString(r.out, name)
		return err
	}
	if r.asName {
		return r.fail("object key nested in another object key")
	}
	start := len(r.out)
	r.asName = true
	err := r.value(depth)
	r.asName = false
	inner := string(r.out[start:])
	r.out = appendJSONString(r.out[:start], inner)
	return err
}

// literal copies numbers, true, false and null, and quotes any other token.
func (r *rewriter) literal() error {
	text, err := r.bare()
	if err != nil {
		return err
	}
	switch text {
	case "true", "false", "null":
		r.out = append(r.out, text...)
		return nil
	}
	if json.Valid([]byte(text)) {
		r.out = append(r.out, text...)
		return nil
	}
	r.out = appendJSONString(r.out, text)
	return nil
}

// Number is an integer in a client's body. Java writes numbers, rocketmq-client-go writes some of them as strings.
type Number int64

// UnmarshalJSON accepts a number, a string that holds one, and null.
func (n *Number) UnmarshalJSON(b []byte) error {
	text := unquote(b)
	if text == "" || text == "null" {
		return nil
	}
	if v, err := strconv.ParseInt(text, 10, 64); err == nil {
		*n = Number(v)
		return nil
	}
	v, err := strconv.ParseFloat(text, 64)
	if err != nil || v != float64(int64(v)) {
		return fmt.Errorf("%q is not an integer", clip(text))
	}
	*n = Number(v)
	return nil
}

// Bool is a boolean in a client's body, written as a literal, a string, or 0 or 1.
type Bool bool

// UnmarshalJSON accepts true, false, their strings, 0 and 1, and null.
func (v *Bool) UnmarshalJSON(b []byte) error {
	text := unquote(b)
	if text == "" || text == "null" {
		return nil
	}
	parsed, err := strconv.ParseBool(text)
	if err != nil {
		return fmt.Errorf("%q is neither true nor false", clip(text))
	}
	*v = Bool(parsed)
	return nil
}

// unquote returns the content of a JSON string, or the text of any other scalar.
func unquote(b []byte) string {
	var s string
	if len(b) > 0 && b[0] == '"' && json.Unmarshal(b, &s) == nil {
		return s
	}
	return string(b)
}

// enumName resolves an enum value, which Java writes by name and other clients by ordinal.
func enumName(b []byte, names []string) string {
	text := unquote(b)
	if n, err := strconv.ParseUint(text, 10, 8); err == nil && int(n) < len(names) {
		return names[n]
	}
	if text == "null" {
		return ""
	}
	return text
}
