package text

import (
	"strings"
	"unicode/utf8"
)

// Decode decodes s as UTF-8 like Java's new String(bytes, UTF_8): each malformed sequence becomes one U+FFFD. The same
// bytes therefore mean the same name for clients in any language. Valid text is returned unchanged.
func Decode(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	b.Grow(len(s) + 2*utf8.UTFMax)
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && size == 1 {
			size = malformed(s)
		}
		b.WriteRune(r)
		s = s[size:]
	}
	return b.String()
}

// DecodeBytes is Decode for a byte slice. It does not modify b.
func DecodeBytes(b []byte) []byte {
	if utf8.Valid(b) {
		return b
	}
	return []byte(Decode(string(b)))
}

// malformed returns the number of leading bytes of s that Java replaces with one character: the longest valid prefix of
// a sequence. An encoded surrogate, which is invalid in UTF-8, is replaced as a whole.
func malformed(s string) int {
	length := 1
	switch lead := s[0]; {
	case lead >= 0xe0 && lead <= 0xef:
		length = 3
	case lead >= 0xf0 && lead <= 0xf4:
		length = 4
	}
	n := 1
	for n < min(length, len(s)) && s[n]&0xc0 == 0x80 {
		if n == 1 && !mayFollow(s[0], s[1]) {
			break
		}
		n++
	}
	return n
}

// mayFollow reports whether a continuation byte is valid directly after a lead byte. Others would form an overlong
// encoding or an out-of-range code point.
func mayFollow(lead, second byte) bool {
	switch lead {
	case 0xe0:
		return second >= 0xa0
	case 0xf0:
		return second >= 0x90
	case 0xf4:
		return second < 0x90
	}
	return true
}
