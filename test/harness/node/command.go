package node

import (
	"slices"
	"strings"
)

// argv returns the node's command line.
func (o *Options) argv() []string {
	argv := append(slices.Clone(o.Within), o.Binary, "start", "--data-dir", o.DataDir, "--listeners", o.Listeners)
	return append(argv, o.Args...)
}

// Command returns a shell command that starts the node manually.
func (o *Options) Command() string {
	words := o.argv()
	for i, word := range words {
		if word == "" || strings.ContainsAny(word, " \t\n'\"\\$`&|;<>()*?[]#~!{}") {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
