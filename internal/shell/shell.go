// Package shell formats the command lines that duolog prints, so that they can be pasted into a shell.
package shell

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// plain matches the words that no shell interprets. zsh expands a leading "=".
var plain = regexp.MustCompile(`^[\w@%+:,./-][\w@%+=:,./-]*$`)

// Quote returns word as one shell argument. The result is printable: a word with other characters uses the $'…' form.
func Quote(word string) string {
	if plain.MatchString(word) {
		return word
	}
	if utf8.ValidString(word) && !strings.ContainsFunc(word, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	var quoted strings.Builder
	for _, b := range []byte(word) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' {
			fmt.Fprintf(&quoted, `\%03o`, b)
		} else {
			quoted.WriteByte(b)
		}
	}
	return "$'" + quoted.String() + "'"
}

// Join quotes each word and separates them with spaces.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}

// Operands is Join for the names at the end of a command line. It puts "--" first if a name looks like a flag.
func Operands(names ...string) string {
	for _, name := range names {
		if strings.HasPrefix(name, "-") {
			return "-- " + Join(names...)
		}
	}
	return Join(names...)
}
