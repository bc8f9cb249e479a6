package remoting

import (
	"strings"
	"testing"
)

// TestWordScanFindsFirstMatch tries every byte value at every position of a string, followed by bytes that also match.
func TestSearchesByWordsFindTheFirstByte(t *testing.T) {
	for name, search := range map[string]struct {
		find  func(s string, from int) int
		stops func(c byte) bool
	}{
		"double quotes": {func(s string, from int) int { return plainUntil(s, from, '"') }, func(c byte) bool { return c == '"' || c == '\\' }},
		"single quotes": {func(s string, from int) int { return plainUntil(s, from, '\'') }, func(c byte) bool { return c == '\'' || c == '\\' }},
		"to be escaped": {plainInJSONUntil, func(c byte) bool { return !plainInJSON[c] }},
	} {
		for c := range 256 {
			for place := range 2*wordBytes + 1 {
				for _, rest := range []string{"", "#]!&(", "plain and long", "\\\x00\"'\xff\x01 and more"} {
					s := `\` + strings.Repeat("a", place) + string([]byte{byte(c)}) + rest
					want := 1
					for want < len(s) && !search.stops(s[want]) {
						want++
					}
					if got := search.find(s, 1); got != want {
						t.Fatalf("%s: %d in %q, want %d", name, got, s, want)
					}
				}
			}
		}
	}
}
