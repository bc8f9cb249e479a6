package text

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// MaxName is the number of bytes of a name that are shown. Kafka topic names have up to 249; group and client ids up to
// 32,767.
const MaxName = 255

// Printable returns s unchanged if it needs no escaping, and otherwise as a quoted Go string, which escapes line
// breaks, terminal escapes and invalid bytes.
func Printable(s string) string {
	if quoted := strconv.Quote(s); len(quoted) != len(s)+2 {
		return quoted
	}
	return s
}

// IsPrintable reports whether all characters of s are printable. Unlike Printable, it accepts quotes and backslashes.
func IsPrintable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) })
}

// Escape escapes unprintable characters as in a Go string and leaves the rest unchanged. It suits messages, which
// Printable would quote, but different inputs may produce the same output.
func Escape(s string) string {
	if IsPrintable(s) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		if strconv.IsPrint(r) && (r != utf8.RuneError || size > 1) {
			b.WriteString(s[:size])
		} else {
			escaped := strconv.Quote(s[:size])
			b.WriteString(escaped[1 : len(escaped)-1])
		}
		s = s[size:]
	}
	return b.String()
}

// Short truncates s to limit bytes at a character boundary and appends its original length.
func Short(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	end := limit
	for end > 0 && limit-end < utf8.UTFMax && !utf8.RuneStart(s[end]) {
		end--
	}
	return fmt.Sprintf("%s… (%d bytes)", s[:end], len(s))
}

// maxMessage limits the length of an error message. It is well below what any response can carry.
const maxMessage = 2 << 10

// Message truncates and escapes an error message that may quote untrusted input.
func Message(s string) string { return Escape(Short(s, maxMessage)) }

// Name formats an untrusted name: escaped, and truncated to MaxName.
func Name(s string) string { return Printable(Short(s, MaxName)) }
