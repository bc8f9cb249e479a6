// Package properties parses the java.util.Properties format, used by server.properties, broker.conf and RocketMQ's
// tools.
package properties

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/charset"
)

// Property is one "key = value".
type Property struct {
	Key, Value string
	Line       int // first line, starting at 1
}

// Parse parses a whole text. Key and value are separated by "=", ":" or whitespace. "#" and "!" start a comment line, a
// trailing backslash continues a line, and \t, \n, \r, \f and \uXXXX are escapes.
func Parse(text string) ([]Property, error) {
	var all []Property
	lines := strings.Split(charset.Lines(text), "\n")
	for i := 0; i < len(lines); i++ {
		first := i + 1
		line := strings.TrimLeft(lines[i], " \t\f")
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		for continues(line) {
			line = line[:len(line)-1]
			if i+1 < len(lines) {
				i++
				line += strings.TrimLeft(lines[i], " \t\f")
			}
		}
		end := keyEnd(line)
		key, err := unescape(line[:end])
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", first, err)
		}
		rest := strings.TrimLeft(line[end:], " \t\f")
		if rest != "" && (rest[0] == '=' || rest[0] == ':') {
			rest = strings.TrimLeft(rest[1:], " \t\f")
		}
		value, err := unescape(rest)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", first, err)
		}
		all = append(all, Property{key, strings.TrimRight(value, " \t"), first})
	}
	return all, nil
}

// continues reports whether the line ends in an odd number of backslashes.
func continues(line string) bool {
	n := len(line) - len(strings.TrimRight(line, `\`))
	return n%2 == 1
}

// keyEnd returns the index of the first unescaped separator.
func keyEnd(line string) int {
	for i := 0; i < len(line); i++ {
		switch line[i] {
		case '\\':
			i++
		case '=', ':', ' ', '\t', '\f':
			return i
		}
	}
	return len(line)
}

func unescape(s string) (string, error) {
	if !strings.Contains(s, `\`) {
		return s, nil
	}
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' || i+1 == len(s) {
			b.WriteByte(s[i])
			continue
		}
		i++
		switch s[i] {
		case 't':
			b.WriteByte('\t')
		case 'n':
			b.WriteByte('\n')
		case 'r':
			b.WriteByte('\r')
		case 'f':
			b.WriteByte('\f')
		case 'u':
			letter, err := unicodeEscape(s[i-1:])
			if err != nil {
				return "", err
			}
			i += escapeBytes - 2
			if utf16.IsSurrogate(letter) { // the second surrogate is a separate escape
				if second, err := unicodeEscape(s[i+1:]); err == nil &&
					utf16.DecodeRune(letter, second) != utf8.RuneError {
					letter = utf16.DecodeRune(letter, second)
					i += escapeBytes
				}
			}
			b.WriteRune(letter)
		default:
			b.WriteByte(s[i])
		}
	}
	return b.String(), nil
}

// escapeBytes is the length of \uXXXX.
const escapeBytes = 6

// unicodeEscape parses the \uXXXX at the start of s.
func unicodeEscape(s string) (rune, error) {
	if len(s) < escapeBytes {
		return 0, fmt.Errorf("incomplete \\u escape in %q", s)
	}
	r, err := strconv.ParseUint(s[2:escapeBytes], 16, 16)
	if err != nil || s[:2] != `\u` {
		return 0, fmt.Errorf("invalid \\u escape in %q", s)
	}
	return rune(r), nil
}
