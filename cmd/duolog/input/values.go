package input

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// Unquoted removes quotes around a whole value, which .properties files and container env files preserve.
func Unquoted(value string) string {
	for _, quotes := range []string{`""`, `''`, "“”", "‘’"} {
		left, size := utf8.DecodeRuneInString(quotes)
		right := quotes[size:]
		inner, opened := strings.CutPrefix(value, string(left))
		inner, closed := strings.CutSuffix(inner, right)
		if opened && closed && !strings.Contains(inner, right) {
			return strings.TrimSpace(inner)
		}
	}
	return value
}

// NormalizeRune maps Unicode spaces to ' ' and drops invisible characters, which often come from text copied from a web
// page.
func NormalizeRune(r rune) rune {
	switch {
	case r == '\n' || r == '\t':
		return r
	case unicode.IsSpace(r):
		return ' '
	case r == '\u200b' || r == '\u2060' || r == '\ufeff' || unicode.Is(unicode.Bidi_Control, r):
		return -1
	}
	return r
}

func AtLine(line int) string {
	if line == 0 {
		return ""
	}
	return fmt.Sprintf(" (line %d)", line)
}

func IsEmptyNode(n *yaml.Node) bool {
	return n.Kind == 0 || n.Kind == yaml.ScalarNode && (n.Value == "" || n.ShortTag() == "!!null")
}
