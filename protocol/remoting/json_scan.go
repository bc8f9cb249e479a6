package remoting

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// errJSON is wrapped by every scanner error.
var errJSON = errors.New("malformed JSON")

// maxJSONDepth bounds the nesting of values. Real bodies nest five deep.
const maxJSONDepth = 64

// scanner parses JSON as fastjson does: in addition to strict JSON it accepts single-quoted strings and unquoted names.
// It never backtracks and never recurses deeper than maxJSONDepth.
//
// A generic decoder would cost several times more per request than all other work this package does for a send.
type scanner struct {
	s string
	i int
}

func (p *scanner) fail(description string) error {
	return fmt.Errorf("%w: %s at byte %d", errJSON, description, p.i)
}

// peek skips white space and returns the next byte, 0 at the end.
func (p *scanner) peek() byte {
	if p.i < len(p.s) && p.s[p.i] > ' ' {
		return p.s[p.i]
	}
	for p.i < len(p.s) {
		switch c := p.s[p.i]; c {
		case ' ', '\t', '\n', '\r':
			p.i++
		default:
			return c
		}
	}
	return 0
}

// accept consumes the next byte if it is c.
func (p *scanner) accept(c byte) bool {
	if p.peek() == c && p.i < len(p.s) {
		p.i++
		return true
	}
	return false
}

// object calls member with each member's name; member must consume the value. A trailing comma is allowed.
func (p *scanner) object(member func(name string) error) error {
	if !p.accept('{') {
		return p.fail("expected {")
	}
	for !p.accept('}') {
		name, err := p.name()
		if err != nil {
			return err
		}
		if !p.accept(':') {
			return p.fail("expected :")
		}
		if err := member(name); err != nil {
			return err
		}
		if !p.accept(',') && p.peek() != '}' {
			return p.fail("expected , or }")
		}
	}
	return nil
}

// name consumes a member's name, quoted or unquoted.
func (p *scanner) name() (string, error) {
	if c := p.peek(); c == '"' || c == '\'' {
		return p.quoted()
	}
	return p.bare()
}

// endsBare marks the bytes that terminate a number, literal or unquoted name.
var endsBare = func() (ends [256]bool) {
	for _, c := range []byte(" \t\r\n,:{}[]\"'") {
		ends[c] = true
	}
	return ends
}()

// bare consumes a number, a literal or an unquoted name.
func (p *scanner) bare() (string, error) {
	p.peek()
	start := p.i
	for p.i < len(p.s) && !endsBare[p.s[p.i]] {
		p.i++
	}
	if p.i == start {
		return "", p.fail("expected a value")
	}
	return p.s[start:p.i], nil
}

// quoted consumes a single- or double-quoted string. It allocates only if the string contains escapes.
func (p *scanner) quoted() (string, error) {
	quote, start := p.s[p.i], p.i+1
	end := plainUntil(p.s, start, quote)
	if end == len(p.s) || p.s[end] != quote {
		return p.escaped(quote, start, end)
	}
	p.i = end + 1
	return p.s[start:end], nil
}

// escaped continues parsing a string that has no escapes between start and end.
func (p *scanner) escaped(quote byte, start, end int) (string, error) {
	var unescaped strings.Builder
	unescaped.Grow(end - start + 96) // enough for most messages' properties after the first separator
	for {
		p.i = end
		if end == len(p.s) {
			return "", p.fail("unterminated string")
		}
		p.i++
		unescaped.WriteString(p.s[start:end])
		if p.s[end] == quote {
			return unescaped.String(), nil
		}
		if err := p.escape(&unescaped); err != nil {
			return "", err
		}
		start, end = p.i, plainUntil(p.s, p.i, quote)
	}
}

// plainUntil returns the index of the next quote or backslash, or len(s).
func plainUntil(s string, i int, quote byte) int {
	for i < len(s) && s[i] != quote && s[i] != '\\' {
		i++
	}
	return i
}

// escape consumes the escape sequence after a backslash.
func (p *scanner) escape(b *strings.Builder) error {
	if p.i >= len(p.s) {
		return p.fail("truncated escape sequence")
	}
	c := p.s[p.i]
	p.i++
	switch c {
	case '"', '\'', '\\', '/':
		b.WriteByte(c)
	case 'b':
		b.WriteByte('\b')
	case 'f':
		b.WriteByte('\f')
	case 'n':
		b.WriteByte('\n')
	case 'r':
		b.WriteByte('\r')
	case 't':
		b.WriteByte('\t')
	case 'v':
		b.WriteByte('\v')
	case '0':
		b.WriteByte(0)
	case 'x':
		n, err := p.hex(2)
		if err != nil {
			return err
		}
		b.WriteRune(rune(n))
	case 'u':
		return p.unicode(b)
	default:
		return p.fail("unknown escape")
	}
	return nil
}

// unicode consumes the four digits of a \u escape and, after a high surrogate, the low surrogate's escape. Unpaired
// surrogates become the replacement character.
func (p *scanner) unicode(b *strings.Builder) error {
	n, err := p.hex(4)
	if err != nil {
		return err
	}
	r := rune(n)
	if utf16.IsSurrogate(r) {
		r = p.lowSurrogate(r)
	}
	b.WriteRune(r)
	return nil
}

func (p *scanner) lowSurrogate(high rune) rune {
	if !strings.HasPrefix(p.s[p.i:], `\u`) || len(p.s) < p.i+6 {
		return utf8.RuneError
	}
	n, err := strconv.ParseUint(p.s[p.i+2:p.i+6], 16, 16)
	if err != nil {
		return utf8.RuneError
	}
	r := utf16.DecodeRune(high, rune(n))
	if r != utf8.RuneError {
		p.i += 6
	}
	return r
}

func (p *scanner) hex(digits int) (uint64, error) {
	if len(p.s)-p.i < digits {
		return 0, p.fail("truncated escape sequence")
	}
	n, err := strconv.ParseUint(p.s[p.i:p.i+digits], 16, 16)
	if err != nil {
		return 0, p.fail("escape is not hexadecimal")
	}
	p.i += digits
	return n, nil
}

// text consumes any value and returns it as text: a string without its quotes, a number or literal as written, and an
// object or array as raw JSON. null is reported as absent.
func (p *scanner) text() (value string, present bool, err error) {
	switch p.peek() {
	case '"', '\'':
		value, err = p.quoted()
		return value, err == nil, err
	case '{', '[':
		start := p.i
		err = p.skip(maxJSONDepth)
		return p.s[start:p.i], err == nil, err
	default:
		if value, err = p.bare(); err != nil || value == "null" {
			return "", false, err
		}
		return value, true, nil
	}
}

// skip consumes and discards a value.
func (p *scanner) skip(depth int) error {
	if depth == 0 {
		return p.fail("nested too deep")
	}
	switch p.peek() {
	case '"', '\'':
		_, err := p.quoted()
		return err
	case '{':
		return p.skipObject(depth)
	case '[':
		p.i++
		for !p.accept(']') {
			if err := p.skip(depth - 1); err != nil {
				return err
			}
			if !p.accept(',') && p.peek() != ']' {
				return p.fail("expected , or ]")
			}
		}
		return nil
	default:
		_, err := p.bare()
		return err
	}
}

// skipObject drops an object whose keys may themselves be objects.
func (p *scanner) skipObject(depth int) error {
	p.i++
	for !p.accept('}') {
		if err := p.skip(depth - 1); err != nil {
			return err
		}
		if !p.accept(':') {
			return p.fail("expected :")
		}
		if err := p.skip(depth - 1); err != nil {
			return err
		}
		if !p.accept(',') && p.peek() != '}' {
			return p.fail("expected , or }")
		}
	}
	return nil
}

// int32 consumes a number, or a string that contains one.
func (p *scanner) int32() (int32, error) {
	text, present, err := p.text()
	if err != nil || !present {
		return 0, err
	}
	n, err := parseInt(text, 32)
	if err != nil {
		return 0, p.fail("expected a number")
	}
	return int32(n), nil
}
