package manual

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// A Command is a program invocation shown on a page.
type Command struct {
	Line   int
	Args   []string // without the program's name
	InText bool     // inline code, where arguments may be omitted
}

// shell lists the kinds of code blocks that contain shell commands.
var shell = []string{"", "sh", "sh server", "sh stopped", "console"}

// Commands returns the invocations of a program in shell blocks and inline code.
func (p *Page) Commands(program string) []Command {
	var all []Command
	for _, block := range p.Blocks {
		if !slices.Contains(shell, block.Kind) {
			continue
		}
		begins, whole := 0, ""
		for i, line := range strings.Split(block.Text, "\n") {
			if whole == "" {
				begins = block.Line + i
			}
			more, goesOn := strings.CutSuffix(strings.TrimRight(line, "\r"), `\`)
			whole += more
			if !goesOn {
				all = append(all, calls(program, begins, whole)...)
				whole = ""
			}
		}
	}
	for _, span := range p.Spans {
		for _, c := range calls(program, span.Line, span.Text) {
			c.InText = true
			all = append(all, c)
		}
	}
	return all
}

var variable = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*=`)

// calls finds the program in command position: at the start, after variable assignments, or after an operator.
func calls(program string, line int, text string) (all []Command) {
	var current *Command
	begins := true
	for _, word := range Words(strings.TrimPrefix(strings.TrimSpace(text), "$ ")) {
		switch {
		case word.Operator:
			current, begins = nil, true
		case current != nil:
			current.Args = append(current.Args, word.Text)
		case begins && path.Base(word.Text) == program:
			all = append(all, Command{Line: line})
			current = &all[len(all)-1]
		case !variable.MatchString(word.Text):
			begins = false
		}
	}
	return all
}

// A Word is one shell argument, or an operator between commands.
type Word struct {
	Text     string
	Operator bool
}

// Words splits a line as a shell does, without expansions, and drops a trailing comment.
func Words(line string) (words []Word) {
	var word strings.Builder
	var quote rune
	inside, escaped := false, false
	end := func() {
		if inside {
			words = append(words, Word{Text: word.String()})
		}
		word.Reset()
		inside = false
	}
	for _, r := range line {
		switch {
		case escaped:
			word.WriteRune(r)
			escaped = false
		case quote != 0:
			if r == quote {
				quote = 0
			} else {
				word.WriteRune(r)
			}
		case r == '\\':
			inside, escaped = true, true
		case r == '\'' || r == '"':
			inside, quote = true, r
		case r == ' ' || r == '\t':
			end()
		case r == '#' && !inside:
			return words
		case strings.ContainsRune("|&;<>", r):
			end()
			words = append(words, Word{Text: string(r), Operator: true})
		default:
			inside = true
			word.WriteRune(r)
		}
	}
	end()
	return words
}
